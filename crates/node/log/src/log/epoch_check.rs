//! Checks the file of leader epochs when a log is opened. It has no checksum, and a wrong digit would truncate committed records.
//!
//! No checksum covers the epoch in a batch header either. So the headers replace the file only if they agree with each other.

use super::Log;
use crate::epochs::Epochs;
use crate::segment::Segment;
use crate::segment::scan::Scan;
use ottla_wire::batch::{HEADER_SIZE, StoredHeader};
use ottla_wire::ids::{LeaderEpoch, Offset};
use std::io;

/// The newest epochs whose starts are checked. They decide where followers truncate, and each costs a start two reads.
const EPOCHS_CHECKED: usize = 3;

/// The leader epochs according to all batch headers.
pub(super) struct BatchEpochs {
    pub(super) epochs: Epochs,
    /// Whether all headers were read, and no epoch is lower than an earlier one.
    pub(super) is_sound: bool,
    /// The number of batches that contradict the log's epochs.
    pub(super) misfits: usize,
}

impl Log {
    /// Rebuilds the epochs if the batches contradict them. Batches tell nothing about remote records, so such a log keeps its file.
    pub(super) fn check_epochs(&mut self) -> io::Result<()> {
        if self.view.has_remote_records() {
            return Ok(());
        }
        let epochs = self.view.epochs();
        let starts = epochs.entries().iter().rev().take(EPOCHS_CHECKED).map(|entry| entry.start);
        let mut offsets = starts.chain([self.view.end()]).flat_map(|start| [start.plus(-1), start]);
        if !offsets.any(|offset| self.is_contradicted_at(offset)) {
            return Ok(());
        }
        let BatchEpochs { mut epochs, is_sound, misfits } = self.read_batch_epochs()?;
        // If a single batch contradicts the file, its header may be the damaged one.
        if !is_sound || misfits == 1 {
            return Ok(());
        }
        tracing::warn!(partition = %self.view.name(), "leader epochs do not match the batches, and are taken from them");
        epochs.truncate_start(self.view.start());
        self.update_epochs(|known| std::mem::replace(known, epochs) != *known);
        // An epoch may have begun in a gap before its first batch, as in a log that was copied.
        if self.may_have_gaps() { self.expect_gaps(self.view.end()) } else { Ok(()) }
    }

    /// Returns whether the first batch from `offset` on can be read, and contradicts the epochs.
    fn is_contradicted_at(&self, offset: Offset) -> bool {
        self.has_header_at(offset, |header| self.contradicts_epochs(header))
    }

    /// Returns whether the header of the first batch from `offset` on can be read, and meets a condition.
    pub(super) fn has_header_at(&self, offset: Offset, condition: impl Fn(&StoredHeader<'_>) -> bool) -> bool {
        let segments = self.view.segments();
        let segment = segments.iter().rev().find(|segment| segment.base() <= offset.0 && offset.0 < segment.end());
        let read = |segment: &Segment| -> io::Result<bool> {
            let position = segment.position_or_end(self.home(), offset.0)?;
            let file = segment.log_file(self.home())?;
            let mut scan = Scan::new(&*file, position, segment.size(), [0; HEADER_SIZE]);
            Ok(scan.next()?.is_some_and(|(_, header)| condition(&header)))
        };
        segment.is_some_and(|segment| read(segment).unwrap_or(false))
    }

    pub(super) fn contradicts_epochs(&self, header: &StoredHeader<'_>) -> bool {
        let (epoch, start) = (header.leader_epoch(), self.view.start());
        let offsets = [header.offset().max(start), header.last_offset()];
        epoch != LeaderEpoch::UNKNOWN
            && header.last_offset() >= start
            && offsets.into_iter().any(|offset| self.view.epoch_of(offset) != Some(epoch))
    }
}

//! The end of a log: its last batch, by which a mirror recognizes its source, and its last byte.

use super::View;
use ottla_host::disk::read_exact_at;
use ottla_host::{File, WallClock};
use ottla_wire::batch::HEADER_SIZE;
use ottla_wire::ids::{LeaderEpoch, Offset};
use std::io;
use std::sync::Arc;

/// The last batch of a log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LastBatch {
    /// Its first bytes. They are a header unless it has format 0 or 1.
    pub header: [u8; HEADER_SIZE],
    /// When its segment was last written here.
    pub written_at: WallClock,
}

impl View {
    /// Returns the leader epoch of the record before `offset`, if known.
    pub(crate) fn epoch_before(&self, offset: Offset) -> Option<LeaderEpoch> {
        self.epochs().of_offset(offset.plus(-1))
    }

    /// Returns the file of the active segment, and the position of its last byte. None if it is empty or cannot be opened.
    #[must_use]
    pub fn last_byte(&self) -> Option<(Arc<dyn File>, u64)> {
        let segments = self.segments();
        let segment = segments.last()?;
        let position = segment.size().checked_sub(1)?;
        Some((segment.log_file(self.home()).ok()?, position))
    }

    /// Returns the batch that ends the log, or None if it is deleted, remote or too short for a header. This reads files.
    pub fn last_batch(&self) -> io::Result<Option<LastBatch>> {
        let end = self.end();
        let Ok(slice) = self.read(end.plus(-1), end, 1, true) else { return Ok(None) };
        let segments = self.segments();
        let segment = segments.iter().rev().find(|segment| segment.base() < end.0);
        let (Some(file), Some(segment), true) = (&slice.file, segment, slice.length as usize >= HEADER_SIZE) else {
            return Ok(None);
        };
        let mut header = [0; HEADER_SIZE];
        read_exact_at(&**file, &mut header, slice.position)?;
        Ok(Some(LastBatch { header, written_at: WallClock(self.modified(segment.base())?) }))
    }
}

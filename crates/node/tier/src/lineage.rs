//! Which records of a remote segment belong to a log.
//!
//! Two replicas that have the same leader epoch at an offset have the same record there. After an unclean election, a
//! segment may therefore belong to the log as a whole, with its first part, or not at all:
//!
//! ```text
//! offset     0         50        100
//! segment    |-epoch 0-----------|
//! log        |-epoch 0-|-epoch 2------     the segment's records from 50 on are not the log's
//! ```

use crate::segment::RemoteSegment;
use ottla_host::planted::{self, Bug};
use ottla_log::View;
use ottla_log::epochs::Epochs;
use ottla_wire::ids::Offset;
use std::sync::Arc;

/// The history of a log at one moment: `start ≤ local_start ≤ end`.
#[derive(Clone, Debug)]
pub struct Lineage {
    /// The leader epochs from the log start on.
    pub epochs: Arc<Epochs>,
    /// The log start.
    pub start: Offset,
    /// First offset on the local disk.
    pub local_start: Offset,
    /// Offset after the last record.
    pub end: Offset,
}

impl Lineage {
    /// Returns the present history of a log.
    #[must_use]
    pub fn of(view: &View) -> Lineage {
        // The end is read before the epochs, so that each offset below it has its epoch. The start is read after them,
        // because epochs below the start are dropped.
        let end = view.end();
        let epochs = view.epochs();
        let start = view.start();
        Lineage { epochs, start, local_start: view.local_start().max(start), end }
    }

    /// Returns the offset up to which the segment has the log's records from `from` on. Returns None if it does not have
    /// the log's record at `from`.
    #[must_use]
    pub fn shared_end(&self, segment: &RemoteSegment, from: Offset) -> Option<Offset> {
        let end = segment.end.min(self.end);
        let epoch = segment.epoch_of(from).filter(|_| from < end)?;
        if planted::active(Bug::IgnoredLineage) {
            return Some(end);
        }
        if self.epochs.of_offset(from) != Some(epoch) {
            return None;
        }
        let own = self.epochs.entries();
        let later = &own[own.partition_point(|entry| entry.start <= from)..];
        let borders = later.iter().take_while(|entry| entry.start < end).chain(&segment.epochs);
        let within = borders.map(|entry| entry.start).filter(|border| (from..end).contains(border));
        let diverging = within.filter(|border| self.epochs.of_offset(*border) != segment.epoch_of(*border));
        Some(diverging.min().unwrap_or(end))
    }

    /// Returns whether the segment has any record of the log.
    #[must_use]
    pub fn shares(&self, segment: &RemoteSegment) -> bool {
        self.shared_end(segment, segment.first().max(self.start)).is_some()
    }
}

//! Notices readers that make no progress. A reader of a damaged batch fetches the same offset again and again.

use super::{Partition, ReadLimit, ReadOptions};
use ottla_host::planted::{self, Bug};
use ottla_wire::ids::Offset;
use std::sync::atomic::{AtomicI64, Ordering};

const UNREAD: i64 = i64::MAX;

/// The lowest offsets from which one kind of reader has requested existing records.
pub(super) struct LowestRead {
    current: AtomicI64,
    /// Of the last period with any read.
    previous: AtomicI64,
}

impl Default for LowestRead {
    fn default() -> LowestRead {
        LowestRead { current: AtomicI64::new(UNREAD), previous: AtomicI64::new(UNREAD) }
    }
}

impl Partition {
    /// Notes a read of existing records. Followers count apart, so that no consumer of older records hides them.
    pub(super) fn note_read(&self, reading: &ReadOptions) {
        let lowest = &self.lowest_reads[usize::from(reading.upto == ReadLimit::End)].current;
        if reading.from.0 < lowest.load(Ordering::Relaxed)
            && lowest.fetch_min(reading.from.0, Ordering::Relaxed) == UNREAD
        {
            self.context.read.lock().push(self.this.clone());
        }
    }

    /// Ends a period, and returns the offsets at which the slowest readers have stayed since the one before.
    pub fn take_stalls(&self) -> impl Iterator<Item = Offset> {
        self.lowest_reads.iter().filter_map(|lowest| {
            let current = lowest.current.swap(UNREAD, Ordering::Relaxed);
            let has_stayed = current != UNREAD && lowest.previous.swap(current, Ordering::Relaxed) == current;
            (has_stayed && !planted::active(Bug::UnnoticedStall)).then_some(Offset(current))
        })
    }
}

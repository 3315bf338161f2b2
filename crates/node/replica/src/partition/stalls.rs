//! Collects what readers reveal about damage: their own reports, and their lack of progress.
//!
//! The broker sends batches without reading them, so only the consumer sees a wrong checksum. It then fetches the same offset again
//! and again, or its application restarts and returns to its committed offset. Backups, lakes and mirrors are such consumers too.

use super::{BrokerContext, Partition, ReadLimit, ReadOptions};
use ottla_host::planted::{self, Bug};
use ottla_log::DamageSink;
use ottla_wire::ids::Offset;
use std::ops::RangeInclusive;
use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, Weak};

const UNREAD: i64 = i64::MAX;
/// Most reports that wait for their verification. A reader that still fails reports again.
const SUSPECTS_MAX: usize = 4096;

/// The offsets from which one kind of reader has requested existing records.
pub(super) struct ReadOffsets {
    /// The lowest of this period.
    lowest: AtomicI64,
    /// The lowest of the last period with any read.
    previous: AtomicI64,
    /// Where the lowest offset has last fallen to.
    returned_to: AtomicI64,
    /// The highest since the last stall.
    highest: AtomicI64,
}

/// Passes the reports of a log's readers to the broker.
#[derive(Debug)]
pub(super) struct PartitionSink(pub(super) Weak<Partition>);

impl Default for ReadOffsets {
    fn default() -> ReadOffsets {
        let unread = || AtomicI64::new(UNREAD);
        ReadOffsets { lowest: unread(), previous: unread(), returned_to: unread(), highest: AtomicI64::new(0) }
    }
}

impl ReadOffsets {
    fn end_period(&self) -> Option<RangeInclusive<Offset>> {
        let lowest = Some(self.lowest.swap(UNREAD, Ordering::Relaxed)).filter(|lowest| *lowest != UNREAD)?;
        let previous = self.previous.swap(lowest, Ordering::Relaxed);
        let has_returned_again = lowest < previous && self.returned_to.swap(lowest, Ordering::Relaxed) == lowest;
        let is_stalled = (lowest == previous || has_returned_again) && !planted::active(Bug::UnnoticedStall);
        is_stalled.then(|| Offset(lowest)..=Offset(self.highest.swap(0, Ordering::Relaxed).max(lowest)))
    }
}

impl DamageSink for PartitionSink {
    fn report(&self, offset: Offset) {
        let Some(partition) = self.0.upgrade() else { return };
        let mut suspects = partition.context.suspects.lock();
        if suspects.len() < SUSPECTS_MAX {
            suspects.insert((partition.id(), offset), self.0.clone());
        }
    }
}

impl BrokerContext {
    /// Returns the offsets of [`ottla_log::View::report_damage`] since the last call.
    pub fn take_suspects(&self) -> Vec<(Arc<Partition>, Offset)> {
        let suspects = std::mem::take(&mut *self.suspects.lock());
        suspects.into_iter().filter_map(|((_, offset), partition)| Some((partition.upgrade()?, offset))).collect()
    }
}

impl Partition {
    /// Notes a read of existing records. Followers count apart, so that no consumer of older records hides them.
    pub(super) fn note_read(&self, reading: &ReadOptions) {
        let ReadOffsets { lowest, highest, .. } = &self.read_offsets[usize::from(reading.upto == ReadLimit::End)];
        if reading.from.0 > highest.load(Ordering::Relaxed) {
            highest.store(reading.from.0, Ordering::Relaxed);
        }
        if reading.from.0 < lowest.load(Ordering::Relaxed)
            && lowest.fetch_min(reading.from.0, Ordering::Relaxed) == UNREAD
        {
            self.context.read.lock().push(self.this.clone());
        }
    }

    /// Ends a period. If the slowest readers have stayed at an offset, or have returned to it again, returns the fetch offsets from
    /// there to the highest one. A reader may have failed in any of these fetches.
    pub fn take_stalls(&self) -> impl Iterator<Item = RangeInclusive<Offset>> {
        self.read_offsets.iter().filter_map(ReadOffsets::end_period)
    }
}

#[cfg(test)]
mod tests {
    use super::{Ordering, ReadOffsets};

    #[test]
    fn readers_stall_if_they_stay_at_an_offset_or_return_to_it() {
        let stalls = |periods: &[i64]| {
            let offsets = ReadOffsets::default();
            let period = |at: &i64| {
                offsets.lowest.store(*at, Ordering::Relaxed);
                offsets.highest.fetch_max(*at, Ordering::Relaxed);
                offsets.end_period().map(|stall| (stall.start().0, stall.end().0))
            };
            periods.iter().filter_map(period).collect::<Vec<_>>()
        };
        assert_eq!(stalls(&[10, 20, 30, 5, 15, 40]), []);
        assert_eq!(stalls(&[10, 20, 20]), [(20, 20)]);
        assert_eq!(stalls(&[10, 20, 30, 10, 20]), [(10, 30)]);
    }
}

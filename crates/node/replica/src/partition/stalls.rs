//! Collects what readers reveal about damage: their own reports, and their lack of progress.
//!
//! The broker sends batches without reading them, so only the consumer sees a wrong checksum. It then fetches the same offset again
//! and again, or its application restarts, reads on from an earlier offset, and stops after the same fetch. Backups, lakes and
//! mirrors are such consumers too. A stall only causes a verification, so a wrong guess costs one read.
//!
//! Reads that reach the end of the log are frequent and small, so only the lowest one of each period is kept, without a lock.
//! Any other read is kept until its reader continues. So a slower reader does not hide one that has stalled.

use super::{BrokerContext, Partition, ReadLimit};
use ottla_host::planted::{self, Bug};
use ottla_log::{DamageSink, Rest, Slice};
use ottla_wire::ids::Offset;
use parking_lot::Mutex;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU32, Ordering};
use std::sync::{Arc, Weak};

const UNREAD: i64 = i64::MAX;
/// Most reports that wait for their verification. A reader that still fails reports again.
const SUSPECTS_MAX: usize = 4096;
/// Most reads of a partition that wait for their readers to continue. The least recent one goes first.
const OPEN_READS_MAX: usize = 16;

/// A read that its reader has repeated without getting further.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct StalledRead {
    /// The fetch offset.
    pub from: Offset,
    /// The size of the batches.
    pub bytes: u32,
}

/// The recent reads of a partition.
#[derive(Default)]
pub(super) struct ReadHistory {
    /// Whether the partition is in the broker's list of those that were read.
    is_listed: AtomicBool,
    /// Of consumers, and of followers.
    tails: [LowestRead; 2],
    /// Lock order: a leaf.
    open: Mutex<Vec<OpenRead>>,
}

/// The lowest offsets from which one kind of reader has read to the end.
struct LowestRead {
    current: AtomicI64,
    bytes: AtomicU32,
    /// Of the last period with any read.
    previous: AtomicI64,
    /// Where the lowest offset has last fallen to.
    returned_to: AtomicI64,
}

/// A read with further records behind it.
struct OpenRead {
    read: StalledRead,
    end: Offset,
    /// Whether a period has ended since. One fetch may read the same batches several times.
    is_old: bool,
    is_repeated: bool,
}

/// Passes the reports of a log's readers to the broker.
#[derive(Debug)]
pub(super) struct PartitionSink(pub(super) Weak<Partition>);

impl Default for LowestRead {
    fn default() -> LowestRead {
        let unread = || AtomicI64::new(UNREAD);
        LowestRead { current: unread(), bytes: AtomicU32::new(0), previous: unread(), returned_to: unread() }
    }
}

impl LowestRead {
    fn note(&self, read: StalledRead) {
        if read.from.0 < self.current.load(Ordering::Relaxed) {
            self.current.fetch_min(read.from.0, Ordering::Relaxed);
            self.bytes.store(read.bytes, Ordering::Relaxed);
        }
    }

    fn end_period(&self) -> Option<StalledRead> {
        let lowest = Some(self.current.swap(UNREAD, Ordering::Relaxed)).filter(|lowest| *lowest != UNREAD)?;
        let previous = self.previous.swap(lowest, Ordering::Relaxed);
        let has_returned_again = lowest < previous && self.returned_to.swap(lowest, Ordering::Relaxed) == lowest;
        let read = StalledRead { from: Offset(lowest), bytes: self.bytes.load(Ordering::Relaxed) };
        (lowest == previous || has_returned_again).then_some(read)
    }
}

impl ReadHistory {
    /// Notes a read of the batches before `end`, which has left further records unread.
    fn note_open(&self, read: StalledRead, end: Offset) {
        let mut open = self.open.lock();
        let same = open.iter().position(|former| former.read.from == read.from).map(|at| open.remove(at));
        // The reader has continued after these reads. Compaction may have removed their last offsets.
        open.retain(|former| !(former.read.from < read.from && read.from <= former.end));
        if open.len() == OPEN_READS_MAX {
            open.remove(0);
        }
        let is_old = same.is_some_and(|former| former.is_old);
        open.push(OpenRead { read, end, is_old, is_repeated: is_old });
    }

    fn end_period(&self) -> Vec<StalledRead> {
        self.is_listed.store(false, Ordering::Relaxed);
        let mut stalls: Vec<_> = self.tails.iter().filter_map(LowestRead::end_period).collect();
        for open in self.open.lock().iter_mut() {
            open.is_old = true;
            stalls.extend(std::mem::take(&mut open.is_repeated).then_some(open.read));
        }
        stalls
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
    /// Notes a read of existing records. Followers count apart, so that no consumer hides them.
    pub(super) fn note_read(&self, upto: ReadLimit, slice: &Slice) {
        let read = StalledRead { from: slice.first_offset, bytes: slice.length };
        match slice.rest {
            Rest::None => self.reads.tails[usize::from(upto == ReadLimit::End)].note(read),
            // The response had no room for this partition.
            Rest::Segment | Rest::Later if slice.is_empty() => return,
            Rest::Segment | Rest::Later => self.reads.note_open(read, slice.end_offset),
        }
        if !self.reads.is_listed.load(Ordering::Relaxed) && !self.reads.is_listed.swap(true, Ordering::Relaxed) {
            self.context.read.lock().push(self.this.clone());
        }
    }

    /// Ends a period, and returns the reads that were repeated in it.
    pub fn take_stalls(&self) -> impl Iterator<Item = StalledRead> {
        self.reads.end_period().into_iter().filter(|_| !planted::active(Bug::UnnoticedStall))
    }
}

#[cfg(test)]
mod tests {
    use super::{Offset, ReadHistory, StalledRead};

    /// Returns the stalls of periods with reads of ten records each. The reads from 1,000 on reach the end.
    fn stalls(periods: &[&[i64]]) -> Vec<i64> {
        let history = ReadHistory::default();
        let mut stalls = Vec::new();
        for period in periods {
            for read in period.iter().map(|from| StalledRead { from: Offset(*from), bytes: 1 }) {
                match read.from.0 {
                    1_000.. => history.tails[0].note(read),
                    _ => history.note_open(read, read.from.plus(10)),
                }
            }
            stalls.extend(history.end_period().iter().map(|stall| stall.from.0));
        }
        stalls
    }

    #[test]
    fn readers_that_continue_do_not_stall() {
        assert_eq!(stalls(&[&[0, 0, 10], &[20, 0], &[30, 10, 20, 30, 40], &[1_000], &[1_010]]), [0; 0]);
    }

    #[test]
    fn reader_stalls_at_the_fetch_that_it_repeats_whatever_others_read() {
        assert_eq!(stalls(&[&[0, 500, 1_000], &[10, 500, 1_010]]), [500]);
        assert_eq!(stalls(&[&[0, 1_000, 1_010], &[10, 1_000, 1_020]]), [1_000]);
    }

    #[test]
    fn restarting_reader_stalls_at_its_last_fetch() {
        assert_eq!(stalls(&[&[0, 10, 20], &[1_000], &[0, 10, 20]]), [20]);
        assert_eq!(stalls(&[&[1_020], &[1_000], &[1_030], &[1_000]]), [1_000]);
    }
}

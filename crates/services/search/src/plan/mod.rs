//! Decides which window of which partition is read next, and merges the hits of all partitions by time.
//!
//! A log can only be read forwards, so a search from the newest record reads windows from the end:
//! ```text
//! left.start                  window           left.end
//!     |───────────────────|█████████████████████|░░░░░░░░ searched ░░░░░░░░|
//! ```
//! An offset leaves `left` only when its window was read whole. So a search that is continued from the cursor of [`Plan::finish`]
//! neither misses nor repeats a record.
//!
//! A hit is merged when no partition can have one that comes before it, or earlier by [`Plan::merge_waiting_hits`]. If the waiting hits
//! exceed their memory, those that would be merged last return to `left`, so a lack of memory never changes the order.

mod partition;
#[cfg(test)]
mod tests;
mod window;

pub(super) use window::{PendingHit, Searched, Window};

use super::cursor::Cursor;
use crate::display::Hit;
use partition::PartitionScan;
use std::ops::Range;

/// The offsets of the first windows of all partitions together, in a search with a key or a filter.
const SPARSE_OFFSETS: usize = 200_000;
/// The memory that the hits of one search may hold.
pub(super) const HITS_BYTES_MAX: usize = 16 << 20;

/// The state of one search.
pub(super) struct Plan {
    hits_max: usize,
    partitions: Vec<PartitionScan>,
    hits: Vec<Hit>,
    /// The memory of `hits`.
    merged_weight: usize,
    /// The memory of all hits, the waiting ones included.
    weight: usize,
    weight_max: usize,
}

impl Plan {
    /// Begins a search backwards.
    pub(super) fn backwards(spans: Cursor, hits_max: usize) -> Plan {
        Plan::of(spans.0.into_iter().map(|(number, left)| PartitionScan::new(number, left, true)).collect(), hits_max)
    }

    /// Begins a search forwards.
    pub(super) fn forwards(spans: Cursor, hits_max: usize) -> Plan {
        Plan::of(spans.0.into_iter().map(|(number, left)| PartitionScan::new(number, left, false)).collect(), hits_max)
    }

    fn of(partitions: Vec<PartitionScan>, hits_max: usize) -> Plan {
        let mut plan =
            Plan { hits_max, partitions, hits: Vec::new(), merged_weight: 0, weight: 0, weight_max: HITS_BYTES_MAX };
        plan.share_first_windows(hits_max.saturating_mul(2));
        plan
    }

    /// Begins with larger windows, because few records are expected to be hits.
    pub(super) fn expect_few_hits(&mut self) {
        self.share_first_windows(SPARSE_OFFSETS);
    }

    fn share_first_windows(&mut self, offsets: usize) {
        let share = i64::try_from(offsets / self.partitions.len().max(1)).unwrap_or(i64::MAX);
        self.partitions.iter_mut().for_each(|partition| partition.widen_first_window(share));
    }

    /// Takes the hits that are due, and returns the next window. Returns None if all is searched or the hits are enough.
    pub(super) fn next_window(&mut self) -> Option<Window> {
        let at = self.merge(|partition| partition.has_offsets_left() || partition.has_pending())?;
        (!self.is_full()).then(|| self.window(&self.partitions[at]))
    }

    /// Takes the waiting hits too, although offsets that were not searched may have hits that come before them.
    pub(super) fn merge_waiting_hits(&mut self) {
        self.partitions.iter_mut().for_each(|partition| partition.settle_from(i64::MIN));
        self.merge(PartitionScan::has_pending);
    }

    /// Takes the hits of the candidates in the order of the search. Returns the partition that must be read before the next hit.
    fn merge(&mut self, is_candidate: fn(&PartitionScan) -> bool) -> Option<usize> {
        while self.hits.len() < self.hits_max {
            let at = self.foremost(is_candidate)?;
            let next = self.partitions[at].pop_next_hit().or_else(|| {
                let number = self.partitions[at].number;
                let rival = self.foremost(|other| is_candidate(other) && other.number != number);
                let rival_time = rival.map(|rival| self.partitions[rival].rank().time);
                self.partitions[at].pop_unsettled_hit(rival_time)
            });
            let Some(PendingHit { hit, .. }) = next else { return Some(at) };
            self.merged_weight += hit.weight();
            self.hits.push(hit);
        }
        None
    }

    /// Returns the partition whose next record comes first in the order of the search.
    fn foremost(&self, is_candidate: impl Fn(&PartitionScan) -> bool) -> Option<usize> {
        let candidates = self.partitions.iter().enumerate().filter(|(_, partition)| is_candidate(partition));
        candidates.max_by_key(|(_, partition)| partition.rank()).map(|(at, _)| at)
    }

    /// Returns true if the merged hits leave too little memory for the waiting ones.
    pub(super) fn is_full(&self) -> bool {
        self.merged_weight >= self.weight_max / 2
    }

    /// Returns the next window of each partition that has no hits pending, in the order in which they would be read.
    pub(super) fn upcoming_windows(&self) -> Vec<Window> {
        let mut open = Vec::from_iter(self.partitions.iter().filter(|it| it.has_offsets_left() && !it.has_pending()));
        open.sort_by_key(|partition| std::cmp::Reverse(partition.rank()));
        open.into_iter().map(|partition| self.window(partition)).collect()
    }

    fn window(&self, partition: &PartitionScan) -> Window {
        // When memory is short, the hits of a large window would push out those of the other partitions.
        let is_short = self.weight >= self.weight_max / 2;
        let bytes_share = if is_short { self.weight_max / self.partitions.len() } else { usize::MAX };
        partition.next_window(self.hits_max - self.hits.len(), bytes_share)
    }

    /// Takes in what a window had.
    pub(super) fn take(&mut self, window: &Window, searched: Searched) {
        let Some(partition) = self.partitions.iter_mut().find(|own| own.number == window.partition) else { return };
        self.weight += partition.take(window, searched);
        // The partition that was just read keeps its hits, or it could be read again and again.
        while self.weight > self.weight_max {
            let others = self.partitions.iter_mut().filter(|other| other.number != window.partition);
            let last =
                others.filter_map(|other| Some((other.rank_of_last_hit()?, other))).min_by_key(|(rank, _)| *rank);
            let Some(given) = last.and_then(|(_, other)| other.give_back_last_hit()) else { break };
            self.weight -= given.hit.weight();
        }
    }

    /// Drops the offsets that a partition's log does not have any more. Returns false if there were none.
    pub(super) fn keep_within(&mut self, number: i32, log: &Range<i64>) -> bool {
        self.partitions.iter_mut().any(|partition| partition.number == number && partition.keep_within(log))
    }

    /// Returns true once each partition has had a window. Before that, the order of the hits is unknown.
    pub(super) fn has_seen_all_partitions(&self) -> bool {
        self.partitions.iter().all(PartitionScan::is_seen)
    }

    /// Ends the search, and returns its hits and the offsets with which it can be continued.
    pub(super) fn finish(self) -> (Vec<Hit>, Cursor) {
        let rests = self.partitions.iter().map(|partition| (partition.number, partition.rest()));
        (self.hits, Cursor(rests.filter(|(_, range)| !range.is_empty()).collect()))
    }
}

//! The progress of a search in one partition: the offsets that are left, and the hits that wait for the merge.
//!
//! Timestamps need not grow along a log: a record that is sent again keeps its old one. At the end of a partition, such a record
//! would hide all before it from a search for the newest. A record was written after those before it, so a hit is merged by the highest
//! timestamp up to it. A timestamp in the future proves nothing about later records, and counts only for its own.
//!
//! In a search backwards, the first records of a window have too few predecessors for that. Their hits stay unsettled until a later
//! window has brought a record before them. Markers, aborted transactions and compaction leave gaps, so only records count, never offsets.

use super::window::{PendingHit, Searched, Window};
use std::cmp::Reverse;
use std::collections::VecDeque;
use std::ops::Range;

const WINDOW_OFFSETS_MIN: i64 = 16;
const WINDOW_BYTES_MAX: i64 = 4 << 20;
const GROWTH: i64 = 4;
const FIRST_BYTES_PER_OFFSET: i64 = 1024;
const FIRST_OFFSETS_MAX: i64 = WINDOW_BYTES_MAX / FIRST_BYTES_PER_OFFSET;
const FIRST_SLACK_BYTES: i64 = 64 << 10;

/// The partition with the highest rank is read or merged first. The fields are compared in their order.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct PartitionRank {
    /// The merge time of the next record, negated in a search forwards. An unknown time is the highest.
    pub(super) time: i64,
    has_pending: bool,
    is_unseen: bool,
    number: Reverse<i32>,
}

pub(super) struct PartitionScan {
    pub(super) number: i32,
    is_backwards: bool,
    /// The offsets that were not searched.
    left: Range<i64>,
    /// Offsets of the next window; at least 1.
    window: i64,
    bytes_per_offset: i64,
    /// What is fetched beyond the estimate, because a window begins and ends inside of batches.
    slack_bytes: i64,
    /// The merge time from which the search goes on behind `pending`. None before the first window.
    edge: Option<i64>,
    /// The timestamp of the record that follows `left` in a search backwards. None if it is unknown.
    successor_time: Option<i64>,
    /// Hits that wait until no other partition can have one that comes before them, in the order of the search.
    pending: VecDeque<PendingHit>,
    /// The hits behind `pending` whose merge time may still rise.
    unsettled: VecDeque<PendingHit>,
}

impl PartitionScan {
    pub(super) fn new(number: i32, left: Range<i64>, is_backwards: bool) -> PartitionScan {
        PartitionScan {
            number,
            is_backwards,
            left,
            window: WINDOW_OFFSETS_MIN,
            bytes_per_offset: FIRST_BYTES_PER_OFFSET,
            slack_bytes: FIRST_SLACK_BYTES,
            edge: None,
            successor_time: None,
            pending: VecDeque::new(),
            unsettled: VecDeque::new(),
        }
    }

    pub(super) fn widen_first_window(&mut self, offsets: i64) {
        self.window = self.window.max(offsets.min(FIRST_OFFSETS_MAX));
    }

    pub(super) fn has_pending(&self) -> bool {
        !self.pending.is_empty()
    }

    pub(super) fn has_offsets_left(&self) -> bool {
        !self.left.is_empty()
    }

    /// Returns true if the rank of the partition is known.
    pub(super) fn is_seen(&self) -> bool {
        self.edge.is_some() || self.left.is_empty()
    }

    pub(super) fn rank(&self) -> PartitionRank {
        let time = self.pending.front().map(|pending| pending.merge_time).or(self.edge);
        PartitionRank {
            time: time.map_or(i64::MAX, |time| self.rank_of_time(time)),
            has_pending: self.has_pending(),
            is_unseen: !self.is_seen(),
            number: Reverse(self.number),
        }
    }

    /// Returns the rank of the hit that [`PartitionScan::give_back_last_hit`] would return.
    pub(super) fn rank_of_last_hit(&self) -> Option<i64> {
        self.unsettled.back().or(self.pending.back()).map(|pending| self.rank_of_time(pending.merge_time))
    }

    fn rank_of_time(&self, time: i64) -> i64 {
        if self.is_backwards { time } else { time.saturating_neg() }
    }

    /// The window is planned to have at most `bytes_share`, unless that is less than a record and its predecessor.
    pub(super) fn next_window(&self, hits_max: usize, bytes_share: usize) -> Window {
        let Range { start, end } = self.left;
        let offsets_share = i64::try_from(bytes_share).unwrap_or(i64::MAX) / self.bytes_per_offset;
        let size = self.window.min(offsets_share.max(2)).min(end - start);
        let bytes = size * self.bytes_per_offset * 9 / 8 + self.slack_bytes;
        Window {
            partition: self.number,
            offsets: if self.is_backwards { end - size..end } else { start..start + size },
            bytes_max: i32::try_from(bytes).unwrap_or(i32::MAX),
            hits_max,
            is_backwards: self.is_backwards,
        }
    }

    /// Takes in what a window had. Returns the memory of the new hits.
    pub(super) fn take(&mut self, window: &Window, searched: Searched) -> usize {
        let Range { start, end } = window.offsets;
        assert!(searched.reached > start, "each fetch must pass an offset, or the search would never end");
        self.adapt(window, &searched);
        if window.lacks_newest_part(searched.reached) {
            self.window = (end - searched.reached).min((searched.reached - start).max((end - start) / GROWTH));
            return 0;
        }
        let weight = searched.hits.iter().map(|pending| pending.hit.weight()).sum();
        if self.is_backwards {
            self.take_backwards(window, searched);
        } else {
            self.take_forwards(window, searched);
        }
        weight
    }

    fn take_forwards(&mut self, window: &Window, searched: Searched) {
        let last = searched.hits.back().filter(|_| searched.is_cut);
        self.left.start = last.map_or(searched.reached.min(window.offsets.end), |last| last.hit.offset + 1);
        self.edge = last.map(|last| last.merge_time).or(searched.last_time).or(self.edge).or(Some(i64::MIN));
        self.pending.extend(searched.hits);
    }

    fn take_backwards(&mut self, window: &Window, searched: Searched) {
        let time_before = searched.time_max.unwrap_or(i64::MIN);
        self.unsettled.iter_mut().for_each(|hit| hit.merge_time = hit.merge_time.max(time_before));
        // An edge that is too high costs only a read.
        let known_edge = self.edge.unwrap_or(i64::MAX);
        let (settled_start, edge) = match searched.first_records[..] {
            [] => (i64::MAX, known_edge),
            // A single record settles only those behind it.
            [only] => (window.offsets.end, self.successor_time.unwrap_or(known_edge).max(only.merge_time)),
            [_, .., last] => (last.offset, last.merge_time),
        };
        let cut = searched.hits.front().filter(|_| searched.is_cut);
        self.left.end = cut.map_or(window.offsets.start, |first| first.hit.offset);
        self.edge = Some(edge).max(cut.map(|first| first.merge_time));
        let first_time = searched.first_records.first().map(|first| first.merge_time);
        self.successor_time = cut.map(|first| first.merge_time).or(first_time).or(self.successor_time);
        self.unsettled.extend(searched.hits.into_iter().rev());
        self.settle_from(settled_start);
    }

    /// Settles the hits from an offset on. Without offsets left, no hit can get a predecessor, so all are settled.
    pub(super) fn settle_from(&mut self, offset: i64) {
        let count = self.unsettled.partition_point(|pending| pending.hit.offset >= offset || self.left.is_empty());
        self.pending.extend(self.unsettled.drain(..count));
    }

    fn adapt(&mut self, window: &Window, searched: &Searched) {
        let Range { start, end } = window.offsets;
        let bytes = i64::try_from(searched.bytes).unwrap_or(i64::MAX);
        self.bytes_per_offset = (bytes / (searched.reached - start)).clamp(1, WINDOW_BYTES_MAX);
        if searched.reached < end && bytes >= i64::from(window.bytes_max) {
            self.slack_bytes = WINDOW_BYTES_MAX.min(self.slack_bytes * 2);
        }
        let wanted = if searched.is_slow { (end - start) / 2 } else { (end - start) * GROWTH };
        self.window = wanted.clamp(1, WINDOW_BYTES_MAX / self.bytes_per_offset);
    }

    pub(super) fn pop_next_hit(&mut self) -> Option<PendingHit> {
        self.pending.pop_front()
    }

    /// Returns the next unsettled hit if it already outranks the other partitions, because its merge time can only rise.
    pub(super) fn pop_unsettled_hit(&mut self, rival_time: Option<i64>) -> Option<PendingHit> {
        self.unsettled.pop_front_if(|next| Some(next.merge_time) >= rival_time)
    }

    /// Removes the hit that would be merged last. Its offset is searched again when the merge has come to it.
    pub(super) fn give_back_last_hit(&mut self) -> Option<PendingHit> {
        let last = self.unsettled.pop_back().or_else(|| {
            let last = self.pending.pop_back()?;
            self.edge = Some(last.merge_time);
            Some(last)
        })?;
        self.left = self.left_with(&last);
        self.successor_time = None;
        Some(last)
    }

    /// Drops the offsets that the log does not have any more. Returns false if there were none.
    pub(super) fn keep_within(&mut self, log: &Range<i64>) -> bool {
        let start = log.start.clamp(self.left.start, self.left.end);
        let kept = start..log.end.clamp(start, self.left.end);
        let before = std::mem::replace(&mut self.left, kept);
        self.settle_from(i64::MAX);
        before != self.left
    }

    /// Returns the offsets that were not searched, together with those of the hits that were not merged.
    pub(super) fn rest(&self) -> Range<i64> {
        let next = self.pending.front().or(self.unsettled.front());
        next.map_or(self.left.clone(), |next| self.left_with(next))
    }

    fn left_with(&self, PendingHit { hit, .. }: &PendingHit) -> Range<i64> {
        if self.is_backwards { self.left.start.min(hit.offset)..hit.offset + 1 } else { hit.offset..self.left.end }
    }
}

//! Decides which window of which partition is read next, and merges the hits of all partitions by time.
//!
//! A log can only be read forwards, so a search from the newest record reads windows from the end:
//! ```text
//! left.start                  window           left.end
//!     |───────────────────|█████████████████████|░░░░░░░░ searched ░░░░░░░░|
//! ```
//! An offset leaves `left` only when its window was read whole. So a search that is continued from [`Plan::rest`]
//! neither misses nor repeats a record.
//!
//! Timestamps need not grow along a log: a record that is sent again keeps its old one. At the end of a partition, such a record
//! would hide all before it from a search for the newest. A record was written after those before it, so a hit is merged by the highest
//! timestamp up to it in its window. A timestamp in the future proves nothing about later records, and counts only for its own.
//! The first records of a window have too few predecessors for that, so a search backwards leaves them to its next window.
//! If a fetch ends within a window, a window that begins there cannot overlap, and gets the highest timestamp of that fetch instead.

use super::cursor::Cursor;
use crate::display::Hit;
use std::collections::VecDeque;
use std::ops::Range;

#[cfg(test)]
mod tests;

const WINDOW_OFFSETS_MIN: i64 = 16;
/// Windows overlap by a quarter of their offsets, at least by one and at most by this number.
const OVERLAP_OFFSETS_MAX: i64 = 16;
const WINDOW_BYTES_MAX: i64 = 4 << 20;
/// The offsets of the first windows of all partitions together, in a search with a key or a filter.
const SPARSE_OFFSETS: i64 = 200_000;
const GROWTH: i64 = 4;
const FIRST_BYTES_PER_OFFSET: i64 = 1024;
const FIRST_SLACK_BYTES: i64 = 64 << 10;
/// The memory that the hits of one search may hold.
pub(super) const HITS_BYTES_MAX: usize = 16 << 20;

/// The state of one search.
pub(super) struct Plan {
    is_backwards: bool,
    hits_max: usize,
    partitions: Vec<Partition>,
    hits: Vec<Hit>,
    /// The memory of all hits, the pending ones included.
    weight: usize,
}

/// A hit that has not been merged yet.
#[derive(Debug)]
pub(super) struct PendingHit {
    pub(super) hit: Hit,
    /// The highest timestamp from the start of its window up to the hit.
    pub(super) merge_time: i64,
}

struct Partition {
    number: i32,
    /// The offsets that were not searched.
    left: Range<i64>,
    /// Offsets of the next window; at least 1.
    window: i64,
    bytes_per_offset: i64,
    /// What is fetched beyond the estimate, because a window begins and ends inside of batches.
    slack_bytes: i64,
    /// The time of the record that was searched last. None before the first window.
    edge: Option<i64>,
    /// See [`Window::time_before`].
    time_before: Option<i64>,
    /// Hits that wait until no other partition can have one that comes before them.
    pending: VecDeque<PendingHit>,
}

/// What to read next.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Window {
    pub(super) partition: i32,
    pub(super) offsets: Range<i64>,
    /// The records before this offset are read only for their timestamps.
    pub(super) hits_start: i64,
    /// The highest timestamp of the fetch before, if that has ended at the start of this window.
    pub(super) time_before: Option<i64>,
    pub(super) bytes_max: i32,
    pub(super) hits_max: usize,
    pub(super) is_backwards: bool,
}

/// What a window had.
#[derive(Debug, Default)]
pub(super) struct Searched {
    /// The offset behind what the fetch has brought; greater than the start of the window.
    pub(super) reached: i64,
    pub(super) bytes: usize,
    /// The hits in the order of the log.
    pub(super) hits: VecDeque<PendingHit>,
    /// Whether there may be further hits, which lie beyond `hits` in the direction of the search.
    pub(super) is_cut: bool,
    /// The time from which the search goes on: that of the last record, or in a search backwards that of the first behind the overlap.
    pub(super) edge: Option<i64>,
    /// The highest timestamp of its records that is not in the future.
    pub(super) time_max: Option<i64>,
    /// Whether it took so long that the next window should be smaller.
    pub(super) is_slow: bool,
}

impl Window {
    /// Returns the offsets of the window that follows in a search backwards, if the fetch of this one has ended early at `reached`.
    pub(super) fn retry_offsets(&self, reached: i64) -> Option<Range<i64>> {
        let Range { start, end } = self.offsets;
        let is_short = self.is_backwards && (start + 1..end).contains(&reached);
        is_short.then(|| reached.max(end - (reached - start).max((end - start) / GROWTH))..end)
    }
}

impl Searched {
    /// Takes in the timestamp of the window's next record, and returns the time by which that record is merged.
    pub(super) fn note_time(&mut self, window: &Window, offset: i64, timestamp: i64, now_ms: i64) -> i64 {
        let merge_time = self.time_max.map_or(timestamp, |time| time.max(timestamp));
        self.time_max = self.time_max.max(Some(timestamp).filter(|time| *time <= now_ms));
        // A window of large records overlaps by one, which may be old. An edge that is too high costs only a read.
        if offset <= window.hits_start || !window.is_backwards || self.edge.is_none() {
            self.edge = Some(merge_time);
        }
        merge_time
    }
}

impl Plan {
    /// Begins a search backwards.
    pub(super) fn backwards(spans: Cursor, hits_max: usize) -> Plan {
        Plan { is_backwards: true, ..Plan::forwards(spans, hits_max) }
    }

    /// Begins a search forwards.
    pub(super) fn forwards(spans: Cursor, hits_max: usize) -> Plan {
        let share = i64::try_from(hits_max / spans.0.len().max(1)).unwrap_or(i64::MAX);
        let partition = |(number, left)| Partition {
            number,
            left,
            window: share.saturating_mul(2).clamp(WINDOW_OFFSETS_MIN, WINDOW_BYTES_MAX / FIRST_BYTES_PER_OFFSET),
            bytes_per_offset: FIRST_BYTES_PER_OFFSET,
            slack_bytes: FIRST_SLACK_BYTES,
            edge: None,
            time_before: None,
            pending: VecDeque::new(),
        };
        let partitions = spans.0.into_iter().map(partition).collect();
        Plan { is_backwards: false, hits_max, partitions, hits: Vec::new(), weight: 0 }
    }

    /// Begins with larger windows, because few records are expected to be hits.
    pub(super) fn expect_few_hits(&mut self) {
        let share = SPARSE_OFFSETS / i64::try_from(self.partitions.len().max(1)).unwrap_or(i64::MAX);
        for partition in &mut self.partitions {
            partition.window = partition.window.max(share.min(WINDOW_BYTES_MAX / FIRST_BYTES_PER_OFFSET));
        }
    }

    /// Takes the hits that are due, and returns the next window. Returns None if all is searched or the hits are enough.
    pub(super) fn next_window(&mut self) -> Option<Window> {
        while self.hits.len() < self.hits_max && !self.is_full() {
            let at = self.foremost(|partition| !partition.left.is_empty() || !partition.pending.is_empty())?;
            match self.partitions[at].pending.pop_front() {
                Some(pending) => self.hits.push(pending.hit),
                None => return Some(self.window(&self.partitions[at])),
            }
        }
        None
    }

    /// Returns true if the hits take all the memory that they may.
    pub(super) fn is_full(&self) -> bool {
        self.weight >= HITS_BYTES_MAX
    }

    /// Returns the partition whose next record comes first in the order of the search.
    fn foremost(&self, is_candidate: fn(&Partition) -> bool) -> Option<usize> {
        let candidates = self.partitions.iter().enumerate().filter(|(_, partition)| is_candidate(partition));
        candidates.max_by_key(|(_, partition)| self.rank(partition)).map(|(at, _)| at)
    }

    /// The partition with the highest rank is read first.
    fn rank(&self, partition: &Partition) -> (i64, bool, i32) {
        let time = partition.pending.front().map(|pending| pending.merge_time).or(partition.edge);
        let time = time.map_or(i64::MAX, |time| if self.is_backwards { time } else { time.saturating_neg() });
        (time, !partition.pending.is_empty(), -partition.number)
    }

    /// Returns the next window of each partition that has no hits waiting, in the order in which they would be read.
    pub(super) fn upcoming_windows(&self) -> Vec<Window> {
        let mut open: Vec<&Partition> =
            self.partitions.iter().filter(|it| !it.left.is_empty() && it.pending.is_empty()).collect();
        open.sort_by_key(|partition| std::cmp::Reverse(self.rank(partition)));
        open.into_iter().map(|partition| self.window(partition)).collect()
    }

    fn window(&self, partition: &Partition) -> Window {
        let Range { start, end } = partition.left;
        let needs_overlap = self.is_backwards && partition.time_before.is_none();
        let size = partition.window.max(1 + i64::from(needs_overlap)).min(end - start);
        let bytes = size * partition.bytes_per_offset * 9 / 8 + partition.slack_bytes;
        let offsets = if self.is_backwards { end - size..end } else { start..start + size };
        let overlap = if needs_overlap && offsets.start > start { (size / 4).clamp(1, OVERLAP_OFFSETS_MAX) } else { 0 };
        Window {
            partition: partition.number,
            hits_start: offsets.start + overlap,
            time_before: partition.time_before,
            offsets,
            bytes_max: i32::try_from(bytes).unwrap_or(i32::MAX),
            hits_max: self.hits_max - self.hits.len(),
            is_backwards: self.is_backwards,
        }
    }

    /// Takes in what a window had.
    pub(super) fn take(&mut self, window: &Window, searched: Searched) {
        let Some(partition) = self.partitions.iter_mut().find(|own| own.number == window.partition) else { return };
        let Range { start, end } = window.offsets;
        assert!(searched.reached > start, "each fetch must pass an offset, or the search would never end");
        partition.adapt(window, &searched);
        if let Some(retry) = window.retry_offsets(searched.reached) {
            // The newest part of the window is missing, so its hits cannot be shown yet.
            partition.window = retry.end - retry.start;
            partition.time_before = (retry.start == searched.reached).then(|| searched.time_max.unwrap_or(i64::MIN));
            return;
        }
        partition.time_before = None;
        partition.edge = searched.edge.or(partition.edge).or(Some(if self.is_backwards { i64::MAX } else { i64::MIN }));
        self.weight += searched.hits.iter().map(|pending| pending.hit.weight()).sum::<usize>();
        if self.is_backwards {
            partition.left.end =
                searched.hits.front().filter(|_| searched.is_cut).map_or(window.hits_start, |first| first.hit.offset);
            partition.pending.extend(searched.hits.into_iter().rev());
        } else {
            let last = searched.hits.back().filter(|_| searched.is_cut);
            partition.left.start = last.map_or(searched.reached.min(end), |last| last.hit.offset + 1);
            partition.pending.extend(searched.hits);
        }
    }

    /// Drops the offsets that a partition's log does not have any more. Returns false if there were none.
    pub(super) fn keep_within(&mut self, number: i32, log: &Range<i64>) -> bool {
        let Some(Partition { left, .. }) = self.partitions.iter_mut().find(|own| own.number == number) else {
            return false;
        };
        let start = log.start.clamp(left.start, left.end);
        let kept = start..log.end.clamp(start, left.end);
        std::mem::replace(left, kept.clone()) != kept
    }

    /// Returns true once each partition has had a window. Before that, the order of the hits is unknown.
    pub(super) fn has_seen_all_partitions(&self) -> bool {
        self.partitions.iter().all(|partition| partition.edge.is_some() || partition.left.is_empty())
    }

    /// Ends the search, and returns its hits and the offsets with which it can be continued.
    pub(super) fn finish(mut self) -> (Vec<Hit>, Cursor) {
        while self.hits.len() < self.hits_max {
            let Some(at) = self.foremost(|partition| !partition.pending.is_empty()) else { break };
            self.hits.extend(self.partitions[at].pending.pop_front().map(|pending| pending.hit));
        }
        let rest = self.rest();
        (self.hits, rest)
    }

    fn rest(&self) -> Cursor {
        let rest = |Partition { number, left, pending, .. }: &Partition| match pending.front() {
            Some(PendingHit { hit, .. }) if self.is_backwards => (*number, left.start.min(hit.offset)..hit.offset + 1),
            Some(PendingHit { hit, .. }) => (*number, hit.offset..left.end),
            None => (*number, left.clone()),
        };
        Cursor(self.partitions.iter().map(rest).filter(|(_, range)| !range.is_empty()).collect())
    }
}

impl Partition {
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
}

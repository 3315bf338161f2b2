//! One read of a search, and its result.

use crate::display::Hit;
use std::collections::VecDeque;
use std::ops::Range;

/// The predecessors that settle a record are a quarter of its window's size, but at least one and at most this number.
const PREDECESSORS_MAX: i64 = 16;

/// What to read next.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Window {
    pub(crate) partition: i32,
    pub(crate) offsets: Range<i64>,
    pub(crate) bytes_max: i32,
    pub(crate) hits_max: usize,
    pub(crate) is_backwards: bool,
}

/// What a window had.
#[derive(Debug, Default)]
pub(crate) struct Searched {
    /// The offset behind what the fetch has brought; greater than the start of the window.
    pub(crate) reached: i64,
    pub(crate) bytes: usize,
    /// The hits in the order of the log.
    pub(crate) hits: VecDeque<PendingHit>,
    /// Whether there may be further hits, which lie beyond `hits` in the direction of the search.
    pub(crate) is_cut: bool,
    /// The records of the window up to the first one that has enough predecessors.
    pub(crate) first_records: Vec<RecordTime>,
    /// The merge time of the last record.
    pub(crate) last_time: Option<i64>,
    /// The highest timestamp of its records that is not in the future.
    pub(crate) time_max: Option<i64>,
    /// Whether it took so long that the next window should be smaller.
    pub(crate) is_slow: bool,
}

/// A hit that has not been merged yet.
#[derive(Debug)]
pub(crate) struct PendingHit {
    pub(crate) hit: Hit,
    /// The highest timestamp of the hit and of the records before it that the search has read.
    pub(crate) merge_time: i64,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct RecordTime {
    pub(super) offset: i64,
    pub(super) merge_time: i64,
}

impl Window {
    /// Returns true if a search backwards can use nothing of a fetch that has ended at `reached`.
    pub(crate) fn lacks_newest_part(&self, reached: i64) -> bool {
        self.is_backwards && (self.offsets.start + 1..self.offsets.end).contains(&reached)
    }
}

impl Searched {
    /// Takes in the timestamp of the window's next record, and returns the time by which that record is merged.
    pub(crate) fn note_time(&mut self, window: &Window, offset: i64, timestamp: i64, now_ms: i64) -> i64 {
        let merge_time = self.time_max.map_or(timestamp, |time| time.max(timestamp));
        self.time_max = self.time_max.max(Some(timestamp).filter(|time| *time <= now_ms));
        self.last_time = Some(merge_time);
        let predecessors = ((window.offsets.end - window.offsets.start) / 4).clamp(1, PREDECESSORS_MAX);
        if self.first_records.len() as i64 <= predecessors {
            self.first_records.push(RecordTime { offset, merge_time });
        }
        merge_time
    }
}

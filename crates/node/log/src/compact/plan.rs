//! Which part of a log is compacted, how much that is worth, and which segments become one: facts in, offsets out.
//!
//! ```text
//! log start ─── compacted before ─── first dirty ─── compacted now ─── first uncleanable ─── active segment ─── end
//! ```

use crate::config::LogConfig;
use ottla_host::WallClock;
use ottla_host::planted::{self, Bug};
use ottla_wire::ids::Offset;

/// Offsets within a segment are 31 bits wide.
const RANGE_MAX: i64 = i32::MAX as i64;

/// What the plan has to know of a segment.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SegmentSpan {
    /// First offset.
    pub base: Offset,
    /// Bytes of batches.
    pub size: u64,
    /// Largest timestamp of its first batch, ms since 1970, 0 or less for none; needed where there is a `max.compaction.lag.ms`.
    pub first_timestamp: i64,
    /// Largest timestamp, ms since 1970; needed where there is a `min.compaction.lag.ms`.
    pub largest_timestamp: i64,
}

/// What grouping has to know of a segment.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Extent {
    pub(crate) base: i64,
    /// Bytes of batches.
    pub(crate) size: u64,
    /// Bytes of the larger one of its indexes.
    pub(crate) index_size: u64,
}

/// What the plan has to know of a log.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LogSpan {
    /// First offset that may be read.
    pub start: Offset,
    /// Offset after the last record.
    pub end: Offset,
    /// Last stable offset.
    pub stable: Offset,
    /// Everything below is on the device.
    pub synced: Offset,
    /// What was compacted before ends here (`cleaner-offset-checkpoint`).
    pub cleaned: Option<Offset>,
    /// All segments, oldest first; the last one is active.
    pub segments: Vec<SegmentSpan>,
}

/// A part of a log that can be compacted.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Plan {
    /// First offset that was not compacted yet.
    pub first_dirty: Offset,
    /// Base of the first segment that stays as it is.
    pub first_uncleanable: Offset,
    /// Bytes before the first dirty offset.
    pub clean_bytes: u64,
    /// Bytes from there to the first segment that stays.
    pub dirty_bytes: u64,
    /// Milliseconds by which the oldest dirty record is above `max.compaction.lag.ms`; 0 where it is not.
    pub overdue_ms: i64,
}

impl Plan {
    /// Share of the bytes that is dirty, in millionths.
    #[must_use]
    pub fn dirty_ppm(&self) -> u32 {
        let total = u128::from(self.clean_bytes + self.dirty_bytes).max(1);
        (u128::from(self.dirty_bytes) * 1_000_000 / total) as u32
    }

    /// Whether the log is to be compacted now.
    #[must_use]
    pub fn is_due(&self, config: &LogConfig) -> bool {
        self.dirty_bytes > 0 && (self.overdue_ms > 0 || self.dirty_ppm() > config.min_dirty_ppm)
    }
}

/// The part of a log that can be compacted; None where there is not a byte. Never the active segment, nor one that reaches
/// beyond the last stable offset, nor one with a record younger than `min.compaction.lag.ms`.
///
/// Nor one that was not synced: a start after a loss of power drops what follows a gap between unsynced segments.
#[must_use]
pub fn plan(log: &LogSpan, config: &LogConfig, now: WallClock) -> Option<Plan> {
    let (active, closed) = log.segments.split_last()?;
    // A start that was raised, or an end that was lost, makes the checkpoint worthless.
    let cleaned = log.cleaned.filter(|cleaned| (log.start..=log.end).contains(cleaned));
    let first_dirty = cleaned.unwrap_or(log.start);
    let stable = if planted::active(Bug::EarlyCompaction) { log.end } else { log.stable };
    let mut limit = stable.min(active.base).min(log.synced);
    let dirty = closed.partition_point(|segment| segment.base <= first_dirty).saturating_sub(1);
    if config.min_compaction_lag_ms > 0 {
        let is_young =
            |segment: &&SegmentSpan| segment.largest_timestamp > now.0.saturating_sub(config.min_compaction_lag_ms);
        limit = closed[dirty..].iter().find(is_young).map_or(limit, |young| limit.min(young.base));
    }
    // The segment that holds the limit stays whole.
    let count = log.segments.partition_point(|segment| segment.base <= limit).saturating_sub(1);
    let bytes = |segments: &[SegmentSpan]| segments.iter().map(|segment| segment.size).sum::<u64>();
    let first_uncleanable = log.segments[count].base;
    if first_uncleanable <= first_dirty {
        return None;
    }
    let clean = log.segments.partition_point(|segment| segment.base < first_dirty);
    let plan = Plan {
        first_dirty,
        first_uncleanable,
        clean_bytes: bytes(&log.segments[..clean]),
        dirty_bytes: bytes(&log.segments[dirty..count]),
        overdue_ms: overdue_ms(&closed[dirty..], config, now),
    };
    (plan.dirty_bytes > 0).then_some(plan)
}

fn overdue_ms(dirty: &[SegmentSpan], config: &LogConfig, now: WallClock) -> i64 {
    let oldest = dirty.iter().map(|segment| segment.first_timestamp).filter(|timestamp| *timestamp > 0).min();
    oldest.map_or(0, |oldest| now.0.saturating_sub(config.max_compaction_lag_ms).saturating_sub(oldest).max(0))
}

/// How many segments become one each time, oldest first. Together they are within `segment.bytes` and
/// `segment.index.bytes`, so that compacted segments do not get ever smaller. `end` is where the last one ends.
#[must_use]
pub(crate) fn group(segments: &[Extent], end: i64, config: &LogConfig) -> Vec<usize> {
    let mut groups = Vec::new();
    let mut rest = segments;
    while let Some(first) = rest.first() {
        let (mut size, mut index_size, mut count) = (first.size, first.index_size, 1);
        while let Some(next) = rest.get(count) {
            (size, index_size) = (size + next.size, index_size + next.index_size);
            let last = rest.get(count + 1).map_or(end, |after| after.base) - 1;
            let fits = size <= u64::from(config.segment_bytes) && index_size <= u64::from(config.index_bytes_max);
            if !fits || last - first.base > RANGE_MAX {
                break;
            }
            count += 1;
        }
        groups.push(count);
        rest = &rest[count..];
    }
    groups
}

//! Retention: a pure function plans which segments to delete, and the log carries out the plan.

use super::Log;
use crate::config::{LogConfig, Tiering};
use crate::dir::PendingDeletion;
use crate::view::SegmentFacts;
use ottla_host::WallClock;
use ottla_host::reserves::Shortage;
use ottla_wire::ids::Offset;
use std::io;

/// Why segments are deleted.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum DeleteReason {
    /// They lie before the log start (DeleteRecords).
    BeforeLogStart,
    /// `retention.bytes`.
    Size,
    /// `retention.ms`.
    Time,
}

/// Segments to delete: the first `count`.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct DeletePlan {
    /// How many, the oldest first.
    pub count: usize,
    /// Why, with the number of segments for each.
    pub reasons: Vec<(DeleteReason, usize)>,
}

/// Decides which of `segments` to delete; they are ordered from the oldest to the newest. Segments that extend above
/// the high watermark are kept, and so is an empty last segment.
#[must_use]
pub fn plan(
    segments: &[SegmentFacts],
    config: &LogConfig,
    log_start: Offset,
    high_watermark: Offset,
    now: WallClock,
) -> DeletePlan {
    let last = segments.len().saturating_sub(1);
    let may_go = |at: usize| segments[at].end <= high_watermark && (at < last || segments[at].size > 0);
    let mut excess = match config.retention_bytes {
        limit if limit >= 0 && config.delete => {
            segments.iter().map(|segment| segment.size).sum::<u64>().saturating_sub(limit as u64)
        }
        _ => 0,
    };
    let mut plan = DeletePlan::default();
    let note = |reason, plan: &mut DeletePlan| match plan.reasons.last_mut() {
        Some((known, count)) if *known == reason => *count += 1,
        Some(_) | None => plan.reasons.push((reason, 1)),
    };
    for (at, segment) in segments.iter().enumerate().take_while(|(at, _)| may_go(*at)) {
        let expired = now.0.saturating_sub(segment.largest_timestamp) > config.retention_ms;
        let reason = if at < last && segment.end <= log_start {
            DeleteReason::BeforeLogStart
        } else if excess >= segment.size && excess > 0 {
            DeleteReason::Size
        } else if config.delete && config.retention_ms >= 0 && expired {
            DeleteReason::Time
        } else {
            break;
        };
        excess = excess.saturating_sub(segment.size);
        note(reason, &mut plan);
        plan.count = at + 1;
    }
    plan
}

impl Log {
    /// Returns the data of all segments that retention needs, the oldest segment first.
    pub fn segment_facts(&self) -> io::Result<Vec<SegmentFacts>> {
        self.view.segment_facts()
    }

    pub(super) fn expiry_time(&self, now: WallClock) -> WallClock {
        self.view.log_dir().host().expiry_time_at(now)
    }

    /// Returns the settings of tiering if retention only moves the local start.
    fn local_retention(&self) -> Option<Tiering> {
        self.config.tiering.filter(|tiering| tiering.copies || self.view.has_remote_records())
    }

    /// Raises the log start past the segments that [`Log::delete_old_segments`] would delete for good, and returns whether
    /// there are any. The caller can then checkpoint the start before their files go.
    pub fn pass_expired(&mut self, high_watermark: Offset, now: WallClock) -> io::Result<bool> {
        if self.local_retention().is_some() || self.is_removed {
            return Ok(false);
        }
        let is_passed = self.view.start() == self.view.end() && self.view.segment_count() == 1;
        let active_bytes = self.active.as_ref().map_or(0, |active| active.segment.size());
        if self.home().log_dir().lacks_room() && (is_passed || self.outgrows_room(active_bytes)) {
            // No append will come to close the segment for its deletion or compaction.
            self.roll(now)?;
        }
        let segments = self.segment_facts()?;
        let DeletePlan { count, reasons } =
            plan(&segments, &self.config, self.view.start(), high_watermark, self.expiry_time(now));
        let Some(last) = segments[..count].last() else { return Ok(false) };
        if self.raise_start(last.end) {
            tracing::info!(partition = %self.view.name(), log_start = %last.end, ?reasons, "segments expired");
        }
        Ok(true)
    }

    /// Deletes what the settings and the log start do not keep on this disk. Returns the files, which the caller removes
    /// when they are due.
    pub fn delete_old_segments(&mut self, high_watermark: Offset, now: WallClock) -> io::Result<PendingDeletion> {
        match self.local_retention() {
            Some(tiering) => self.delete_copied(tiering, high_watermark, now),
            None => {
                let plan = plan(
                    &self.segment_facts()?,
                    &self.config,
                    self.view.start(),
                    high_watermark,
                    self.expiry_time(now),
                );
                self.apply_retention(&plan, now)
            }
        }
    }

    /// Carries out a plan: removes the segments from the log and returns their files, which the caller removes when
    /// they are due. The log start moves to the first remaining segment. If the plan includes the active segment, it is
    /// closed first.
    pub fn apply_retention(&mut self, plan: &DeletePlan, now: WallClock) -> io::Result<PendingDeletion> {
        if plan.count == 0 || self.is_removed {
            return Ok(PendingDeletion::default());
        }
        let count = match self.keep_a_file(plan, now) {
            Ok(()) => plan.count.min(self.view.segment_count().saturating_sub(1)),
            // The older segments go without a write, which makes room for the next attempt.
            Err(error) if Shortage::of(&error).is_some() && plan.count > 1 => plan.count - 1,
            Err(error) => return Err(error),
        };
        for (reason, count) in &plan.reasons {
            tracing::info!(partition = %self.view.name(), count, ?reason, "segments deleted");
        }
        if let Some(first_kept) = self.view.segments().get(count).map(|segment| Offset(segment.base())) {
            self.keep_producers_from(first_kept);
            self.raise_start(first_kept);
        }
        self.drop_segments(count, now)
    }

    /// Makes sure that a segment's file remains after the plan, because its name preserves the log start.
    fn keep_a_file(&mut self, plan: &DeletePlan, now: WallClock) -> io::Result<()> {
        if plan.count >= self.view.segment_count() {
            self.roll(now)?;
        }
        self.create_empty_active()
    }
}

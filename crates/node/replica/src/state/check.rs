//! The invariants of a replica. Debug builds check them after each event, so tests and the simulation do.

use super::{Event, Replica};
use ottla_wire::ids::Offset;

/// The numbers of a replica before an event.
#[derive(Clone, Copy)]
pub(super) struct StepStart {
    watermark: Offset,
    partition_epoch: i32,
    is_truncation: bool,
}

impl Replica {
    pub(super) fn step_start(&self, event: Option<&Event>) -> StepStart {
        let is_truncation = matches!(event, Some(Event::Truncated(_)));
        StepStart { watermark: self.watermark, partition_epoch: self.partition_epoch, is_truncation }
    }

    /// Panics if the step that began at `start` has broken a rule.
    pub(super) fn check(&self, start: StepStart) {
        debug_assert!(self.partition_epoch >= start.partition_epoch, "the partition epoch went back");
        debug_assert!(self.watermark >= start.watermark || start.is_truncation, "the high watermark went back");
        debug_assert!(self.paused_until.is_none() || self.leader().is_some(), "a follower is paused");
        if let Some(leader) = self.leader() {
            leader.check();
            if self.watermark > start.watermark {
                leader.check_commit(self.watermark);
            }
        }
    }
}

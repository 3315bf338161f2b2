//! Finds out whether the stored state was replaced or deleted behind a loaded share partition.
//!
//! A group coordinator of Ottla notifies the leader of such a change. One of Apache Kafka does not, and a notice can be
//! lost. So the leader also compares its state with the share coordinator's summary: for each new session, and at intervals.

use super::{LedShare, Phase};
use ottla_host::Monotonic;
use ottla_wire::ErrorCode;
use std::time::Duration;

/// Time after which a fetch or a scrape compares again.
const INTERVAL: Duration = Duration::from_secs(5);
/// Time that a fetch waits for the summary. Without it the fetch goes on, because the share coordinator refuses the
/// writes of a replaced state anyway.
const ANSWER_MAX: Duration = Duration::from_millis(500);

/// What a leader knows of the stored state.
#[derive(Clone, Copy)]
pub(super) struct Stored {
    pub(super) state_epoch: i32,
    /// The start in the last confirmed write. Only a replacement lowers it.
    pub(super) start: i64,
    /// When the share coordinator was last asked.
    pub(super) checked: Monotonic,
}

impl LedShare {
    /// Returns whether the last comparison is too old.
    pub(in crate::shares) fn is_due_for_recheck(&self) -> bool {
        let now = self.services.host.clock.monotonic();
        matches!(&*self.phase.lock(), Phase::Active(active) if now.since(active.stored.checked) >= INTERVAL)
    }

    /// Drops the share partition if the share coordinator has another state. Returns whether it has dropped it.
    pub(in crate::shares) async fn recheck(&self) -> bool {
        let Some(before) = self.begin_recheck() else { return false };
        let summary = self.services.host.within(ANSWER_MAX, self.services.states.summary(&self.key)).await;
        let (Some(Ok(summary)), Some(progress)) = (summary, self.progress()) else { return false };
        let is_same = summary.state_epoch == before.state_epoch
            && (before.start..=progress.window.start.0).contains(&summary.start);
        if !is_same {
            self.discard();
        }
        !is_same
    }

    /// Ends a share partition whose stored state is replaced or deleted. Its lag is still shown, unless it is deleted.
    pub(in crate::shares) fn discard(&self) {
        // A load that is cut short has not compared the state with the log, so the next load must.
        if let Some(owner) = self.owner.upgrade().filter(|_| self.progress().is_some()) {
            owner.put_to_rest(self);
        }
        self.end(&ErrorCode::NOT_LEADER_OR_FOLLOWER.into());
    }

    fn begin_recheck(&self) -> Option<Stored> {
        let Phase::Active(active) = &mut *self.phase.lock() else { return None };
        active.stored.checked = self.services.host.clock.monotonic();
        Some(active.stored)
    }
}

//! Windows that retention or an operator has deleted from a changelog while they were open.
//!
//! Without stamps, the changelog of windows has a retention, which counts from the times of the rows. So a task with old times can
//! lose open windows. The task notes that when it takes up stamps, and each later row for such a window fails.

use super::{Engine, Progress};
use crate::chain::Cx;
use crate::runtime::IntegrityError;
use crate::runtime::topics::TaskId;
use crate::stores::Store;
use ottla_client::{Committed, TopicPartition};
use std::collections::BTreeMap;

/// The changelog of a store, whose first records were deleted.
pub(in crate::runtime) struct ShortenedChangelog<'a> {
    pub(in crate::runtime) store: &'a Store,
    /// The timestamp of its first record. None if it is empty.
    pub(in crate::runtime) begins_at: Option<i64>,
    /// When an empty one was last written, if its partition remembers that.
    pub(in crate::runtime) written_at: Option<i64>,
    /// `windowstore.changelog.additional.retention.ms`.
    pub(in crate::runtime) additional_retention_ms: i64,
}

/// Returns the name under which the offsets of a task have the time up to which a store has lost rows. No store has such a name.
fn loss_name(store: &Store) -> String {
    format!("{} lost", store.spec.name)
}

/// Passes the loss that a task has committed on to its store.
pub(super) fn resume_loss(cx: &Cx, store: &Store) {
    store.lose_until(cx.closed_until(&loss_name(store)));
}

impl Engine {
    /// Takes note of a store whose changelog lacks its start. Fails if the last rows of its windows can never be emitted.
    pub(in crate::runtime) fn note_expiry(
        &self,
        id: TaskId,
        &ShortenedChangelog { store, begins_at, written_at, additional_retention_ms }: &ShortenedChangelog<'_>,
        committed: &BTreeMap<TopicPartition, Committed>,
    ) -> Result<(), IntegrityError> {
        let running = self.tasks.get(&id).filter(|running| running.timeline.is_some());
        let Some((running, kept)) = running.zip(store.spec.kind.kept()) else { return Ok(()) };
        let offsets = running.inputs.iter().filter_map(|input| committed.get(&input.place()));
        let unstamped = offsets.map(|it| Progress::decode(&it.metadata)).filter(|it| it.stamped.is_none());
        let Some(time) = unstamped.filter_map(|it| it.time).max() else { return Ok(()) };
        // Retention leaves such a changelog too, after a pause in the input.
        if written_at.is_none() && begins_at.is_none_or(|at| at.saturating_add(kept.retention_ms) > time) {
            tracing::warn!(
                topic = %store.topic,
                "the changelog of windows lacks its first records; unless retention has deleted them, open windows lack rows and need a reset of the application"
            );
        }
        // Each window that retention has deleted had closed by this time.
        let closed_by = self.wall_clock.saturating_sub(additional_retention_ms);
        let expired_until = closed_by.saturating_sub(kept.retention_ms);
        // Retention would have kept the last change, so somebody has deleted it.
        let is_deleted = written_at.is_some_and(|written_at| written_at > expired_until);
        if time >= closed_by && !is_deleted {
            return Ok(());
        }
        if kept.emits_final && begins_at.is_none() {
            return Err(IntegrityError::Shortened { place: TopicPartition::new(&store.topic, id.partition) });
        }
        running.task.cx.close_until(&loss_name(store), if is_deleted { time } else { time.min(expired_until) });
        Ok(())
    }
}

//! Commits: one at a time, as the member that the consumer is at that moment.

use crate::cluster::{Metadata, within};
use crate::consume::Position;
use crate::consume::error::CommitError;
use crate::consume::shared::Shared;
use crate::group::{self, Committed, Desk, Partitions, topic_id};
use crate::partition::TopicPartition;
use ottla_host::Monotonic;
use ottla_host::{BoxFuture, CollectTree};
use ottla_wire::{ErrorCode, Uuid};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// Age from which a manual commit repeats an unchanged offset. Automatic commits use their interval.
const RENEWAL_AGE: Duration = Duration::from_secs(5);
/// Time for a commit of unchanged offsets alone. It is short, so that an idle consumer closes quickly without brokers.
const RENEWED_WITHIN: Duration = Duration::from_secs(2);

/// The offset that the group has of a partition.
pub(in crate::consume) struct LastCommit {
    topic_id: Uuid,
    offset: Committed,
    /// From then on the same offset is committed again, because `offsets.retention.minutes` counts from the last commit.
    renew_at: Monotonic,
}

impl LastCommit {
    /// Returns an offset that was read from the coordinator. Its age is unknown, so the next commit renews it.
    pub(in crate::consume) fn fetched(topic_id: Uuid, offset: Committed) -> LastCommit {
        LastCommit { topic_id, offset, renew_at: Monotonic(0) }
    }
}

impl Shared {
    /// Commits how far `partitions` are finished.
    pub(in crate::consume) async fn commit_finished(
        &self,
        partitions: Option<&Partitions>,
        deadline: Monotonic,
    ) -> Result<(), CommitError> {
        let metadata = self.cluster.metadata();
        let (mut finished, losses) = {
            let mut state = self.state.lock();
            state.identify(&metadata);
            (state.positions.committable(), state.losses)
        };
        // A topic that was deleted would hold up the others.
        finished.retain(|place, _| {
            metadata.topic(&place.topic).is_some() && partitions.is_none_or(|partitions| partitions.contains(place))
        });
        let of = |position: Position| Committed {
            offset: position.offset,
            leader_epoch: position.leader_epoch,
            metadata: String::new(),
        };
        let offsets = finished.into_iter().map(|(place, position)| (place, of(position))).collect_tree();
        self.commit_in(metadata, offsets, losses, deadline).await
    }

    /// Commits offsets of the topics that have these names now. It refuses a partition whose loss the application has yet
    /// to see: the member may own it again, and the coordinator would accept an offset behind that of the owner between.
    pub(in crate::consume) fn commit(
        &self,
        offsets: BTreeMap<TopicPartition, Committed>,
        deadline: Monotonic,
    ) -> BoxFuture<'_, Result<(), CommitError>> {
        Box::pin(async move {
            let losses = {
                let state = self.state.lock();
                if state.unseen_losses().any(|place| offsets.contains_key(place)) {
                    return Err(CommitError::Moved);
                }
                state.losses
            };
            self.commit_in(self.cluster.metadata(), offsets, losses, deadline).await
        })
    }

    /// Commits offsets that are new or due for renewal. They belong to the topics of `metadata`: one that is created again
    /// under the same name never gets them, because the records before them would be skipped. `losses` is the count of
    /// losses when the offsets were taken.
    async fn commit_in(
        &self,
        metadata: Arc<Metadata>,
        mut offsets: BTreeMap<TopicPartition, Committed>,
        losses: u64,
        deadline: Monotonic,
    ) -> Result<(), CommitError> {
        let Some(desk) = &self.desk else { return Err(CommitError::NoGroup) };
        let mut committed = self.committing.lock().await;
        let now = self.cluster.now();
        let id = |place: &TopicPartition| topic_id(&metadata, &place.topic);
        let unchanged = |place: &TopicPartition, offset: &Committed| {
            committed.get(place).filter(|last| last.topic_id == id(place) && last.offset == *offset)
        };
        offsets.retain(|place, offset| unchanged(place, offset).is_none_or(|last| last.renew_at <= now));
        if offsets.iter().any(|(place, offset)| unchanged(place, offset).is_none()) {
            self.send_commit(desk, metadata.clone(), &mut offsets, losses, deadline).await?;
        } else {
            // The group has these offsets already, so a failure loses nothing. The next commit tries again.
            let Some(member) = desk.identity_since(losses).filter(|_| !offsets.is_empty()) else { return Ok(()) };
            let deadline = deadline.min(now + RENEWED_WITHIN);
            if let Err(error) = group::commit(&self.cluster, &metadata, &member, &offsets, deadline).await {
                tracing::debug!(%error, "unchanged offsets were not committed again");
                return Ok(());
            }
        }
        let renew_at = now + self.options.commit_interval.unwrap_or(RENEWAL_AGE);
        for (place, offset) in offsets {
            let topic_id = id(&place);
            committed.insert(place, LastCommit { topic_id, offset, renew_at });
        }
        Ok(())
    }

    /// Sends offsets until the coordinator has them. Those of deleted topics are removed.
    async fn send_commit(
        &self,
        desk: &Desk,
        mut metadata: Arc<Metadata>,
        offsets: &mut BTreeMap<TopicPartition, Committed>,
        losses: u64,
        deadline: Monotonic,
    ) -> Result<(), CommitError> {
        let mut failures = 0;
        while !offsets.is_empty() {
            // After a loss others may be ahead. One who assigns partitions by hand has nobody beside itself.
            let Some(member) = desk.identity_since(losses) else { return Err(CommitError::Moved) };
            match group::commit(&self.cluster, &metadata, &member, offsets, deadline).await {
                Ok(()) => break,
                // The member's next answer has the generation or epoch that the coordinator expects.
                Err(error) if error.code().is_some_and(is_changing) => {
                    failures += 1;
                    let changing = self.cluster.wait_to_retry(failures, deadline, error).await;
                    changing.map_err(|_| CommitError::Moved)?;
                }
                Err(error) if error.code().is_some_and(group::is_deleted) => {
                    failures += 1;
                    self.cluster.wait_to_retry(failures, deadline, error).await?;
                    metadata = self.without_deleted(&metadata, offsets, deadline).await;
                }
                Err(error) => return Err(CommitError::of(error)),
            }
        }
        Ok(())
    }

    /// Drops offsets of topics that newer metadata does not have any more.
    async fn without_deleted(
        &self,
        metadata: &Arc<Metadata>,
        offsets: &mut BTreeMap<TopicPartition, Committed>,
        deadline: Monotonic,
    ) -> Arc<Metadata> {
        self.cluster.refresh();
        let newer = within(self.cluster.host(), deadline, self.cluster.newer_than(metadata.version)).await;
        let newer = newer.unwrap_or_else(|| metadata.clone());
        offsets.retain(|place, _| topic_id(&newer, &place.topic) == topic_id(metadata, &place.topic));
        newer
    }
}

fn is_changing(code: ErrorCode) -> bool {
    matches!(code, ErrorCode::STALE_MEMBER_EPOCH | ErrorCode::REBALANCE_IN_PROGRESS)
}

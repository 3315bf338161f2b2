//! The steps that copier, expirer and collector share: a record in the metadata topic, and the deletion of a segment.

use super::location;
use super::restore::claim;
use super::work::Work;
use crate::tier::{Count, TopicError, segment_ref};
use ottla_host::WallClock;
use ottla_tier::record::{Change, Record, Update};
use ottla_tier::storage::RemoteError;
use ottla_tier::{RemoteLog, RemoteSegment, SegmentState, TierPartition};
use ottla_wire::Uuid;
use std::sync::Arc;

/// Why a step was not made. The metadata topic and the store log failures that last, so callers only try again later.
#[derive(Debug, thiserror::Error)]
pub(super) enum StepError {
    #[error("metadata topic: {0}")]
    Topic(#[from] TopicError),
    #[error("object store: {0}")]
    Store(#[from] RemoteError),
}

impl Work {
    /// Returns the remote segments of a partition as they are now.
    pub(super) async fn current(&self, partition: &TierPartition) -> Result<Arc<RemoteLog>, TopicError> {
        self.tier.caught_up(partition.topic_id, partition.index).await
    }

    /// Writes a record as long as `is_due` holds, and returns the segments afterwards. An acknowledgement may be lost, so
    /// the topic is read to its end before another attempt.
    pub(super) async fn record(
        &self,
        partition: &TierPartition,
        change: Change,
        is_due: impl Fn(&RemoteLog) -> bool,
    ) -> Result<Arc<RemoteLog>, TopicError> {
        let record = Record { partition: partition.clone(), change };
        let began = self.host.clock.monotonic();
        let known = || self.tier.logs.get(partition.topic_id, partition.index).ok_or(TopicError::Behind);
        let mut remote = known();
        let mut failures = 0;
        loop {
            let outcome = match remote {
                Ok(remote) if !is_due(&remote) => return Ok(remote),
                Ok(remote) => {
                    // The record would otherwise make a copy of all segments.
                    drop(remote);
                    self.tier.publish(&record).await.and_then(|()| known())
                }
                Err(error) => Err(error),
            };
            let waited = self.host.clock.monotonic().since(began);
            if outcome.is_ok() || waited >= self.setting(|config| config.metadata_topic.consume_wait) {
                return outcome;
            }
            self.host.sleep(self.backoff(failures)).await;
            failures += 1;
            remote = self.current(partition).await;
        }
    }

    /// Moves a segment to `state` if it is in an earlier one and `is_wanted` holds. Returns the segment afterwards.
    pub(super) async fn advance(
        &self,
        partition: &TierPartition,
        segment: &RemoteSegment,
        state: SegmentState,
        is_wanted: impl Fn() -> bool,
    ) -> Result<Option<RemoteSegment>, TopicError> {
        let update = Update {
            id: segment.id,
            state,
            broker: self.cluster.config.node_id,
            event_time: self.host.clock.wall(),
            custom: segment.custom.clone(),
        };
        let is_due =
            |remote: &RemoteLog| remote.segment(segment.id).is_some_and(|known| known.state < state) && is_wanted();
        Ok(self.record(partition, Change::Update(update), is_due).await?.segment(segment.id).cloned())
    }

    /// Deletes a segment, unless `is_wanted` has become false before the deletion is recorded. Every step can be repeated.
    pub(super) async fn delete(
        &self,
        partition: &TierPartition,
        id: Uuid,
        is_wanted: impl Fn() -> bool,
    ) -> Result<(), StepError> {
        let remote = self.tier.logs.get(partition.topic_id, partition.index).ok_or(TopicError::Behind);
        let Some(segment) = remote?.segment(id).cloned() else { return Ok(()) };
        let segment = self.advance(partition, &segment, SegmentState::DeleteStarted, is_wanted).await?;
        let Some(segment) = segment.filter(|segment| segment.state == SegmentState::DeleteStarted) else {
            return Ok(());
        };
        let delay = i64::try_from(self.setting(|config| config.leftover_delay).as_millis()).unwrap_or(i64::MAX);
        let settled = WallClock(segment.event_time.0.saturating_add(delay));
        let is_young = self.host.expiry_time() < settled;
        self.delete_objects(partition, &segment).await?;
        if is_young {
            self.tier.cleared.insert(id, settled);
            return Ok(());
        }
        self.advance(partition, &segment, SegmentState::DeleteFinished, || true).await?;
        Ok(())
    }

    /// Deletes the objects of a segment that no reader uses.
    pub(super) async fn delete_objects(
        &self,
        partition: &TierPartition,
        segment: &RemoteSegment,
    ) -> Result<(), RemoteError> {
        claim::read(self).await?;
        let meters = &self.tier.meters;
        meters.add(Count::DeleteRequests, &partition.topic, 1);
        let segment = segment_ref(partition, segment);
        // A mount may come or go while the objects are deleted.
        let deleted = async {
            location::confirm_deletion(self, &segment).await?;
            claim::ask_guard(self).await?;
            self.tier.objects.delete(&segment).await?;
            location::confirm_deletion(self, &segment).await
        };
        deleted.await.inspect_err(|_| meters.add(Count::DeleteErrors, &partition.topic, 1))
    }
}

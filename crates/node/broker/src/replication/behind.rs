//! A follower whose next records the leader has only in remote storage starts behind a remote segment (KIP-405,
//! KIP-1023). It takes that segment's leader epochs and producers, so it can lead as well as any other replica.

use super::Around;
use super::operations::{Done, Listed, ask_offset, finish};
use super::request::{self, EARLIEST, EARLIEST_LOCAL, EARLIEST_PENDING_UPLOAD};
use crate::tier::fetch::RemoteReader;
use crate::tier::{TopicError, name_of, segment_ref};
use ottla_client::Connection;
use ottla_log::TierEnd;
use ottla_log::epochs::EpochEnd;
use ottla_messages::list_offsets;
use ottla_replica::{CopyError, Partition};
use ottla_tier::RemoteSegment;
use ottla_tier::storage::RemoteError;
use ottla_wire::ErrorCode;
use ottla_wire::ids::{LeaderEpoch, Offset};
use std::sync::Arc;

/// Why a follower has not started behind the tier. It tries again after `replica.fetch.backoff.ms`.
#[derive(Debug, thiserror::Error)]
enum Failure {
    #[error("the leader returns {0}")]
    Leader(ErrorCode),
    #[error("this broker lacks remote.log.storage.system.enable=true")]
    NoTier,
    #[error("__remote_log_metadata cannot be read: {0}")]
    Metadata(#[from] TopicError),
    #[error("__remote_log_metadata has no finished segment of the leader's log before its local records")]
    NoSegment,
    #[error(transparent)]
    Store(#[from] RemoteError),
    #[error(transparent)]
    Log(#[from] CopyError),
}

/// A follower that asks its leader where to start.
pub(super) struct Behind {
    pub(super) around: Arc<Around>,
    pub(super) connection: Arc<Connection>,
    pub(super) partition: Arc<Partition>,
    pub(super) epoch: LeaderEpoch,
}

/// Returns whether the follower leaves out all that is copied, even if the leader still has it on its disk.
pub(super) fn skips_copied(around: &Around, partition: &Partition) -> bool {
    let view = partition.view();
    let is_enabled = |reader: &Arc<RemoteReader>| reader.settings().follower_starts_at_last_tiered;
    view.is_tiered() && view.start() == view.end() && around.remote.as_ref().is_some_and(is_enabled)
}

impl Behind {
    /// Moves the log to where the leader's local records begin.
    pub(super) async fn start(self) -> Done {
        let started = self.try_start().await;
        let code = match &started {
            Ok(()) => None,
            Err(Failure::Leader(code)) => Some(*code),
            Err(_) => Some(ErrorCode::UNKNOWN_SERVER_ERROR),
        };
        if let Some(reader) = &self.around.remote {
            reader.count(&self.partition, |meters| &meters.behind_tier_starts, 1);
            reader.count(&self.partition, |meters| &meters.behind_tier_failures, u64::from(started.is_err()));
        }
        if let Err(failure) = started {
            self.report(&failure);
        }
        finish(&self.partition, self.epoch, code).await
    }

    fn report(&self, failure: &Failure) {
        let partition = self.partition.view().name();
        let is_passing = matches!(failure, Failure::Leader(_) | Failure::Log(CopyError::Changed));
        if !is_passing && self.around.remote.as_ref().is_none_or(|reader| reader.may_warn(&self.partition)) {
            tracing::warn!(%partition, reason = %failure, "a replica cannot start behind its remote records, and stays out of sync");
        } else {
            tracing::debug!(%partition, reason = %failure, "the start behind remote records is tried again");
        }
    }

    async fn try_start(&self) -> Result<(), Failure> {
        let reader = self.around.remote.as_ref().ok_or(Failure::NoTier)?;
        let own = self.partition.position();
        let log_start = self.ask(EARLIEST).await?.offset;
        for mark in self.marks() {
            let border = self.ask(mark).await?;
            if border.offset < Offset(0) {
                continue;
            }
            if own.start < own.end && border.offset <= own.end {
                // The leader has what this follower needs, after all.
                return Ok(());
            }
            if border.offset <= log_start {
                return Ok(self.partition.restart_at(self.epoch, log_start).await?);
            }
            if let Some(segment) = self.segment_before(reader, border).await? {
                return self.start_after(reader, &segment, log_start).await;
            }
        }
        Err(Failure::NoSegment)
    }

    /// Returns the positions in the leader's log to start at, the best one first.
    fn marks(&self) -> Vec<i64> {
        let version = self.around.image.load().metadata_version().list_offsets_version();
        if !version.can(list_offsets::EARLIEST_PENDING_UPLOAD) {
            vec![EARLIEST_LOCAL]
        } else if skips_copied(&self.around, &self.partition) {
            vec![EARLIEST_PENDING_UPLOAD, EARLIEST_LOCAL]
        } else {
            vec![EARLIEST_LOCAL, EARLIEST_PENDING_UPLOAD]
        }
    }

    /// Returns the remote segment with the leader's record before `border`. After an unclean election its later records
    /// may differ from the leader's. Then its producers are wrong, and the result is None.
    async fn segment_before(&self, reader: &RemoteReader, border: Listed) -> Result<Option<RemoteSegment>, Failure> {
        let last = border.offset.plus(-1);
        let mut epoch = border.epoch;
        if epoch > LeaderEpoch(0) {
            let earlier = self.ask_epoch_end(LeaderEpoch(epoch.0 - 1)).await?;
            epoch = if earlier.end > last { earlier.epoch } else { epoch };
        }
        let log = reader.tier.caught_up(self.partition.topic_id(), self.partition.index()).await?;
        let Some(segment) = log.find_in_epoch(epoch, last) else { return Ok(None) };
        let shared = self.ask_epoch_end(segment.last_epoch()).await?;
        Ok((shared.epoch == segment.last_epoch() && shared.end >= segment.end).then(|| segment.clone()))
    }

    async fn start_after(
        &self,
        reader: &RemoteReader,
        segment: &RemoteSegment,
        log_start: Offset,
    ) -> Result<(), Failure> {
        let indexes = reader.tier.objects.indexes(&segment_ref(&name_of(&self.partition), segment)).await?;
        let tier = TierEnd {
            log_start,
            end: segment.end,
            leader_epochs: indexes.leader_epochs.to_vec(),
            producer_snapshot: indexes.producer_snapshot.to_vec(),
        };
        self.partition.start_behind(self.epoch, tier).await?;
        tracing::info!(partition = %self.partition.view().name(), offset = %segment.end, "replica starts behind its remote records");
        Ok(())
    }

    async fn ask(&self, mark: i64) -> Result<Listed, Failure> {
        ask_offset(&self.around, &self.connection, &self.partition, (self.epoch, mark)).await.map_err(Failure::Leader)
    }

    /// Asks where a leader epoch ends in the leader's log (OffsetForLeaderEpoch).
    async fn ask_epoch_end(&self, epoch: LeaderEpoch) -> Result<EpochEnd, Failure> {
        let message = request::epoch_end(&self.around, &self.partition, self.epoch, epoch);
        let deadline = self.around.host.clock.monotonic() + self.around.settings.timeout;
        let reply = self.connection.call(&message, None, deadline).await;
        let reply = reply.map_err(|_| Failure::Leader(ErrorCode::NETWORK_EXCEPTION))?;
        let unreadable = || Failure::Leader(ErrorCode::UNKNOWN_SERVER_ERROR);
        let response = reply.body().map_err(|_| unreadable())?;
        let found = response.topics.iter().flat_map(|topic| &topic.partitions).next().ok_or_else(unreadable)?;
        match found.error_code {
            0 => Ok(EpochEnd { epoch: LeaderEpoch(found.leader_epoch), end: Offset(found.end_offset) }),
            code => Err(Failure::Leader(ErrorCode::from_code(code))),
        }
    }
}

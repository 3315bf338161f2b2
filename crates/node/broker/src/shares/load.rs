//! Reads the stored state of a share partition, cuts it back if the log has lost records, and chooses its start if it has
//! none.

mod warnings;

use super::error::ShareError;
use super::services::Services;
use crate::partitions::reads;
use ottla_coordinator::share::{self, ShareKey, StateBatch};
use ottla_metadata::settings::config::shares::ShareStart;
use ottla_replica::Partition;
use ottla_share::{Provenance, StoredRange, StoredState};
use ottla_wire::ErrorCode;
use ottla_wire::ids::{LeaderEpoch, Offset};
use std::sync::Arc;
use std::time::Duration;

/// The start offset of a share partition that no leader has resolved.
pub(super) const UNRESOLVED: i64 = -1;

/// The state that a share partition begins with.
pub(super) struct Loaded {
    pub(super) state: StoredState,
    pub(super) state_epoch: i32,
}

/// A share partition that its leader loads.
pub(super) struct Load<'a> {
    pub(super) services: &'a Arc<Services>,
    pub(super) key: &'a ShareKey,
    pub(super) partition: &'a Partition,
    pub(super) epoch: LeaderEpoch,
    /// This broker remembers that it has had the share partition in this leader epoch.
    pub(super) was_resting: bool,
}

impl Load<'_> {
    /// Returns the state. The read fences the leaders of earlier epochs.
    pub(super) async fn run(&self) -> Result<Loaded, ShareError> {
        let states = &self.services.states;
        let reader =
            if self.was_resting { self.epoch } else { LeaderEpoch(states.summary(self.key).await?.leader_epoch) };
        let provenance = if reader == self.epoch { Provenance::ThisLeader } else { Provenance::FormerLeader };
        // The fencing read overwrites the stored leader epoch, which is the evidence of a loss. So the state is first
        // checked by a read that changes nothing, and a crash in between leaves the evidence for the next leader.
        let earlier = if reader < self.epoch { self.read_as(reader).await? } else { None };
        let reader = if earlier.is_some() { reader } else { self.epoch };
        if let Some(earlier) = earlier
            && let Some(cut) = self.cut_back(&earlier, reader).await?
        {
            return Ok(cut);
        }
        let stored = states.read(self.key, self.epoch.0).await?;
        let settings = self.services.settings(&self.key.group);
        warnings::check(self.services, self.key, &settings);
        // A deposed leader may have written between the two reads.
        if let Some(cut) = self.cut_back(&stored, reader).await? {
            return Ok(cut);
        }
        let state = match stored.start {
            UNRESOLVED => StoredState::Fresh(self.first_start(settings.start).await?),
            _ => written(&stored, provenance),
        };
        Ok(Loaded { state, state_epoch: stored.state_epoch })
    }

    /// Returns None if a later leader than `reader` has read the state.
    async fn read_as(&self, reader: LeaderEpoch) -> Result<Option<share::StoredState>, ShareError> {
        match self.services.states.read(self.key, reader.0.max(0)).await {
            Err(error) if error.code == ErrorCode::FENCED_LEADER_EPOCH => Ok(None),
            stored => Ok(Some(stored?)),
        }
    }

    /// Replaces a state that describes records which the log has lost. `reader` is the last leader that has read it.
    ///
    /// The state epoch rises, because an initialization that keeps both the epoch and the start changes nothing. A crash
    /// before the remaining ranges are written again repeats their records, and skips none.
    async fn cut_back(&self, stored: &share::StoredState, reader: LeaderEpoch) -> Result<Option<Loaded>, ShareError> {
        let state = written(stored, Provenance::FormerLeader);
        let end = self.end_of(state.newest_epoch(reader, self.epoch));
        let Some(cut) = state.cut_back(end) else { return Ok(None) };
        let state_epoch = stored.state_epoch.saturating_add(1);
        self.partition.leads()?;
        self.services.states.initialize(self.key, state_epoch, cut.start().0).await?;
        tracing::warn!(
            group = &*self.key.group,
            partition = %self.partition.view().name(),
            "the state of a share group reaches offset {}, but the log has lost its records from offset {end} on, or never \
             had them: the state is cut back, so the group gets every record that is written from there on",
            state.reach()
        );
        if self.services.states.read(self.key, self.epoch.0).await?.state_epoch != state_epoch {
            return Err(ErrorCode::NOT_LEADER_OR_FOLLOWER.into());
        }
        Ok(Some(Loaded { state: cut, state_epoch }))
    }

    /// Returns where the records of later leader epochs than `newest` begin, or else the end of the log.
    fn end_of(&self, newest: Option<LeaderEpoch>) -> Offset {
        let view = self.partition.view();
        let later = |newest| view.epochs().entries().iter().find(|entry| entry.epoch > newest).map(|entry| entry.start);
        newest.and_then(later).unwrap_or_else(|| view.end())
    }

    async fn first_start(&self, start: ShareStart) -> Result<Offset, ShareError> {
        match start {
            ShareStart::Earliest => Ok(self.partition.view().start()),
            ShareStart::Latest => Ok(self.partition.watermark()),
            ShareStart::Ago(age) => first_younger_than(self.services, self.partition, age).await,
        }
    }
}

fn written(stored: &share::StoredState, provenance: Provenance) -> StoredState {
    let range = |batch: &StateBatch| StoredRange {
        first: Offset(batch.first),
        last: Offset(batch.last),
        state: batch.state,
        deliveries: batch.deliveries,
    };
    StoredState::Written { start: Offset(stored.start), ranges: stored.batches.iter().map(range).collect(), provenance }
}

async fn first_younger_than(services: &Services, partition: &Partition, age: Duration) -> Result<Offset, ShareError> {
    let end = partition.watermark();
    let timestamp = services.host.clock.wall().0.saturating_sub(i64::try_from(age.as_millis()).unwrap_or(i64::MAX));
    let found = reads::search(partition.view(), move |view| view.offset_for_timestamp(timestamp.max(0))).await;
    let mut found = found.map_err(|_| ErrorCode::KAFKA_STORAGE_ERROR)?;
    if let Some(reader) = services.remote.as_ref().filter(|_| partition.view().has_remote_records()) {
        let search = reader.find_time(partition, timestamp.max(0), reader.settings().list_offsets_timeout);
        // The error is retriable, and no start is stored until the search succeeds.
        found = Box::pin(search).await.map_err(|_| ErrorCode::KAFKA_STORAGE_ERROR)?.or(found);
    }
    Ok(found.map_or(end, |found| found.offset.min(end)))
}

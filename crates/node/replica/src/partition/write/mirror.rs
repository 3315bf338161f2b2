//! What differs for the leader of a mirror partition: whose batches it takes, how it compares logs, and how it stops.

use crate::fetch::{Found, Position, leader_finds, mirror_finds};
use crate::partition::queue::Entry;
use crate::partition::{AppendError, Partition, RequiredAcks, TransactionEnd, Unavailable, Written};
use crate::state::{Intake, Leader};
use ottla_host::planted::{self, Bug};
use ottla_log::Origin;
use ottla_log::epochs::EpochEnd;
use ottla_log::log::ProducerFacts;
use ottla_wire::ids::{LeaderEpoch, Offset};
use std::sync::Arc;

/// Returns the outcome of an entry that the leader of a mirror does not append.
pub(super) fn outcome(leader: &Leader, entry: &Entry) -> Option<Result<Written, AppendError>> {
    match (leader.intake(), entry.origin) {
        (Intake::Open, _) | (Intake::Stopping, Origin::Replication) => None,
        // No transaction of this cluster has records here, and its marker could end a copied one with the same id.
        (_, Origin::Marker { .. }) => {
            let (nowhere, leader_epoch) = (Offset(0), leader.epoch());
            Some(Ok(Written { base_offset: nowhere, next_offset: nowhere, append_time: -1, leader_epoch }))
        }
        (Intake::Mirroring, _) => Some(Err(AppendError::Mirrored)),
        (Intake::Draining | Intake::Stopping, _) => Some(Err(AppendError::Switching)),
    }
}

impl Partition {
    /// Returns what this leader finds for a reader that stands at `at`.
    #[must_use]
    pub fn finds(&self, at: Position) -> Found {
        let is_in_latest_epoch = at.last_epoch.is_some() && at.last_epoch == self.view.latest_epoch();
        if is_in_latest_epoch && (self.view.start()..=self.view.end()).contains(&at.end) {
            return Found::Records;
        }
        let finds = if self.published.mirrors() { mirror_finds } else { leader_finds };
        finds(&self.view.epochs(), (self.view.start(), self.view.end()), at)
    }

    /// Returns where a leader epoch ends. In a mirror, epochs that have no batch yet end with the log: clients learn them from
    /// the metadata and from copied offsets.
    #[must_use]
    pub fn epoch_end(&self, epoch: LeaderEpoch) -> Option<EpochEnd> {
        let end = self.view.end();
        self.view.epoch_end(epoch).or_else(|| {
            let is_known = self.published.mirrors() && (0..=self.leader_epoch().0).contains(&epoch.0);
            is_known.then(|| EpochEnd { epoch: self.view.latest_epoch().unwrap_or(epoch).min(epoch), end })
        })
    }

    /// Returns the producers with an open transaction.
    pub async fn open_transactions(&self) -> Vec<ProducerFacts> {
        self.when_free(|log| log.producers().filter(|one| one.open_transaction.is_some()).collect()).await
    }

    /// Aborts the open transactions of a partition that is stopping in `epoch`, and waits until the whole log is committed.
    /// That includes the markers of earlier leaders. The caller limits the time.
    ///
    /// # Errors
    /// Why a marker may be missing.
    pub async fn abort_copied(self: &Arc<Self>, epoch: LeaderEpoch) -> Result<(), AppendError> {
        let open = self.open_transactions().await;
        for producer in &open {
            let end = TransactionEnd {
                producer_id: producer.producer_id,
                producer_epoch: producer.epoch,
                commit: false,
                coordinator_epoch: producer.coordinator_epoch.max(0),
                transaction_version: 0,
            };
            let batch = end.batch(self.clock.wall().0);
            let ticket = self.submit_in_term(batch, Origin::Replication, RequiredAcks::Nothing, epoch).await;
            self.write_queued();
            ticket.await.unwrap_or(Err(Unavailable::NotLeader.into()))?;
        }
        if planted::active(Bug::EarlyStop) {
            return Ok(());
        }
        let end = self.view.end();
        if !open.is_empty() {
            // No coordinator would write these markers again after a power loss.
            self.durability.flush_to(self, end).await?;
        }
        Ok(self.committed_to(end, epoch).await?)
    }
}

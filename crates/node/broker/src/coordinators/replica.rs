//! Adapts a local partition as a coordinator's replica, for one leader epoch.

use crate::partitions::Registry;
use crate::partitions::reads;
use bytes::Bytes;
use ottla_coordinator::machine::Refused;
use ottla_coordinator::runtime::{Append, Content, Replica, ReplicaError, WriteLimits};
use ottla_host::BoxFuture;
use ottla_log::{Origin, Refusal};
use ottla_replica::{
    AppendError, ChangeSignal, FetchError, Partition, ReadLimit, ReadOptions, RequiredAcks, Unavailable, Watching,
};
use ottla_wire::batch::{SharedBatch, ValidBatch};
use ottla_wire::ids::{LeaderEpoch, Offset};
use std::sync::Arc;

/// A partition that this broker leads in leader epoch `epoch`.
pub(super) struct Led {
    partition: Arc<Partition>,
    epoch: LeaderEpoch,
    /// Has the current settings of the topic.
    registry: Arc<Registry>,
    /// Notified when the high watermark moves or the partition is removed, while `_ringing` is alive.
    signal: Arc<ChangeSignal>,
    _ringing: Watching,
}

impl Led {
    pub(super) fn new(partition: Arc<Partition>, epoch: LeaderEpoch, registry: Arc<Registry>) -> Led {
        let signal = ChangeSignal::new();
        let ringing = partition.ring_on_change(&signal);
        Led { partition, epoch, registry, signal, _ringing: ringing }
    }

    /// Checks that this broker still leads the partition in this leader epoch.
    fn check(&self) -> Result<(), ReplicaError> {
        let leads = self.partition.leads().is_ok() && self.partition.leader_epoch() == self.epoch;
        if leads { Ok(()) } else { Err(ReplicaError::NotLeader) }
    }

    async fn write(&self, batch: Append) -> Result<Offset, ReplicaError> {
        self.check()?;
        let origin = match batch.content {
            Content::Records => Origin::Coordinator,
            Content::Marker { is_strict } => Origin::Marker { strict: is_strict },
        };
        let bytes = Bytes::from(batch.bytes);
        let valid = ValidBatch::trusted(&bytes).map_err(|error| ReplicaError::Failed(error.to_string()))?;
        let shared = SharedBatch::new(&bytes, &valid);
        // The runtime has checked the ISR before it replayed these records; a refusal now would force a reload. If the ISR has
        // shrunk since, nothing is acknowledged too early: the high watermark stands still below `min.insync.replicas`.
        let ticket = self.partition.submit_in_term(shared, origin, RequiredAcks::Nothing, self.epoch).await;
        self.partition.write_queued();
        match ticket.await {
            Ok(Ok(written)) if written.leader_epoch == self.epoch => Ok(written.next_offset),
            // The log has moved to another leader epoch.
            Ok(Ok(_)) | Err(_) => Err(ReplicaError::NotLeader),
            Ok(Err(AppendError::Unavailable(why))) => Err(unavailable(why)),
            Ok(Err(AppendError::Refused(Refusal::InvalidProducerEpoch { .. }))) => {
                Err(ReplicaError::Refused(Refused::ProducerFenced))
            }
            Ok(Err(AppendError::Refused(Refusal::CoordinatorFenced { .. }))) => {
                Err(ReplicaError::Refused(Refused::CoordinatorFenced))
            }
            Ok(Err(error)) => Err(ReplicaError::Failed(error.to_string())),
        }
    }

    async fn slice(&self, from: Offset, bytes_max: usize) -> Result<Vec<u8>, ReplicaError> {
        self.check()?;
        let max_bytes = u32::try_from(bytes_max).unwrap_or(u32::MAX);
        let reading = ReadOptions { from, max_bytes, at_least_one: true, upto: ReadLimit::End };
        let bytes = reads::copy(&self.partition, reading).await.map_err(|error| match error {
            FetchError::Unavailable(why) => unavailable(why),
            FetchError::Read(error) => ReplicaError::Failed(error.to_string()),
        })?;
        bytes.ok_or(ReplicaError::NotLeader)
    }
}

fn unavailable(why: Unavailable) -> ReplicaError {
    match why {
        Unavailable::NotLeader | Unavailable::Deleted | Unavailable::Offline => ReplicaError::NotLeader,
    }
}

impl Replica for Led {
    fn limits(&self) -> WriteLimits {
        // If the topic is gone, the next append fails and ends the coordinator.
        let Some(topic) = self.registry.by_id(self.partition.topic_id()) else { return WriteLimits::default() };
        WriteLimits { batch_bytes_max: topic.rules.batch_bytes_max(), lacks_replicas: self.partition.lacks_replicas() }
    }

    fn append(&self, batch: Append) -> BoxFuture<'_, Result<Offset, ReplicaError>> {
        Box::pin(self.write(batch))
    }

    fn start(&self) -> Offset {
        self.partition.view().start()
    }

    fn end(&self) -> Offset {
        self.partition.view().end()
    }

    fn read(&self, from: Offset, bytes_max: usize) -> BoxFuture<'_, Result<Vec<u8>, ReplicaError>> {
        Box::pin(self.slice(from, bytes_max))
    }

    fn watermark(&self) -> Offset {
        self.partition.watermark()
    }

    fn moved(&self, seen: Offset) -> BoxFuture<'_, Result<Offset, ReplicaError>> {
        Box::pin(async move {
            loop {
                self.check()?;
                let watermark = self.partition.watermark();
                if watermark > seen {
                    return Ok(watermark);
                }
                self.signal.rung().await;
            }
        })
    }
}

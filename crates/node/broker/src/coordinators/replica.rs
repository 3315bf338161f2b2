//! Adapts a local partition as a coordinator's replica, for one leader epoch.

use crate::partitions::Registry;
use bytes::Bytes;
use ottla_coordinator::machine::Refused;
use ottla_coordinator::runtime::{Append, Content, Replica, ReplicaError, WriteLimits};
use ottla_host::disk::read_exact_at;
use ottla_host::{BoxFuture, Host};
use ottla_log::{Origin, Refusal, Slice};
use ottla_replica::{
    AppendError, ChangeSignal, FetchError, Partition, ReadLimit, ReadOptions, RequiredAcks, Unavailable, Watching,
};
use ottla_wire::batch::{SharedBatch, ValidBatch};
use ottla_wire::ids::{LeaderEpoch, Offset};
use std::sync::Arc;

/// A partition that this broker leads in leader epoch `epoch`.
pub(super) struct Led {
    host: Host,
    partition: Arc<Partition>,
    epoch: LeaderEpoch,
    /// Has the current settings of the topic.
    registry: Arc<Registry>,
    /// Notified when the high watermark moves or the partition is removed, while `_ringing` is alive.
    signal: Arc<ChangeSignal>,
    _ringing: Watching,
}

impl Led {
    pub(super) fn new(host: Host, partition: Arc<Partition>, epoch: LeaderEpoch, registry: Arc<Registry>) -> Led {
        let signal = ChangeSignal::new();
        let ringing = partition.ring_on_change(&signal);
        Led { host, partition, epoch, registry, signal, _ringing: ringing }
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
        let slice = self.partition.read(reading).map_err(|error| match error {
            FetchError::Unavailable(why) => unavailable(why),
            FetchError::Read(error) => ReplicaError::Failed(error.to_string()),
        })?;
        self.bring_in(&slice).await;
        let Some(file) = slice.file.as_ref().filter(|_| slice.length > 0) else { return Ok(Vec::new()) };
        let mut bytes = vec![0; slice.length as usize];
        let read = read_exact_at(&**file, &mut bytes, slice.position);
        read.map_err(|error| ReplicaError::Failed(format!("read records: {error}")))?;
        if slice.is_valid() { Ok(bytes) } else { Err(ReplicaError::NotLeader) }
    }

    /// Loads uncached data into the page cache on the log directory's thread.
    async fn bring_in(&self, slice: &Slice) {
        let Some(file) = slice.file.clone().filter(|_| slice.length > 0) else { return };
        let (at, length) = (slice.position, u64::from(slice.length));
        if file.is_cached(at, 1) && file.is_cached(at + length - 1, 1) {
            return;
        }
        let read = move || {
            if let Err(error) = file.read_ahead(at, length) {
                tracing::debug!(%error, "cannot read ahead");
            }
        };
        self.host.tasks.offload(self.partition.view().log_dir().lane(), Box::new(read)).await;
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

//! Tiered storage (KIP-405): the object store, the remote segments of each partition, and the `tasks` that copy and delete.

mod cleared;
mod condition;
pub(crate) mod fetch;
pub(crate) mod intake;
mod logs;
mod meters;
pub(crate) mod metrics;
pub(crate) mod noted;
pub(crate) mod open;
pub(crate) mod place;
pub(crate) mod record_time;
mod reserve;
pub(crate) mod tasks;
mod topic;

pub(crate) use logs::RemoteLogs;
pub(crate) use meters::{Count, WriteMeters};
pub(crate) use ottla_tier::restore::reference as segment_ref;
pub(crate) use reserve::Reserve;
pub(crate) use topic::{MetadataTopic, TopicError};

use crate::partitions::Registry;
use crate::peers::brokers::Brokers;
use crate::storage::RemoteSegments;
use crate::storage::threads::on_directory_thread;
use arc_swap::ArcSwap;
use cleared::Cleared;
use intake::Intake;
use ottla_guard::Guard;
use ottla_host::{BoxFuture, Host};
use ottla_metadata::Image;
use ottla_metadata::settings::config::tiering::TieringConfig;
use ottla_replica::Partition;
use ottla_tier::record::Record;
use ottla_tier::storage::{Limits, RemoteStorage};
use ottla_tier::{Lineage, RemoteLog, TierPartition, plan};
use ottla_wire::Uuid;
use ottla_wire::ids::{Offset, PartitionIndex};
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

/// Maximum time to read a partition of the metadata topic up to a known offset.
const READ_MAX: Duration = Duration::from_secs(15);

/// Tiered storage on a broker with `remote.log.storage.system.enable`.
pub(crate) struct Tier {
    host: Host,
    registry: Arc<Registry>,
    /// The objects of remote segments.
    pub(crate) objects: RemoteStorage,
    /// The remote segments of all partitions in the cluster.
    pub(crate) logs: RemoteLogs,
    pub(crate) topic: MetadataTopic,
    pub(crate) meters: WriteMeters,
    pub(crate) cleared: Cleared,
    pub(crate) intake: Intake,
    /// None while there is no metadata topic. Lock order: a leaf.
    guard: Mutex<Option<Guard>>,
    /// Set once another cluster was restored from the objects of this one.
    fenced: AtomicBool,
    /// What a take-over would lose, once a stale broker has found that out. Lock order: a leaf.
    losses: Mutex<Option<Vec<String>>>,
}

/// The parts of the broker through which the metadata topic is reached.
pub(crate) struct Reach {
    pub(crate) host: Host,
    pub(crate) image: Arc<ArcSwap<Image>>,
    pub(crate) registry: Arc<Registry>,
    pub(crate) brokers: Brokers,
}

impl Tier {
    pub(crate) fn new(objects: RemoteStorage, config: &TieringConfig, reach: Reach) -> Tier {
        Tier {
            host: reach.host.clone(),
            registry: reach.registry.clone(),
            objects,
            logs: RemoteLogs::new(config.metadata_topic.partitions),
            topic: MetadataTopic::new(reach),
            meters: WriteMeters::default(),
            cleared: Cleared::default(),
            intake: Intake::new(),
            guard: Mutex::default(),
            fenced: AtomicBool::new(false),
            losses: Mutex::default(),
        }
    }

    /// Applies changed settings.
    pub(crate) fn configure(&self, config: &TieringConfig) {
        let limits = Limits { copy_bytes_per_second: config.copy_bytes_per_second, downloads: config.downloads_max };
        self.objects.set_limits(limits);
    }

    /// Returns the remote segments of a partition, or None while its metadata is not loaded.
    pub(crate) fn remote_log(&self, partition: &Partition) -> Option<Arc<RemoteLog>> {
        self.logs.get(partition.topic_id(), partition.index())
    }

    /// Returns the remote segments of a partition after all records that were committed before this call.
    pub(crate) async fn caught_up(&self, topic_id: Uuid, index: PartitionIndex) -> Result<Arc<RemoteLog>, TopicError> {
        let shard = self.logs.shard_of(topic_id, index);
        let end = self.topic.end(shard).await?;
        self.read_to(shard, end).await?;
        self.logs.get(topic_id, index).ok_or(TopicError::Behind)
    }

    /// Writes a record to the metadata topic, and waits until this broker has read it. After an error, the record may
    /// have been written all the same.
    pub(crate) async fn publish(&self, record: &Record) -> Result<(), TopicError> {
        let shard = self.logs.shard_of(record.partition.topic_id, record.partition.index);
        let end = self.topic.write(shard, &record.encode()?).await?;
        self.read_to(shard, end).await
    }

    /// Gives a replica the leader epochs of its remote records again, if it has lost their file.
    async fn restore_epochs(&self, partition: &Partition) {
        let is_lost = |remote: &Arc<RemoteLog>| !plan::lost_epochs(&Lineage::of(partition.view()), remote).is_empty();
        let Some(remote) = self.remote_log(partition).filter(is_lost) else { return };
        let hosted = self.registry.by_id(partition.topic_id());
        let Some(own) = hosted.and_then(|topic| topic.partition(partition.index().0).cloned()) else { return };
        let restore =
            move || own.on_thread(|log| log.restore_epochs(&plan::lost_epochs(&Lineage::of(own.view()), &remote)));
        let dir = partition.view().log_dir();
        match on_directory_thread(&self.host, dir, restore).await {
            Ok(()) => {
                tracing::warn!(partition = %partition.view().name(), "lost leader epochs are restored from the remote segments")
            }
            Err(error) => dir.fail_unless_full("write leader epochs", &error),
        }
    }

    async fn read_to(&self, shard: PartitionIndex, end: Offset) -> Result<(), TopicError> {
        self.host.within(READ_MAX, self.logs.until_read(shard, end)).await.ok_or(TopicError::Behind)
    }
}

impl RemoteSegments for Tier {
    fn refresh_copied<'a>(&'a self, partition: &'a Partition) -> BoxFuture<'a, ()> {
        let copied_end = move |view: &_| self.remote_log(partition)?.copied_end(&Lineage::of(view));
        Box::pin(async move {
            self.restore_epochs(partition).await;
            partition.set_copied(move |view| copied_end(view).unwrap_or_default()).await;
        })
    }
}

/// Returns the name of a partition in the tier.
pub(crate) fn name_of(partition: &Partition) -> TierPartition {
    TierPartition { topic: partition.topic().clone(), topic_id: partition.topic_id(), index: partition.index() }
}

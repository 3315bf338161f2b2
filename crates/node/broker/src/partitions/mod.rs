//! The partitions of this broker. Lookups by topic name or id take no lock. Partitions are created and removed as the
//! image changes.

pub(crate) mod copies;
pub(crate) mod hand_over;
pub(crate) mod markers;
pub(crate) mod reads;
pub(crate) mod region;

use arc_swap::ArcSwap;
use ottla_host::reserves::Reserves;
use ottla_log::compact::inflated_bytes_max;
use ottla_log::{LogConfig, Tiering};
use ottla_messages::produce;
use ottla_metadata::mirror::MirrorTopic;
use ottla_metadata::settings::topic_config::SchemaValidation;
use ottla_metadata::settings::{ReplicaSet, TimestampType as Stamping};
use ottla_metadata::{BrokerConfig, SharedMap, TopicConfig};
use ottla_replica::Partition;
use ottla_tier::plan::TierRules;
use ottla_wire::batch::{DoorRules, TimestampType};
use ottla_wire::codec::{Codec, Compression};
use ottla_wire::ids::PartitionIndex;
use ottla_wire::{ApiVersion, ErrorCode, Uuid};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

/// Parts of the registry. They keep the search for a topic short.
const SHARDS: usize = 64;

/// Validation and compression rules for a topic's batches.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Rules {
    door: DoorRules,
    compression: Option<Compression>,
    pub(crate) schema_validation: Option<SchemaValidation>,
}

impl Rules {
    pub(crate) fn of(config: &TopicConfig, reserves: &Reserves) -> Rules {
        let size = |bytes: i32| usize::try_from(bytes).unwrap_or(0);
        let mut door = DoorRules {
            message_bytes_max: size(config.max_message_bytes),
            key_required: config.compact,
            timestamp_type: match config.timestamp_type {
                Stamping::CreateTime => TimestampType::CreateTime,
                Stamping::LogAppendTime => TimestampType::LogAppendTime,
            },
            timestamp_before_max_ms: config.timestamp_before_max_ms,
            timestamp_after_max_ms: config.timestamp_after_max_ms,
            record_bytes_max: size(config.max_decompressed_message_bytes),
            ..DoorRules::default()
        };
        if config.compact || config.schema_validation.is_some() {
            door.inflated_bytes_max = inflated_bytes_max(reserves);
        }
        Rules { door, compression: config.compression, schema_validation: config.schema_validation }
    }

    /// Returns the compression to convert a batch with this codec to, or None if the batch is stored unchanged.
    pub(crate) fn recompression(&self, codec: Codec) -> Option<Compression> {
        self.compression.filter(|compression| compression.codec() != codec)
    }

    /// Returns whether the topic is compacted.
    pub(crate) fn is_compacted(&self) -> bool {
        self.door.key_required
    }

    /// `max.message.bytes`.
    pub(crate) fn batch_bytes_max(&self) -> usize {
        self.door.message_bytes_max
    }

    /// Returns the rules for a batch in a Produce request of `version`.
    pub(crate) fn for_version(&self, version: ApiVersion) -> DoorRules {
        DoorRules { zstd_allowed: version.can(produce::ZSTD), ..self.door }
    }
}

/// Derives a log's settings from those of its topic.
pub(crate) fn log_config(config: &TopicConfig, broker: &BrokerConfig) -> LogConfig {
    let size = |bytes: i32| u32::try_from(bytes).unwrap_or(0);
    LogConfig {
        segment_bytes: size(config.segment_bytes),
        segment_ms: config.segment_ms,
        segment_jitter_ms: config.segment_jitter_ms,
        index_bytes_max: size(config.segment_index_bytes),
        index_interval_bytes: size(config.index_interval_bytes),
        message_bytes_max: size(config.max_message_bytes),
        append_time: config.timestamp_type == Stamping::LogAppendTime,
        flush_messages: config.flush_messages,
        flush_ms: config.flush_ms,
        retention_ms: config.retention_ms,
        retention_bytes: config.retention_bytes,
        delete: config.delete,
        compact: config.compact,
        min_dirty_ppm: config.min_cleanable_dirty_ppm,
        min_compaction_lag_ms: config.min_compaction_lag_ms,
        max_compaction_lag_ms: config.max_compaction_lag_ms,
        delete_retention_ms: config.delete_retention_ms,
        delete_delay_ms: config.file_delete_delay_ms,
        producer_expiration_ms: broker.tasks.producer_expiration_ms,
        journal: broker.durable_acks,
        tiering: config.tiering.map(|tiering| Tiering {
            copies: tiering.copies,
            local_retention_ms: tiering.local_retention_ms,
            local_retention_bytes: tiering.local_retention_bytes,
        }),
        ..LogConfig::default()
    }
}

/// A topic with its local partitions. The alignment keeps its fields out of the cache line of its reference count.
#[repr(align(64))]
pub(crate) struct TopicReplicas {
    pub(crate) name: Arc<str>,
    pub(crate) id: Uuid,
    /// Whether only brokers write to it.
    pub(crate) is_internal: bool,
    pub(crate) rules: Rules,
    /// Whether records may be deleted on request. That depends on `cleanup.policy`, and a mirror follows its source.
    pub(crate) deletes: bool,
    /// None unless it is a mirror topic that has not stopped.
    pub(crate) mirror: Option<Box<MirrorTopic>>,
    /// `min.insync.replicas`.
    pub(crate) min_insync: usize,
    pub(crate) throttled: Throttled,
    pub(crate) tier_rules: TierRules,
    pub(crate) meters: Arc<Meters>,
    /// Indexed by partition. A slot is empty while its local log is being opened, and is filled once.
    pub(crate) slots: Arc<[OnceLock<PartitionSlot>]>,
}

/// Replicas that are copied at a limited speed while they are out of sync.
#[derive(Clone, Debug)]
pub(crate) struct Throttled {
    /// `leader.replication.throttled.replicas`.
    pub(crate) as_leader: ReplicaSet,
    /// `follower.replication.throttled.replicas`.
    pub(crate) as_follower: ReplicaSet,
}

/// Local state of a partition.
pub(crate) enum PartitionSlot {
    /// Only other brokers have replicas.
    Elsewhere,
    /// Its open log.
    Open(Arc<Partition>),
    /// A log that cannot be opened.
    Broken,
}

impl TopicReplicas {
    fn slot(&self, index: i32) -> Option<&OnceLock<PartitionSlot>> {
        self.slots.get(usize::try_from(index).ok()?)
    }

    /// Returns a partition's local state, or None if the index is unknown or the log is still being opened.
    pub(crate) fn held(&self, index: PartitionIndex) -> Option<&PartitionSlot> {
        self.slot(index.0)?.get()
    }

    /// Returns the partition with this index, if this broker has a replica of it whose log is open.
    pub(crate) fn partition(&self, index: i32) -> Option<&Arc<Partition>> {
        self.find(index).ok()
    }

    /// Returns the partition with this index. Fails if it is not local, if its log cannot be opened, or, retriably, if
    /// its log is still being opened.
    pub(crate) fn find(&self, index: i32) -> Result<&Arc<Partition>, ErrorCode> {
        let slot = self.slot(index).ok_or(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)?;
        match slot.get() {
            Some(PartitionSlot::Open(partition)) => Ok(partition),
            Some(PartitionSlot::Broken) => Err(ErrorCode::KAFKA_STORAGE_ERROR),
            Some(PartitionSlot::Elsewhere) | None => Err(ErrorCode::NOT_LEADER_OR_FOLLOWER),
        }
    }

    /// Returns the partitions whose logs are open.
    pub(crate) fn open(&self) -> impl Iterator<Item = &Arc<Partition>> {
        self.slots.iter().filter_map(|slot| match slot.get() {
            Some(PartitionSlot::Open(partition)) => Some(partition),
            Some(PartitionSlot::Elsewhere | PartitionSlot::Broken) | None => None,
        })
    }

    /// Returns the number of partitions whose logs could not be opened.
    pub(crate) fn broken_count(&self) -> usize {
        self.slots.iter().filter(|slot| matches!(slot.get(), Some(PartitionSlot::Broken))).count()
    }

    /// Fills the slot of a partition whose log was being opened.
    pub(crate) fn put(&self, index: PartitionIndex, held: PartitionSlot) {
        let is_first = self.slot(index.0).is_some_and(|slot| slot.set(held).is_ok());
        assert!(is_first, "a log is opened once, for the slot that waits for it");
    }
}

/// Counters of a topic since the broker began to host it (BrokerTopicMetrics). Those of Produce and those of Fetch lie in
/// different cache lines.
#[derive(Default, Debug)]
#[repr(C, align(64))]
pub(crate) struct Meters {
    pub(crate) records_in: AtomicU64,
    pub(crate) bytes_in: AtomicU64,
    pub(crate) bytes_rejected: AtomicU64,
    pub(crate) produce_requests: AtomicU64,
    pub(crate) produce_failures: AtomicU64,
    pub(crate) share_fetch_requests: AtomicU64,
    pub(crate) share_fetch_failures: AtomicU64,
    pub(crate) share_acknowledge_requests: AtomicU64,
    pub(crate) share_acknowledge_failures: AtomicU64,
    pub(crate) bytes_out: AtomicU64,
    pub(crate) fetch_requests: AtomicU64,
    pub(crate) fetch_failures: AtomicU64,
    pub(crate) remote_fetch_bytes: AtomicU64,
    pub(crate) remote_fetch_requests: AtomicU64,
    pub(crate) remote_fetch_failures: AtomicU64,
    pub(crate) behind_tier_starts: AtomicU64,
    pub(crate) behind_tier_failures: AtomicU64,
}

/// Adds to a counter that is read only for metrics.
pub(crate) fn count(counter: &AtomicU64, by: u64) {
    // Adding zero would take the cache line from the other threads too.
    if by > 0 {
        counter.fetch_add(by, Ordering::Relaxed);
    }
}

type Shard<K> = ArcSwap<SharedMap<K, Arc<TopicReplicas>>>;

/// All topics with a replica on this broker.
pub(crate) struct Registry {
    by_name: [Shard<Arc<str>>; SHARDS],
    by_id: [Shard<Uuid>; SHARDS],
    stopping: AtomicBool,
}

impl Registry {
    pub(crate) fn new() -> Registry {
        Registry {
            by_name: std::array::from_fn(|_| ArcSwap::default()),
            by_id: std::array::from_fn(|_| ArcSwap::default()),
            stopping: AtomicBool::new(false),
        }
    }

    /// Returns whether the broker is stopping, so that waiting requests must complete with the available data.
    pub(crate) fn is_stopping(&self) -> bool {
        self.stopping.load(Ordering::SeqCst)
    }

    /// Wakes waiting requests, so that they complete with the available data.
    pub(crate) fn begin_stop(&self) {
        self.stopping.store(true, Ordering::SeqCst);
        self.each(|_, partition| partition.ring());
    }

    pub(crate) fn by_name(&self, name: &str) -> Option<Arc<TopicReplicas>> {
        self.by_name[spread(name.as_bytes())].load().get(name).cloned()
    }

    pub(crate) fn by_id(&self, id: Uuid) -> Option<Arc<TopicReplicas>> {
        self.by_id[spread(&id.0)].load().get(&id).cloned()
    }

    /// Visits every topic, one shard at a time.
    pub(crate) fn each_topic(&self, mut visit: impl FnMut(&Arc<TopicReplicas>)) {
        for shard in &self.by_id {
            shard.load().values().for_each(&mut visit);
        }
    }

    /// Visits every partition whose log is open, one shard at a time.
    pub(crate) fn each(&self, mut visit: impl FnMut(&Arc<TopicReplicas>, &Arc<Partition>)) {
        for shard in &self.by_id {
            for hosted in shard.load().values() {
                hosted.open().for_each(|partition| visit(hosted, partition));
            }
        }
    }

    /// Publishes topics, replacing those with the same id. Only one thread changes the registry.
    pub(crate) fn publish(&self, topics: Vec<Arc<TopicReplicas>>) {
        for topic in topics {
            change(&self.by_id[spread(&topic.id.0)], |map| drop(map.insert(topic.id, topic.clone())));
            change(&self.by_name[spread(topic.name.as_bytes())], |map| drop(map.insert(topic.name.clone(), topic)));
        }
    }

    /// Removes a topic. Requests that already found it keep their reference.
    pub(crate) fn withdraw(&self, id: Uuid) -> Option<Arc<TopicReplicas>> {
        let hosted = self.by_id(id)?;
        change(&self.by_id[spread(&id.0)], |map| drop(map.remove(&id)));
        change(&self.by_name[spread(hosted.name.as_bytes())], |map| {
            // A topic of the same name may have been made since.
            if map.get(&hosted.name).is_some_and(|other| other.id == id) {
                map.remove(&hosted.name);
            }
        });
        Some(hosted)
    }
}

fn change<K: Ord + Clone>(shard: &Shard<K>, work: impl FnOnce(&mut SharedMap<K, Arc<TopicReplicas>>)) {
    let mut map = SharedMap::clone(&shard.load());
    work(&mut map);
    shard.store(Arc::new(map));
}

/// FNV-1a, folded to a shard.
fn spread(bytes: &[u8]) -> usize {
    let hash = bytes
        .iter()
        .fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3));
    (hash >> 32) as usize % SHARDS
}

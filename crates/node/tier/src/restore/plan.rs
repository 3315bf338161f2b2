//! What a restored cluster begins with.

use super::found::Found;
use super::saved::{GroupOffset, Retention, SavedMetadata};
use crate::plan::TierRules;
use crate::record::{Change, Record, Update};
use crate::segment::{RemoteSegment, SegmentState, TierPartition};
use ottla_host::CollectTree;
use ottla_messages::records::metadata::{
    ConfigRecord, MetadataRecord, PartitionRecord, ProducerIdsRecord, TopicRecord,
};
use ottla_metadata::image::NO_LEADER;
use ottla_metadata::internal::{OFFSETS, REMOTE_LOG_METADATA, may_tier, remote_log_metadata};
use ottla_metadata::settings::Layers;
use ottla_metadata::settings::config::tiering::MetadataTopic;
use ottla_metadata::settings::describe::Configs;
use ottla_metadata::{ConfigResource, Image, Topic, TopicConfig};
use ottla_wire::Uuid;
use ottla_wire::ids::{BrokerId, PartitionIndex};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Leader epochs that are skipped. Clients and late copies may know epochs that were not saved.
const EPOCH_GAP: i32 = 1000;
/// Producer ids that are skipped. Producers may have ids that were not saved.
const PRODUCER_ID_GAP: i64 = 1_000_000_000;
/// No cluster reaches a higher producer id, although a client may have invented one.
pub(super) const PRODUCER_ID_MAX: i64 = 1 << 62;
/// Replicas of a partition whose former number is unknown.
const REPLICAS: usize = 3;
const MIN_INSYNC: &str = "min.insync.replicas";

/// What every node of a restored cluster is formatted with.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Plan {
    /// When it was made, ms since 1970.
    pub time: i64,
    /// The id of the cluster that is restored, if that has saved its metadata.
    pub former: Option<String>,
    /// The brokers that have replicas.
    pub brokers: Vec<i32>,
    /// The first records of the cluster's metadata. No partition has a leader, and all its replicas are in sync. The
    /// two topics that begin with records have leader epoch 0.
    pub metadata: SavedMetadata,
    /// The first records of `__remote_log_metadata`.
    #[serde(with = "records")]
    pub segments: Vec<Record>,
    /// The first records of `__consumer_offsets`, by its partition.
    pub offsets: BTreeMap<i32, Vec<GroupOffset>>,
    /// Lines that tell what is restored and what is lost.
    pub report: Vec<String>,
}

/// The new cluster.
#[derive(Clone, Debug)]
pub struct Target {
    /// Its brokers, sorted; never empty.
    pub brokers: Vec<i32>,
    /// The properties file of the node that is formatted.
    pub file: Configs,
    /// The settings of its `__remote_log_metadata`.
    pub metadata_topic: MetadataTopic,
    /// The id for that topic.
    pub metadata_topic_id: Uuid,
    /// The present time, ms since 1970.
    pub time: i64,
}

/// What the store has of the former cluster.
#[derive(Default)]
pub(super) struct Source {
    pub(super) metadata: SavedMetadata,
    /// The records of `metadata`, applied.
    pub(super) image: Image,
    pub(super) offsets: BTreeMap<i32, Vec<GroupOffset>>,
    /// Only partitions of topics that `metadata` has as tiered.
    pub(super) found: BTreeMap<TierPartition, Found>,
}

impl Source {
    pub(super) fn found(&self, topic: &Topic, index: PartitionIndex) -> Option<&Found> {
        self.found.get(&TierPartition { topic: topic.name.clone(), topic_id: topic.id, index })
    }

    /// Returns whether the metadata has this partition of `__consumer_offsets`. Another broker may have saved offsets first.
    pub(super) fn has_place_for_offsets(&self, index: i32) -> bool {
        self.image.partition(OFFSETS.name, PartitionIndex(index)).is_some()
    }

    /// Returns the number of partitions of a topic. Segments may prove more than were saved.
    pub(super) fn partitions(&self, topic: &Topic) -> i32 {
        let key = |index| TierPartition { topic: topic.name.clone(), topic_id: topic.id, index: PartitionIndex(index) };
        let found = self.found.range(key(0)..key(i32::MAX)).next_back().map(|(partition, _)| partition.index);
        topic.partitions.keys().next_back().copied().max(found).map_or(1, |last| last.0.saturating_add(1))
    }
}

/// Returns metadata for topics of which only segments are known. Their settings delete nothing.
pub(super) fn assume(topics: &BTreeMap<&str, Uuid>) -> SavedMetadata {
    let mut metadata = SavedMetadata::default();
    let settings = [("remote.storage.enable", "true"), ("retention.ms", "-1"), ("retention.bytes", "-1")];
    for (name, id) in topics {
        metadata.records.push(topic_record(name, *id));
        metadata.records.extend(settings.map(|(key, value)| config(&ConfigResource::topic(name), key, value)));
        metadata.retentions.insert((*name).to_owned(), Retention::NONE);
    }
    metadata
}

/// Returns the plan, without its report.
pub(super) fn plan(source: &Source, target: &Target) -> Plan {
    let image = &source.image;
    let mut records = Vec::new();
    let mut topics: Vec<_> = image.topics().filter(|topic| is_restored(&topic.name)).collect();
    topics.sort_by_key(|topic| &topic.name);
    for (turn, topic) in topics.into_iter().enumerate() {
        records.push(topic_record(&topic.name, topic.id));
        let indexes = (0..source.partitions(topic)).map(PartitionIndex);
        records.extend(indexes.map(|index| restored_partition(source, topic, index, &target.brokers, turn)));
    }
    records.extend(source.metadata.records.iter().filter_map(|record| carried(record, target)));
    records.extend(source.metadata.retentions.iter().flat_map(|(name, saved)| pinned(image, target, name, *saved)));
    records.extend(metadata_topic(target));
    let used = source.found.values().map(|found| found.producer_id_max).fold(image.producer_ids().next, i64::max);
    let next_producer_id = used.saturating_add(PRODUCER_ID_GAP);
    records.push(MetadataRecord::ProducerIds(ProducerIdsRecord { broker_id: -1, broker_epoch: -1, next_producer_id }));
    let limited = |offsets: &Vec<_>| offsets.iter().filter_map(|offset| limited(source, offset)).collect();
    let offsets = source.offsets.iter().filter(|(index, _)| source.has_place_for_offsets(**index));
    Plan {
        time: target.time,
        former: None,
        brokers: target.brokers.clone(),
        metadata: SavedMetadata { records, nodes: [].into(), ..source.metadata.clone() },
        segments: source.found.iter().flat_map(|(partition, found)| copies(partition, found)).collect(),
        offsets: offsets.map(|(index, offsets)| (*index, limited(offsets))).collect_tree(),
        report: Vec::new(),
    }
}

/// The other topics of the cluster itself are created when they are needed.
fn is_restored(topic: &str) -> bool {
    may_tier(topic) || topic == OFFSETS.name
}

fn topic_record(name: &str, topic_id: Uuid) -> MetadataRecord<'static> {
    MetadataRecord::Topic(TopicRecord { name: name.to_owned().into(), topic_id })
}

fn config(resource: &ConfigResource, name: &str, value: &str) -> MetadataRecord<'static> {
    MetadataRecord::Config(ConfigRecord {
        resource_type: resource.kind,
        resource_name: resource.name.to_string().into(),
        name: name.to_owned().into(),
        value: Some(value.to_owned().into()),
    })
}

fn partition(topic_id: Uuid, index: i32, replicas: Vec<i32>, leader_epoch: i32) -> MetadataRecord<'static> {
    MetadataRecord::Partition(PartitionRecord {
        partition_id: index,
        topic_id,
        isr: replicas.clone(),
        replicas,
        leader: NO_LEADER.0,
        leader_epoch,
        partition_epoch: 0,
        ..PartitionRecord::default()
    })
}

fn restored_partition(
    source: &Source,
    topic: &Topic,
    index: PartitionIndex,
    brokers: &[i32],
    turn: usize,
) -> MetadataRecord<'static> {
    let saved = topic.partitions.get(&index);
    let is_present = |ids: &[BrokerId]| !ids.is_empty() && ids.iter().all(|id| brokers.contains(&id.0));
    let count = topic.partitions.values().next().map_or(REPLICAS, |first| first.replicas.as_slice().len());
    let replicas = match saved.filter(|saved| is_present(saved.replicas.as_slice())) {
        Some(saved) => saved.replicas.numbers(),
        None => spread(brokers, turn + index.0.unsigned_abs() as usize, count),
    };
    let segments = source.found(topic, index).into_iter().flat_map(|found| found.log.segments());
    let remote = segments.flat_map(|segment| &segment.epochs).map(|entry| entry.epoch);
    let known = remote.chain(saved.map(|saved| saved.leader_epoch)).max().map_or(0, |epoch| epoch.0);
    let epoch = if *topic.name == *OFFSETS.name { 0 } else { known.saturating_add(EPOCH_GAP) };
    partition(topic.id, index.0, replicas, epoch)
}

fn spread(brokers: &[i32], turn: usize, count: usize) -> Vec<i32> {
    brokers.iter().cycle().skip(turn % brokers.len()).take(count.clamp(1, brokers.len())).copied().collect()
}

/// Returns a saved record as the new cluster takes it, or None if the plan makes records of that kind itself.
fn carried(record: &MetadataRecord<'static>, target: &Target) -> Option<MetadataRecord<'static>> {
    match record {
        MetadataRecord::Topic(_) | MetadataRecord::Partition(_) | MetadataRecord::ProducerIds(_) => None,
        MetadataRecord::Config(config)
            if config.resource_type == ConfigResource::TOPIC && !is_restored(&config.resource_name) =>
        {
            None
        }
        MetadataRecord::Config(config) if config.name == MIN_INSYNC => {
            let wanted: usize = config.value.as_deref()?.trim().parse().ok()?;
            let value = Some(wanted.min(target.brokers.len()).to_string().into());
            Some(MetadataRecord::Config(ConfigRecord { value, ..config.clone() }))
        }
        other => Some(other.clone()),
    }
}

/// Returns the settings that keep a topic tiered with its former retention, if the new nodes have other defaults.
fn pinned(image: &Image, target: &Target, name: &str, saved: Retention) -> Vec<MetadataRecord<'static>> {
    let layers = Layers {
        topic: image.topic_configs(name).map(|configs| &**configs),
        cluster: image.configs(&ConfigResource::all_brokers()).map(|configs| &**configs),
        file: Some(&target.file),
        ..Layers::default()
    };
    if Retention::of(TierRules::of(&TopicConfig::effective(&layers))) == Some(saved) {
        return Vec::new();
    }
    let topic = ConfigResource::topic(name);
    vec![
        config(&topic, "cleanup.policy", "delete"),
        config(&topic, "retention.ms", &saved.ms.to_string()),
        config(&topic, "retention.bytes", &saved.bytes.to_string()),
    ]
}

fn metadata_topic(target: &Target) -> Vec<MetadataRecord<'static>> {
    let id = target.metadata_topic_id;
    let wanted = remote_log_metadata(&target.metadata_topic, target.brokers.len() == 1);
    let replicas = |index: i32| {
        spread(&target.brokers, index.unsigned_abs() as usize, wanted.replication_factor.unsigned_abs().into())
    };
    let resource = ConfigResource::topic(REMOTE_LOG_METADATA);
    let mut records = vec![topic_record(REMOTE_LOG_METADATA, id)];
    records.extend((0..wanted.partitions).map(|index| partition(id, index, replicas(index), 0)));
    records.extend(wanted.configs.iter().filter_map(|(name, value)| Some(config(&resource, name, value.as_deref()?))));
    records
}

/// Returns an offset that is not above the end of its restored partition, or None if there is no such partition.
pub(super) fn limited(source: &Source, saved: &GroupOffset) -> Option<GroupOffset> {
    let topic = source.image.topic_by_id(&Uuid::parse(&saved.topic_id)?).filter(|topic| may_tier(&topic.name))?;
    let end = source.found(topic, PartitionIndex(saved.partition)).map_or(0, |found| found.span.end);
    let exists = (0..source.partitions(topic)).contains(&saved.partition);
    exists.then(|| GroupOffset { offset: saved.offset.min(end), ..saved.clone() })
}

/// Returns the two records of each segment's copy.
fn copies<'a>(partition: &'a TierPartition, found: &'a Found) -> impl Iterator<Item = Record> + 'a {
    let changes = found.log.segments().flat_map(|segment| {
        let RemoteSegment { id, state, broker, event_time, .. } = *segment;
        let started = RemoteSegment { state: SegmentState::CopyStarted, ..segment.clone() };
        [Change::Segment(started), Change::Update(Update { id, state, broker, event_time, custom: None })]
    });
    changes.map(|change| Record { partition: partition.clone(), change })
}

/// Records of the metadata topic as Kafka's bytes in base64.
mod records {
    use crate::record::Record;
    use base64::Engine;
    use base64::prelude::BASE64_STANDARD;
    use serde::{Deserialize, Deserializer, Serialize, Serializer, de, ser};

    pub(super) fn serialize<S: Serializer>(records: &[Record], to: S) -> Result<S::Ok, S::Error> {
        let text = |record: &Record| Ok(BASE64_STANDARD.encode(record.encode().map_err(ser::Error::custom)?));
        records.iter().map(text).collect::<Result<Vec<_>, S::Error>>()?.serialize(to)
    }

    pub(super) fn deserialize<'a, D: Deserializer<'a>>(from: D) -> Result<Vec<Record>, D::Error> {
        let record = |text: &String| {
            Record::decode(&BASE64_STANDARD.decode(text).map_err(de::Error::custom)?).map_err(de::Error::custom)
        };
        Vec::<String>::deserialize(from)?.iter().map(record).collect()
    }
}

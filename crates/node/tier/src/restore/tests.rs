mod claims;

use super::found::{Found, last_history, manifests, segment};
use super::plan::{Plan, Source, Target, assume, plan};
use super::report::report;
use super::saved::{GroupOffset, Retention, SavedMetadata};
use crate::plan::TierRules;
use crate::segment::{RemoteSegment, TierPartition};
use crate::shard::Shard;
use ottla_host::WallClock;
use ottla_messages::records::metadata::{
    ConfigRecord, MetadataRecord, PartitionRecord, TopicRecord, UserScramCredentialRecord,
};
use ottla_metadata::internal::{OFFSETS, REMOTE_LOG_METADATA};
use ottla_metadata::settings::config::tiering::MetadataTopic;
use ottla_metadata::{ConfigResource, Image};
use ottla_wire::Uuid;
use ottla_wire::ids::{Offset, PartitionIndex};
use std::time::Duration;

/// A manifest that Kafka's plug-in has written: offsets 100 to 109 in leader epoch 3.
const MANIFEST: &str = include_str!("../../tests/data/plugin/plain.rsm-manifest");
const STEM: &str = "topic1-lZ6vvmajTWKDBUTV6SQAtQ/42/00000000000000000100-adh9f8BMS4anaUnD8KWfWg";

fn partition() -> TierPartition {
    let topic_id = Uuid::parse("lZ6vvmajTWKDBUTV6SQAtQ").unwrap();
    TierPartition { topic: "topic1".into(), topic_id, index: PartitionIndex(42) }
}

fn setting(kind: i8, resource: &str, name: &str, value: &str) -> MetadataRecord<'static> {
    let value = Some(value.into());
    let record = ConfigRecord { resource_type: kind, resource_name: resource.into(), name: name.into(), value };
    MetadataRecord::Config(record.into_owned())
}

fn topic(name: &'static str, topic_id: Uuid, replicas: &[i32]) -> Vec<MetadataRecord<'static>> {
    let first = PartitionRecord {
        partition_id: 0,
        topic_id,
        replicas: replicas.into(),
        leader_epoch: 7,
        ..PartitionRecord::default()
    };
    vec![MetadataRecord::Topic(TopicRecord { name: name.into(), topic_id }), MetadataRecord::Partition(first)]
}

fn image(records: &[MetadataRecord<'_>]) -> Image {
    let mut image = Image::default();
    image.apply(records).unwrap();
    image
}

/// The topic of the manifest, and further records.
fn source(records: Vec<MetadataRecord<'static>>) -> Source {
    let mut metadata = assume(&[("topic1", partition().topic_id)].into());
    metadata.records.extend(records);
    let mut found = Found { span: 100..110, producer_id_max: 5000, ..Found::default() };
    found.log.restore(segment(&partition(), &format!("{STEM}.rsm-manifest"), MANIFEST).unwrap());
    Source { image: image(&metadata.records), metadata, found: [(partition(), found)].into(), ..Source::default() }
}

fn planned(source: &Source, brokers: &[i32]) -> Plan {
    plan(source, &target(brokers))
}

fn target(brokers: &[i32]) -> Target {
    let metadata_topic = MetadataTopic {
        prefix: String::new(),
        partitions: 2,
        replication_factor: None,
        min_isr: None,
        retention_ms: -1,
        consume_wait: Duration::ZERO,
    };
    let metadata_topic_id = Uuid([9; 16]);
    Target { brokers: brokers.into(), file: [].into(), metadata_topic, metadata_topic_id, time: 1 }
}

#[test]
fn only_segments_with_all_three_objects_are_listed() {
    let names = ["log", "indexes", "rsm-manifest"].map(|suffix| format!("{STEM}.{suffix}"));
    assert_eq!(manifests(&names), [(partition(), vec![&*names[2]])].into());
    assert!(manifests(&names[1..]).is_empty());
    assert!(manifests(&names.map(|name| format!("other/{name}"))).is_empty());
}

#[test]
fn manifest_must_describe_the_segment_of_its_name() {
    let name = format!("{STEM}.rsm-manifest");
    let read = segment(&partition(), &name, MANIFEST).unwrap();
    assert_eq!((read.start.0, read.end.0, read.size, read.last_epoch().0), (100, 110, 780, 3));
    assert!(!read.txn_index_empty);
    for (right, wrong) in
        [(":100,\"endO", ":101,\"endO"), (":109,", ":99,"), ("{\"3\":100}", "{}"), ("topic1", "opic1")]
    {
        assert!(segment(&partition(), &name, &MANIFEST.replace(right, wrong)).is_err(), "{wrong}");
    }
}

#[test]
fn later_history_replaces_the_earlier_one_from_its_first_copy_on() {
    let model = segment(&partition(), &format!("{STEM}.rsm-manifest"), MANIFEST).unwrap();
    let kept = |copies: &[[i64; 3]]| {
        let copy = |(time, &[start, end, max_timestamp]): (i64, &[i64; 3])| RemoteSegment {
            start: Offset(start),
            end: Offset(end),
            max_timestamp,
            event_time: WallClock(time),
            ..model.clone()
        };
        let segments: Vec<_> = (0..).zip(copies).map(copy).collect();
        last_history(segments.iter().collect()).iter().map(|segment| segment.event_time.0).collect::<Vec<_>>()
    };
    assert_eq!(kept(&[[0, 10, 1], [10, 20, 2], [20, 30, 3], [10, 20, 4]]), [0, 3]);
    // A repeated copy, and a replica that rolled at other offsets, belong to the same history.
    assert_eq!(kept(&[[0, 10, 1], [10, 20, 2], [0, 10, 1], [15, 25, 3]]), [0, 1, 2, 3]);
}

#[test]
fn epochs_and_producer_ids_begin_above_all_known_ones() {
    let restored = image(&planned(&source(topic("plain", Uuid([1; 16]), &[1])), &[1]).metadata.records);
    assert_eq!(restored.topic("topic1").unwrap().partitions.len(), 43);
    assert_eq!(restored.partition("topic1", PartitionIndex(42)).unwrap().leader_epoch.0, 1003);
    assert_eq!(restored.partition("plain", PartitionIndex(0)).unwrap().leader_epoch.0, 1007);
    assert_eq!(restored.partition(REMOTE_LOG_METADATA, PartitionIndex(1)).unwrap().leader_epoch.0, 0);
    assert_eq!(restored.producer_ids().next, 1_000_005_000);
}

#[test]
fn replicas_stay_only_if_all_their_brokers_return() {
    let mut records = topic("plain", Uuid([1; 16]), &[3, 1, 2]);
    records.push(setting(ConfigResource::TOPIC, "plain", "min.insync.replicas", "2"));
    let placed = |brokers: &[i32]| {
        let restored = image(&planned(&source(records.clone()), brokers).metadata.records);
        let replicas = restored.partition("plain", PartitionIndex(0)).unwrap().replicas.numbers();
        format!("{replicas:?} {}", restored.topic_configs("plain").unwrap()["min.insync.replicas"])
    };
    assert_eq!([placed(&[1, 2, 3, 4]), placed(&[2, 3, 4]), placed(&[7])], ["[3, 1, 2] 2", "[2, 3, 4] 2", "[7] 1"]);
}

#[test]
fn retention_from_a_lost_file_becomes_a_setting_of_the_topic() {
    let mut source = source(topic("year", Uuid([1; 16]), &[1]));
    source.metadata.retentions.insert("year".to_owned(), Retention { ms: 31_536_000_000, bytes: -1 });
    let restored = image(&planned(&source, &[1]).metadata.records);
    assert_eq!(restored.topic_configs("year").unwrap()["retention.ms"], "31536000000");
    assert_eq!(restored.topic_configs("topic1").unwrap()["retention.ms"], "-1");
}

#[test]
fn offsets_are_limited_to_the_restored_records() {
    let mut source = source(topic(OFFSETS.name, Uuid([1; 16]), &[1]));
    let at = |topic_id: Uuid, partition, offset| GroupOffset {
        group: "g".into(),
        topic: "topic1".into(),
        topic_id: topic_id.to_string(),
        partition,
        offset,
    };
    let id = partition().topic_id;
    source
        .offsets
        .insert(0, vec![at(id, 42, 105), at(id, 42, 200), at(id, 0, 9), at(id, 43, 1), at(Uuid([2; 16]), 0, 1)]);
    assert_eq!(planned(&source, &[1]).offsets[&0], [at(id, 42, 105), at(id, 42, 110), at(id, 0, 0)]);
}

#[test]
fn offsets_that_are_newer_than_the_metadata_are_named_as_lost() {
    let mut source = source(Vec::new());
    let topic_id = partition().topic_id.to_string();
    let saved = GroupOffset { group: "g".into(), topic: "topic1".into(), topic_id, partition: 42, offset: 105 };
    source.offsets.insert(0, vec![saved]);
    let text = report(&source).join("\n");
    assert!(text.contains("Groups with offsets: 0.\nLost: the offsets of these groups"), "{text}");
}

#[test]
fn plan_survives_its_object_and_gives_the_same_remote_log() {
    let source = source(Vec::new());
    let made = planned(&source, &[1, 2]);
    let read: Plan = serde_json::from_slice(&serde_json::to_vec(&made).unwrap()).unwrap();
    assert_eq!(read, made);
    let mut shard = Shard::default();
    read.segments.into_iter().for_each(|record| shard.apply(record));
    assert_eq!(**shard.log(partition().topic_id, PartitionIndex(42)).unwrap(), source.found[&partition()].log);
}

#[test]
fn secrets_and_settings_of_single_brokers_are_left_out() {
    let records = [
        setting(ConfigResource::BROKER, "", "log.retention.ms", "5"),
        setting(ConfigResource::BROKER, "", "listener.name.a.ssl.key.password", "secret"),
        setting(ConfigResource::BROKER, "", "plug.in.token", "secret"),
        setting(ConfigResource::BROKER, "1", "log.retention.ms", "6"),
        MetadataRecord::UserScramCredential(UserScramCredentialRecord::default()),
    ];
    let rules = TierRules { tiering: None, retention_ms: None, retention_bytes: None };
    let mut saved = SavedMetadata::of(&image(&records), |_| rules);
    assert_eq!(saved.records.len(), 4);
    saved.withhold_secrets();
    assert_eq!(saved.records, records[..1]);
    assert_eq!(saved.withheld.len(), 3);
}

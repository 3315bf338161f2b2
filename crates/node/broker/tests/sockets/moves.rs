//! A replica moves to another log directory while records come and go.

#![expect(clippy::disallowed_methods, reason = "a test looks into directories")]

use crate::compaction::damage_second_batch;
use crate::raw::{Client, Fixture};
use ottla_messages::alter_replica_log_dirs::{
    AlterReplicaLogDir, AlterReplicaLogDirTopic, AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse,
};
use ottla_messages::api::ApiKey;
use ottla_messages::create_topics::{CreatableTopic, CreateTopicsRequest, CreateTopicsResponse};
use ottla_messages::describe_log_dirs::{DescribeLogDirsRequest, DescribeLogDirsResponse};
use ottla_messages::fetch::{FetchPartition, FetchRequest, FetchResponse, FetchTopic};
use ottla_messages::incremental_alter_configs::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse,
};
use ottla_messages::produce::{PartitionProduceData, ProduceRequest, ProduceResponse, TopicProduceData};
use ottla_wire::batch::{BatchBuilder, NewRecord};
use ottla_wire::ids::Offset;
use ottla_wire::{ErrorCode, Records, Uuid};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

const BROKER: i8 = 4;
const SET: i8 = 0;
const LIMIT: &str = "replica.alter.log.dirs.io.max.bytes.per.second";
const VALUE_BYTES: usize = 100_000;

/// The log directories of a broker that has the topic `t` in `from`.
struct TwoDirectories {
    from: PathBuf,
    to: PathBuf,
    log_dirs: String,
}

impl TwoDirectories {
    fn start() -> (TwoDirectories, Fixture) {
        let dir = tempfile::tempdir().expect("a directory");
        let [from, to] = ["one", "other"].map(|name| dir.path().join(name));
        let mut dirs = TwoDirectories { log_dirs: format!("{},{}", from.display(), to.display()), from, to };
        let fixture = Fixture::start_in(dir, &dirs.settings());
        create(&mut Client::connect(fixture.address));
        if !dirs.from.join("t-0").exists() {
            std::mem::swap(&mut dirs.from, &mut dirs.to);
        }
        (dirs, fixture)
    }

    fn settings(&self) -> [(&str, &str); 2] {
        [("log.dirs", &self.log_dirs), ("log.segment.bytes", "1048576")]
    }
}

fn create(client: &mut Client) {
    let topic = CreatableTopic { name: "t".into(), num_partitions: 1, replication_factor: 1, ..Default::default() };
    let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, validate_only: false };
    assert_eq!(call!(client, CreateTopics 7, request, CreateTopicsResponse).topics[0].error_code, 0);
}

/// Writes a record whose bytes tell its offset.
fn produce(client: &mut Client, offset: i64) {
    let mut builder = BatchBuilder::new(Offset(0));
    let value = vec![offset as u8; VALUE_BYTES];
    builder.append(&NewRecord { timestamp: 1_000, value: Some(&value), ..NewRecord::default() }).expect("small");
    let records = builder.finish();
    let data = PartitionProduceData { index: 0, records: Some(Records::Bytes(&records)) };
    let topic = TopicProduceData { name: "t".into(), topic_id: Uuid::ZERO, partition_data: vec![data] };
    let request = ProduceRequest { acks: -1, timeout_ms: 10_000, topic_data: vec![topic], ..ProduceRequest::default() };
    let answer = call!(client, Produce 9, request, ProduceResponse);
    let answer = &answer.responses[0].partition_responses[0];
    assert_eq!((answer.error_code, answer.base_offset), (0, offset));
}

/// Every record is there once, with its own bytes.
fn assert_holds(client: &mut Client, end: i64) {
    for offset in 0..end {
        let partition = FetchPartition { fetch_offset: offset, partition_max_bytes: 1, ..FetchPartition::default() };
        let topic = FetchTopic { topic: "t".into(), partitions: vec![partition], ..FetchTopic::default() };
        let request = FetchRequest { max_bytes: 1, topics: vec![topic], ..FetchRequest::default() };
        let own = client.call(
            ApiKey::Fetch,
            12,
            |out, version| request.encode(out, version),
            |cursor, version| {
                let answer = FetchResponse::decode(cursor, version).expect("a response");
                let Some(Records::Bytes(bytes)) = &answer.responses[0].partitions[0].records else { return false };
                let value = &bytes[bytes.len() - VALUE_BYTES..bytes.len() - 1];
                bytes.starts_with(&offset.to_be_bytes()) && value.iter().all(|byte| *byte == offset as u8)
            },
        );
        assert!(own, "record {offset}");
    }
}

fn place(client: &mut Client, topic: &str, path: &Path) -> i16 {
    let topic = AlterReplicaLogDirTopic { name: topic.to_owned().into(), partitions: vec![0] };
    let dir = AlterReplicaLogDir { path: path.display().to_string().into(), topics: vec![topic] };
    let request = AlterReplicaLogDirsRequest { dirs: vec![dir] };
    call!(client, AlterReplicaLogDirs 2, request, AlterReplicaLogDirsResponse).results[0].partitions[0].error_code
}

/// The directories that have the partition, each with whether it is a copy.
fn places(client: &mut Client) -> Vec<(String, bool)> {
    let request = DescribeLogDirsRequest { topics: None };
    let answer = call!(client, DescribeLogDirs 5, request, DescribeLogDirsResponse);
    let replicas = answer.results.iter().flat_map(|dir| {
        let replicas = dir.topics.iter().flat_map(|topic| &topic.partitions);
        replicas.map(|replica| (dir.log_dir.to_string(), replica.is_future_key))
    });
    replicas.collect()
}

fn limit(client: &mut Client, bytes: &str) {
    let config = AlterableConfig { name: LIMIT.into(), config_operation: SET, value: Some(bytes.to_owned().into()) };
    let resource = AlterConfigsResource { resource_type: BROKER, resource_name: "".into(), configs: vec![config] };
    let request = IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false };
    let answer = call!(client, IncrementalAlterConfigs 1, request, IncrementalAlterConfigsResponse);
    assert_eq!(answer.responses[0].error_code, 0);
}

fn until(what: &str, mut is_so: impl FnMut() -> bool) {
    let end = Instant::now() + Duration::from_secs(60);
    while !is_so() {
        assert!(Instant::now() < end, "{what}");
    }
}

#[test]
fn a_replica_moves_while_records_come() {
    let (dirs, fixture) = TwoDirectories::start();
    let TwoDirectories { from, to, .. } = &dirs;
    let settings = dirs.settings();
    let mut client = Client::connect(fixture.address);
    for offset in 0..50 {
        produce(&mut client, offset);
    }
    assert_eq!(place(&mut client, "t", Path::new("/no/such/place")), ErrorCode::LOG_DIR_NOT_FOUND.code());
    assert_eq!(place(&mut client, "absent", to), ErrorCode::UNKNOWN_TOPIC_OR_PARTITION.code());

    limit(&mut client, "1000000");
    assert_eq!(place(&mut client, "t", to), 0);
    let both = [(from, false), (to, true)].map(|(path, is_copy)| (path.display().to_string(), is_copy));
    until("the copy is shown", || {
        let mut shown = places(&mut client);
        shown.sort_by_key(|(_, is_copy)| *is_copy);
        shown == both
    });
    limit(&mut client, "1000000000");
    let moved = [(to.display().to_string(), false)];
    let mut end = 50;
    until("the replica moves", || {
        // A copy that is made more slowly than records come would never be whole.
        if end < 200 {
            produce(&mut client, end);
            end += 1;
        }
        places(&mut client) == moved
    });
    produce(&mut client, end);
    assert_holds(&mut client, end + 1);
    assert!(to.join("t-0").exists() && !from.join("t-0").exists());

    // An unfinished move goes on after a stop.
    limit(&mut client, "1000");
    assert_eq!(place(&mut client, "t", from), 0);
    until("the copy is shown", || places(&mut client).len() == 2);
    let fixture = Fixture::start_in(fixture.stop(), &settings);
    let mut client = Client::connect(fixture.address);
    assert_holds(&mut client, end + 1);
    assert_eq!(places(&mut client).iter().filter(|(_, is_copy)| !is_copy).collect::<Vec<_>>(), [&moved[0]]);
    limit(&mut client, "1000000000");
    let back = [(from.display().to_string(), false)];
    until("the replica moves back", || places(&mut client) == back);
    assert_holds(&mut client, end + 1);
    let fixture = Fixture::start_in(fixture.stop(), &settings);
    let mut client = Client::connect(fixture.address);
    assert_eq!(places(&mut client), back);
    assert_holds(&mut client, end + 1);
    produce(&mut client, end + 1);
}

#[test]
fn cordoned_directory_gets_no_new_replicas() {
    let dir = tempfile::tempdir().expect("a directory");
    let [one, other] = ["one", "other"].map(|name| dir.path().join(name).display().to_string());
    let fixture = Fixture::start_in(dir, &[("log.dirs", &format!("{one},{other}")), ("cordoned.log.dirs", &one)]);
    let mut client = Client::connect(fixture.address);
    create(&mut client);
    assert_eq!(places(&mut client), [(other, false)]);
    assert_eq!(place(&mut client, "t", Path::new(&one)), ErrorCode::INVALID_REPLICA_ASSIGNMENT.code());
    let described = call!(client, DescribeLogDirs 5, DescribeLogDirsRequest { topics: None }, DescribeLogDirsResponse);
    assert_eq!(described.results.iter().map(|dir| dir.is_cordoned).collect::<Vec<_>>(), [true, false]);
}

#[test]
fn log_that_cannot_be_compacted_can_be_moved() {
    let (dirs, fixture) = TwoDirectories::start();
    let TwoDirectories { from, to, .. } = &dirs;
    let settings = dirs.settings();
    let mut client = Client::connect(fixture.address);
    (0..30).for_each(|offset| produce(&mut client, offset));
    let dir = fixture.stop();
    damage_second_batch(&from.join("t-0/00000000000000000000.log"));

    let compacted = [("log.cleanup.policy", "compact"), ("log.cleaner.backoff.ms", "20")];
    let fixture = Fixture::start_in(dir, &[&settings[..], &compacted].concat());
    let series =
        format!("kafka_log_logcleanermanager_uncleanable_partitions_count{{logDirectory=\"{}\"}}", from.display());
    until("the damage is noticed", || fixture.metric(&series).is_some_and(|count| count > 0.0));
    let mut client = Client::connect(fixture.address);
    assert_eq!(place(&mut client, "t", to), 0);
    until("the replica moves", || places(&mut client) == [(to.display().to_string(), false)]);
}

//! Compacted topics of a running broker.

#![expect(clippy::disallowed_methods, reason = "a test reads what the broker has written")]

use crate::raw::{self, Client, Fixture};
use ottla_messages::api::ApiKey;
use ottla_messages::create_topics::{CreatableTopic, CreatableTopicConfig, CreateTopicsRequest, CreateTopicsResponse};
use ottla_messages::fetch::{FetchPartition, FetchRequest, FetchResponse, FetchTopic};
use ottla_messages::produce::{PartitionProduceData, ProduceRequest, ProduceResponse, TopicProduceData};
use ottla_wire::batch::{BatchBuilder, Batches, NewRecord, ValidBatch};
use ottla_wire::ids::Offset;
use ottla_wire::{Records, Uuid};
use std::collections::BTreeMap;
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

const SETTINGS: [(&str, &str); 2] = [("log.cleaner.backoff.ms", "20"), ("log.cleaner.min.cleanable.ratio", "0.01")];
const LAST: i64 = 40;

fn create(client: &mut Client) {
    create_with(client, &[("cleanup.policy", "compact")]);
}

fn create_with(client: &mut Client, configs: &[(&str, &str)]) {
    let config = |(name, value): (&str, &str)| CreatableTopicConfig {
        name: name.to_owned().into(),
        value: Some(value.to_owned().into()),
    };
    let configs = configs.iter().copied().chain([("segment.bytes", "1048576")]).map(config).collect();
    let (num_partitions, replication_factor) = (1, 1);
    let topic =
        CreatableTopic { name: "t".into(), num_partitions, replication_factor, configs, ..CreatableTopic::default() };
    let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, validate_only: false };
    assert_eq!(call!(client, CreateTopics 7, request, CreateTopicsResponse).topics[0].error_code, 0);
}

/// Writes records of 100 KB with the keys 0 to 4 in turn; the value begins with the offset.
fn produce(client: &mut Client, offset: i64) {
    let mut value = format!("{offset} ").into_bytes();
    value.resize(100_000, b'.');
    let mut builder = BatchBuilder::new(Offset(0));
    let key = [b'0' + (offset % 5) as u8];
    let record = NewRecord { timestamp: 1_000, key: Some(&key), value: Some(&value), ..NewRecord::default() };
    builder.append(&record).expect("it fits");
    let records = builder.finish();
    let data = PartitionProduceData { index: 0, records: Some(Records::Bytes(&records)) };
    let topic = TopicProduceData { name: "t".into(), topic_id: Uuid::ZERO, partition_data: vec![data] };
    let request = ProduceRequest { acks: -1, timeout_ms: 30_000, topic_data: vec![topic], ..ProduceRequest::default() };
    let answer = call!(client, Produce 9, request, ProduceResponse);
    assert_eq!(answer.responses[0].partition_responses[0].base_offset, offset);
}

/// The records of the topic, as key and what the value begins with.
fn fetch(client: &mut Client) -> BTreeMap<i64, (String, String)> {
    let (mut found, mut at) = (BTreeMap::new(), 0);
    while at < LAST {
        let partition = FetchPartition {
            partition: 0,
            fetch_offset: at,
            partition_max_bytes: 1 << 20,
            ..FetchPartition::default()
        };
        let topic = FetchTopic { topic: "t".into(), partitions: vec![partition], ..FetchTopic::default() };
        let request = FetchRequest { max_bytes: 1 << 20, topics: vec![topic], ..FetchRequest::default() };
        client.send(ApiKey::Fetch, 12, 5, |out, version| request.encode(out, version));
        let answer = client.receive().expect("an answer");
        raw::open(&answer, ApiKey::Fetch, 12, |body, version| {
            let response = FetchResponse::decode(body, version).expect("whole");
            let data = &response.responses[0].partitions[0];
            let Some(Records::Bytes(bytes)) = &data.records else { panic!("no records at {at}") };
            assert!(!bytes.is_empty(), "no records at {at}");
            for batch in Batches::new(bytes) {
                let (header, bytes) = batch.expect("a batch");
                let (valid, mut scratch) = (ValidBatch::trusted(bytes).expect("valid"), Vec::new());
                for record in valid.records(&mut scratch, 1 << 20).expect("records") {
                    let record = record.expect("a record");
                    let text = |bytes: Option<&[u8]>| String::from_utf8_lossy(bytes.expect("not null")).into_owned();
                    let value = text(record.value).split(' ').next().expect("a number").to_owned();
                    found.insert(record.offset.0, (text(record.key), value));
                }
                at = header.next_offset().0;
            }
        });
    }
    found
}

/// Waits until a part of the topic is compacted; answers up to where.
fn compacted_to(dir: &Path, least: i64) -> i64 {
    let deadline = Instant::now() + Duration::from_secs(30);
    loop {
        let text = std::fs::read_to_string(dir.join("cleaner-offset-checkpoint")).unwrap_or_default();
        let offset = text.lines().find_map(|line| line.strip_prefix("t 0 ")?.parse().ok());
        match offset {
            Some(offset) if offset >= least => return offset,
            Some(_) | None => assert!(Instant::now() < deadline, "not compacted: {text:?}"),
        }
        thread::sleep(Duration::from_millis(10));
    }
}

fn check(client: &mut Client, cleaned: i64) {
    let found = fetch(client);
    assert!(
        found.iter().all(|(offset, (key, value))| *value == offset.to_string() && *key == (offset % 5).to_string())
    );
    let (clean, dirty): (Vec<i64>, Vec<i64>) = found.keys().partition(|offset| **offset < cleaned);
    assert_eq!(clean, (cleaned - 5..cleaned).collect::<Vec<_>>(), "the newest of each key");
    assert_eq!(dirty, (cleaned..LAST).collect::<Vec<_>>());
}

fn compacts(more: &[(&str, &str)]) {
    let settings = [&SETTINGS[..], more].concat();
    let fixture = Fixture::start(&settings);
    let mut client = Client::connect(fixture.address);
    create(&mut client);
    (0..LAST).for_each(|offset| produce(&mut client, offset));
    // Ten records a segment, of which the last one stays as it is.
    let cleaned = compacted_to(fixture.dir.path(), 30);
    check(&mut client, cleaned);
    let fixture = Fixture::start_in(fixture.stop(), &settings);
    check(&mut Client::connect(fixture.address), cleaned);
}

#[test]
fn a_compacted_topic_keeps_the_newest_record_of_each_key() {
    compacts(&[]);
}

#[test]
fn a_topic_is_compacted_where_acknowledgements_are_durable() {
    compacts(&[("ottla.durable.acks", "true")]);
}

/// A broker that does not compact, with everything written.
fn written() -> Fixture {
    let fixture = Fixture::start(&[&SETTINGS[..], &[("log.cleaner.enable", "false")]].concat());
    let mut client = Client::connect(fixture.address);
    create(&mut client);
    (0..LAST).for_each(|offset| produce(&mut client, offset));
    fixture
}

#[test]
fn cleaner_that_is_added_while_the_broker_runs_compacts() {
    let fixture = Fixture::start_in(written().stop(), &[SETTINGS[1], ("log.cleaner.threads", "0")]);
    let mut client = Client::connect(fixture.address);
    assert_eq!(raw::alter(&mut client, (4, ""), "log.cleaner.threads", Some("2")), (0, String::new()));
    check(&mut client, compacted_to(fixture.dir.path(), 30));
}

#[test]
fn compaction_can_be_turned_off() {
    let fixture = written();
    assert_eq!(fetch(&mut Client::connect(fixture.address)).len() as i64, LAST);
}

#[test]
fn compaction_is_as_slow_as_it_is_told_to_be_and_shows_what_it_did() {
    // It reads 3 MB twice and writes 500 KB.
    let limited = [&SETTINGS[..], &[("log.cleaner.io.max.bytes.per.second", "5000000")]].concat();
    let fixture = Fixture::start_in(written().stop(), &limited);
    let cleaned = compacted_to(fixture.dir.path(), 30);
    let metric = |name: &str| fixture.metric(&format!("kafka_log_logcleaner{name}")).expect("a series");
    assert!(metric("_max_clean_time_secs") >= 1.0);
    let recopied = metric("_cleaner_recopy_percent");
    assert!((10.0..20.0).contains(&recopied), "5 of 30 records stay, not {recopied} %");
    assert_eq!((metric("_deadthreadcount"), metric("_max_compaction_delay_secs")), (0.0, 0.0));
    assert!(metric("manager_time_since_last_run_ms") < 30_000.0);
    let since = Instant::now();
    while metric("manager_max_dirty_percent") > 0.0 {
        assert!(since.elapsed() < Duration::from_secs(60), "there is nothing left to compact");
    }
    check(&mut Client::connect(fixture.address), cleaned);
}

/// Overwrites the length of a segment's second batch.
pub(crate) fn damage_second_batch(segment: &Path) {
    let mut bytes = std::fs::read(segment).expect("a segment");
    let second = 12 + u32::from_be_bytes(*bytes[8..].first_chunk().expect("a length")) as usize;
    bytes[second + 8..second + 12].fill(0xff);
    std::fs::write(segment, bytes).expect("it can be written");
}

#[test]
fn a_damaged_log_is_not_compacted_and_takes_records_as_before() {
    let dir = written().stop();
    damage_second_batch(&dir.path().join("t-0/00000000000000000000.log"));
    let fixture = Fixture::start_in(dir, &SETTINGS);
    let path = fixture.dir.path().display().to_string();
    let metric = |name: &str| {
        let series = format!("kafka_log_logcleanermanager_uncleanable_{name}{{logDirectory=\"{path}\"}}");
        fixture.metric(&series).expect("a series")
    };
    let since = Instant::now();
    while metric("partitions_count") < 1.0 {
        assert!(since.elapsed() < Duration::from_secs(60), "the damage is noticed");
    }
    assert!(metric("bytes") > 2_000_000.0);
    produce(&mut Client::connect(fixture.address), LAST);
    let cleaned = std::fs::read_to_string(fixture.dir.path().join("cleaner-offset-checkpoint")).unwrap_or_default();
    assert!(!cleaned.contains("t 0 "), "nothing was compacted: {cleaned}");
}

#[test]
fn old_records_of_a_compacted_topic_are_deleted_by_the_cleaner() {
    // The task that deletes from other topics comes after five minutes.
    let fixture = Fixture::start(&SETTINGS);
    let mut client = Client::connect(fixture.address);
    // The records are from 1970.
    create_with(&mut client, &[("cleanup.policy", "compact,delete"), ("retention.ms", "3600000")]);
    (0..LAST).for_each(|offset| produce(&mut client, offset));
    let since = Instant::now();
    let start = "kafka_log_log_logstartoffset{topic=\"t\",partition=\"0\"}";
    while fixture.metric(start) != Some(LAST as f64) {
        assert!(since.elapsed() < Duration::from_secs(60), "the log starts at {:?}", fixture.metric(start));
        thread::sleep(Duration::from_millis(10));
    }
}

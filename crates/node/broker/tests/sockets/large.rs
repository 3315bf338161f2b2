//! What much data costs: the start with many transactional ids, and the compaction of many small records beside requests.
//! A build without optimization takes a hundredth of it, `cargo xtask soak` all.
#![expect(clippy::disallowed_methods, reason = "a test measures real time and the memory of its process")]

use crate::raw::{Client, Fixture};
use ottla_messages::api::ApiKey;
use ottla_messages::create_topics::{CreatableTopic, CreatableTopicConfig, CreateTopicsRequest, CreateTopicsResponse};
use ottla_messages::find_coordinator::{FindCoordinatorRequest, FindCoordinatorResponse};
use ottla_messages::init_producer_id::{InitProducerIdRequest, InitProducerIdResponse};
use ottla_messages::list_transactions::{ListTransactionsRequest, ListTransactionsResponse};
use ottla_messages::produce::{PartitionProduceData, ProduceRequest, ProduceResponse, TopicProduceData};
use ottla_wire::batch::{BatchBuilder, NewRecord};
use ottla_wire::ids::Offset;
use ottla_wire::{Records, Uuid};
use std::thread;
use std::time::{Duration, Instant};

/// The part that is done of the whole.
const SHARE: usize = if cfg!(debug_assertions) { 100 } else { 1 };
const TRANSACTIONAL_IDS: usize = 100_000 / SHARE;
const RECORDS: usize = 10_000_000 / SHARE;
const KEYS: usize = RECORDS / 10;
/// Records of a batch, so that a segment of 1 MiB has several.
const BATCH: usize = 10_000;
const CLIENTS: usize = 8;
/// Longest time from the start of a broker until it serves all transactional ids.
const LOADED: Duration = Duration::from_secs(1);
const PATIENCE: Duration = Duration::from_secs(100);

fn init(client: &mut Client, id: &str) -> i16 {
    let request = InitProducerIdRequest {
        transactional_id: Some(id.to_owned().into()),
        transaction_timeout_ms: 60_000,
        ..InitProducerIdRequest::default()
    };
    client.call(
        ApiKey::InitProducerId,
        4,
        |out, version| request.encode(out, version),
        |body, version| InitProducerIdResponse::decode(body, version).expect("whole").error_code,
    )
}

/// Repeats a request until its code is 0.
fn until_served(mut request: impl FnMut() -> i16) {
    let since = Instant::now();
    while request() != 0 {
        assert!(since.elapsed() < PATIENCE, "it is never served");
        thread::sleep(Duration::from_millis(1));
    }
}

/// How many transactional ids the broker knows; None while it loads them.
fn known(client: &mut Client) -> Option<usize> {
    let request = ListTransactionsRequest::default();
    client.call(
        ApiKey::ListTransactions,
        0,
        |out, version| request.encode(out, version),
        |body, version| {
            let answer = ListTransactionsResponse::decode(body, version).expect("whole");
            (answer.error_code == 0).then_some(answer.transaction_states.len())
        },
    )
}

#[test]
fn many_transactional_ids_are_served_soon_after_a_start() {
    let fixture = Fixture::start(&[]);
    let address = fixture.address;
    let mut client = Client::connect(address);
    until_served(|| {
        let request = FindCoordinatorRequest { key_type: 1, coordinator_keys: vec!["0".into()], ..Default::default() };
        call!(client, FindCoordinator 4, request, FindCoordinatorResponse).coordinators[0].error_code
    });
    thread::scope(|scope| {
        for first in 0..CLIENTS {
            scope.spawn(move || {
                let mut client = Client::connect(address);
                for number in (first..TRANSACTIONAL_IDS).step_by(CLIENTS) {
                    until_served(|| init(&mut client, &format!("transactional-id-{number}")));
                }
            });
        }
    });
    let dir = fixture.stop();
    let begun = Instant::now();
    let fixture = Fixture::start_in(dir, &[]);
    let mut client = Client::connect(fixture.address);
    while known(&mut client) != Some(TRANSACTIONAL_IDS) {
        assert!(begun.elapsed() < PATIENCE, "{:?} transactional ids are known", known(&mut client));
        thread::sleep(Duration::from_millis(1));
    }
    let took = begun.elapsed();
    println!("{TRANSACTIONAL_IDS} transactional ids are served {took:?} after the start");
    assert!(cfg!(debug_assertions) || took < LOADED, "it took {took:?}");
}

fn create(client: &mut Client, name: &'static str, configs: &[(&'static str, &'static str)]) {
    let config = |(name, value): &(&'static str, &'static str)| CreatableTopicConfig {
        name: (*name).into(),
        value: Some((*value).into()),
    };
    let topic = CreatableTopic {
        name: name.into(),
        num_partitions: 1,
        replication_factor: 1,
        configs: configs.iter().map(config).collect(),
        ..CreatableTopic::default()
    };
    let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, validate_only: false };
    assert_eq!(call!(client, CreateTopics 7, request, CreateTopicsResponse).topics[0].error_code, 0);
}

fn produce(client: &mut Client, topic: &'static str, records: &[u8]) -> i16 {
    let data = PartitionProduceData { index: 0, records: Some(Records::Bytes(records)) };
    let topic = TopicProduceData { name: topic.into(), topic_id: Uuid::ZERO, partition_data: vec![data] };
    let request = ProduceRequest { acks: -1, timeout_ms: 10_000, topic_data: vec![topic], ..ProduceRequest::default() };
    call!(client, Produce 9, request, ProduceResponse).responses[0].partition_responses[0].error_code
}

/// A batch of records whose keys follow `first`.
fn batch(first: usize, count: usize) -> Vec<u8> {
    let mut builder = BatchBuilder::new(Offset(0));
    for number in first..first + count {
        let (key, value) = ((number % KEYS).to_be_bytes(), number.to_be_bytes());
        let record = NewRecord { timestamp: 1_000, key: Some(&key), value: Some(&value), ..NewRecord::default() };
        builder.append(&record).expect("it fits");
    }
    builder.finish()
}

/// Resident memory of this process in MB.
fn memory() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let resident = status.lines().find_map(|line| line.strip_prefix("VmRSS:")?.split_whitespace().next());
    resident.and_then(|kib| kib.parse::<u64>().ok()).unwrap_or(0) / 1024
}

/// Produces single records while `goes_on`; the median and the 99th percentile of the answers' times.
fn latency(client: &mut Client, mut goes_on: impl FnMut() -> bool) -> (Duration, Duration) {
    let (record, mut times) = (batch(0, 1), Vec::new());
    while goes_on() || times.is_empty() {
        let begun = Instant::now();
        assert_eq!(produce(client, "others", &record), 0);
        times.push(begun.elapsed());
        thread::sleep(Duration::from_micros(500));
    }
    times.sort_unstable();
    (times[times.len() / 2], times[times.len() * 99 / 100])
}

#[test]
fn many_small_records_are_compacted_beside_requests() {
    let fixture = Fixture::start(&[("log.cleaner.enable", "false")]);
    let mut client = Client::connect(fixture.address);
    create(&mut client, "keys", &[("cleanup.policy", "compact"), ("segment.bytes", "1048576")]);
    create(&mut client, "others", &[]);
    for first in (0..RECORDS).step_by(BATCH) {
        assert_eq!(produce(&mut client, "keys", &batch(first, BATCH)), 0);
    }
    let (mut since, pause) = (Instant::now(), Duration::from_millis(5_000 / SHARE as u64));
    let before = latency(&mut client, || since.elapsed() < pause);
    let size = "kafka_log_log_size{topic=\"keys\",partition=\"0\"}";
    let bytes = fixture.metric(size).expect("a series");
    let dir = fixture.stop();
    let fixture = Fixture::start_in(dir, &[("log.cleaner.backoff.ms", "100")]);
    let (mut client, least) = (Client::connect(fixture.address), memory());
    since = Instant::now();
    let (mut most, mut looked) = (least, since);
    let meanwhile = latency(&mut client, || {
        if looked.elapsed() < Duration::from_millis(20) {
            return true;
        }
        (looked, most) = (Instant::now(), most.max(memory()));
        assert!(since.elapsed() < PATIENCE, "the log is not compacted");
        let cleaned = std::fs::read_to_string(fixture.dir.path().join("cleaner-offset-checkpoint"));
        !cleaned.is_ok_and(|cleaned| cleaned.contains("keys 0 "))
    });
    let took = since.elapsed();
    assert!(fixture.metric(size).expect("a series") < bytes / 2.0, "a tenth of the closed segments stays");
    println!(
        "{RECORDS} records ({:.0} MB) are compacted in {took:?}, {:.0} records/s; memory rises from {least} to {most} MB; \
         a produce request takes {before:?} (p50, p99) before and {meanwhile:?} meanwhile",
        bytes / 1e6,
        RECORDS as f64 / took.as_secs_f64(),
    );
}

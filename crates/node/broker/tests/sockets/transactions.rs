//! Transactions through a whole broker: what committed readers see, and what late requests may not do.
#![expect(clippy::disallowed_methods, reason = "a test waits in real time for a coordinator")]

use crate::raw::{self, Client, Fixture};
use ottla_messages::add_partitions_to_txn::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnResponse, AddPartitionsToTxnTopic,
};
use ottla_messages::api::ApiKey;
use ottla_messages::create_topics::{CreatableTopic, CreateTopicsRequest, CreateTopicsResponse};
use ottla_messages::describe_producers::{DescribeProducersRequest, DescribeProducersResponse, TopicRequest};
use ottla_messages::end_txn::{EndTxnRequest, EndTxnResponse};
use ottla_messages::fetch::{AbortedTransaction, FetchPartition, FetchRequest, FetchResponse, FetchTopic};
use ottla_messages::find_coordinator::{FindCoordinatorRequest, FindCoordinatorResponse};
use ottla_messages::init_producer_id::{InitProducerIdRequest, InitProducerIdResponse};
use ottla_messages::list_offsets::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsResponse, ListOffsetsTopic};
use ottla_messages::produce::{PartitionProduceData, ProduceRequest, ProduceResponse, TopicProduceData};
use ottla_messages::write_txn_markers::{
    WritableTxnMarker, WritableTxnMarkerTopic, WriteTxnMarkersRequest, WriteTxnMarkersResponse,
};
use ottla_wire::batch::{BatchBuilder, Batches, NewRecord, Producer, ValidBatch};
use ottla_wire::ids::{Offset, ProducerEpoch, ProducerId};
use ottla_wire::{ErrorCode, Records, Uuid};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

const ID: &str = "payments";
const NONE: i16 = 0;
/// Longest time in which a marker may come.
const PATIENCE: Duration = Duration::from_secs(60);

/// A producer as the coordinator knows it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Who {
    id: i64,
    epoch: i16,
}

fn start() -> (Fixture, Client) {
    let fixture = Fixture::start(&[("transaction.state.log.num.partitions", "2")]);
    let mut client = Client::connect(fixture.address);
    let topic = CreatableTopic { name: "t".into(), num_partitions: 2, replication_factor: 1, ..Default::default() };
    let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, validate_only: false };
    let response = call!(client, CreateTopics 7, request, CreateTopicsResponse);
    assert_eq!(response.topics[0].error_code, NONE);
    wait_for_coordinator(&mut client);
    (fixture, client)
}

pub(super) fn wait_for_coordinator(client: &mut Client) {
    again(|| {
        let keys = vec![ID.into()];
        let request = FindCoordinatorRequest { key_type: 1, coordinator_keys: keys, ..Default::default() };
        let response = call!(client, FindCoordinator 4, request, FindCoordinatorResponse);
        response.coordinators[0].error_code
    });
}

/// Repeats what a coordinator refuses for the moment, and returns the code that is none of those.
pub(super) fn again(mut request: impl FnMut() -> i16) -> i16 {
    let passing = [
        ErrorCode::COORDINATOR_NOT_AVAILABLE,
        ErrorCode::COORDINATOR_LOAD_IN_PROGRESS,
        ErrorCode::NOT_COORDINATOR,
        ErrorCode::CONCURRENT_TRANSACTIONS,
    ];
    let since = Instant::now();
    loop {
        let code = request();
        if !passing.iter().any(|passing| passing.code() == code) || since.elapsed() > PATIENCE {
            return code;
        }
        std::thread::sleep(Duration::from_millis(10));
    }
}

pub(super) fn init(client: &mut Client) -> Who {
    let mut who = Who { id: -1, epoch: -1 };
    let code = again(|| {
        let request = InitProducerIdRequest {
            transactional_id: Some(ID.into()),
            transaction_timeout_ms: 60_000,
            ..InitProducerIdRequest::default()
        };
        let response = client.call(
            ApiKey::InitProducerId,
            5,
            |out, version| request.encode(out, version),
            |body, version| InitProducerIdResponse::decode(body, version).expect("whole"),
        );
        who = Who { id: response.producer_id, epoch: response.producer_epoch };
        response.error_code
    });
    assert_eq!(code, NONE);
    who
}

fn batch(who: Who, sequence: i32, value: &str) -> Vec<u8> {
    let timestamp = SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970").as_millis() as i64;
    batch_at(timestamp, who, sequence, value)
}

fn batch_at(timestamp: i64, who: Who, sequence: i32, value: &str) -> Vec<u8> {
    let producer = Producer { id: ProducerId(who.id), epoch: ProducerEpoch(who.epoch), base_sequence: sequence };
    let mut builder = BatchBuilder::new(Offset(0)).producer(producer).transactional();
    let record = NewRecord { timestamp, value: Some(value.as_bytes()), ..NewRecord::default() };
    builder.append(&record).expect("a small record fits");
    builder.finish()
}

/// Produces one record in the version, and returns the error code.
pub(super) fn produce(client: &mut Client, version: i16, who: Who, sequence: i32, value: &str) -> i16 {
    again(|| produce_batch(client, version, &batch(who, sequence, value)))
}

fn produce_batch(client: &mut Client, version: i16, records: &[u8]) -> i16 {
    let data = PartitionProduceData { index: 0, records: Some(Records::Bytes(records)) };
    let topic = TopicProduceData { name: "t".into(), topic_id: Uuid::ZERO, partition_data: vec![data] };
    let request =
        ProduceRequest { transactional_id: Some(ID.into()), acks: -1, timeout_ms: 5000, topic_data: vec![topic] };
    let response = call!(client, Produce version, request, ProduceResponse);
    response.responses[0].partition_responses[0].error_code
}

fn add(client: &mut Client, who: Who) -> i16 {
    again(|| {
        let request = AddPartitionsToTxnRequest {
            v3_and_below_transactional_id: ID.into(),
            v3_and_below_producer_id: who.id,
            v3_and_below_producer_epoch: who.epoch,
            v3_and_below_topics: vec![AddPartitionsToTxnTopic { name: "t".into(), partitions: vec![0] }],
            ..AddPartitionsToTxnRequest::default()
        };
        let response = call!(client, AddPartitionsToTxn 3, request, AddPartitionsToTxnResponse);
        response.results_by_topic_v3_and_below[0].results_by_partition[0].partition_error_code
    })
}

/// Ends the transaction in the version; returns the code and the producer to go on with.
pub(super) fn end(client: &mut Client, version: i16, who: Who, committed: bool) -> (i16, Who) {
    let mut next = who;
    let code = again(|| {
        let request =
            EndTxnRequest { transactional_id: ID.into(), producer_id: who.id, producer_epoch: who.epoch, committed };
        let response = client.call(
            ApiKey::EndTxn,
            version,
            |out, version| request.encode(out, version),
            |body, version| EndTxnResponse::decode(body, version).expect("whole"),
        );
        if version >= 5 {
            next = Who { id: response.producer_id, epoch: response.producer_epoch };
        }
        response.error_code
    });
    (code, next)
}

/// The batches up to the last stable offset, and the aborted transactions among them.
fn fetch(client: &mut Client) -> (Vec<u8>, Vec<AbortedTransaction>) {
    let partition = FetchPartition {
        partition_max_bytes: 1 << 20,
        current_leader_epoch: -1,
        last_fetched_epoch: -1,
        ..FetchPartition::default()
    };
    let topic = FetchTopic { topic: "t".into(), partitions: vec![partition], ..FetchTopic::default() };
    let request = FetchRequest {
        replica_id: -1,
        max_bytes: 1 << 20,
        isolation_level: 1,
        session_epoch: -1,
        topics: vec![topic],
        ..FetchRequest::default()
    };
    client.call(
        ApiKey::Fetch,
        12,
        |out, version| request.encode(out, version),
        |body, version| {
            let response = FetchResponse::decode(body, version).expect("whole");
            let data = &response.responses[0].partitions[0];
            assert_eq!(data.error_code, NONE);
            let Some(Records::Bytes(bytes)) = &data.records else { panic!("no records") };
            (bytes.to_vec(), data.aborted_transactions.clone().unwrap_or_default())
        },
    )
}

/// What a reader of committed records sees: the values of the batches whose transaction is not among the aborted ones.
fn committed(client: &mut Client) -> Vec<String> {
    let (bytes, mut aborted) = fetch(client);
    let mut skipped = std::collections::BTreeSet::new();
    let mut values = Vec::new();
    for batch in Batches::new(&bytes) {
        let (header, bytes) = batch.expect("a whole batch");
        aborted.retain(|one| {
            let begins = one.first_offset <= header.last_offset().0;
            if begins {
                skipped.insert(one.producer_id);
            }
            !begins
        });
        if header.is_control() {
            skipped.remove(&header.producer_id().0);
            continue;
        }
        if header.is_transactional() && skipped.contains(&header.producer_id().0) {
            continue;
        }
        let batch = ValidBatch::trusted(bytes).expect("a batch that the broker sent");
        let mut scratch = Vec::new();
        for record in batch.records(&mut scratch, 1 << 20).expect("records") {
            let value = record.expect("a record").value.expect("a value").to_vec();
            values.push(String::from_utf8(value).expect("text"));
        }
    }
    values
}

/// The latest offset for readers of an isolation level.
fn latest(client: &mut Client, isolation_level: i8) -> i64 {
    let partition = ListOffsetsPartition { timestamp: -1, current_leader_epoch: -1, ..Default::default() };
    let topic = ListOffsetsTopic { name: "t".into(), partitions: vec![partition] };
    let request =
        ListOffsetsRequest { replica_id: -1, isolation_level, topics: vec![topic], ..ListOffsetsRequest::default() };
    call!(client, ListOffsets 8, request, ListOffsetsResponse).topics[0].partitions[0].offset
}

/// Waits until the last transaction's marker is written: all is stable then.
fn wait_until_stable(client: &mut Client, end: i64) {
    let since = Instant::now();
    while latest(client, 1) != end {
        assert!(since.elapsed() < PATIENCE, "the last stable offset stays at {}", latest(client, 1));
        std::thread::sleep(Duration::from_millis(5));
    }
}

#[test]
fn readers_of_committed_records_see_whole_transactions_alone() {
    let (_fixture, mut client) = start();
    let who = init(&mut client);
    assert_eq!(produce(&mut client, 12, who, 0, "a"), NONE);
    assert_eq!((latest(&mut client, 0), latest(&mut client, 1)), (1, 0));
    assert!(committed(&mut client).is_empty());
    let (code, next) = end(&mut client, 5, who, true);
    assert_eq!((code, next), (NONE, Who { epoch: who.epoch + 1, ..who }));
    wait_until_stable(&mut client, 2);
    assert_eq!(committed(&mut client), ["a"]);
    assert_eq!(produce(&mut client, 12, next, 0, "b"), NONE);
    let (code, last) = end(&mut client, 5, next, false);
    assert_eq!(code, NONE);
    wait_until_stable(&mut client, 4);
    assert_eq!(committed(&mut client), ["a"]);
    assert_eq!(produce(&mut client, 12, last, 0, "c"), NONE);
    assert_eq!(end(&mut client, 5, last, true).0, NONE);
    wait_until_stable(&mut client, 6);
    assert_eq!(committed(&mut client), ["a", "c"]);
}

#[test]
fn clients_that_add_partitions_themselves_keep_their_epoch_and_sequence() {
    let (_fixture, mut client) = start();
    let who = init(&mut client);
    for (sequence, committed) in [(0, true), (1, false), (2, true)] {
        assert_eq!(add(&mut client, who), NONE);
        assert_eq!(produce(&mut client, 11, who, sequence, &format!("{sequence}")), NONE);
        assert_eq!(end(&mut client, 3, who, committed), (NONE, who));
        wait_until_stable(&mut client, 2 * (i64::from(sequence) + 1));
    }
    assert_eq!(committed(&mut client), ["0", "2"]);
}

#[test]
fn a_batch_of_no_ongoing_transaction_is_not_appended() {
    let (_fixture, mut client) = start();
    let who = init(&mut client);
    assert_eq!(produce(&mut client, 11, who, 0, "never added"), ErrorCode::TRANSACTION_ABORTABLE.code());
    assert_eq!(produce(&mut client, 10, who, 0, "never added"), ErrorCode::INVALID_TXN_STATE.code());
    assert_eq!(add(&mut client, who), NONE);
    assert_eq!(produce(&mut client, 11, who, 0, "in time"), NONE);
    assert_eq!(end(&mut client, 3, who, false).0, NONE);
    wait_until_stable(&mut client, 2);
    // The coordinator confirms a repeated end only when it has completed the transaction.
    assert_eq!(end(&mut client, 3, who, false).0, NONE);
    // The network delivers a batch of the aborted transaction only now.
    assert_eq!(produce(&mut client, 11, who, 1, "late"), ErrorCode::TRANSACTION_ABORTABLE.code());
    // A repetition of what is in the log says so, and appends nothing.
    assert_eq!(produce(&mut client, 11, who, 0, "in time"), NONE);
    assert_eq!((latest(&mut client, 0), latest(&mut client, 1)), (2, 2));
}

#[test]
fn verification_of_partitions_is_turned_off_while_the_broker_runs() {
    let (_fixture, mut client) = start();
    let who = init(&mut client);
    assert_eq!(produce(&mut client, 10, who, 0, "never added"), ErrorCode::INVALID_TXN_STATE.code());
    assert_eq!(raw::alter(&mut client, (4, "1"), "transaction.partition.verification.enable", Some("false")).0, NONE);
    assert_eq!(produce(&mut client, 10, who, 0, "never added"), NONE);
}

#[test]
fn a_batch_of_a_fenced_producer_is_refused() {
    let (_fixture, mut client) = start();
    let old = init(&mut client);
    assert_eq!(produce(&mut client, 12, old, 0, "old"), NONE);
    let new = init(&mut client);
    assert!(new.epoch > old.epoch, "{new:?}");
    wait_until_stable(&mut client, 2);
    assert_eq!(produce(&mut client, 12, old, 1, "zombie"), ErrorCode::INVALID_PRODUCER_EPOCH.code());
    assert_eq!(end(&mut client, 5, old, true).0, ErrorCode::PRODUCER_FENCED.code());
    assert_eq!(end(&mut client, 1, old, true).0, ErrorCode::INVALID_PRODUCER_EPOCH.code());
    assert_eq!(produce(&mut client, 12, new, 0, "new"), NONE);
    assert_eq!(end(&mut client, 5, new, true).0, NONE);
    wait_until_stable(&mut client, 4);
    assert_eq!(committed(&mut client), ["new"]);
}

#[test]
fn a_transaction_goes_on_after_a_restart() {
    let (fixture, mut client) = start();
    let who = init(&mut client);
    assert_eq!(produce(&mut client, 12, who, 0, "before"), NONE);
    let fixture = Fixture::start_in(fixture.stop(), &[("transaction.state.log.num.partitions", "2")]);
    let mut client = Client::connect(fixture.address);
    wait_for_coordinator(&mut client);
    assert_eq!(produce(&mut client, 12, who, 1, "after"), NONE);
    assert_eq!(latest(&mut client, 1), 0);
    assert_eq!(end(&mut client, 5, who, true).0, NONE);
    wait_until_stable(&mut client, 3);
    assert_eq!(committed(&mut client), ["before", "after"]);
}

#[test]
fn an_administrator_ends_a_transaction_that_hangs() {
    let (_fixture, mut client) = start();
    let who = init(&mut client);
    assert_eq!(produce(&mut client, 12, who, 0, "hangs"), NONE);
    let topics = vec![TopicRequest { name: "t".into(), partition_indexes: vec![0] }];
    let described = call!(client, DescribeProducers 0, DescribeProducersRequest { topics }, DescribeProducersResponse);
    let producer = &described.topics[0].partitions[0].active_producers[0];
    assert_eq!((producer.producer_id, producer.current_txn_start_offset), (who.id, 0));
    let topic = WritableTxnMarkerTopic { name: "t".into(), partition_indexes: vec![0, 7] };
    let marker = WritableTxnMarker {
        producer_id: who.id,
        producer_epoch: who.epoch,
        topics: vec![topic],
        ..WritableTxnMarker::default()
    };
    let request = WriteTxnMarkersRequest { markers: vec![marker] };
    let response = call!(client, WriteTxnMarkers 1, request, WriteTxnMarkersResponse);
    let codes = response.markers[0].topics[0].partitions.iter().map(|partition| partition.error_code);
    assert_eq!(codes.collect::<Vec<_>>(), [NONE, ErrorCode::UNKNOWN_TOPIC_OR_PARTITION.code()]);
    assert_eq!((latest(&mut client, 0), latest(&mut client, 1)), (2, 2));
    assert!(committed(&mut client).is_empty());
}

#[test]
fn young_transaction_with_old_records_is_not_late() {
    let (fixture, mut client) = start();
    let who = init(&mut client);
    let yesterday = SystemTime::now() - Duration::from_secs(86_400);
    let timestamp = yesterday.duration_since(UNIX_EPOCH).expect("after 1970").as_millis() as i64;
    assert_eq!(produce_batch(&mut client, 12, &batch_at(timestamp, who, 0, "old")), NONE);
    assert_eq!(fixture.metric("kafka_server_replicamanager_partitionswithlatetransactionscount"), Some(0.0));
}

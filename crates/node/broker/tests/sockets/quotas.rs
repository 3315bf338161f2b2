//! Client quotas, through a broker on a real socket.

#![expect(clippy::disallowed_methods, reason = "a test measures how long a client waits")]

use crate::raw::{Client, Fixture};
use ottla_messages::alter_client_quotas::{
    AlterClientQuotasRequest, AlterClientQuotasResponse, OpData, RequestEntityData, RequestEntryData,
};
use ottla_messages::api::ApiKey;
use ottla_messages::create_topics::{CreatableTopic, CreateTopicsRequest, CreateTopicsResponse};
use ottla_messages::describe_client_quotas::{DescribeClientQuotasRequest, DescribeClientQuotasResponse};
use ottla_messages::fetch::{FetchPartition, FetchRequest, FetchResponse, FetchTopic};
use ottla_messages::metadata::{MetadataRequest, MetadataRequestTopic, MetadataResponse};
use ottla_messages::produce::{PartitionProduceData, ProduceRequest, ProduceResponse, TopicProduceData};
use ottla_wire::batch::{BatchBuilder, NewRecord};
use ottla_wire::ids::Offset;
use ottla_wire::{Records, Uuid};
use std::time::{Duration, Instant};

/// Allows 100,000 bytes at once, as ten seconds are counted.
const RATE: f64 = 10_000.0;
/// What needs a wait of 0.3 s and a little more for the rest of the request.
const BYTES: usize = 103_000;

pub(super) fn set(client: &mut Client, key: &str, value: Option<f64>) {
    set_for_all(client, "user", (key, value));
}

/// Sets the default quota of users, client ids or addresses.
fn set_for_all(client: &mut Client, kind: &'static str, (key, value): (&str, Option<f64>)) {
    let entity = vec![RequestEntityData { entity_type: kind.into(), entity_name: None }];
    let op = OpData { key: key.to_owned().into(), value: value.unwrap_or_default(), remove: value.is_none() };
    let request =
        AlterClientQuotasRequest { entries: vec![RequestEntryData { entity, ops: vec![op] }], validate_only: false };
    let response = call!(client, AlterClientQuotas 1, request, AlterClientQuotasResponse);
    assert_eq!(response.entries[0].error_code, 0, "{response:?}");
}

fn produce(client: &mut Client) -> i32 {
    let mut builder = BatchBuilder::new(Offset(0));
    let value = vec![7; BYTES];
    builder.append(&NewRecord { value: Some(&value), ..NewRecord::default() }).expect("the record fits");
    let records = builder.finish();
    let data = PartitionProduceData { index: 0, records: Some(Records::Bytes(&records)) };
    let topic = TopicProduceData { name: "t".into(), topic_id: Uuid::ZERO, partition_data: vec![data] };
    let request = ProduceRequest { acks: 1, timeout_ms: 5000, topic_data: vec![topic], ..ProduceRequest::default() };
    let response = call!(client, Produce 12, request, ProduceResponse);
    assert_eq!(response.responses[0].partition_responses[0].error_code, 0);
    response.throttle_time_ms
}

/// Fetches the first batch: how long the client has to wait, and the partitions in the answer.
fn fetch(client: &mut Client) -> (i32, usize) {
    // The first batch comes whole, however little is asked for.
    let partition = FetchPartition { partition_max_bytes: 1, ..FetchPartition::default() };
    let topic = FetchTopic { topic: "t".into(), partitions: vec![partition], ..FetchTopic::default() };
    let request = FetchRequest { max_bytes: 1 << 20, topics: vec![topic], ..FetchRequest::default() };
    client.call(
        ApiKey::Fetch,
        12,
        |out, version| request.encode(out, version),
        |body, version| {
            let response = FetchResponse::decode(body, version).expect("the answer is whole");
            assert_eq!(response.error_code, 0);
            (response.throttle_time_ms, response.responses.len())
        },
    )
}

/// Returns the time from `begin` until the broker has answered something that has no quota.
fn answered_after(client: &mut Client, begin: Instant) -> Duration {
    call!(client, Metadata 9, MetadataRequest { topics: Some(Vec::new()), ..Default::default() }, MetadataResponse);
    begin.elapsed()
}

#[test]
fn clients_over_their_quota_are_answered_at_once_and_then_not_heard() {
    let fixture = Fixture::start(&[]);
    let mut client = Client::connect(fixture.address);
    let topic = CreatableTopic { name: "t".into(), num_partitions: 1, replication_factor: 1, ..Default::default() };
    let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, validate_only: false };
    call!(client, CreateTopics 7, request, CreateTopicsResponse);
    assert_eq!(produce(&mut client), 0, "nobody has a quota yet");
    assert_eq!(fetch(&mut client), (0, 1));

    set(&mut client, "producer_byte_rate", Some(RATE));
    let (begin, wait) = (Instant::now(), produce(&mut client));
    assert!((300..400).contains(&wait), "{wait}");
    assert!(answered_after(&mut client, begin) >= Duration::from_millis(250));

    set(&mut client, "producer_byte_rate", None);
    set(&mut client, "consumer_byte_rate", Some(RATE));
    assert_eq!(produce(&mut client), 0, "the quota is removed");
    assert_eq!(fetch(&mut client), (0, 1), "who has used nothing gets a batch of any size");
    let (begin, (wait, partitions)) = (Instant::now(), fetch(&mut client));
    assert!(wait >= 300 && partitions == 0, "{wait} {partitions}");
    assert!(answered_after(&mut client, begin) >= Duration::from_millis(250));

    let described =
        call!(client, DescribeClientQuotas 1, DescribeClientQuotasRequest::default(), DescribeClientQuotasResponse);
    let entries = described.entries.expect("quotas");
    assert_eq!((entries.len(), &*entries[0].values[0].key), (1, "consumer_byte_rate"));
}

/// Creates a topic of one partition: the code of the answer, and how long the client has to wait.
fn create(fixture: &Fixture, (name, version): (&'static str, i16)) -> (i16, i32) {
    let topic = CreatableTopic { name: name.into(), num_partitions: 1, replication_factor: 1, ..Default::default() };
    let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, validate_only: false };
    // Connections of clients over their quota are not heard: each topic has its own.
    let mut client = Client::connect(fixture.address);
    let response = call!(client, CreateTopics version, request, CreateTopicsResponse);
    (response.topics[0].error_code, response.throttle_time_ms)
}

#[test]
fn changes_of_partitions_over_the_quota_are_refused_or_make_older_clients_wait() {
    let fixture = Fixture::start(&[]);
    // The bucket holds a tenth of a partition, and takes minutes to fill up by one.
    set(&mut Client::connect(fixture.address), "controller_mutation_rate", Some(0.01));
    assert_eq!(create(&fixture, ("a", 7)), (0, 0), "a burst may use up what there is");
    let (code, wait) = create(&fixture, ("b", 7));
    assert_eq!(code, 89);
    assert!((10_000..=89_000).contains(&wait), "{wait}");
    let (code, longer) = create(&fixture, ("b", 5));
    assert_eq!(code, 0, "clients of before KIP-599 do not know the error");
    assert!(longer > wait, "{longer}");
    set(&mut Client::connect(fixture.address), "controller_mutation_rate", None);
    assert_eq!(create(&fixture, ("c", 7)), (0, 0));
}

/// Asks for a topic that is created when it is asked for; gives the code of the answer.
fn ask_for(fixture: &Fixture, name: &'static str) -> i16 {
    let topic = MetadataRequestTopic { name: Some(name.into()), ..Default::default() };
    let request = MetadataRequest { topics: Some(vec![topic]), ..Default::default() };
    let mut client = Client::connect(fixture.address);
    call!(client, Metadata 12, request, MetadataResponse).topics[0].error_code
}

#[test]
fn topics_that_are_created_when_asked_for_count_too() {
    let fixture = Fixture::start(&[]);
    set(&mut Client::connect(fixture.address), "controller_mutation_rate", Some(0.01));
    assert_eq!([ask_for(&fixture, "a"), ask_for(&fixture, "b")], [0, 3]);
    set(&mut Client::connect(fixture.address), "controller_mutation_rate", None);
    assert_eq!(ask_for(&fixture, "b"), 0);
}

#[test]
fn address_that_opens_too_many_connections_is_not_served() {
    let fixture = Fixture::start(&[]);
    let mut admin = Client::connect(fixture.address);
    set_for_all(&mut admin, "ip", ("connection_creation_rate", Some(1.0)));
    let mut clients: Vec<Client> = (0..30).map(|_| Client::connect(fixture.address)).collect();
    let served = clients.iter_mut().map(|client| {
        let request = MetadataRequest { topics: Some(Vec::new()), ..Default::default() };
        client.send(ApiKey::Metadata, 9, 1, |out, version| request.encode(out, version));
        client.receive().is_some()
    });
    let served = served.filter(|is_served| *is_served).count();
    assert!((10..30).contains(&served), "{served} of 30: ten seconds are counted at once");
    set_for_all(&mut admin, "ip", ("connection_creation_rate", None));
    assert!(answered_after(&mut Client::connect(fixture.address), Instant::now()) < Duration::from_secs(60));
}

#[test]
fn quota_of_request_time_mutes_no_follower() {
    let fixture = Fixture::start(&[]);
    let [mut admin, mut follower, mut client] = [(); 3].map(|()| Client::connect(fixture.address));
    let fetch = FetchRequest { replica_id: 2, ..FetchRequest::default() };
    follower.send(ApiKey::Fetch, 12, 1, |out, version| fetch.encode(out, version));
    follower.receive().expect("the broker responds");
    set(&mut admin, "request_percentage", Some(1e-6));
    // The time of one request is charged with the next one.
    let is_throttled = |client: &mut Client| {
        (0..3).any(|_| call!(client, Metadata 9, MetadataRequest::default(), MetadataResponse).throttle_time_ms > 0)
    };
    assert_eq!([is_throttled(&mut client), is_throttled(&mut follower)], [true, false]);
}

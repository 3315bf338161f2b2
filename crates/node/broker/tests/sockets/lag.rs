//! Lag of groups as a scrape tells it: in offsets and in seconds, while the group has offsets.
#![expect(clippy::disallowed_methods, reason = "a test waits for a real broker, and not for ever")]

use crate::raw::{Client, Fixture};
use ottla_messages::api::ApiKey;
use ottla_messages::create_topics::{CreatableTopic, CreateTopicsRequest, CreateTopicsResponse};
use ottla_messages::delete_groups::{DeleteGroupsRequest, DeleteGroupsResponse};
use ottla_messages::find_coordinator::{FindCoordinatorRequest, FindCoordinatorResponse};
use ottla_messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic, OffsetCommitResponse,
};
use ottla_messages::produce::{PartitionProduceData, ProduceRequest, ProduceResponse, TopicProduceData};
use ottla_wire::Records;
use ottla_wire::batch::{BatchBuilder, NewRecord};
use ottla_wire::ids::Offset;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

fn start() -> (Fixture, Client) {
    let fixture = Fixture::start(&[("offsets.topic.replication.factor", "1"), ("offsets.topic.num.partitions", "2")]);
    let mut client = Client::connect(fixture.address);
    let topic =
        CreatableTopic { name: "t".into(), num_partitions: 2, replication_factor: 1, ..CreatableTopic::default() };
    let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, validate_only: false };
    assert_eq!(call!(client, CreateTopics 7, request, CreateTopicsResponse).topics[0].error_code, 0);
    (fixture, client)
}

fn now_ms() -> i64 {
    SystemTime::now().duration_since(UNIX_EPOCH).expect("it is after 1970").as_millis() as i64
}

fn produce(client: &mut Client, ages_ms: &[i64]) {
    let mut builder = BatchBuilder::new(Offset(0));
    for age in ages_ms {
        let record = NewRecord { timestamp: now_ms() - age, value: Some(b"v"), ..NewRecord::default() };
        builder.append(&record).expect("it fits");
    }
    let batch = builder.finish();
    let partition = PartitionProduceData { index: 0, records: Some(Records::Bytes(&batch)) };
    let topic = TopicProduceData { name: "t".into(), partition_data: vec![partition], ..Default::default() };
    let request = ProduceRequest { acks: -1, timeout_ms: 10_000, topic_data: vec![topic], ..Default::default() };
    let response = call!(client, Produce 9, request, ProduceResponse);
    assert_eq!(response.responses[0].partition_responses[0].error_code, 0);
}

/// Commits as one who is in no group, once there is a coordinator.
fn commit(client: &mut Client, offset: i64) {
    let deadline = Instant::now() + Duration::from_secs(20);
    loop {
        let find = FindCoordinatorRequest { coordinator_keys: vec!["g".into()], ..Default::default() };
        let found = call!(client, FindCoordinator 4, find, FindCoordinatorResponse);
        let partition = OffsetCommitRequestPartition {
            committed_offset: offset,
            committed_metadata: Some("".into()),
            ..Default::default()
        };
        let topic = OffsetCommitRequestTopic { name: "t".into(), partitions: vec![partition], ..Default::default() };
        let request = OffsetCommitRequest { group_id: "g".into(), topics: vec![topic], ..Default::default() };
        let committed = call!(client, OffsetCommit 8, request, OffsetCommitResponse);
        let codes = (found.coordinators[0].error_code, committed.topics[0].partitions[0].error_code);
        if codes == (0, 0) {
            return;
        }
        assert!(Instant::now() < deadline, "no coordinator: {codes:?}");
        std::thread::yield_now();
    }
}

const LAG: &str = "kafka_consumergroup_lag{consumergroup=\"g\",topic=\"t\",partition=\"0\"}";
const SECONDS: &str = "kafka_consumergroup_lag_seconds{consumergroup=\"g\",topic=\"t\",partition=\"0\"}";

#[test]
fn lag_is_the_distance_to_the_end_and_the_age_of_the_first_unread_record() {
    let (fixture, mut client) = start();
    produce(&mut client, &[90_000, 60_000, 30_000]);
    commit(&mut client, 1);
    assert_eq!(fixture.metric(LAG), Some(2.0));
    let seconds = fixture.metric(SECONDS).expect("a series");
    assert!((60.0..90.0).contains(&seconds), "{seconds}");
    let of_topic = |name: &str| fixture.metric(&format!("{name}{{consumergroup=\"g\",topic=\"t\"}}"));
    assert_eq!(of_topic("kafka_consumergroup_lag_sum"), Some(2.0));
    assert_eq!(of_topic("kafka_consumergroup_current_offset_sum"), Some(1.0));
    assert_eq!(fixture.metric("kafka_consumergroup_members{consumergroup=\"g\"}"), Some(0.0));
    commit(&mut client, 3);
    assert_eq!((fixture.metric(LAG), fixture.metric(SECONDS)), (Some(0.0), Some(0.0)));
}

#[test]
fn series_end_with_the_group() {
    let (fixture, mut client) = start();
    produce(&mut client, &[0]);
    commit(&mut client, 0);
    assert_eq!(fixture.metric(LAG), Some(1.0));
    let request = DeleteGroupsRequest { groups_names: vec!["g".into()] };
    assert_eq!(call!(client, DeleteGroups 2, request, DeleteGroupsResponse).results[0].error_code, 0);
    assert_eq!(fixture.metric(LAG), None);
    assert_eq!(fixture.metric("kafka_consumergroup_members{consumergroup=\"g\"}"), None);
}

#[test]
fn topics_are_told_of_by_the_names_of_kafka_exporter() {
    let (fixture, _) = start();
    let address = fixture.address.to_string();
    assert_eq!(fixture.metric("kafka_brokers"), Some(1.0));
    assert_eq!(fixture.metric(&format!("kafka_broker_info{{id=\"1\",address=\"{address}\"}}")), Some(1.0));
    assert_eq!(fixture.metric("kafka_topic_partitions{topic=\"t\"}"), Some(2.0));
    let of_partition =
        |name: &str| fixture.metric(&format!("kafka_topic_partition_{name}{{topic=\"t\",partition=\"1\"}}"));
    assert_eq!([of_partition("leader"), of_partition("leader_is_preferred")], [Some(1.0), Some(1.0)]);
    assert_eq!([of_partition("replicas"), of_partition("in_sync_replica")], [Some(1.0), Some(1.0)]);
    assert_eq!(of_partition("under_replicated_partition"), Some(0.0));
}

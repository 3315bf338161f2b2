//! Coordinators while other brokers are down or do not respond.

use super::separate::Cluster;
use super::{SECOND, format_disk};
use ottla_client::Client;
use ottla_messages::add_partitions_to_txn::{AddPartitionsToTxnRequest, AddPartitionsToTxnTopic};
use ottla_messages::consumer_group_describe::ConsumerGroupDescribeRequest;
use ottla_messages::describe_groups::DescribeGroupsRequest;
use ottla_messages::describe_transactions::DescribeTransactionsRequest;
use ottla_messages::end_txn::EndTxnRequest;
use ottla_messages::init_producer_id::{InitProducerIdRequest, InitProducerIdResponse};
use ottla_messages::offset_commit::{OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use ottla_messages::offset_fetch::OffsetFetchRequest;
use ottla_messages::write_txn_markers::{WritableTxnMarker, WritableTxnMarkerTopic, WriteTxnMarkersRequest};
use ottla_metadata::ConfigResource;
use ottla_metadata::internal::{OFFSETS, TRANSACTIONS};
use ottla_sim::{Crash, Sim};
use ottla_wire::ErrorCode;

const UNAVAILABLE: ErrorCode = ErrorCode::COORDINATOR_NOT_AVAILABLE;

/// Starts a cluster in which broker 1 coordinates all groups and needs broker 2. The groups `g` and `other` are at offset 1.
async fn with_groups(sim: Sim) -> Cluster {
    let cluster = Cluster::start(sim, Vec::new()).await;
    cluster.create("t", &[&[1]]).await;
    cluster.create(OFFSETS.name, &[&[1, 2]]).await;
    configure(&cluster, "min.insync.replicas", "2").await;
    assert_eq!([commit(&cluster, "g", 1).await, commit(&cluster, "other", 1).await], [ErrorCode::NONE; 2]);
    cluster
}

async fn configure(cluster: &Cluster, name: &str, value: &str) {
    assert_eq!(cluster.set(&ConfigResource::topic(OFFSETS.name), name, value).await, ErrorCode::NONE);
}

async fn commit(cluster: &Cluster, group: &str, committed_offset: i64) -> ErrorCode {
    commit_at(cluster, 1, group, committed_offset).await
}

pub(super) async fn commit_at(cluster: &Cluster, broker: usize, group: &str, committed_offset: i64) -> ErrorCode {
    let partitions = vec![OffsetCommitRequestPartition { committed_offset, ..Default::default() }];
    let topics = vec![OffsetCommitRequestTopic { name: "t".into(), partitions, ..Default::default() }];
    let reply =
        cluster.call(broker, 8, &OffsetCommitRequest { group_id: group.into(), topics, ..Default::default() }).await;
    ErrorCode::from_code(reply.body().expect("a whole response").topics[0].partitions[0].error_code)
}

/// Returns the offset of a group; None if the coordinator refuses.
pub(super) async fn offset(cluster: &Cluster, group: &str) -> Option<i64> {
    let reply =
        cluster.call(1, 7, &OffsetFetchRequest { group_id: group.into(), topics: None, ..Default::default() }).await;
    Some(reply.body().expect("a whole response").topics.first()?.partitions[0].committed_offset)
}

async fn group_state(cluster: &Cluster, group: &str) -> String {
    let reply = cluster.call(1, 5, &DescribeGroupsRequest { groups: vec![group.into()], ..Default::default() }).await;
    reply.body().expect("a whole response").groups[0].group_state.to_string()
}

#[test]
fn only_writes_fail_until_min_insync_replicas_is_lowered() {
    Sim::run(1, async |sim: Sim| {
        let cluster = with_groups(sim).await;
        cluster.broker(2).crash(Crash::Process);
        cluster.sim.sleep(15 * SECOND).await;
        assert_eq!(commit(&cluster, "g", 2).await, UNAVAILABLE);
        assert_eq!((offset(&cluster, "g").await, &*group_state(&cluster, "other").await), (Some(1), "Empty"));
        configure(&cluster, "min.insync.replicas", "1").await;
        assert_eq!((commit(&cluster, "g", 3).await, offset(&cluster, "g").await), (ErrorCode::NONE, Some(3)));
    });
}

#[test]
fn unreplicated_commit_stays_hidden_and_does_not_delay_reads_of_other_groups() {
    Sim::run(1, async |sim: Sim| {
        let cluster = with_groups(sim).await;
        cluster.sim.network().block(cluster.broker(1), cluster.broker(2));
        assert_eq!(commit(&cluster, "g", 2).await, UNAVAILABLE);
        assert_eq!((offset(&cluster, "other").await, &*group_state(&cluster, "other").await), (Some(1), "Empty"));
        assert_eq!(offset(&cluster, "g").await, None);
        cluster.sim.network().heal();
        assert_eq!(offset(&cluster, "g").await, Some(2));
    });
}

#[test]
fn coordinator_follows_max_message_bytes() {
    Sim::run(1, async |sim: Sim| {
        let cluster = with_groups(sim).await;
        configure(&cluster, "max.message.bytes", "70").await;
        assert_eq!(commit(&cluster, "g", 2).await, ErrorCode::UNKNOWN_SERVER_ERROR, "as in Kafka");
        configure(&cluster, "max.message.bytes", "1000").await;
        assert_eq!(commit(&cluster, "g", 2).await, ErrorCode::NONE);
    });
}

/// Commits the transaction `x` over partitions of `t`.
async fn transact(cluster: &Cluster, partitions: Vec<i32>) {
    let producer = init(cluster, 1).await;
    begin(cluster, 1, &producer, partitions).await;
    assert_eq!(end(cluster, 1, &producer).await, ErrorCode::NONE);
}

pub(super) async fn init(cluster: &Cluster, broker: usize) -> InitProducerIdResponse {
    let init = InitProducerIdRequest {
        transactional_id: Some("x".into()),
        transaction_timeout_ms: 60_000,
        ..Default::default()
    };
    cluster.call(broker, 4, &init).await.body().expect("a whole response")
}

pub(super) async fn begin(
    cluster: &Cluster,
    broker: usize,
    producer: &InitProducerIdResponse,
    partitions: Vec<i32>,
) -> ErrorCode {
    let add = AddPartitionsToTxnRequest {
        v3_and_below_transactional_id: "x".into(),
        v3_and_below_producer_id: producer.producer_id,
        v3_and_below_producer_epoch: producer.producer_epoch,
        v3_and_below_topics: vec![AddPartitionsToTxnTopic { name: "t".into(), partitions }],
        ..Default::default()
    };
    let reply = cluster.call(broker, 3, &add).await;
    let topics = reply.body().expect("a whole response").results_by_topic_v3_and_below;
    ErrorCode::from_code(topics[0].results_by_partition[0].partition_error_code)
}

pub(super) async fn end(cluster: &Cluster, broker: usize, producer: &InitProducerIdResponse) -> ErrorCode {
    let InitProducerIdResponse { producer_id, producer_epoch, .. } = *producer;
    let end = EndTxnRequest { transactional_id: "x".into(), producer_id, producer_epoch, committed: true };
    ErrorCode::from_code(cluster.call(broker, 3, &end).await.body().expect("a whole response").error_code)
}

async fn transaction_state(cluster: &Cluster) -> String {
    let reply = cluster.call(1, 0, &DescribeTransactionsRequest { transactional_ids: vec!["x".into()] }).await;
    reply.body().expect("a whole response").transaction_states[0].transaction_state.to_string()
}

#[test]
fn unresponsive_broker_delays_only_its_own_markers() {
    Sim::run(1, async |sim: Sim| {
        let cluster = Cluster::start(sim.clone(), Vec::new()).await;
        cluster.create("t", &[&[1], &[2], &[3]]).await;
        cluster.create(TRANSACTIONS.name, &[&[1, 3]]).await;
        let markers = || [cluster.batches(1, 0), cluster.batches(2, 1), cluster.batches(3, 2)];
        sim.network().block(cluster.broker(1), cluster.broker(2));
        transact(&cluster, vec![0, 1, 2]).await;
        sim.sleep(SECOND).await;
        assert_eq!((markers(), &*transaction_state(&cluster).await), ([1, 0, 1], "PrepareCommit"));
        sim.network().heal();
        sim.sleep(15 * SECOND).await;
        assert_eq!((markers(), &*transaction_state(&cluster).await), ([1, 1, 1], "CompleteCommit"));
    });
}

#[test]
fn markers_reach_a_broker_that_has_moved_from_a_machine_without_power() {
    Sim::run(1, async |sim: Sim| {
        let cluster = Cluster::start(sim.clone(), Vec::new()).await;
        cluster.create("t", &[&[2, 3]]).await;
        cluster.create(TRANSACTIONS.name, &[&[1]]).await;
        transact(&cluster, vec![0]).await;
        sim.sleep(SECOND).await;
        cluster.broker(2).crash(Crash::Power);
        let heir = sim.node("e");
        format_disk(&heir, 2);
        sim.sleep(15 * SECOND).await;
        cluster.start_broker_on(&heir, 2, ("advertised.listeners", "PLAINTEXT://e:9092,BROKERS://e:9094"));
        sim.sleep(15 * SECOND).await;
        cluster.broker(3).crash(Crash::Process);
        sim.sleep(15 * SECOND).await;
        transact(&cluster, vec![0]).await;
        sim.sleep(40 * SECOND).await;
        assert_eq!(transaction_state(&cluster).await, "CompleteCommit");
    });
}

#[test]
fn consumer_that_closes_while_it_joins_does_not_stay_in_its_group() {
    Sim::run(1, async |sim: Sim| {
        let cluster = with_groups(sim.clone()).await;
        let client =
            Client::config().host(cluster.client.host()).bootstrap("a:9092").connect().await.expect("it serves");
        for step in 0..100 {
            let consumer = client.consumer("g").topics(["t"]).set("group.protocol", "consumer");
            let consumer = consumer.start().await.expect("it starts");
            sim.sleep(step * SECOND / 10_000).await;
            consumer.close().await.expect("it closes");
            sim.sleep(SECOND).await;
            let request = ConsumerGroupDescribeRequest { group_ids: vec!["g".into()], ..Default::default() };
            let reply = cluster.call(1, 0, &request).await;
            assert_eq!(reply.body().expect("a whole response").groups[0].members.len(), 0, "step {step}");
        }
    });
}

#[test]
fn all_markers_of_a_request_are_appended_before_the_first_is_committed() {
    Sim::run(1, async |sim: Sim| {
        let cluster = Cluster::start(sim.clone(), Vec::new()).await;
        cluster.create("t", &[&[1, 2], &[1, 3]]).await;
        sim.network().block(cluster.broker(1), cluster.broker(2));
        let marker = |index: i32| WritableTxnMarker {
            producer_id: index.into(),
            topics: vec![WritableTxnMarkerTopic { name: "t".into(), partition_indexes: vec![index] }],
            ..Default::default()
        };
        let request = WriteTxnMarkersRequest { markers: vec![marker(0), marker(1)] };
        let reply = cluster.connect(1).await.call(&request, None, sim.now() + SECOND).await;
        assert!(reply.is_err(), "the response waits for the first marker");
        assert_eq!([cluster.batches(2, 0), cluster.batches(3, 1)], [0, 1]);
    });
}

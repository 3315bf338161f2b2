//! A share group whose coordinator, share coordinator and partition leader are three brokers.

use super::SECOND;
use super::planned::reassign;
use super::separate::Cluster;
use ottla_client::Connection;
use ottla_host::disk::{Open, write_all_at};
use ottla_messages::alter_share_group_offsets::{
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
};
use ottla_messages::delete_groups::DeleteGroupsRequest;
use ottla_messages::describe_share_group_offsets::{
    DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsRequestGroup, DescribeShareGroupOffsetsRequestTopic,
};
use ottla_messages::list_offsets::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic};
use ottla_messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use ottla_messages::read_share_group_state::{self as read, ReadShareGroupStateRequest};
use ottla_messages::share_fetch::{AcknowledgementBatch, FetchPartition, FetchTopic, ShareFetchRequest};
use ottla_messages::share_group_heartbeat::ShareGroupHeartbeatRequest;
use ottla_messages::write_share_group_state::{self as write, WriteShareGroupStateRequest};
use ottla_metadata::internal::{OFFSETS, SHARES};
use ottla_sim::{Crash, Sim};
use ottla_wire::batch::{BatchBuilder, NewRecord};
use ottla_wire::ids::Offset;
use ottla_wire::{ErrorCode, Records, Uuid};

/// Broker 1 coordinates groups, broker 2 their state, and broker 3 leads both partitions of `t`.
async fn start(sim: Sim) -> Cluster {
    let intervals =
        ["share.coordinator.state.topic.prune.interval.ms", "share.coordinator.cold.partition.snapshot.interval.ms"];
    let cluster = Cluster::start(sim, intervals.map(|name| (name, "20000")).to_vec()).await;
    cluster.create("t", &[&[3], &[3]]).await;
    cluster.create(OFFSETS.name, &[&[1]]).await;
    cluster.create(SHARES.name, &[&[2, 3]]).await;
    cluster
}

/// Returns the member epoch and the assigned partitions.
async fn beat(cluster: &Cluster, member_epoch: i32) -> (i32, Vec<i32>) {
    let (group_id, member_id, subscribed_topic_names) = ("g".into(), "m".into(), Some(vec!["t".into()]));
    let request =
        ShareGroupHeartbeatRequest { group_id, member_id, member_epoch, subscribed_topic_names, rack_id: None };
    let reply = cluster.call(1, 1, &request).await;
    let response = reply.body().expect("a whole response");
    assert_eq!(ErrorCode::from_code(response.error_code), ErrorCode::NONE);
    let topics = response.assignment.into_iter().flat_map(|assignment| assignment.topic_partitions);
    (response.member_epoch, topics.flat_map(|topic| topic.partitions).collect())
}

async fn alter(cluster: &Cluster, start_offset: i64) -> [ErrorCode; 2] {
    let partitions = vec![AlterShareGroupOffsetsRequestPartition { partition_index: 1, start_offset }];
    let topics = vec![AlterShareGroupOffsetsRequestTopic { topic_name: "t".into(), partitions }];
    let reply = cluster.call(1, 0, &AlterShareGroupOffsetsRequest { group_id: "g".into(), topics }).await;
    let response = reply.body().expect("a whole response");
    let of_partition = response.responses.first().map_or(0, |topic| topic.partitions[0].error_code);
    [response.error_code, of_partition].map(ErrorCode::from_code)
}

/// Returns the start offset and the lag of `t-1`.
async fn offset(cluster: &Cluster) -> (i64, i64) {
    let topics = Some(vec![DescribeShareGroupOffsetsRequestTopic { topic_name: "t".into(), partitions: vec![1] }]);
    let groups = vec![DescribeShareGroupOffsetsRequestGroup { group_id: "g".into(), topics }];
    let reply = cluster.call(1, 1, &DescribeShareGroupOffsetsRequest { groups }).await;
    let response = reply.body().expect("a whole response");
    let partition = &response.groups[0].topics[0].partitions[0];
    assert_eq!(ErrorCode::from_code(partition.error_code), ErrorCode::NONE);
    (partition.start_offset, partition.lag)
}

async fn delete(cluster: &Cluster) -> ErrorCode {
    let reply = cluster.call(1, 2, &DeleteGroupsRequest { groups_names: vec!["g".into()] }).await;
    ErrorCode::from_code(reply.body().expect("a whole response").results[0].error_code)
}

/// Appends a record to `t-1`, and returns the id of `t`.
async fn produce(cluster: &Cluster) -> Uuid {
    let mut builder = BatchBuilder::new(Offset(0));
    builder.append(&NewRecord { timestamp: 0, key: None, value: None, headers: &[] }).expect("it fits");
    let batch = builder.finish();
    let partition_data = vec![PartitionProduceData { index: 1, records: Some(Records::Bytes(&batch)) }];
    let topic_data = vec![TopicProduceData { name: "t".into(), partition_data, ..Default::default() }];
    cluster.call(3, 9, &ProduceRequest { acks: -1, timeout_ms: 10_000, topic_data, ..Default::default() }).await;
    let groups = vec![DescribeShareGroupOffsetsRequestGroup { group_id: "g".into(), topics: None }];
    let reply = cluster.call(1, 1, &DescribeShareGroupOffsetsRequest { groups }).await;
    reply.body().expect("a whole response").groups[0].topics[0].topic_id
}

/// Returns the number of ranges that a member acquires in `t-1`.
async fn fetch(cluster: &Cluster, connection: &Connection, topic_id: Uuid, share_session_epoch: i32) -> usize {
    accept_and_fetch(cluster, connection, topic_id, share_session_epoch, &[]).await
}

async fn accept_and_fetch(
    cluster: &Cluster,
    connection: &Connection,
    topic_id: Uuid,
    share_session_epoch: i32,
    accepted: &[i64],
) -> usize {
    let accept = |&at| AcknowledgementBatch { first_offset: at, last_offset: at, acknowledge_types: vec![1] };
    let acknowledgement_batches = accepted.iter().map(accept).collect();
    let partitions = vec![FetchPartition { partition_index: 1, acknowledgement_batches, ..Default::default() }];
    let request = ShareFetchRequest {
        group_id: Some("g".into()),
        member_id: Some("m".into()),
        share_session_epoch,
        max_wait_ms: 500,
        max_records: 10,
        topics: vec![FetchTopic { topic_id, partitions }],
        ..Default::default()
    };
    let reply = connection.call(&request, None, cluster.sim.now() + 60 * SECOND).await.expect("a response");
    let response = reply.body().expect("a whole response");
    response.responses.first().map_or(0, |topic| topic.partitions[0].acquired_records.len())
}

/// Stores a start and a count of finished records for `t-1`, as its leader does.
async fn store(cluster: &Cluster, topic_id: Uuid, start_offset: i64, delivery_complete_count: i32) {
    let partitions = vec![read::PartitionData { partition: 1, leader_epoch: 0 }];
    let topics = vec![read::ReadStateData { topic_id, partitions }];
    let reply = cluster.call(2, 0, &ReadShareGroupStateRequest { group_id: "g".into(), topics }).await;
    let state_epoch = reply.body().expect("a whole response").results[0].partitions[0].state_epoch;
    let state =
        write::PartitionData { partition: 1, state_epoch, start_offset, delivery_complete_count, ..Default::default() };
    let topics = vec![write::WriteStateData { topic_id, partitions: vec![state] }];
    let reply = cluster.call(2, 1, &WriteShareGroupStateRequest { group_id: "g".into(), topics }).await;
    assert_eq!(reply.body().expect("a whole response").results[0].partitions[0].error_code, 0);
}

/// Returns the first offset and the end of the state topic's log.
async fn state_log(cluster: &Cluster, leader: usize) -> [i64; 2] {
    let mut offsets = [-2, -1];
    for offset in &mut offsets {
        let partitions = vec![ListOffsetsPartition { timestamp: *offset, ..Default::default() }];
        let topics = vec![ListOffsetsTopic { name: SHARES.name.into(), partitions }];
        let reply = cluster.call(leader, 7, &ListOffsetsRequest { replica_id: -1, topics, ..Default::default() }).await;
        *offset = reply.body().expect("a whole response").topics[0].partitions[0].offset;
    }
    offsets
}

#[test]
fn state_is_initialized_altered_and_deleted_on_another_broker() {
    Sim::run(1, async |sim: Sim| {
        let cluster = start(sim).await;
        assert_eq!(beat(&cluster, 0).await, (2, vec![]));
        cluster.sim.sleep(2 * SECOND).await;
        assert_eq!((beat(&cluster, 2).await, offset(&cluster).await), ((3, vec![0, 1]), (-1, -1)));
        assert_eq!(
            (alter(&cluster, 0).await[0], delete(&cluster).await),
            (ErrorCode::NON_EMPTY_GROUP, ErrorCode::NON_EMPTY_GROUP)
        );
        beat(&cluster, -1).await;
        assert_eq!((alter(&cluster, 0).await, offset(&cluster).await), ([ErrorCode::NONE; 2], (0, 0)));
        assert_eq!((delete(&cluster).await, offset(&cluster).await), (ErrorCode::NONE, (-1, -1)));
        assert_eq!(delete(&cluster).await, ErrorCode::GROUP_ID_NOT_FOUND);
    });
}

#[test]
fn lag_is_unknown_while_the_count_of_finished_records_is_at_its_maximum() {
    Sim::run(1, async |sim: Sim| {
        let cluster = start(sim).await;
        alter(&cluster, 0).await;
        produce(&cluster).await;
        let topic = produce(&cluster).await;
        for (start, count, lag) in [(0, 1, 1), (0, i32::MAX, -1), (1, 1, 0)] {
            store(&cluster, topic, start, count).await;
            assert_eq!(offset(&cluster).await, (start, lag));
        }
    });
}

#[test]
fn damaged_record_stays_available_until_its_batch_is_intact() {
    Sim::run(1, async |sim: Sim| {
        let cluster = start(sim).await;
        alter(&cluster, 0).await;
        let topic = produce(&cluster).await;
        let log =
            cluster.broker(3).host().disk.open("/data/t-1/00000000000000000000.log".as_ref(), Open::Write).unwrap();
        let flip = || write_all_at(&*log, &[!log.read_new(1, 63).unwrap()[0]], 63).unwrap();
        let connection = cluster.connect(3).await;

        flip();
        assert_eq!(fetch(&cluster, &connection, topic, 0).await + fetch(&cluster, &connection, topic, 1).await, 0);
        flip();
        assert_eq!(fetch(&cluster, &connection, topic, 2).await, 1);
    });
}

#[test]
fn operations_follow_a_share_coordinator_that_has_crashed() {
    Sim::run(1, async |sim: Sim| {
        let cluster = start(sim).await;
        assert_eq!(alter(&cluster, 5).await, [ErrorCode::NONE; 2]);
        cluster.broker(2).crash(Crash::Process);
        assert_eq!(offset(&cluster).await.0, 5);
        assert_eq!((alter(&cluster, 7).await, offset(&cluster).await.0), ([ErrorCode::NONE; 2], 7));
    });
}

#[test]
fn group_stays_while_its_state_cannot_be_deleted() {
    Sim::run(1, async |sim: Sim| {
        let cluster = start(sim).await;
        alter(&cluster, 5).await;
        [2, 3].into_iter().for_each(|id| cluster.broker(id).crash(Crash::Process));
        assert_eq!(delete(&cluster).await, ErrorCode::COORDINATOR_NOT_AVAILABLE);
        for id in [2, 3] {
            cluster.broker(id).restart();
            cluster.start_broker(id);
        }
        cluster.sim.sleep(15 * SECOND).await;
        assert_eq!((delete(&cluster).await, offset(&cluster).await), (ErrorCode::NONE, (-1, -1)));
    });
}

#[test]
fn pruned_log_holds_the_state_and_stops_growing() {
    Sim::run(1, async |sim: Sim| {
        let cluster = start(sim).await;
        for start in 1..=5 {
            alter(&cluster, start).await;
        }
        cluster.sim.sleep(90 * SECOND).await;
        assert_eq!(state_log(&cluster, 2).await, [5, 6]);
        cluster.broker(2).crash(Crash::Process);
        assert_eq!(offset(&cluster).await.0, 5);
        assert_eq!(state_log(&cluster, 3).await, [5, 6]);
    });
}

#[test]
fn leader_on_another_broker_drops_its_state_before_new_offsets_are_confirmed() {
    Sim::run(1, async |sim: Sim| {
        let cluster = start(sim).await;
        alter(&cluster, 0).await;
        let topic = produce(&cluster).await;
        let connection = cluster.connect(3).await;
        assert_eq!(fetch(&cluster, &connection, topic, 0).await, 1);
        assert_eq!(fetch(&cluster, &connection, topic, 1).await, 0);
        assert_eq!(alter(&cluster, 0).await, [ErrorCode::NONE; 2]);
        assert_eq!(fetch(&cluster, &connection, topic, 2).await, 1);
    });
}

#[test]
fn record_that_is_accepted_after_a_reassignment_stays_accepted_under_the_next_leader() {
    Sim::run(1, async |sim: Sim| {
        let cluster = start(sim).await;
        // A move that drops a replica raises the leader epoch, also if the leader stays.
        let move_to = async |replicas: &[i32]| {
            reassign(&cluster, 1, replicas).await;
            cluster.sim.sleep(5 * SECOND).await;
        };
        move_to(&[3, 2]).await;
        move_to(&[3, 1]).await;
        alter(&cluster, 0).await;
        let topic = produce(&cluster).await;
        let connection = cluster.connect(3).await;
        assert_eq!(fetch(&cluster, &connection, topic, 0).await, 1);
        move_to(&[3, 2]).await;
        produce(&cluster).await;
        assert_eq!(accept_and_fetch(&cluster, &connection, topic, 1, &[0]).await, 1);
        assert_eq!(accept_and_fetch(&cluster, &connection, topic, 2, &[1]).await, 0);
        move_to(&[2]).await;
        assert_eq!(fetch(&cluster, &cluster.connect(2).await, topic, 0).await, 0);
        assert_eq!(offset(&cluster).await.1, 0);
    });
}

//! A broker's clock goes wrong, or one of its disks hangs.

use super::replicated::{BY_NAME, partitions, produce, producer_id, whole_cluster};
use super::separate::Cluster;
use super::{CLUSTER, DIR, NAMES, SECOND, ask};
use ottla_client::admin::Timings;
use ottla_messages::create_topics::{CreatableTopic, CreateTopicsRequest};
use ottla_messages::describe_configs::{DescribeConfigsRequest, DescribeConfigsResource};
use ottla_messages::describe_log_dirs::DescribeLogDirsRequest;
use ottla_messages::describe_producers::{DescribeProducersRequest, TopicRequest};
use ottla_messages::find_coordinator::FindCoordinatorRequest;
use ottla_messages::init_producer_id::InitProducerIdRequest;
use ottla_messages::list_groups::ListGroupsRequest;
use ottla_messages::list_transactions::ListTransactionsRequest;
use ottla_messages::offset_commit::{OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use ottla_messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use ottla_metadata::ConfigResource;
use ottla_raft::format::{Plan, Quorum, format};
use ottla_sim::Sim;
use ottla_wire::Records;
use ottla_wire::batch::{BatchBuilder, NewRecord};
use ottla_wire::ids::{BrokerId, Offset};
use std::collections::BTreeMap;

const MONTH_MS: i64 = 30 * 86_400_000;
const SECOND_DIR: &str = "/second";
const FREQUENT_CHECKS: [(&str, &str); 6] = [
    ("log.retention.check.interval.ms", "5000"),
    ("offsets.retention.check.interval.ms", "5000"),
    ("producer.id.expiration.check.interval.ms", "5000"),
    ("transaction.remove.expired.transaction.cleanup.interval.ms", "5000"),
    ("offsets.topic.num.partitions", "1"),
    ("transaction.state.log.num.partitions", "1"),
];

/// Returns the rest of the line with this start in a broker's report for health.
pub(super) async fn reported(cluster: &Cluster, id: usize, start: &str) -> Option<String> {
    let resource = DescribeConfigsResource {
        resource_type: ConfigResource::BROKER,
        resource_name: id.to_string().into(),
        configuration_keys: Some(vec![Timings::KEY.into()]),
    };
    let reply = cluster.call(id, 4, &DescribeConfigsRequest { resources: vec![resource], ..Default::default() }).await;
    let text = reply.body().unwrap().results[0].configs[0].value.as_deref().unwrap().to_owned();
    text.lines().find_map(|line| line.strip_prefix(start)).map(str::to_owned)
}

/// Writes a record from 1970 to broker 1, which the next check of retention would delete.
async fn write_expired_record(cluster: &Cluster) {
    cluster.create("t", &[&[1]]).await;
    let id = producer_id(&cluster.sim, &cluster.client).await;
    assert_eq!(produce(&cluster.sim, &cluster.connect(1).await, 0, id, 0).await, Some(0));
}

async fn coordinator(cluster: &Cluster, key_type: i8) -> usize {
    let request = FindCoordinatorRequest { key: "x".into(), key_type, ..Default::default() };
    cluster.call(1, 3, &request).await;
    cluster.sim.sleep(3 * SECOND).await;
    usize::try_from(cluster.call(1, 3, &request).await.body().unwrap().node_id).unwrap()
}

async fn producers(cluster: &Cluster) -> usize {
    let topics = vec![TopicRequest { name: "t".into(), partition_indexes: vec![0] }];
    let reply = cluster.call(1, 0, &DescribeProducersRequest { topics }).await;
    reply.body().unwrap().topics[0].partitions[0].active_producers.len()
}

/// Lets the topic keep a record from 1970 for one more day, by the controller's clock.
async fn write_record_with_a_day_left(cluster: &Cluster) {
    cluster.create("t", &[&[1]]).await;
    let retention_ms = cluster.controller.host().clock.wall().0 + 86_400_000;
    cluster.set(&ConfigResource::topic("t"), "retention.ms", &retention_ms.to_string()).await;
    let id = producer_id(&cluster.sim, &cluster.client).await;
    assert_eq!(produce(&cluster.sim, &cluster.connect(1).await, 0, id, 0).await, Some(0));
}

#[test]
fn jumped_clock_deletes_only_what_has_expired_without_the_jump() {
    Sim::run(1, async |sim: Sim| {
        let cluster = Cluster::start(sim.clone(), FREQUENT_CHECKS.to_vec()).await;
        cluster.broker(1).clock().jump_wall(MONTH_MS);
        write_record_with_a_day_left(&cluster).await;
        sim.sleep(20 * SECOND).await;
        assert_eq!((cluster.batches(1, 0), producers(&cluster).await), (1, 0));
        cluster.set(&ConfigResource::topic("t"), "retention.ms", "1000").await;
        sim.sleep(20 * SECOND).await;
        assert_eq!(cluster.batches(1, 0), 0);
        assert!(reported(&cluster, 1, "clock jumped 259200").await.is_some());
        cluster.broker(1).clock().jump_wall(-MONTH_MS);
        assert_eq!(reported(&cluster, 1, "clock ").await, None);
    });
}

#[test]
fn offsets_and_transactional_ids_outlive_a_jump_of_all_clocks() {
    Sim::run(1, async |sim: Sim| {
        let cluster = Cluster::start(sim.clone(), FREQUENT_CHECKS.to_vec()).await;
        cluster.create("t", &[&[1]]).await;
        let [of_group, of_transaction] = [coordinator(&cluster, 0).await, coordinator(&cluster, 1).await];
        let partitions = vec![OffsetCommitRequestPartition::default()];
        let topics = vec![OffsetCommitRequestTopic { name: "t".into(), partitions, ..Default::default() }];
        cluster.call(of_group, 8, &OffsetCommitRequest { group_id: "x".into(), topics, ..Default::default() }).await;
        let init = InitProducerIdRequest {
            transactional_id: Some("x".into()),
            transaction_timeout_ms: 1_000,
            ..Default::default()
        };
        assert_eq!(cluster.call(of_transaction, 4, &init).await.body().unwrap().error_code, 0);
        (1..=3)
            .map(|id| cluster.broker(id))
            .chain([&cluster.controller])
            .for_each(|node| node.clock().jump_wall(MONTH_MS));
        sim.sleep(20 * SECOND).await;
        assert_eq!(cluster.call(of_group, 4, &ListGroupsRequest::default()).await.body().unwrap().groups.len(), 1);
        let listed = cluster.call(of_transaction, 0, &ListTransactionsRequest::default()).await;
        assert_eq!(listed.body().unwrap().transaction_states.len(), 1);
    });
}

#[test]
fn broker_that_starts_with_a_wrong_clock_deletes_by_the_controllers() {
    Sim::run(1, async |sim: Sim| {
        let cluster = Cluster::start(sim.clone(), FREQUENT_CHECKS.to_vec()).await;
        cluster.stop_broker(1).await;
        cluster.broker(1).clock().jump_wall(MONTH_MS);
        cluster.start_broker(1);
        sim.sleep(5 * SECOND).await;
        write_record_with_a_day_left(&cluster).await;
        sim.sleep(20 * SECOND).await;
        assert_eq!(cluster.batches(1, 0), 1);
        assert!(reported(&cluster, 1, "clock differs ").await.is_some());
    });
}

#[test]
fn slow_clock_of_the_controller_delays_deletion_only_by_its_error() {
    Sim::run(1, async |sim: Sim| {
        let cluster = Cluster::start(sim.clone(), FREQUENT_CHECKS.to_vec()).await;
        cluster.stop_broker(1).await;
        cluster.broker(1).clock().jump_wall(360_000);
        cluster.start_broker(1);
        sim.sleep(5 * SECOND).await;
        write_expired_record(&cluster).await;
        sim.sleep(20 * SECOND).await;
        assert_eq!(cluster.batches(1, 0), 0);
        assert!(reported(&cluster, 1, "clock differs ").await.is_some());
    });
}

#[test]
fn jump_of_the_controllers_clock_stops_no_broker() {
    Sim::run(1, async |sim: Sim| {
        let cluster = Cluster::start(sim.clone(), FREQUENT_CHECKS.to_vec()).await;
        cluster.controller.clock().jump_wall(-MONTH_MS);
        write_expired_record(&cluster).await;
        sim.sleep(20 * SECOND).await;
        assert_eq!((cluster.batches(1, 0), reported(&cluster, 1, "clock ").await), (0, None));
    });
}

/// Returns a cluster whose broker 2 leads one partition of `t` in each of two directories, and the partition in the second.
async fn with_second_disk(sim: Sim) -> (Cluster, usize) {
    let cluster = Cluster::start(sim, Vec::new()).await;
    cluster.stop_broker(2).await;
    let plan = Plan {
        cluster_id: CLUSTER.to_owned(),
        node_id: BrokerId(2),
        log_dirs: vec![DIR.into(), SECOND_DIR.into()],
        metadata_dir: DIR.into(),
        controller: false,
        release: None,
        features: BTreeMap::new(),
        quorum: Quorum::Static,
        ignore_formatted: true,
        records: Vec::new(),
    };
    let host = cluster.broker(2).host();
    format(&*host.disk, &*host.chance, host.clock.wall(), &plan).unwrap();
    cluster.start_broker_on(cluster.broker(2), 2, ("log.dirs", "/data,/second"));
    cluster.sim.sleep(5 * SECOND).await;
    cluster.create("t", &[&[2, 1, 3], &[2, 1, 3]]).await;
    let is_there = |index: &usize| host.disk.stat(format!("{SECOND_DIR}/t-{index}").as_ref()).unwrap().is_some();
    (cluster, (0..2).find(is_there).expect("each directory has a partition"))
}

#[test]
fn hung_disk_gives_up_its_leaders_until_it_responds() {
    Sim::run(1, async |sim: Sim| {
        let (cluster, hung) = with_second_disk(sim.clone()).await;
        let id = producer_id(&sim, &cluster.client).await;
        let write_to = async |broker| produce(&sim, &cluster.connect(broker).await, hung as i32, id, 0).await;
        cluster.broker(2).disk().stall(SECOND_DIR.as_ref(), 60 * SECOND);
        sim.sleep(35 * SECOND).await;
        let shown = partitions(&sim, &cluster.connect(2).await).await.unwrap();
        assert_eq!((shown[hung], shown[1 - hung]), ((1, 2), (2, 3)));
        assert_eq!((write_to(2).await, write_to(1).await), (None, Some(0)));
        assert_eq!(reported(&cluster, 2, "hung-dir ").await.as_deref(), Some(SECOND_DIR));
        let dirs = cluster.call(2, 4, &DescribeLogDirsRequest::default()).await;
        assert_eq!(dirs.body().unwrap().results[1].usable_bytes, -1);
        sim.sleep(45 * SECOND).await;
        assert_eq!(partitions(&sim, &cluster.connect(2).await).await.unwrap()[hung].1, 3);
        assert_eq!(reported(&cluster, 2, "hung-dir ").await, None);
    });
}

/// Writes a record to broker 2. Returns the seconds until the connection has ended without a response.
async fn lose_connection(cluster: &Cluster, index: usize) -> u64 {
    let mut builder = BatchBuilder::new(Offset(0));
    builder.append(&NewRecord::default()).unwrap();
    let records = builder.finish();
    let data = PartitionProduceData { index: index as i32, records: Some(Records::Bytes(&records)) };
    let topic = TopicProduceData { name: "t".into(), partition_data: vec![data], ..Default::default() };
    let request = ProduceRequest { acks: -1, timeout_ms: 60_000, topic_data: vec![topic], ..Default::default() };
    let (connection, begun) = (cluster.connect(2).await, cluster.sim.now());
    assert!(connection.call(&request, BY_NAME, begun + 80 * SECOND).await.is_err());
    cluster.sim.now().since(begun).as_secs()
}

#[test]
fn write_at_a_hung_disk_ends_when_its_leader_moves() {
    Sim::run(1, async |sim: Sim| {
        let (cluster, hung) = with_second_disk(sim.clone()).await;
        // A simulated append completes at once and blocks its task afterwards. The sync keeps the request waiting for the disk.
        cluster.set(&ConfigResource::topic("t"), "flush.messages", "1").await;
        let (id, bystander) = (producer_id(&sim, &cluster.client).await, cluster.connect(2).await);
        assert_eq!(produce(&sim, &bystander, hung as i32, id, 0).await, Some(0));
        cluster.broker(2).disk().stall(SECOND_DIR.as_ref(), 90 * SECOND);
        let later = async {
            sim.sleep(5 * SECOND).await;
            5 + lose_connection(&cluster, hung).await
        };
        let seconds: [u64; 2] = tokio::join!(lose_connection(&cluster, hung), later).into();
        assert!(seconds.iter().all(|seconds| (20..40).contains(seconds)), "{seconds:?}");
        assert_eq!(produce(&sim, &bystander, 1 - hung as i32, id, 0).await, Some(0));
    });
}

#[test]
fn slow_disk_keeps_its_leaders() {
    Sim::run(1, async |sim: Sim| {
        let (cluster, slow) = with_second_disk(sim.clone()).await;
        for _ in 0..4 {
            cluster.broker(2).disk().stall(SECOND_DIR.as_ref(), 15 * SECOND);
            sim.sleep(16 * SECOND).await;
        }
        assert_eq!(partitions(&sim, &cluster.connect(1).await).await.unwrap()[slow], (2, 3));
    });
}

#[test]
fn disk_whose_syncs_lag_keeps_its_leaders_while_appends_complete() {
    Sim::run(1, async |sim: Sim| {
        let (cluster, slow) = with_second_disk(sim.clone()).await;
        let id = producer_id(&sim, &cluster.client).await;
        cluster.broker(2).disk().stall_lane("log-dir /second", 90 * SECOND);
        for sequence in 0..6 {
            sim.sleep(10 * SECOND).await;
            assert!(produce(&sim, &cluster.connect(2).await, slow as i32, id, sequence).await.is_some());
        }
    });
}

#[test]
fn brokers_that_give_up_their_heartbeats_at_a_stalled_metadata_log_keep_their_leaders() {
    // One of the pairs is a follower and the controller. The follower then fetches nothing, and the controller commits nothing.
    for (first, second) in [(0, 1), (0, 2), (1, 0)] {
        Sim::run(1, async |sim: Sim| {
            let (nodes, client) = whole_cluster(&sim).await;
            let leaders = async || partitions(&sim, &ask(&sim, &client, NAMES[0]).await.unwrap()).await.unwrap();
            let before = leaders().await;
            for (at, seconds) in [(first, 11), (second, 8)] {
                nodes[at].disk().stall(DIR.as_ref(), seconds * SECOND);
                let name = format!("change-{at}").into();
                let topic = CreatableTopic { name, num_partitions: 1, replication_factor: 1, ..Default::default() };
                let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 20_000, validate_only: false };
                // The request only causes a write to the metadata log, and may time out.
                _ = ask(&sim, &client, NAMES[second]).await.unwrap().call(&request, None, sim.now() + SECOND).await;
            }
            sim.sleep(20 * SECOND).await;
            assert_eq!(leaders().await, before, "{first} {second}");
        });
    }
}

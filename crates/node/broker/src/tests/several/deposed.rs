//! A broker that reaches only clients still leads, as far as it knows. Its shorter log must mislead no reader.

mod coordinators;

use super::SECOND;
use super::near::fetch;
use super::replicated::{produce, producer_id};
use super::separate::{Cluster, start_controller};
use ottla_client::admin::{Acl, At, LogOffsets, Operation, ResourceKind};
use ottla_client::{Client, Connection, Identity, Route, TopicPartition};
use ottla_messages::list_offsets::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic};
use ottla_messages::metadata::MetadataRequest;
use ottla_messages::offset_for_leader_epoch::{
    OffsetForLeaderEpochRequest, OffsetForLeaderPartition, OffsetForLeaderTopic,
};
use ottla_metadata::ConfigResource;
use ottla_sim::{Crash, Sim};
use ottla_wire::ErrorCode;
use ottla_wire::ids::BrokerId;

const TOPICS: [&str; 3] = ["plain", "compacted", "join-changelog"];

/// Broker 1 has one record, and its successor 2 has two.
async fn deposed(sim: &Sim) -> Cluster {
    let cluster = Cluster::start(sim.clone(), Vec::new()).await;
    cluster.create("t", &[&[1, 2, 3]]).await;
    depose(sim, &cluster).await;
    cluster
}

async fn depose(sim: &Sim, cluster: &Cluster) {
    let id = producer_id(sim, &cluster.client).await;
    assert_eq!(produce(sim, &cluster.connect(1).await, 0, id, 0).await, Some(0));
    cluster.cut_off(1);
    sim.sleep(12 * SECOND).await;
    assert_eq!(produce(sim, &cluster.connect(2).await, 0, id, 1).await, Some(1));
}

async fn ask_epoch(cluster: &Cluster, broker: usize, leader_epoch: i32) -> ErrorCode {
    let partitions = vec![OffsetForLeaderPartition { partition: 0, current_leader_epoch: -1, leader_epoch }];
    let topics = vec![OffsetForLeaderTopic { topic: "t".into(), partitions }];
    let reply = cluster.call(broker, 4, &OffsetForLeaderEpochRequest { replica_id: -1, topics }).await;
    ErrorCode::from_code(reply.body().expect("a whole response").topics[0].partitions[0].error_code)
}

#[test]
fn deposed_leader_serves_its_records_but_resets_no_consumer() {
    Sim::run(1, async |sim: Sim| {
        let cluster = deposed(&sim).await;
        let code = async |broker, offset| fetch(&sim, &cluster.connect(broker).await, offset, "").await.code;
        assert_eq!(code(1, 0).await, ErrorCode::NONE);
        let asked = sim.now();
        assert_eq!(code(1, 2).await, ErrorCode::NOT_LEADER_OR_FOLLOWER);
        assert!(sim.now().since(asked) < SECOND, "the fetch has waited for the controller");
        assert_eq!(code(2, 3).await, ErrorCode::OFFSET_OUT_OF_RANGE);
        assert_eq!(ask_epoch(&cluster, 1, 0).await, ErrorCode::NONE);
        assert_eq!(ask_epoch(&cluster, 1, 1).await, ErrorCode::NOT_LEADER_OR_FOLLOWER);
        assert_eq!(ask_epoch(&cluster, 2, 9).await, ErrorCode::NONE);
    });
}

#[test]
fn leader_resets_no_consumer_from_the_first_moment_of_a_cut() {
    Sim::run(1, async |sim: Sim| {
        let cluster = Cluster::start(sim.clone(), Vec::new()).await;
        cluster.create("t", &[&[1, 2, 3]]).await;
        let connection = cluster.connect(1).await;
        assert_eq!(fetch(&sim, &connection, 2, "").await.code, ErrorCode::OFFSET_OUT_OF_RANGE);
        sim.network().block(cluster.broker(1), &cluster.controller);
        assert_eq!(fetch(&sim, &connection, 2, "").await.code, ErrorCode::NOT_LEADER_OR_FOLLOWER);
    });
}

async fn return_without_reset(sim: &Sim, cluster: &Cluster) {
    sim.network().heal();
    // Its log stays short, also when it has learned that it follows.
    sim.network().block(cluster.broker(1), cluster.broker(2));
    for _ in 0..300 {
        assert_ne!(fetch(sim, &cluster.connect(1).await, 2, "").await.code, ErrorCode::OFFSET_OUT_OF_RANGE);
        sim.sleep(SECOND / 20).await;
    }
}

#[test]
fn deposed_leader_resets_no_consumer_while_it_returns() {
    Sim::run(1, async |sim: Sim| return_without_reset(&sim, &deposed(&sim).await).await);
}

#[test]
fn leader_is_confirmed_with_no_other_right_than_cluster_action() {
    Sim::run(1, async |sim: Sim| {
        let cluster = Cluster::start(sim.clone(), Vec::new()).await;
        cluster.create("t", &[&[1, 2, 3]]).await;
        cluster.controller.crash(Crash::Process);
        cluster.controller.restart();
        let authorizer = ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer");
        start_controller(&cluster.controller, &[authorizer, ("allow.everyone.if.no.acl.found", "true")]);
        sim.sleep(10 * SECOND).await;
        let client =
            Client::config().host(cluster.client.host()).bootstrap("a:9092").connect().await.expect("it serves");
        let right = Acl::allow("User:*").to(Operation::ClusterAction).on(ResourceKind::Cluster, "kafka-cluster");
        client.admin().create(right).await.expect("the cluster has no ACL yet");
        sim.sleep(SECOND).await;
        assert_eq!(fetch(&sim, &cluster.connect(1).await, 2, "").await.code, ErrorCode::OFFSET_OUT_OF_RANGE);
        depose(&sim, &cluster).await;
        return_without_reset(&sim, &cluster).await;
    });
}

#[test]
fn end_of_a_log_comes_from_the_leader_that_the_chosen_broker_names() {
    Sim::run(1, async |sim: Sim| {
        let cluster = deposed(&sim).await;
        let client =
            Client::config().host(cluster.client.host()).bootstrap("a:9092").connect().await.expect("it serves");
        let place = TopicPartition::new("t", 0);
        for (guide, end) in [(1, 1), (3, 2)] {
            let wanted = LogOffsets::of([place.clone()], At::Latest).leaders_from(Route::Broker(BrokerId(guide)));
            let found = client.admin().describe(wanted).await.expect("brokers respond");
            assert_eq!(found[&place].as_ref().expect("a leader responds").map(|found| found.offset), Some(end));
        }
    });
}

#[test]
fn broker_without_a_controller_sends_admin_clients_to_another() {
    Sim::run(1, async |sim: Sim| {
        let cluster = Cluster::start(sim.clone(), Vec::new()).await;
        let named_by = async |broker| {
            let reply = cluster.call(broker, 12, &MetadataRequest::default()).await;
            reply.body().expect("a whole response").controller_id
        };
        assert_eq!([named_by(1).await, named_by(3).await], [1, 1]);
        cluster.cut_off(1);
        sim.sleep(7 * SECOND).await;
        assert_eq!(named_by(1).await, 2);
    });
}

/// Returns those of [`TOPICS`] whose end broker 1 gives to a client.
async fn ends_for(cluster: &Cluster, client_id: &str) -> String {
    let config = Client::config().host(cluster.client.host()).bootstrap("a:9092").set("client.id", client_id);
    let client = config.connect().await.expect("it serves");
    let partitions = vec![ListOffsetsPartition { timestamp: -1, ..Default::default() }];
    let topics = TOPICS.map(|name| ListOffsetsTopic { name: name.into(), partitions: partitions.clone() });
    let request = ListOffsetsRequest { replica_id: -1, topics: topics.into(), ..Default::default() };
    let reply = client.call(&Route::Broker(BrokerId(1)), &request).await.expect("it responds");
    let topics = reply.body().expect("a whole response").topics;
    let given = topics.iter().filter(|topic| topic.partitions[0].error_code == 0);
    given.map(|topic| &*topic.name).collect::<Vec<_>>().join(" ")
}

#[test]
fn leader_that_is_cut_off_gives_no_end_for_a_state_or_a_copy() {
    Sim::run(1, async |sim: Sim| {
        let cluster = Cluster::start(sim.clone(), Vec::new()).await;
        for topic in TOPICS {
            cluster.create(topic, &[&[1, 2, 3]]).await;
        }
        cluster.set(&ConfigResource::topic("compacted"), "cleanup.policy", "compact").await;
        assert_eq!(ends_for(&cluster, "ottla-backup").await, TOPICS.join(" "));
        cluster.cut_off(1);
        assert_eq!(ends_for(&cluster, "application").await, "plain");
        assert_eq!(ends_for(&cluster, "ottla-backup").await, "");
        assert_eq!(ends_for(&cluster, "ottla-health").await, TOPICS.join(" "));
    });
}

#[test]
fn broker_ends_the_connections_of_applications_only_without_controller_and_followers() {
    Sim::run(1, async |sim: Sim| {
        let cluster = Cluster::start(sim.clone(), Vec::new()).await;
        cluster.create("t", &[&[1, 2, 3]]).await;
        let stays_open = async |connection: &Connection| {
            assert_eq!(fetch(&sim, connection, 0, "").await.code, ErrorCode::NONE);
            sim.sleep(SECOND).await;
            connection.is_open()
        };
        let application = cluster.connect(1).await;
        let identity = Identity::new("ottla");
        let tool = Connection::open(&cluster.client.host(), ("a", 9092), &identity, sim.now() + SECOND).await;
        cluster.controller.crash(Crash::Power);
        sim.sleep(20 * SECOND).await;
        assert!(stays_open(&application).await);
        cluster.cut_off(1);
        sim.sleep(3 * SECOND).await;
        assert!(!stays_open(&application).await);
        assert!(stays_open(&cluster.connect(1).await).await, "a client can come back");
        assert!(stays_open(&tool.expect("it serves")).await);
    });
}

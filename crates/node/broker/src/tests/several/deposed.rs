//! A broker without a controller serves until another broker shows it a successor.

mod coordinators;

use super::SECOND;
use super::isolated::send;
use super::near::fetch;
use super::replicated::{log_of, partitions, produce, producer_id};
use super::separate::{Cluster, start_controller};
use ottla_client::admin::{Acl, At, LogOffsets, Operation, ResourceKind};
use ottla_client::{Client, Route, TopicPartition};
use ottla_messages::elect_leaders::ElectLeadersRequest;
use ottla_messages::list_offsets::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic};
use ottla_messages::metadata::{MetadataRequest, MetadataRequestTopic};
use ottla_metadata::ConfigResource;
use ottla_sim::{Crash, Sim, seeds};
use ottla_wire::ErrorCode;
use ottla_wire::ids::BrokerId;

const TOPICS: [&str; 3] = ["t", "compacted", "join-changelog"];
const AUTHORIZER: (&str, &str) = ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer");
const OPEN_WITHOUT_ACLS: (&str, &str) = ("allow.everyone.if.no.acl.found", "true");

/// Broker 1 reaches only clients and has one record. Its successor 2 has two.
async fn deposed(sim: &Sim) -> Cluster {
    let cluster = Cluster::start(sim.clone(), Vec::new()).await;
    cluster.create("t", &[&[1, 2, 3]]).await;
    let id = producer_id(sim, &cluster.client).await;
    assert_eq!(produce(sim, &cluster.connect(1).await, 0, id, 0).await, Some(0));
    cluster.cut_off(1);
    sim.sleep(12 * SECOND).await;
    assert_eq!(produce(sim, &cluster.connect(2).await, 0, id, 1).await, Some(1));
    cluster
}

/// Returns the leader of `t` that a broker names.
async fn leader_at(cluster: &Cluster, broker: usize) -> usize {
    partitions(&cluster.sim, &cluster.connect(broker).await).await.expect("the broker responds")[0].0
}

/// Waits until broker 3 names broker 2 as the leader, and demands that broker 1 gives way within two seconds.
async fn first_gives_way(cluster: &Cluster) {
    while leader_at(cluster, 3).await != 2 {
        cluster.sim.sleep(SECOND / 20).await;
    }
    cluster.sim.sleep(2 * SECOND).await;
    assert_eq!(send(cluster, 1).await, ErrorCode::NOT_LEADER_OR_FOLLOWER);
    assert_eq!(leader_at(cluster, 1).await, 2);
}

#[test]
fn leader_without_a_controller_follows_its_successor_and_leads_again_later() {
    for seed in seeds(2) {
        Sim::run(seed, async |sim: Sim| {
            let cluster = Cluster::start(sim.clone(), Vec::new()).await;
            cluster.create("t", &[&[1, 2, 3]]).await;
            let id = producer_id(&sim, &cluster.client).await;
            sim.network().block(cluster.broker(1), &cluster.controller);
            sim.sleep(5 * SECOND).await;
            assert_eq!(produce(&sim, &cluster.connect(1).await, 0, id, 0).await, Some(0));
            first_gives_way(&cluster).await;
            assert_eq!(produce(&sim, &cluster.connect(2).await, 0, id, 1).await, Some(1));
            sim.sleep(SECOND).await;
            assert_eq!(log_of(cluster.broker(1), 0), log_of(cluster.broker(2), 0));
            sim.network().heal();
            sim.sleep(15 * SECOND).await;
            cluster.call(3, 2, &ElectLeadersRequest { topic_partitions: None, ..Default::default() }).await;
            sim.sleep(SECOND).await;
            assert_eq!(produce(&sim, &cluster.connect(1).await, 0, id, 2).await, Some(2));
        });
    }
}

#[test]
fn broker_without_a_replica_is_proof_enough() {
    Sim::run(1, async |sim: Sim| {
        let cluster = Cluster::start(sim.clone(), Vec::new()).await;
        cluster.create("t", &[&[1, 2]]).await;
        for node in [cluster.broker(2), &cluster.controller] {
            sim.network().block(cluster.broker(1), node);
            sim.network().block(node, cluster.broker(1));
        }
        first_gives_way(&cluster).await;
    });
}

#[test]
fn proof_needs_no_right_on_the_topic() {
    Sim::run(1, async |sim: Sim| {
        let cluster = Cluster::start(sim.clone(), vec![AUTHORIZER, OPEN_WITHOUT_ACLS]).await;
        cluster.create("t", &[&[1, 2, 3]]).await;
        cluster.controller.crash(Crash::Process);
        cluster.controller.restart();
        start_controller(&cluster.controller, &[AUTHORIZER, OPEN_WITHOUT_ACLS]);
        sim.sleep(10 * SECOND).await;
        let client =
            Client::config().host(cluster.client.host()).bootstrap("a:9092").connect().await.expect("it serves");
        let reply = cluster.call(1, 12, &MetadataRequest { topics: None, ..Default::default() }).await;
        let topic_id = reply.body().expect("a whole response").topics[0].topic_id;
        let right = Acl::allow("User:other").to(Operation::Read).on(ResourceKind::Topic, "t");
        client.admin().create(right).await.expect("the cluster has no ACL yet");
        sim.sleep(SECOND).await;
        assert_eq!(send(&cluster, 1).await, ErrorCode::TOPIC_AUTHORIZATION_FAILED);
        sim.network().block(cluster.broker(1), &cluster.controller);
        sim.sleep(13 * SECOND).await;
        let topics = Some(vec![MetadataRequestTopic { topic_id, name: None }]);
        let reply = cluster.call(1, 12, &MetadataRequest { topics, ..Default::default() }).await;
        assert_eq!(reply.body().expect("a whole response").topics[0].partitions[0].leader_id, 2);
    });
}

#[test]
fn partition_without_a_successor_stays_served() {
    Sim::run(1, async |sim: Sim| {
        let cluster = Cluster::start(sim.clone(), Vec::new()).await;
        cluster.create("t", &[&[1]]).await;
        sim.network().block(cluster.broker(1), &cluster.controller);
        sim.sleep(15 * SECOND).await;
        assert_eq!([leader_at(&cluster, 1).await, leader_at(&cluster, 2).await], [1, 0]);
        assert_eq!(send(&cluster, -1).await, ErrorCode::NONE);
    });
}

#[test]
fn isolated_leader_serves_until_it_reaches_one_broker() {
    Sim::run(1, async |sim: Sim| {
        let cluster = deposed(&sim).await;
        assert_eq!(send(&cluster, 1).await, ErrorCode::NONE);
        sim.network().heal();
        // Its log stays short, also when it has learned that it follows.
        for node in [cluster.broker(2), &cluster.controller] {
            sim.network().block(cluster.broker(1), node);
        }
        first_gives_way(&cluster).await;
        assert_eq!(fetch(&sim, &cluster.connect(1).await, 3, "").await.code, ErrorCode::NOT_LEADER_OR_FOLLOWER);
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
fn healthy_broker_serves_every_client_at_once_in_each_outage() {
    // Node 4 is the controller.
    for dead in [&[4][..], &[3], &[3, 4], &[2, 3, 4]] {
        Sim::run(1, async |sim: Sim| {
            let cluster = Cluster::start(sim.clone(), Vec::new()).await;
            for topic in TOPICS {
                cluster.create(topic, &[&[1, 2, 3]]).await;
            }
            cluster.set(&ConfigResource::topic("compacted"), "cleanup.policy", "compact").await;
            let connection = cluster.connect(1).await;
            dead.iter()
                .for_each(|id| if *id == 4 { &cluster.controller } else { cluster.broker(*id) }.crash(Crash::Power));
            for _ in 0..8 {
                let began = sim.now();
                for client_id in ["application", "ottla-backup"] {
                    assert_eq!(ends_for(&cluster, client_id).await, TOPICS.join(" "), "without {dead:?}");
                }
                assert_eq!(fetch(&sim, &connection, 500, "").await.code, ErrorCode::OFFSET_OUT_OF_RANGE);
                assert!(sim.now().since(began) < SECOND / 2, "a request has waited without {dead:?}");
                sim.sleep(3 * SECOND).await;
            }
            assert!(connection.is_open());
        });
    }
}

//! The history of a group outlives its coordinators, and ends with the group.

use super::SECOND;
use super::coordinated::commit_at;
use super::replicated::{produce, producer_id};
use super::separate::Cluster;
use ottla_client::{Client, Consumer};
use ottla_messages::delete_groups::DeleteGroupsRequest;
use ottla_messages::describe_configs::{DescribeConfigsRequest, DescribeConfigsResource};
use ottla_metadata::ConfigResource;
use ottla_metadata::internal::OFFSETS;
use ottla_metadata::reading::{GroupReport, REPORT_KEY};
use ottla_sim::Sim;
use ottla_wire::ErrorCode;

/// Broker 1 coordinates all groups, and broker 3 has the topic `t`.
async fn start(sim: &Sim) -> Cluster {
    let cluster = Cluster::start(sim.clone(), Vec::new()).await;
    cluster.create("t", &[&[3]]).await;
    cluster.create(OFFSETS.name, &[&[1, 2]]).await;
    cluster
}

/// Returns a member of `g` that never commits.
async fn subscribe(cluster: &Cluster) -> Consumer {
    let client = Client::config().host(cluster.client.host()).bootstrap("a:9092").connect().await.expect("it serves");
    let consumer =
        client.consumer("g").topics(["t"]).set("group.protocol", "consumer").set("enable.auto.commit", "false");
    consumer.start().await.expect("it starts")
}

/// The group `g` has not read the one record that broker 3 has had for 90 s. Its timestamp is 1.
async fn waiting(sim: &Sim) -> Cluster {
    let cluster = start(sim).await;
    assert_eq!(commit_at(&cluster, 1, "g", 0).await, ErrorCode::NONE);
    let id = producer_id(sim, &cluster.client).await;
    assert_eq!(produce(sim, &cluster.connect(3).await, 0, id, 0).await, Some(0));
    sim.sleep(90 * SECOND).await;
    cluster
}

async fn report(cluster: &Cluster, broker: usize) -> Option<GroupReport> {
    let resource = DescribeConfigsResource {
        resource_type: ConfigResource::BROKER,
        resource_name: broker.to_string().into(),
        configuration_keys: Some(vec![REPORT_KEY.into()]),
    };
    let request = DescribeConfigsRequest { resources: vec![resource], ..DescribeConfigsRequest::default() };
    let reply = cluster.call(broker, 4, &request).await;
    reply.body().expect("a whole response").results[0].configs[0].value.as_deref()?.trim().parse().ok()
}

async fn waited_seconds(cluster: &Cluster, broker: usize) -> Option<i64> {
    let history = report(cluster, broker).await?.history;
    Some((history.sampled_at - history.topics["t"].backlogs.get(&0)?.waiting_since(0)?) / 1000)
}

#[test]
fn wait_counts_from_the_arrival_also_under_the_next_coordinator() {
    Sim::run(1, async |sim: Sim| {
        let cluster = waiting(&sim).await;
        assert!((80..=90).contains(&waited_seconds(&cluster, 1).await.unwrap()));
        cluster.stop_broker(1).await;
        sim.sleep(20 * SECOND).await;
        assert!((100..=130).contains(&waited_seconds(&cluster, 2).await.unwrap()));
    });
}

#[test]
fn new_group_does_not_inherit_the_history_of_a_deleted_one() {
    Sim::run(1, async |sim: Sim| {
        let cluster = waiting(&sim).await;
        cluster.call(1, 2, &DeleteGroupsRequest { groups_names: vec!["g".into()] }).await;
        sim.sleep(6 * SECOND).await;
        assert_eq!(report(&cluster, 1).await, None);
        assert_eq!(commit_at(&cluster, 1, "g", 0).await, ErrorCode::NONE);
        sim.sleep(20 * SECOND).await;
        assert!(waited_seconds(&cluster, 1).await.unwrap() <= 20);
    });
}

#[test]
fn report_has_the_own_delay_of_a_group_and_that_of_the_patterns() {
    Sim::run(1, async |sim: Sim| {
        let cluster = waiting(&sim).await;
        let all = ConfigResource { kind: ConfigResource::BROKER, name: "".into() };
        assert_ne!(cluster.set(&all, "ottla.health.group.delays", "g*").await, ErrorCode::NONE);
        assert_eq!(cluster.set(&all, "ottla.health.group.delays", "x:1,g*:2").await, ErrorCode::NONE);
        sim.sleep(SECOND).await;
        assert_eq!(report(&cluster, 1).await.unwrap().pattern_delay_ms, Some(2));
        let group = ConfigResource { kind: ConfigResource::GROUP, name: "g".into() };
        assert_eq!(cluster.set(&group, "ottla.health.delay.max.ms", "3").await, ErrorCode::NONE);
        sim.sleep(SECOND).await;
        assert_eq!(report(&cluster, 1).await.unwrap().delay_max_ms, Some(3));
    });
}

#[test]
fn history_is_complete_only_if_it_has_begun_with_its_group() {
    for (stored_for, is_complete) in [(10, false), (90, true)] {
        Sim::run(1, async move |sim: Sim| {
            let cluster = start(&sim).await;
            assert_eq!(commit_at(&cluster, 1, "g", 0).await, ErrorCode::NONE);
            sim.sleep(stored_for * SECOND).await;
            assert!(report(&cluster, 1).await.unwrap().history.is_complete);
            cluster.stop_broker(1).await;
            sim.sleep(20 * SECOND).await;
            assert_eq!(report(&cluster, 2).await.unwrap().history.is_complete, is_complete);
        });
    }
}

#[test]
fn next_coordinator_keeps_the_topic_of_a_crash_loop_that_has_never_committed() {
    Sim::run(1, async |sim: Sim| {
        let cluster = start(&sim).await;
        let consumer = subscribe(&cluster).await;
        sim.sleep(15 * SECOND).await;
        consumer.close().await.expect("it closes");
        sim.sleep(70 * SECOND).await;
        cluster.stop_broker(1).await;
        sim.sleep(20 * SECOND).await;
        assert!(report(&cluster, 2).await.unwrap().history.topics["t"].run_ends[0] > 0);
    });
}

//! Who leads after power losses, kills and unclean elections, in a cluster with the default features.

use super::replicated::{log_of, partitions, produce};
use super::separate::Cluster;
use super::{DIR, SECOND};
use ottla_host::disk::Open;
use ottla_messages::elect_leaders::ElectLeadersRequest;
use ottla_messages::fetch::{FetchPartition, FetchRequest, FetchTopic};
use ottla_messages::init_producer_id::InitProducerIdRequest;
use ottla_messages::update_features::{FeatureUpdateKey, UpdateFeaturesRequest};
use ottla_metadata::ConfigResource;
use ottla_metadata::features::ELR_VERSION;
use ottla_sim::{Crash, Sim};
use ottla_wire::ErrorCode;
use ottla_wire::ids::ProducerId;
use std::path::Path;

pub(super) const RECORDS: usize = 10;

/// Starts a cluster in which broker 1 leads `t-0`, and all three brokers have its acknowledged records.
pub(super) async fn written(sim: Sim, min_insync: &str) -> Cluster {
    let cluster = Cluster::start(sim, Vec::new()).await;
    cluster.create("t", &[&[1, 2, 3]]).await;
    set(&cluster, "min.insync.replicas", min_insync).await;
    write(&cluster, RECORDS).await;
    cluster
}

async fn set(cluster: &Cluster, name: &str, value: &str) {
    assert_eq!(cluster.set(&ConfigResource::topic("t"), name, value).await, ErrorCode::NONE);
}

pub(super) async fn set_elr_level(cluster: &Cluster, max_version_level: i16) {
    let update =
        FeatureUpdateKey { feature: ELR_VERSION.into(), max_version_level, upgrade_type: 2, ..Default::default() };
    let request = UpdateFeaturesRequest { feature_updates: vec![update], ..Default::default() };
    assert_eq!(cluster.call(1, 2, &request).await.body().expect("a whole response").error_code, 0);
}

pub(super) async fn write(cluster: &Cluster, count: usize) {
    let leader = cluster.connect(1).await;
    let producer = loop {
        let request = InitProducerIdRequest { transactional_id: None, ..Default::default() };
        let id = cluster.call(1, 4, &request).await.body().expect("a whole response").producer_id;
        if id >= 0 {
            break ProducerId(id);
        }
        cluster.sim.sleep(SECOND / 10).await;
    };
    for sequence in 0..count as i32 {
        assert!(produce(&cluster.sim, &leader, 0, producer, sequence).await.is_some());
    }
}

/// Kills a broker and waits until it is fenced.
pub(super) async fn kill(cluster: &Cluster, id: usize) {
    cluster.broker(id).crash(Crash::Process);
    cluster.broker(id).restart();
    cluster.sim.sleep(12 * SECOND).await;
}

/// A machine loses power, and with it all but `left` of the records.
fn lose_power(cluster: &Cluster, id: usize, left: usize) {
    let node = cluster.broker(id);
    let length = log_of(node, 0).len() / RECORDS * left;
    let file = node.host().disk.open(format!("{DIR}/t-0/00000000000000000000.log").as_ref(), Open::Write).unwrap();
    file.set_len(length as u64).unwrap();
    file.sync().unwrap();
    for dir in [DIR, &format!("{DIR}/t-0")] {
        node.host().disk.sync_dir(Path::new(dir)).unwrap();
    }
    node.crash(Crash::Power);
    node.restart();
}

pub(super) async fn start(cluster: &Cluster, order: &[usize]) {
    for id in order {
        cluster.start_broker(*id);
        cluster.sim.sleep(3 * SECOND).await;
    }
}

/// Returns the leader according to a broker; 0 if there is none.
pub(super) async fn leader(cluster: &Cluster, asked: usize) -> usize {
    partitions(&cluster.sim, &cluster.connect(asked).await).await.expect("the broker responds")[0].0
}

pub(super) async fn assert_nothing_is_lost(cluster: &Cluster) {
    cluster.sim.sleep(15 * SECOND).await;
    assert_eq!([1, 2, 3].map(|id| cluster.batches(id, 0)), [RECORDS; 3]);
}

/// Leaves broker 2 with ten records and broker 3 with twelve. Only broker 1 is in sync, and it is dead.
async fn without_leader(cluster: &Cluster) {
    kill(cluster, 2).await;
    write(cluster, 2).await;
    kill(cluster, 3).await;
    kill(cluster, 1).await;
    start(cluster, &[2, 3]).await;
}

pub(super) async fn elect_unclean(cluster: &Cluster) {
    let request = ElectLeadersRequest { election_type: 1, topic_partitions: None, ..Default::default() };
    let reply = cluster.call(2, 2, &request).await;
    let topics = reply.body().expect("a whole response").replica_election_results;
    assert_eq!(topics.iter().flat_map(|topic| &topic.partition_result).next().map(|it| it.error_code), Some(0));
    cluster.sim.sleep(SECOND).await;
}

/// Asks a broker where epoch 0 of `t-0` ends, as a survey does.
async fn probed_end(cluster: &Cluster, id: usize) -> i64 {
    let partitions = vec![FetchPartition { fetch_offset: i64::MAX, last_fetched_epoch: 0, ..Default::default() }];
    let topics = vec![FetchTopic { topic: "t".into(), partitions, ..Default::default() }];
    let reply = cluster.call(id, 12, &FetchRequest { replica_id: -2, topics, ..Default::default() }).await;
    reply.body().expect("a whole response").responses[0].partitions[0].diverging_epoch.end_offset
}

#[test]
fn follower_reports_its_journalled_end_after_a_short_wait_for_the_journal() {
    Sim::run(1, async |sim: Sim| {
        let cluster = Cluster::start(sim, vec![("ottla.durable.acks", "true")]).await;
        cluster.create("t", &[&[1, 2, 3]]).await;
        write(&cluster, RECORDS).await;
        cluster.broker(2).disk().stall_lane("journal", 2 * SECOND);
        let probes = async {
            cluster.sim.sleep(SECOND * 17 / 10).await;
            // The first wait ends before the stall, and the second after it.
            [probed_end(&cluster, 2).await, probed_end(&cluster, 2).await]
        };
        let ((), ends) = tokio::join!(write(&cluster, 1), probes);
        assert_eq!(ends, [10, 11]);
    });
}

#[test]
fn power_loss_of_the_last_replica_in_sync_loses_nothing() {
    for min_insync in ["1", "2"] {
        Sim::run(1, async move |sim: Sim| {
            let cluster = written(sim, min_insync).await;
            kill(&cluster, 3).await;
            kill(&cluster, 2).await;
            lose_power(&cluster, 1, 4);
            start(&cluster, &[1, 2, 3]).await;
            assert_nothing_is_lost(&cluster).await;
        });
    }
}

#[test]
fn power_loss_of_one_and_kill_of_the_others_at_once_loses_nothing() {
    for order in [[1, 2, 3], [2, 1, 3], [3, 2, 1]] {
        Sim::run(1, async move |sim: Sim| {
            let cluster = written(sim, "2").await;
            lose_power(&cluster, 1, 4);
            for id in [2, 3] {
                cluster.broker(id).crash(Crash::Process);
                cluster.broker(id).restart();
            }
            start(&cluster, &order).await;
            assert_nothing_is_lost(&cluster).await;
        });
    }
}

#[test]
fn killed_broker_leads_alone_but_not_after_a_power_loss() {
    Sim::run(1, async |sim: Sim| {
        let cluster = written(sim, "2").await;
        kill(&cluster, 3).await;
        lose_power(&cluster, 2, RECORDS);
        cluster.sim.sleep(12 * SECOND).await;
        kill(&cluster, 1).await;
        start(&cluster, &[2]).await;
        assert_eq!(leader(&cluster, 2).await, 0);
        kill(&cluster, 2).await;
        start(&cluster, &[1]).await;
        assert_eq!(leader(&cluster, 1).await, 1);
    });
}

#[test]
fn unclean_election_takes_the_longest_log_at_either_feature_level() {
    for max_version_level in [0, 1] {
        Sim::run(1, async move |sim: Sim| {
            let cluster = written(sim, "1").await;
            set_elr_level(&cluster, max_version_level).await;
            without_leader(&cluster).await;
            assert_eq!(leader(&cluster, 2).await, 0);
            elect_unclean(&cluster).await;
            assert_eq!(leader(&cluster, 2).await, 3);
        });
    }
}

#[test]
fn automatic_unclean_election_waits_for_a_longer_log() {
    Sim::run(1, async |sim: Sim| {
        let cluster = written(sim, "1").await;
        set(&cluster, "unclean.leader.election.enable", "true").await;
        without_leader(&cluster).await;
        cluster.sim.sleep(5 * SECOND).await;
        assert_eq!(leader(&cluster, 2).await, 3);
    });
}

#[test]
fn unclean_election_goes_on_without_a_replica_that_does_not_respond() {
    Sim::run(1, async |sim: Sim| {
        let cluster = written(sim.clone(), "1").await;
        without_leader(&cluster).await;
        sim.network().block(&cluster.controller, cluster.broker(3));
        let begun = sim.now();
        elect_unclean(&cluster).await;
        assert!((5 * SECOND..10 * SECOND).contains(&sim.now().since(begun)), "{:?}", sim.now().since(begun));
        assert_eq!(leader(&cluster, 2).await, 2);
    });
}

//! A leader that reaches the controller but none of its followers hands over, unless the followers are at fault.

use super::replicated::{log_of, partitions, produce, producer_id};
use super::separate::Cluster;
use super::{SECOND, heard};
use crate::tests::records::produce_request;
use ottla_messages::metadata::MetadataRequest;
use ottla_sim::{Crash, Sim, seeds};
use ottla_wire::ErrorCode;
use ottla_wire::batch::{BatchBuilder, NewRecord};
use ottla_wire::ids::Offset;

/// Starts a cluster with default settings, whose topic has one partition that broker 1 leads.
async fn led_by_first(sim: Sim, replicas: &[i32]) -> Cluster {
    let cluster = Cluster::start(sim, Vec::new()).await;
    cluster.create("t", &[replicas]).await;
    cluster
}

fn cut(cluster: &Cluster, pairs: &[[usize; 2]]) {
    for [one, other] in pairs {
        cluster.sim.network().block(cluster.broker(*one), cluster.broker(*other));
        cluster.sim.network().block(cluster.broker(*other), cluster.broker(*one));
    }
}

/// Returns the leaders that broker 1 shows one after the other within some seconds; 0 stands for none.
async fn leaders(cluster: &Cluster, seconds: u32) -> Vec<usize> {
    let connection = cluster.connect(1).await;
    let end = cluster.sim.now() + seconds * SECOND;
    let mut leaders = Vec::new();
    while cluster.sim.now() < end {
        leaders.push(partitions(&cluster.sim, &connection).await.expect("broker 1 responds")[0].0);
        cluster.sim.sleep(SECOND / 4).await;
    }
    leaders.dedup();
    leaders
}

/// Sends one record to broker 1.
pub(super) async fn send(cluster: &Cluster, acks: i16) -> ErrorCode {
    let mut builder = BatchBuilder::new(Offset(0));
    builder.append(&NewRecord { timestamp: 1, value: Some(b"v"), ..NewRecord::default() }).expect("it fits");
    let reply = cluster.call(1, 9, &produce_request(acks, 0, &builder.finish())).await;
    ErrorCode::from_code(reply.body().expect("a whole response").responses[0].partition_responses[0].error_code)
}

#[test]
fn isolated_leader_hands_over_within_ten_seconds_and_returns_as_a_follower() {
    for seed in seeds(2) {
        Sim::run(seed, async |sim: Sim| {
            let cluster = led_by_first(sim.clone(), &[1, 2, 3]).await;
            let id = producer_id(&sim, &cluster.client).await;
            assert_eq!(produce(&sim, &cluster.connect(1).await, 0, id, 0).await, Some(0));
            cut(&cluster, &[[1, 2], [1, 3]]);
            assert_eq!(produce(&sim, &cluster.connect(1).await, 0, id, 1).await, None, "it waits for 2 s in vain");
            assert_eq!(leaders(&cluster, 6).await, [1, 2], "seed {seed}");
            assert_eq!(produce(&sim, &cluster.connect(2).await, 0, id, 1).await, Some(1));
            assert_eq!(leaders(&cluster, 20).await, [2]);
            sim.network().heal();
            sim.sleep(15 * SECOND).await;
            let reply = cluster.call(2, 12, &MetadataRequest { topics: None, ..MetadataRequest::default() }).await;
            let partition = &reply.body().expect("a whole response").topics[0].partitions[0];
            assert_eq!((partition.isr_nodes.len(), partition.offline_replicas.len()), (3, 0));
            assert_eq!(log_of(cluster.broker(1), 0), log_of(cluster.broker(2), 0));
        });
    }
}

#[test]
fn isolated_leader_of_an_idle_partition_with_two_replicas_hands_over() {
    Sim::run(1, async |sim: Sim| {
        let cluster = led_by_first(sim, &[1, 2]).await;
        cut(&cluster, &[[1, 2], [1, 3]]);
        assert_eq!(leaders(&cluster, 10).await, [1, 2]);
    });
}

#[test]
fn leader_stays_if_its_only_follower_is_isolated() {
    Sim::run(1, async |sim: Sim| {
        let cluster = led_by_first(sim, &[1, 2]).await;
        cut(&cluster, &[[2, 1], [2, 3]]);
        assert_eq!(leaders(&cluster, 25).await, [1]);
    });
}

#[test]
fn partition_moves_once_if_no_broker_reaches_another() {
    Sim::run(1, async |sim: Sim| {
        let cluster = led_by_first(sim, &[1, 2, 3]).await;
        cut(&cluster, &[[1, 2], [1, 3], [2, 3]]);
        assert_eq!(leaders(&cluster, 50).await, [1, 2]);
    });
}

#[test]
fn leader_stays_if_its_followers_lose_power() {
    // Followers that restart early reach the controller while their former processes are still in the ISR.
    for down_seconds in [0, 3, 15] {
        Sim::run(1, async |sim: Sim| {
            let cluster = led_by_first(sim, &[1, 2, 3]).await;
            assert_eq!(send(&cluster, -1).await, ErrorCode::NONE);
            [2, 3].into_iter().for_each(|id| cluster.broker(id).crash(Crash::Power));
            assert!(leaders(&cluster, down_seconds).await.iter().all(|leader| *leader == 1));
            for id in [2, 3] {
                cluster.broker(id).restart();
                cluster.start_broker(id);
            }
            assert_eq!(leaders(&cluster, 20).await, [1], "down for {down_seconds} s");
            assert_eq!([1, 2, 3].map(|id| cluster.batches(id, 0)), [1; 3]);
        });
    }
}

#[test]
fn isolated_leader_keeps_a_partition_with_records_that_only_it_has_acknowledged() {
    heard::listen();
    Sim::run(1, async |sim: Sim| {
        let cluster = led_by_first(sim, &[1, 2, 3]).await;
        cut(&cluster, &[[1, 2], [1, 3]]);
        assert_eq!(send(&cluster, 1).await, ErrorCode::NONE);
        assert_eq!(leaders(&cluster, 20).await, [1]);
        assert_eq!(heard::lines("acknowledged with acks=1").len(), 1);
    });
}

#[test]
fn follower_that_is_absent_for_the_lag_time_holds_up_no_first_write() {
    Sim::run(1, async |sim: Sim| {
        let cluster = Cluster::start(sim.clone(), Vec::new()).await;
        cluster.create("t", &[&[1, 2, 3], &[1, 2, 3]]).await;
        let id = producer_id(&sim, &cluster.client).await;
        cut(&cluster, &[[1, 3]]);
        sim.sleep(20 * SECOND).await;
        assert_eq!(produce(&sim, &cluster.connect(1).await, 0, id, 0).await, None);
        sim.sleep(10 * SECOND).await;
        for partition in [0, 1] {
            assert_eq!(produce(&sim, &cluster.connect(1).await, partition, id, 0).await, Some(0));
        }
    });
}

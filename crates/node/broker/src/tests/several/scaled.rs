//! Ten times the partitions cost about ten times the operations on a broker's disk.

use super::replicated::{produce, producer_id};
use super::separate::Cluster;
use super::{DIR, SECOND};
use futures_util::future::join_all;
use ottla_sim::{Crash, Node, Sim};

fn operations(node: &Node) -> u64 {
    node.disk().operations() + node.disk().lookups()
}

/// Returns the operations with which a killed leader saves and truncates a record in each of its partitions.
fn cost_of_return(partitions: usize) -> u64 {
    Sim::run(1, async move |sim: Sim| {
        let cluster = Cluster::start(sim.clone(), Vec::new()).await;
        cluster.create("t", &vec![&[1, 2][..]; partitions]).await;
        let id = producer_id(&sim, &cluster.client).await;
        sim.network().block(cluster.broker(1), cluster.broker(2));
        let connections = join_all((0..partitions).map(|_| cluster.connect(1))).await;
        join_all((0..).zip(&connections).map(|(index, leader)| produce(&sim, leader, index, id, 0))).await;
        cluster.broker(1).crash(Crash::Process);
        sim.sleep(15 * SECOND).await;
        sim.network().heal();
        cluster.broker(1).restart();
        let before = operations(cluster.broker(1));
        cluster.start_broker(1);
        sim.sleep(10 * SECOND).await;
        let cost = operations(cluster.broker(1)) - before;
        let files = cluster.broker(1).host().disk.list(DIR.as_ref()).expect("a disk that works");
        assert_eq!(files.iter().filter(|file| file.name.contains(".removed-")).count(), partitions);
        cost
    })
    .answer
}

#[test]
fn return_of_a_killed_leader_is_linear() {
    let [small, large] = [20, 200].map(cost_of_return);
    assert!(large < 12 * small, "{small} and {large} operations");
}

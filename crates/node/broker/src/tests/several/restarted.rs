//! A broker hands over its partitions when it stops, and rejoins their ISRs when it starts again.

use super::replicated::{create, log_of, partitions, produce, producer_id, until_whole};
use super::separate::Cluster;
use super::{Broker, DIR, NAMES, SECOND, ask, config, format_disk, start};
use ottla_host::disk::{Open, write_all_at};
use ottla_sim::{Crash, Node, Sim, seeds};
use ottla_wire::ids::BrokerId;
use tokio::sync::oneshot;

/// Starts three voters with a replicated topic. The active controller comes first.
async fn voters(sim: &Sim) -> Vec<(Node, Broker)> {
    let mut starting = Vec::new();
    for (node, id) in NAMES.map(|name| sim.node(name)).into_iter().zip(1..) {
        format_disk(&node, id);
        let (host, (started, broker)) = (node.host(), oneshot::channel());
        node.spawn("broker", async move { drop(started.send(Broker::start(host, config(id, &[])).await)) });
        starting.push((node, broker));
    }
    let mut voters = Vec::new();
    for (node, broker) in starting {
        voters.push((node, broker.await.expect("the node is alive").expect("the node starts")));
    }
    let client = sim.node("client");
    create(sim, &client).await;
    until_whole(sim, &client).await;
    voters.sort_by_key(|(_, broker)| !broker.server.cx.cluster.controller.is_here());
    voters
}

async fn stop((node, broker): (Node, Broker)) -> BrokerId {
    let (id, (stopped, has_stopped)) = (broker.server.cx.config.node_id, oneshot::channel());
    node.spawn("stop", async move {
        broker.stop().await;
        stopped.send(id).expect("the test waits");
    });
    has_stopped.await.expect("the node is alive")
}

#[test]
fn stopping_broker_hands_over_after_the_election_of_a_new_controller() {
    for seed in seeds(3) {
        Sim::run(seed, async |sim: Sim| {
            let mut voters = voters(&sim).await;
            for (node, _) in &voters[1..] {
                sim.network().block(&voters[0].0, node);
                sim.network().block(node, &voters[0].0);
            }
            let stopped = stop(voters.remove(2)).await;
            let image = voters[1].1.metadata().load_full();
            let topic = image.topic("t").expect("it was created");
            assert!(topic.partitions.values().all(|partition| partition.leader != stopped), "seed {seed}");
        });
    }
}

#[test]
fn stopping_broker_does_not_wait_for_a_quorum_that_is_down() {
    Sim::run(1, async |sim: Sim| {
        let mut voters = voters(&sim).await;
        voters[..2].iter().for_each(|(node, _)| node.crash(Crash::Process));
        let begun = sim.now();
        stop(voters.remove(2)).await;
        assert!(sim.now().since(begun) < 3 * SECOND, "{:?}", sim.now().since(begun));
    });
}

#[test]
fn empty_partitions_rejoin_their_isrs_together() {
    for seed in seeds(3) {
        Sim::run(seed, async |sim: Sim| {
            let cluster = Cluster::start(sim.clone(), Vec::new()).await;
            cluster.create("t", &[&[1, 2][..]; 6]).await;
            // Internal topics are opened first, so the first fetch leaves without the partitions of `t`.
            cluster.create("__consumer_offsets", &[&[1, 2]]).await;
            cluster.broker(2).crash(Crash::Process);
            sim.sleep(15 * SECOND).await;
            cluster.broker(2).restart();
            cluster.start_broker(2);
            sim.sleep(SECOND / 100).await;
            cluster.connect(2).await;
            sim.sleep(SECOND / 5).await;
            assert_eq!(partitions(&sim, &cluster.connect(1).await).await, Some(vec![(1, 2); 6]), "seed {seed}");
        });
    }
}

#[test]
fn follower_fetches_a_damaged_end_again_after_a_clean_stop() {
    Sim::run(1, async |sim: Sim| {
        let (mut voters, writer) = (voters(&sim).await, sim.node("writer"));
        let any = ask(&sim, &writer, NAMES[0]).await.expect("the broker serves");
        let (leader, _) = partitions(&sim, &any).await.expect("the broker responds")[0];
        let leader = ask(&sim, &writer, NAMES[leader - 1]).await.expect("the leader serves");
        let producer = producer_id(&sim, &writer).await;
        for sequence in 0..3 {
            assert_eq!(produce(&sim, &leader, 0, producer, sequence).await, Some(i64::from(sequence)));
        }
        let node = voters[2].0.clone();
        let id = stop(voters.remove(2)).await;
        node.crash(Crash::Process);
        node.restart();
        let (intact, path) = (log_of(&node, 0), format!("{DIR}/t-0/00000000000000000000.log"));
        let file = node.host().disk.open(path.as_ref(), Open::Write).expect("the partition has a log");
        let second_magic = intact.len() as u64 / 3 + 16;
        write_all_at(&*file, b"X", second_magic).expect("a disk that works");
        start(&node, id.0 as usize);
        until_whole(&sim, &writer).await;
        assert_eq!(log_of(&node, 0), intact);
    });
}

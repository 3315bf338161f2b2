//! Nodes that are misconfigured or have lost data. One log line names the problem and the remedy, the cluster keeps
//! running, and no acknowledged record is lost.

use super::heard::{lines, listen};
use super::replicated::{create, log_of, partitions, produce, producer_id, until_whole};
use super::{CLUSTER, DIR, NAMES, SECOND, ask, config, format_disk, format_in, start, start_with};
use crate::broker::Broker;
use ottla_messages::describe_cluster::DescribeClusterRequest;
use ottla_raft::format::Quorum;
use ottla_sim::{Crash, Node, Sim, seeds};
use ottla_wire::batch::Batches;
use ottla_wire::ids::ProducerId;
use std::ops::Range;
use std::path::Path;
use std::time::Duration;

/// Three nodes that have acknowledged ten records.
struct Cluster {
    nodes: [Node; 3],
    client: Node,
    producer: ProducerId,
}

impl Cluster {
    /// `first` are further settings of the first node.
    async fn start(sim: &Sim, first: Vec<(&'static str, &'static str)>) -> Cluster {
        listen();
        let nodes = NAMES.map(|name| sim.node(name));
        for (node, id) in nodes.iter().zip(1..) {
            format_disk(node, id);
            start_with(node, id, if id == 1 { first.clone() } else { Vec::new() });
        }
        let client = sim.node("client");
        create(sim, &client).await;
        let producer = producer_id(sim, &client).await;
        let cluster = Cluster { nodes, client, producer };
        cluster.write(sim, 0..10).await;
        cluster
    }

    /// Returns the leader of partition 0 according to the broker with index `asked`.
    async fn leader(&self, sim: &Sim, asked: usize) -> Option<usize> {
        let any = ask(sim, &self.client, NAMES[asked]).await?;
        partitions(sim, &any).await?.first()?.0.checked_sub(1)
    }

    /// Sends records until each is acknowledged at its offset.
    async fn write(&self, sim: &Sim, sequences: Range<i32>) {
        let (begun, mut asked) = (sim.now(), 0);
        for sequence in sequences {
            loop {
                if let Some(leader) = self.leader(sim, asked).await
                    && let Some(leader) = ask(sim, &self.client, NAMES[leader]).await
                    && let Some(offset) = produce(sim, &leader, 0, self.producer, sequence).await
                {
                    assert_eq!(offset, i64::from(sequence), "a record is lost, doubled or moved");
                    break;
                }
                assert!(sim.now().since(begun) < 90 * SECOND, "nobody takes record {sequence}");
                asked = (asked + 1) % NAMES.len();
                sim.sleep(SECOND / 10).await;
            }
        }
    }

    /// Writes ten more records, and looks for all twenty on every node.
    async fn goes_on(&self, sim: &Sim) {
        self.write(sim, 10..20).await;
        until_whole(sim, &self.client).await;
        for node in &self.nodes {
            assert_eq!(Batches::new(&log_of(node, 0)).filter_map(Result::ok).count(), 20, "{}", node.name());
        }
    }
}

/// Starts a fourth node, which has only the broker role.
fn start_fourth(node: &Node, advertised: &'static str) {
    let further = vec![
        ("node.id", "4"),
        ("process.roles", "broker"),
        ("listeners", "PLAINTEXT://:9092,BROKERS://:9094"),
        ("advertised.listeners", advertised),
    ];
    start_with(node, 3, further);
}

fn assert_told(part: &str, remedy: &str) {
    let told = lines(part);
    assert!(told.len() == 1 && told[0].contains(remedy), "{part:?} with {remedy:?} is to be said once: {told:#?}");
}

#[test]
fn a_node_of_another_cluster_is_told_so() {
    Sim::run(1, async |sim: Sim| {
        let cluster = Cluster::start(&sim, Vec::new()).await;
        let stranger = sim.node("d");
        format_in(&stranger, "BBBBBBBBBBBBBBBBBBBBBQ", 4, Quorum::Static);
        start_fourth(&stranger, "PLAINTEXT://d:9092,BROKERS://d:9094");
        sim.sleep(60 * SECOND).await;
        assert_told("belongs to another cluster", "correct controller.quorum.voters");
        assert_told("belongs to another cluster", "cluster.id=BBBBBBBBBBBBBBBBBBBBBQ");
        assert!(lines("has no leader").is_empty(), "that would mislead");
        let refused = lines("a replica of another cluster's quorum was refused");
        assert!(refused.len() <= NAMES.len(), "each controller says it once: {refused:#?}");
        cluster.goes_on(&sim).await;
    });
}

#[test]
fn a_second_process_with_the_id_of_a_broker_stays_outside() {
    Sim::run(1, async |sim: Sim| {
        let cluster = Cluster::start(&sim, Vec::new()).await;
        let (first, second) = (sim.node("d"), sim.node("e"));
        for node in [&first, &second] {
            format_in(node, CLUSTER, 4, Quorum::Static);
        }
        start_fourth(&first, "PLAINTEXT://d:9092,BROKERS://d:9094");
        while ask(&sim, &cluster.client, "d").await.is_none() {
            sim.sleep(SECOND).await;
        }
        start_fourth(&second, "PLAINTEXT://e:9092,BROKERS://e:9094");
        sim.sleep(25 * SECOND).await;
        assert_told("another process with node.id=4 is alive", "give one of the two another node.id");
        let any = ask(&sim, &cluster.client, NAMES[0]).await.expect("all is well");
        let reply = any.call(&DescribeClusterRequest::default(), None, sim.now() + SECOND).await.expect("it answers");
        let response = reply.body().expect("an answer is whole");
        let fourth = response.brokers.iter().find(|broker| broker.broker_id == 4).expect("it is registered");
        assert_eq!(fourth.host, "d", "the first one keeps its place");
        cluster.goes_on(&sim).await;
    });
}

#[test]
fn a_leader_with_an_empty_disk_gets_all_records_back() {
    for seed in seeds(3) {
        Sim::run(seed, async |sim: Sim| {
            let cluster = Cluster::start(&sim, Vec::new()).await;
            until_whole(&sim, &cluster.client).await;
            let wiped = cluster.leader(&sim, 0).await.expect("all is well");
            let node = &cluster.nodes[wiped];
            node.crash(Crash::Process);
            node.restart();
            node.host().disk.remove_dir_all(Path::new(DIR)).expect("a disk that works");
            node.host().disk.create_dir_all(Path::new(DIR)).expect("a disk that works");
            let refused = Broker::start(node.host(), config(wiped + 1, &[])).await;
            let refused = refused.err().expect("it may be the wrong disk").to_string();
            assert!(refused.contains("not formatted") && refused.contains("storage format"), "{refused}");
            format_disk(node, wiped + 1);
            // The others may or may not have noticed.
            sim.sleep(Duration::from_millis(sim.random("pause").below(4_000))).await;
            listen();
            let (host, config) = (node.host(), config(wiped + 1, &[]));
            node.spawn("broker", async move {
                if let Ok(broker) = Broker::start(host, config).await {
                    broker.failed().await;
                }
            });
            sim.sleep(5 * SECOND).await;
            // A controller stops if the others still take it for their leader. Its service manager starts it again.
            if !lines("start this node after the other controllers have elected a leader").is_empty() {
                node.restart();
                start(node, wiped + 1);
            }
            cluster.goes_on(&sim).await;
        });
    }
}

#[test]
fn a_node_with_a_wrong_clock_is_told_so() {
    Sim::run(1, async |sim: Sim| {
        let cluster = Cluster::start(&sim, Vec::new()).await;
        let wrong = &cluster.nodes[2];
        wrong.crash(Crash::Process);
        // Another one is the active controller by then.
        sim.sleep(10 * SECOND).await;
        wrong.restart();
        wrong.clock().jump_wall(3_600_000);
        start(wrong, 3);
        sim.sleep(120 * SECOND).await;
        assert_told("the clock of this machine is 3600 s ahead of that of the active controller", "by NTP");
        cluster.goes_on(&sim).await;
    });
}

#[test]
fn a_voter_that_cannot_be_reached_is_named() {
    Sim::run(1, async |sim: Sim| {
        let cluster = Cluster::start(&sim, Vec::new()).await;
        until_whole(&sim, &cluster.client).await;
        cluster.nodes[2].crash(Crash::Process);
        sim.sleep(60 * SECOND).await;
        assert_told("controller 3 (c:9093) cannot be reached", "start it, or correct its address");
        cluster.write(&sim, 10..15).await;
        cluster.nodes[2].restart();
        start(&cluster.nodes[2], 3);
        cluster.write(&sim, 15..20).await;
        until_whole(&sim, &cluster.client).await;
    });
}

#[test]
fn a_leader_that_other_brokers_cannot_reach_is_named() {
    Sim::run(1, async |sim: Sim| {
        let nowhere = "PLAINTEXT://a:9092,BROKERS://nowhere:9094";
        let cluster = Cluster::start(&sim, vec![("advertised.listeners", nowhere)]).await;
        sim.sleep(60 * SECOND).await;
        let told = lines("cannot copy from a leader");
        assert!(told.len() == 2, "each of the two others says it once: {:#?}", lines(""));
        for part in ["leader=1", "nowhere:9094", "advertised.listeners"] {
            assert!(told.iter().all(|line| line.contains(part)), "{part}: {told:#?}");
        }
        cluster.write(&sim, 10..20).await;
    });
}

//! Three simulated nodes, each broker and controller. Clients send requests to any node while controllers crash.

mod added;
mod administered;
mod agreeing;
mod audited;
mod cold;
mod coordinated;
mod deleted;
mod deposed;
mod elected;
mod full;
mod heard;
mod histories;
mod isolated;
mod joining;
mod lagging;
mod machines;
mod misplaced;
mod near;
mod planned;
mod ports;
mod raised;
mod recovered;
mod remote;
mod removed;
mod renewed;
mod replaced;
mod replicated;
mod reserves;
mod restarted;
mod scaled;
mod separate;
mod share_states;
mod shortened;
mod subnets;
mod throttled;

use crate::Broker;
use ottla_client::{Connection, Identity};
use ottla_messages::create_topics::{CreatableTopic, CreateTopicsRequest};
use ottla_messages::metadata::MetadataRequest;
use ottla_metadata::BrokerConfig;
use ottla_raft::format::{Plan, Quorum, format};
use ottla_sim::{Crash, Node, Sim, seeds};
use ottla_wire::ids::BrokerId;
use ottla_wire::{ErrorCode, Uuid};
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;

const DIR: &str = "/data";
const CLUSTER: &str = "AAAAAAAAAAAAAAAAAAAAAQ";
const NAMES: [&str; 3] = ["a", "b", "c"];
const SASL: &str = "SASL_PLAINTEXT";
const LOGIN: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required username=\"node\" \
                     password=\"secret\" user_node=\"secret\";";
/// Crashes of one run.
const ROUNDS: u64 = 4;
const SECOND: Duration = Duration::from_secs(1);

/// Topics acknowledged to a client, with their ids.
type Answered = Arc<Mutex<BTreeMap<String, Uuid>>>;

fn config(id: usize, further: &[(&str, &str)]) -> BrokerConfig {
    let voters = NAMES.iter().zip(1..).map(|(name, id)| format!("{id}@{name}:9093"));
    let pairs = [
        ("process.roles", "broker,controller".to_owned()),
        ("node.id", id.to_string()),
        ("listeners", "PLAINTEXT://:9092,BROKERS://:9094,CONTROLLER://:9093".to_owned()),
        ("advertised.listeners", format!("PLAINTEXT://{0}:9092,BROKERS://{0}:9094", NAMES[id - 1])),
        // The nodes log in to each other, clients need not.
        ("listener.security.protocol.map", format!("PLAINTEXT:PLAINTEXT,BROKERS:{SASL},CONTROLLER:{SASL}")),
        ("inter.broker.listener.name", "BROKERS".to_owned()),
        ("sasl.enabled.mechanisms", "PLAIN".to_owned()),
        ("sasl.mechanism.inter.broker.protocol", "PLAIN".to_owned()),
        ("sasl.mechanism.controller.protocol", "PLAIN".to_owned()),
        ("listener.name.brokers.plain.sasl.jaas.config", LOGIN.to_owned()),
        ("listener.name.controller.plain.sasl.jaas.config", LOGIN.to_owned()),
        ("controller.listener.names", "CONTROLLER".to_owned()),
        ("controller.quorum.voters", voters.collect::<Vec<_>>().join(",")),
        ("log.dirs", DIR.to_owned()),
        ("ottla.http.listener", String::new()),
    ];
    let mut texts = BTreeMap::from(pairs.map(|(name, value)| (name.to_owned(), value)));
    texts.extend(further.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())));
    BrokerConfig::parse(&texts).expect("the settings are valid")
}

fn format_disk(node: &Node, id: usize) {
    format_for(node, id, Quorum::Static);
}

fn format_for(node: &Node, id: usize, quorum: Quorum) {
    format_in(node, CLUSTER, id, quorum);
}

fn format_in(node: &Node, cluster: &str, id: usize, quorum: Quorum) {
    let plan = Plan {
        cluster_id: cluster.to_owned(),
        node_id: BrokerId(id as i32),
        log_dirs: vec![PathBuf::from(DIR)],
        metadata_dir: PathBuf::from(DIR),
        controller: true,
        release: None,
        features: BTreeMap::new(),
        quorum,
        ignore_formatted: true,
        records: Vec::new(),
    };
    let host = node.host();
    format(&*host.disk, &*host.chance, host.clock.wall(), &plan).expect("the disk can be formatted");
}

fn start(node: &Node, id: usize) {
    start_with(node, id, Vec::new());
}

/// Starts a node with further settings.
fn start_with(node: &Node, id: usize, further: Vec<(&'static str, &'static str)>) {
    start_stoppable(node, id, further, Arc::default());
}

/// The signals of a clean stop.
#[derive(Default)]
struct Stop {
    requested: Notify,
    done: Notify,
}

fn start_stoppable(node: &Node, id: usize, further: Vec<(&'static str, &'static str)>, stop: Arc<Stop>) {
    let host = node.host();
    node.spawn("broker", async move {
        let broker =
            Broker::start(host, config(id, &further)).await.expect("a node starts whatever a crash left behind");
        tokio::select! {
            biased;
            reason = broker.failed() => panic!("node {id} cannot go on: {reason}"),
            () = stop.requested.notified() => {}
        }
        broker.stop().await;
        stop.done.notify_one();
    });
}

async fn ask(sim: &Sim, client: &Node, broker: &str) -> Option<Connection> {
    let identity = Identity::new("admin");
    Connection::open(&client.host(), (broker, 9092), &identity, sim.now() + SECOND).await.ok()
}

/// Creates topics in sequence at random brokers. If a fresh name already exists, an earlier attempt of the forwarding
/// broker created it.
async fn create(sim: Sim, client: Node, answered: Answered, own: usize) {
    let mut random = sim.random(&format!("client {own}"));
    for number in 0.. {
        let broker = NAMES[random.index(NAMES.len())];
        let Some(connection) = ask(&sim, &client, broker).await else {
            sim.sleep(SECOND / 10).await;
            continue;
        };
        let name = format!("t-{own}-{number}");
        let topic = CreatableTopic {
            name: name.as_str().into(),
            num_partitions: 1,
            replication_factor: 1,
            ..Default::default()
        };
        let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, validate_only: false };
        if let Ok(reply) = connection.call(&request, None, sim.now() + 20 * SECOND).await {
            let topic = &reply.body().expect("an answer is whole").topics[0];
            match ErrorCode::from_code(topic.error_code) {
                ErrorCode::NONE => drop(answered.lock().insert(name, topic.topic_id)),
                ErrorCode::TOPIC_ALREADY_EXISTS => drop(answered.lock().insert(name, Uuid::ZERO)),
                code => assert!(code.retriable(), "{name}: {code}"),
            }
        }
        sim.sleep(SECOND / 20).await;
    }
}

/// Topics as a broker shows them.
async fn shown(sim: &Sim, client: &Node, broker: &str) -> BTreeMap<String, Uuid> {
    let connection = ask(sim, client, broker).await.expect("all is well again");
    let request = MetadataRequest { topics: None, ..MetadataRequest::default() };
    let reply = connection.call(&request, None, sim.now() + SECOND).await.expect("it answers");
    let topics = reply.body().expect("an answer is whole").topics;
    topics.into_iter().filter_map(|topic| Some((topic.name?.into_owned(), topic.topic_id))).collect()
}

async fn story(sim: Sim, rounds: u64) -> usize {
    let nodes = NAMES.map(|name| sim.node(name));
    for (node, id) in nodes.iter().zip(1..) {
        format_disk(node, id);
        start(node, id);
    }
    let (client, answered) = (sim.node("client"), Answered::default());
    for own in 0..2 {
        client.spawn("admin", create(sim.clone(), client.clone(), answered.clone(), own));
    }
    let mut random = sim.random("crashes");
    for _ in 0..rounds {
        sim.sleep(Duration::from_millis(4_000 + random.below(4_000))).await;
        let at = random.index(nodes.len());
        nodes[at].crash(if random.coin() { Crash::Power } else { Crash::Process });
        sim.sleep(Duration::from_millis(random.below(6_000))).await;
        nodes[at].restart();
        start(&nodes[at], at + 1);
    }
    sim.sleep(20 * SECOND).await;
    client.crash(Crash::Process);
    client.restart();
    sim.sleep(5 * SECOND).await;
    let answered = answered.lock().clone();
    for name in NAMES {
        let shown = shown(&sim, &client, name).await;
        let lost: BTreeSet<_> = answered.keys().filter(|topic| !shown.contains_key(*topic)).collect();
        assert!(lost.is_empty(), "{name} does not know {lost:?}");
        assert!(answered.iter().all(|(topic, id)| id.is_zero() || shown[topic] == *id), "an id has changed at {name}");
    }
    answered.len()
}

#[test]
fn topics_that_any_broker_has_answered_outlive_the_controllers() {
    for seed in seeds(2) {
        let made = Sim::run(seed, async |sim| story(sim, ROUNDS).await).answer;
        assert!(made > 100, "seed {seed}: only {made} topics were made");
    }
}

#[test]
fn equal_seeds_give_equal_histories_of_three_nodes() {
    let history = || Sim::run(1, async |sim| story(sim, ottla_sim::repetitions(ROUNDS).min(ROUNDS)).await);
    assert_eq!(history(), history());
}

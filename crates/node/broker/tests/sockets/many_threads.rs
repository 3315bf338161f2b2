//! Three brokers with 32 workers each, under concurrent idempotent producers and consumer groups.
#![expect(clippy::unwrap_used, reason = "a test fails by unwrap")]

use ottla_broker::Broker;
use ottla_client::{Client, NewRecord, Start, Topic};
use ottla_host::Runtime;
use ottla_metadata::BrokerConfig;
use ottla_raft::format::{Plan, Quorum, format};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;
use tempfile::TempDir;
use tokio::net::TcpSocket;
use tokio::task::JoinSet;

const WORKERS: usize = 32;
const PRODUCERS: usize = 16;
const GROUPS: usize = 4;
const PARTITIONS: usize = 6;
/// Longer than any machine takes for one round.
const PATIENCE: Duration = Duration::from_secs(60);

/// The values of each partition, by offset.
type Logs = BTreeMap<(i32, i64), String>;

struct Node {
    broker: Broker,
    runtime: Runtime,
    _dir: TempDir,
}

impl Node {
    /// Starts a broker. The one with id 1 is the controller too, at the address `controller`.
    fn start(id: usize, controller: SocketAddr, durable: bool) -> Node {
        let dir = tempfile::tempdir().unwrap();
        let is_controller = id == 1;
        let own_listener = if is_controller { format!(",CONTROLLER://{controller}") } else { String::new() };
        let pairs = [
            ("process.roles", if is_controller { "broker,controller" } else { "broker" }.to_owned()),
            ("node.id", id.to_string()),
            ("listeners", format!("PLAINTEXT://127.0.0.1:0{own_listener}")),
            ("controller.listener.names", "CONTROLLER".to_owned()),
            ("controller.quorum.voters", format!("1@{controller}")),
            ("log.dirs", dir.path().display().to_string()),
            ("num.replica.fetchers", "3".to_owned()),
            ("min.insync.replicas", "2".to_owned()),
            ("offsets.topic.num.partitions", "3".to_owned()),
            ("group.initial.rebalance.delay.ms", "0".to_owned()),
            ("ottla.durable.acks", durable.to_string()),
            ("ottla.http.listener", String::new()),
        ];
        let config = BrokerConfig::parse(&pairs.map(|(name, value)| (name.to_owned(), value)).into()).unwrap();
        let runtime = Runtime::start_sharded(WORKERS).unwrap();
        let host = runtime.host();
        let plan = Plan {
            cluster_id: "AAAAAAAAAAAAAAAAAAAAAQ".to_owned(),
            node_id: config.node_id,
            log_dirs: vec![dir.path().to_owned()],
            metadata_dir: dir.path().to_owned(),
            controller: is_controller,
            release: None,
            features: BTreeMap::new(),
            quorum: Quorum::Static,
            ignore_formatted: false,
            records: Vec::new(),
        };
        format(&*host.disk, &*host.chance, host.clock.wall(), &plan).unwrap();
        let started = runtime.block_on(host.within(PATIENCE, Box::pin(Broker::start(host.clone(), config))));
        Node { broker: started.expect("the broker joins its cluster").unwrap(), runtime, _dir: dir }
    }

    fn stop(self) {
        self.runtime.block_on(self.broker.stop());
        self.runtime.stop(PATIENCE);
    }
}

/// Sends `count` records in small batches, several at a time. Returns the acknowledged values with their places.
async fn produce(bootstrap: String, number: usize, count: usize) -> Logs {
    let client = Client::connect(&bootstrap).await.unwrap();
    let config = client.producer().set("enable.idempotence", true).set("linger.ms", 0).set("batch.size", 100);
    let producer = config.start().await.unwrap();
    let mut deliveries = Vec::new();
    for sequence in 0..count {
        let value = format!("{number} {sequence}");
        let record = NewRecord::to("t").partition((sequence % PARTITIONS) as i32).value(value.as_str());
        deliveries.push((producer.enqueue(record).await.unwrap(), value));
    }
    let (mut acknowledged, mut last) = (Logs::new(), BTreeMap::new());
    for (delivery, value) in deliveries {
        let receipt = delivery.await.unwrap();
        let offset = receipt.offset.expect("no batch is so old that the broker has forgotten it");
        assert!(last.insert(receipt.partition, offset) < Some(offset), "{value} has overtaken an earlier record");
        acknowledged.insert((receipt.partition, offset), value);
    }
    acknowledged
}

/// Reads `count` records as the only member of a group, and commits on the way.
async fn consume(bootstrap: String, number: usize, count: usize) -> Logs {
    let client = Client::connect(&bootstrap).await.unwrap();
    let builder = client.consumer(&format!("group {number}")).topics(["t"]).start_at(Start::Earliest);
    let mut consumer = builder.start().await.unwrap();
    let (mut read, mut next) = (Logs::new(), BTreeMap::new());
    while read.len() < count {
        let record = consumer.next().await.unwrap().unwrap();
        let expected = next.insert(record.partition, record.offset + 1).unwrap_or(0);
        assert_eq!(record.offset, expected, "partition {}", record.partition);
        read.insert((record.partition, record.offset), record.value().unwrap());
        if read.len().is_multiple_of(500) {
            consumer.commit().await.unwrap();
        }
    }
    consumer.close().await.unwrap();
    read
}

async fn load(bootstrap: String, count: usize) {
    let client = Client::connect(&bootstrap).await.unwrap();
    client.admin().create(Topic::named("t").partitions(PARTITIONS as i32).replicas(3)).await.unwrap();
    let total = PRODUCERS * count;
    let consumers: JoinSet<_> = (0..GROUPS).map(|number| consume(bootstrap.clone(), number, total)).collect();
    let producers: JoinSet<_> = (0..PRODUCERS).map(|number| produce(bootstrap.clone(), number, count)).collect();
    let acknowledged: Logs = producers.join_all().await.into_iter().flatten().collect();
    assert_eq!(acknowledged.len(), total, "two records were acknowledged with one offset");
    for read in consumers.join_all().await {
        assert!(read == acknowledged, "a group has read other records than were acknowledged");
    }
}

/// Runs one round, or as many as `OTTLA_ROUNDS` says. Every second round has durable acknowledgements.
#[test]
fn each_acknowledged_record_is_read_once_and_in_order() {
    let rounds: usize = std::env::var("OTTLA_ROUNDS").map_or(1, |rounds| rounds.parse().unwrap());
    for round in 0..rounds {
        let durable = round % 2 == 1;
        // The socket keeps the port from other tests. It does not listen, so the controller can bind the port too.
        let reserved = TcpSocket::new_v4().unwrap();
        reserved.set_reuseaddr(true).unwrap();
        reserved.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let nodes = [1, 2, 3].map(|id| Node::start(id, reserved.local_addr().unwrap(), durable));
        let (_, bootstrap) = *nodes[1].broker.addresses().first().unwrap();
        let clients = Runtime::start(4).unwrap();
        let load = Box::pin(load(bootstrap.to_string(), 300));
        clients.block_on(clients.host().within(PATIENCE, load)).expect("a request was left behind");
        drop(clients);
        nodes.into_iter().rev().for_each(Node::stop);
    }
}

//! One broker, or three with replicas.

use ottla_broker::Broker;
use ottla_metadata::BrokerConfig;
use ottla_raft::format::{Plan, Quorum, format};
use ottla_sim::{Node, Sim};
use ottla_wire::ids::BrokerId;
use std::collections::BTreeMap;
use std::path::PathBuf;

const DIR: &str = "/data";
const NAMES: [&str; 3] = ["a", "b", "c"];

/// The brokers of a world.
pub(super) struct Cluster {
    pub(super) nodes: Vec<Node>,
}

impl Cluster {
    /// Formats and starts so many nodes.
    pub(super) fn start(sim: &Sim, count: usize) -> Cluster {
        let cluster = Cluster { nodes: NAMES[..count].iter().map(|name| sim.node(name)).collect() };
        for at in 0..count {
            cluster.format(at);
            cluster.run(at);
        }
        cluster
    }

    /// `bootstrap.servers` of its clients.
    pub(super) fn address(&self) -> String {
        NAMES[..self.nodes.len()].iter().map(|name| format!("{name}:9092")).collect::<Vec<_>>().join(",")
    }

    fn format(&self, at: usize) {
        let plan = Plan {
            cluster_id: "AAAAAAAAAAAAAAAAAAAAAQ".to_owned(),
            node_id: BrokerId(at as i32 + 1),
            log_dirs: vec![PathBuf::from(DIR)],
            metadata_dir: PathBuf::from(DIR),
            controller: true,
            release: None,
            features: BTreeMap::new(),
            quorum: Quorum::Static,
            ignore_formatted: true,
            records: Vec::new(),
        };
        let host = self.nodes[at].host();
        format(&*host.disk, &*host.chance, host.clock.wall(), &plan).unwrap();
    }

    fn config(&self, at: usize) -> BrokerConfig {
        let count = self.nodes.len();
        let voters = NAMES[..count].iter().zip(1..).map(|(name, id)| format!("{id}@{name}:9093"));
        let pairs = [
            ("process.roles", "broker,controller".to_owned()),
            ("node.id", (at + 1).to_string()),
            ("listeners", "PLAINTEXT://:9092,CONTROLLER://:9093".to_owned()),
            ("advertised.listeners", format!("PLAINTEXT://{}:9092", NAMES[at])),
            ("controller.listener.names", "CONTROLLER".to_owned()),
            ("controller.quorum.voters", voters.collect::<Vec<_>>().join(",")),
            ("log.dirs", DIR.to_owned()),
            ("ottla.http.listener", String::new()),
            ("default.replication.factor", count.to_string()),
            ("group.initial.rebalance.delay.ms", "0".to_owned()),
            ("group.consumer.min.session.timeout.ms", "6000".to_owned()),
            ("group.consumer.session.timeout.ms", "6000".to_owned()),
            ("group.consumer.min.heartbeat.interval.ms", "1000".to_owned()),
            ("group.consumer.heartbeat.interval.ms", "1000".to_owned()),
            ("group.share.min.session.timeout.ms", "6000".to_owned()),
            ("group.share.session.timeout.ms", "6000".to_owned()),
            ("group.share.min.heartbeat.interval.ms", "1000".to_owned()),
            ("group.share.heartbeat.interval.ms", "1000".to_owned()),
            ("share.coordinator.state.topic.num.partitions", "1".to_owned()),
            ("share.coordinator.state.topic.replication.factor", count.to_string()),
            ("share.coordinator.state.topic.min.isr", "1".to_owned()),
            ("offsets.topic.num.partitions", "1".to_owned()),
            ("offsets.topic.replication.factor", count.to_string()),
            ("transaction.state.log.num.partitions", "1".to_owned()),
            ("transaction.state.log.replication.factor", count.to_string()),
            ("transaction.state.log.min.isr", "1".to_owned()),
            ("transaction.abort.timed.out.transaction.cleanup.interval.ms", "500".to_owned()),
        ];
        BrokerConfig::parse(&pairs.map(|(name, value)| (name.to_owned(), value)).into()).unwrap()
    }

    /// Starts the broker of a node that is up.
    pub(super) fn run(&self, at: usize) {
        let (node, config) = (&self.nodes[at], self.config(at));
        let host = node.host();
        node.spawn("broker", async move {
            let broker = Broker::start(host, config).await.unwrap();
            let _reason = broker.failed().await;
            panic!("a broker cannot go on");
        });
    }
}

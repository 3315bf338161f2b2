//! Three brokers in the process of a test.
#![expect(clippy::unwrap_used, reason = "a test fails by unwrap")]

use ottla_broker::Broker;
use ottla_host::Runtime;
use ottla_metadata::BrokerConfig;
use ottla_raft::format::{Plan, Quorum, format};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;
use tempfile::TempDir;
use tokio::net::TcpSocket;

/// Longer than any machine takes for one step of a test.
pub(crate) const PATIENCE: Duration = Duration::from_secs(60);

pub(crate) struct ThreeNodes([Node; 3]);

impl ThreeNodes {
    pub(crate) fn start(workers: usize, durable: bool) -> ThreeNodes {
        // The socket keeps the port from other tests. It does not listen, so the controller can bind the port too.
        let reserved = TcpSocket::new_v4().unwrap();
        reserved.set_reuseaddr(true).unwrap();
        reserved.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        ThreeNodes([1, 2, 3].map(|id| Node::start(id, reserved.local_addr().unwrap(), workers, durable)))
    }

    pub(crate) fn address(&self, id: usize) -> SocketAddr {
        self.0[id - 1].broker.addresses()[0].1
    }

    pub(crate) fn stop(self) {
        self.0.into_iter().rev().for_each(Node::stop);
    }
}

struct Node {
    broker: Broker,
    runtime: Runtime,
    _dir: TempDir,
}

impl Node {
    /// Starts a broker. The one with id 1 is the controller too, at the address `controller`.
    fn start(id: usize, controller: SocketAddr, workers: usize, durable: bool) -> Node {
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
        let runtime = Runtime::start_sharded(workers).unwrap();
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

//! One broker or three over one store, and the requests of an operator.

use super::tripwire::{Tripwire, Wire};
use ottla_broker::Broker;
use ottla_client::Client;
use ottla_client::admin::{Configs, Topic};
use ottla_host::Disk;
use ottla_metadata::BrokerConfig;
use ottla_objects::testing::{Faults, FaultyStore, MemoryStore};
use ottla_raft::format::{Plan, Quorum, format};
use ottla_sim::{Node, Sim};
use ottla_wire::ErrorCode;
use ottla_wire::ids::BrokerId;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

const DIR: &str = "/data";
const NAMES: [&str; 3] = ["a", "b", "c"];
pub(super) const SECOND: Duration = Duration::from_secs(1);
/// Time in which everything must be done once nothing goes wrong any more.
pub(super) const PATIENCE: Duration = Duration::from_secs(180);

const SETTINGS: &str = "process.roles=broker,controller listeners=PLAINTEXT://:9092,CONTROLLER://:9093 \
    controller.listener.names=CONTROLLER log.dirs=/data ottla.http.listener= remote.log.storage.system.enable=true \
    ottla.remote.storage.default=true rsm.config.storage.root=/unused rsm.config.key.prefix=ours/ \
    rlmm.config.remote.log.metadata.topic.num.partitions=2 remote.log.manager.task.interval.ms=2000 \
    remote.log.manager.task.retry.backoff.max.ms=4000 ottla.tier.leftover.delay.ms=20000 log.retention.ms=-1 \
    log.retention.check.interval.ms=1000 log.local.retention.ms=1500 log.roll.ms=1000 log.segment.delete.delay.ms=1000 \
    log.index.size.max.bytes=4096 offsets.topic.num.partitions=1 transaction.state.log.num.partitions=1 \
    share.coordinator.state.topic.num.partitions=1 transaction.abort.timed.out.transaction.cleanup.interval.ms=1000 \
    group.share.min.heartbeat.interval.ms=1000 group.share.heartbeat.interval.ms=1000";

/// The brokers of a world, and their store.
#[derive(Clone)]
pub(super) struct Cluster {
    pub(super) sim: Sim,
    pub(super) nodes: Vec<Node>,
    pub(super) store: Arc<MemoryStore>,
    pub(super) faults: Faults,
    pub(super) wire: Arc<Mutex<Wire>>,
    /// Each notice stops one broker cleanly.
    pub(super) stop: Arc<tokio::sync::Notify>,
    /// Settings that each node gets at its next start.
    pub(super) further: Arc<Mutex<&'static str>>,
}

fn pairs(text: &str) -> impl Iterator<Item = (&str, &str)> {
    text.split_whitespace().map(|pair| pair.split_once('=').unwrap())
}

impl Cluster {
    /// Formats and starts so many nodes, with `further` settings.
    pub(super) fn start(sim: &Sim, count: usize, further: &'static str) -> Cluster {
        let nodes = NAMES[..count].iter().map(|name| sim.node(name)).collect();
        let cluster = Cluster {
            sim: sim.clone(),
            nodes,
            store: Arc::default(),
            faults: Faults::default(),
            wire: Arc::default(),
            stop: Arc::default(),
            further: Arc::new(Mutex::new(further)),
        };
        for at in 0..count {
            cluster.format(at);
            cluster.run(at);
        }
        cluster
    }

    /// Returns stopped nodes with a snapshot of these disks. They reach the store, but not these nodes.
    pub(super) fn snapshot(&self, suffix: &str) -> Cluster {
        let copy_of = |original: &Node| {
            let node = self.sim.node(&format!("{}-{suffix}", original.name()));
            copy_folder(&*original.host().disk, &*node.host().disk, Path::new(DIR));
            self.nodes.iter().for_each(|live| self.sim.network().block(&node, live));
            node
        };
        Cluster { nodes: self.nodes.iter().map(copy_of).collect(), wire: Arc::default(), ..self.clone() }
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

    /// Returns the settings of a node, of which `last` override all others.
    pub(super) fn config(&self, at: usize, last: &str) -> BrokerConfig {
        let voters: Vec<_> =
            self.nodes.iter().zip(1..).map(|(node, id)| format!("{id}@{}:9093", node.name())).collect();
        let own = format!("node.id={} advertised.listeners=PLAINTEXT://{}:9092", at + 1, self.nodes[at].name());
        let all =
            format!("{SETTINGS} {own} controller.quorum.voters={} {} {last}", voters.join(","), self.further.lock());
        BrokerConfig::parse(&pairs(&all).map(|(name, value)| (name.into(), value.into())).collect()).unwrap()
    }

    pub(super) fn run(&self, at: usize) {
        let config = self.config(at, "");
        let host = self.nodes[at].host();
        // Requests that the store holds back outlive the broker that has sent them.
        let inner = Arc::new(FaultyStore::new(&self.sim.node("store").host(), self.store.clone(), self.faults.clone()));
        let store = Arc::new(Tripwire { host: host.clone(), node: at, inner, wire: self.wire.clone() });
        let stop = self.stop.clone();
        self.nodes[at].spawn("broker", async move {
            let broker = Broker::start_with_store(host, config, store).await.unwrap();
            tokio::select! {
                biased;
                error = broker.failed() => panic!("a broker cannot go on: {error}"),
                () = stop.notified() => {}
            }
            Box::pin(broker.stop()).await;
        });
    }

    /// Starts a node again after a crash.
    pub(super) fn restart(&self, at: usize) {
        self.nodes[at].restart();
        self.run(at);
    }

    /// Kills a node, and starts it again without some files or folders of its log directory.
    pub(super) fn restart_without(&self, at: usize, names: &str) {
        self.nodes[at].restart();
        let disk = self.nodes[at].host().disk;
        for path in names.split(' ').map(|name| Path::new(DIR).join(name)) {
            let is_dir = disk.stat(&path).unwrap().is_some_and(|stat| stat.is_dir);
            if is_dir { disk.remove_dir_all(&path) } else { disk.remove_file(&path) }.unwrap();
        }
        self.run(at);
    }

    /// Returns the names in a folder of a node's log directory. A node that is down has none.
    pub(super) fn files(&self, at: usize, folder: &str) -> Vec<String> {
        let node = &self.nodes[at];
        let entries = (!node.is_down()).then(|| node.host().disk.list(&Path::new(DIR).join(folder)).ok());
        entries.flatten().unwrap_or_default().into_iter().map(|entry| entry.name).collect()
    }

    /// Returns the base of the first local segment of a topic's only partition.
    pub(super) fn local_start(&self, at: usize, topic: &str) -> Option<i64> {
        self.files(at, &format!("{topic}-0")).iter().find_map(|name| name.strip_suffix(".log")?.parse().ok())
    }

    /// Returns the keys of a topic's objects.
    pub(super) fn objects(&self, topic: &str) -> Vec<String> {
        let keys = self.store.keys().into_iter().map(|key| key.to_string());
        keys.filter(|key| key.starts_with(&format!("ours/{topic}-"))).collect()
    }

    /// Returns a new client on a node, as soon as a broker serves it.
    pub(super) async fn client(&self, node: &str) -> Client {
        let address: Vec<_> = self.nodes.iter().map(|node| format!("{}:9092", node.name())).collect();
        loop {
            let config = Client::config().host(self.sim.node(node).host()).bootstrap(&address.join(","));
            if let Ok(client) =
                config.set("metadata.max.age.ms", 5_000).set("request.timeout.ms", 3_000).connect().await
            {
                return client;
            }
            self.sim.sleep(SECOND / 5).await;
        }
    }

    /// Creates a topic with one partition on every node.
    pub(super) async fn create(&self, admin: &Client, name: &str, settings: &str) {
        let topic = Topic::named(name).partitions(1).replicas(self.nodes.len() as i16);
        let topic = pairs(settings).fold(topic, |topic, (name, value)| topic.set(name, value));
        let exists = async || match admin.admin().create(topic.clone()).await {
            Ok(_) => true,
            Err(error) => error.code() == Some(ErrorCode::TOPIC_ALREADY_EXISTS),
        };
        self.until("the topic exists", exists).await;
    }

    /// Waits until something holds.
    pub(super) async fn until(&self, what: &str, holds: impl AsyncFn() -> bool) {
        let deadline = self.sim.now() + PATIENCE;
        while !holds().await {
            assert!(self.sim.now() < deadline, "it does not come true that {what}");
            self.sim.sleep(SECOND / 2).await;
        }
    }
}

fn copy_folder(source: &dyn Disk, target: &dyn Disk, folder: &Path) {
    target.create_dir_all(folder).unwrap();
    target.sync_dir(folder.parent().unwrap()).unwrap();
    for entry in source.list(folder).unwrap() {
        let path = folder.join(&entry.name);
        if entry.is_dir {
            copy_folder(source, target, &path);
        } else {
            target.replace(&path, &source.read(&path, 1 << 30).unwrap().unwrap(), true).unwrap();
        }
    }
}

/// Changes settings of a topic or group.
pub(super) async fn alter(admin: &Client, of: Configs, settings: &str) {
    admin.admin().alter(pairs(settings).fold(of, |of, (name, value)| of.set(name, value))).await.unwrap();
}

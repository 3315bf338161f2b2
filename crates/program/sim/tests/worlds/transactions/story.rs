//! One run: clients of all ages, a broker that dies and whose disk stops answering, and a calm end.

use super::checker::Checker;
use super::client::{COPIES, ORDERS, PARTITIONS, SOURCE_RECORDS, World, committed_offset, copy, write};
use super::link::Link;
use super::producer::{GROUP, SOURCE};
use super::reader::{fetch, read};
use crate::Totals;
use ottla_broker::Broker;
use ottla_messages::api::ApiKey;
use ottla_messages::create_topics::{CreatableTopic, CreateTopicsRequest, CreateTopicsResponse};
use ottla_messages::find_coordinator::{FindCoordinatorRequest, FindCoordinatorResponse};
use ottla_metadata::BrokerConfig;
use ottla_raft::format::{Plan, Quorum, format};
use ottla_raft::state::ids::Endpoint;
use ottla_sim::{Crash, Node, Random, Sim};
use ottla_wire::ids::BrokerId;
use ottla_wire::{Cursor, ErrorCode};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

const DIR: &str = "/data";
/// Time in which all clients must be done once nothing goes wrong any more.
const PATIENCE: Duration = Duration::from_secs(120);

struct Story {
    world: World,
    node: Node,
    random: Random,
    is_durable: bool,
    running: Arc<AtomicUsize>,
}

/// Runs a seed to its end; panics on the first thing that does not hold.
pub(crate) async fn run(sim: Sim) -> Totals {
    let mut random = sim.random("story");
    let node = sim.node("broker");
    let world = World { sim, checker: Arc::<Mutex<Checker>>::default(), calm: Arc::default() };
    let is_durable = random.coin();
    let mut story = Story { world, node, random, is_durable, running: Arc::default() };
    story.format();
    story.start();
    story.create_topics().await;
    story.start_clients();
    for _ in 0..2 + story.random.below(4) {
        let time = Duration::from_millis(story.random.below(6_000));
        story.world.sim.sleep(time).await;
        story.disturb().await;
    }
    story.world.calm.store(true, Ordering::Relaxed);
    story.finish().await
}

impl Story {
    fn format(&self) {
        let endpoint = Endpoint { listener: "CONTROLLER".to_owned(), host: "localhost".to_owned(), port: 9093 };
        let plan = Plan {
            cluster_id: "AAAAAAAAAAAAAAAAAAAAAQ".to_owned(),
            node_id: BrokerId(1),
            log_dirs: vec![PathBuf::from(DIR)],
            metadata_dir: PathBuf::from(DIR),
            controller: true,
            release: None,
            features: BTreeMap::new(),
            quorum: Quorum::Standalone(vec![endpoint]),
            ignore_formatted: true,
            records: Vec::new(),
        };
        let host = self.node.host();
        format(&*host.disk, &*host.chance, host.clock.wall(), &plan).unwrap();
    }

    fn config(&self) -> BrokerConfig {
        let pairs = [
            ("process.roles", "broker,controller"),
            ("node.id", "1"),
            ("listeners", "PLAINTEXT://:9092,CONTROLLER://:9093"),
            ("controller.listener.names", "CONTROLLER"),
            ("controller.quorum.bootstrap.servers", "localhost:9093"),
            ("log.dirs", DIR),
            ("ottla.http.listener", ""),
            ("ottla.durable.acks", if self.is_durable { "true" } else { "false" }),
            ("offsets.topic.num.partitions", "1"),
            ("offsets.topic.replication.factor", "1"),
            ("transaction.state.log.num.partitions", "2"),
            ("transaction.state.log.replication.factor", "1"),
            ("transaction.state.log.min.isr", "1"),
            ("transaction.abort.timed.out.transaction.cleanup.interval.ms", "500"),
        ];
        let texts = pairs.map(|(name, value)| (name.to_owned(), value.to_owned()));
        BrokerConfig::parse(&BTreeMap::from(texts)).unwrap()
    }

    fn start(&self) {
        let (host, config) = (self.node.host(), self.config());
        self.node.spawn("broker", async move {
            let _broker = Broker::start(host, config).await.unwrap();
            std::future::pending::<()>().await;
        });
    }

    async fn create_topics(&self) {
        let mut link = Link::new(&self.world.sim, "admin", &self.world.calm);
        let topic = |name: &'static str| CreatableTopic {
            name: name.into(),
            num_partitions: PARTITIONS,
            replication_factor: 1,
            ..CreatableTopic::default()
        };
        let topics = vec![topic(ORDERS), topic(COPIES), topic(SOURCE)];
        let request = CreateTopicsRequest { topics, ..CreateTopicsRequest::default() };
        loop {
            let decode = |cursor: &mut Cursor<'_>, version| {
                let answer = CreateTopicsResponse::decode(cursor, version).unwrap();
                let done = [ErrorCode::NONE, ErrorCode::TOPIC_ALREADY_EXISTS];
                answer.topics.iter().all(|topic| done.contains(&ErrorCode::from_code(topic.error_code)))
            };
            let answer = link.call((ApiKey::CreateTopics, 5), |out, version| request.encode(out, version), decode);
            if answer.await == Some(true) {
                break;
            }
            link.pause(50).await;
        }
        find_coordinator(&mut link, 0, GROUP).await;
        find_coordinator(&mut link, 1, "writer-0").await;
    }

    fn start_clients(&mut self) {
        let count = 10 + self.random.below(20) as u32;
        for writer in 0..2 {
            self.run(write(self.world.clone(), writer, count));
        }
        for partition in 0..PARTITIONS {
            self.run(copy(self.world.clone(), partition, false));
            self.run(copy(self.world.clone(), partition, true));
            self.world.sim.spawn("reader", read(self.world.clone(), (ORDERS, partition)));
            self.world.sim.spawn("reader", read(self.world.clone(), (COPIES, partition)));
        }
    }

    fn run(&self, client: impl Future<Output = ()> + Send + 'static) {
        let running = Arc::clone(&self.running);
        running.fetch_add(1, Ordering::Relaxed);
        self.world.sim.spawn("client", async move {
            client.await;
            running.fetch_sub(1, Ordering::Relaxed);
        });
    }

    async fn disturb(&mut self) {
        match self.random.below(4) {
            0 => {
                let time = Duration::from_millis(100 + self.random.below(3_000));
                self.world.sim.meet("slow disk");
                self.node.disk().stall(Path::new(DIR), time);
            }
            1 => {
                let disk = self.node.disk();
                disk.crash_at(disk.operations() + self.random.below(60), self.crash_kind());
                self.world.sim.sleep(Duration::from_secs(1)).await;
                self.restart().await;
            }
            _ => self.restart().await,
        }
    }

    fn crash_kind(&self) -> Crash {
        if self.is_durable { Crash::Power } else { Crash::Process }
    }

    async fn restart(&mut self) {
        self.node.crash(self.crash_kind());
        let time = Duration::from_millis(self.random.below(2_000));
        self.world.sim.sleep(time).await;
        self.node.restart();
        self.start();
    }

    /// Lets the clients end without further faults, and compares what there is with all that was told.
    async fn finish(self) -> Totals {
        let sim = &self.world.sim;
        let deadline = sim.now() + PATIENCE;
        while self.running.load(Ordering::Relaxed) > 0 {
            assert!(sim.now() < deadline, "the clients did not come to an end");
            sim.sleep(Duration::from_millis(200)).await;
        }
        let mut link = Link::new(sim, "checker", &self.world.calm);
        let mut partitions = BTreeMap::new();
        for place in [ORDERS, COPIES].into_iter().flat_map(|topic| (0..PARTITIONS).map(move |index| (topic, index))) {
            let (mut records, mut next) = (Vec::new(), 0);
            loop {
                assert!(sim.now() < deadline, "{place:?}: a transaction hangs at {next}");
                let Some(shown) = fetch(&mut link, place, next).await else { continue };
                records.extend(shown.records);
                next = shown.next;
                if next == shown.watermark && shown.last_stable == shown.watermark {
                    break;
                }
            }
            partitions.insert(place, records);
        }
        for partition in 0..PARTITIONS {
            let copied: Vec<i64> =
                partitions[&(COPIES, partition)].iter().map(|(_, value)| value.number.into()).collect();
            let expected: Vec<i64> = (0..SOURCE_RECORDS).collect();
            assert_eq!(copied, expected, "each record of the source is copied once");
            assert_eq!(committed_offset(&mut link, partition).await, SOURCE_RECORDS);
        }
        let mut checker = self.world.checker.lock();
        checker.check(&partitions);
        Totals { acknowledgements: checker.committed, failures: checker.aborted }
    }
}

/// Has the broker make the internal topic of a group's or a transaction's coordinator.
async fn find_coordinator(link: &mut Link, key_type: i8, key: &'static str) {
    let request = FindCoordinatorRequest { key: key.into(), key_type, ..FindCoordinatorRequest::default() };
    let decode =
        |cursor: &mut Cursor<'_>, version| FindCoordinatorResponse::decode(cursor, version).unwrap().error_code;
    while link.call((ApiKey::FindCoordinator, 3), |out, version| request.encode(out, version), decode).await != Some(0)
    {
        link.pause(50).await;
    }
}

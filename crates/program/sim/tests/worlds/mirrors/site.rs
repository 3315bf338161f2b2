//! One of the two clusters, and the requests of its operator. Every topic has one partition on every node.

use super::batches::{self, Batches};
use ottla_broker::Broker;
use ottla_client::admin::{At, Configs, LogOffsets, Topic, TopicDescription};
use ottla_client::{Client, Event, RequestError, Route, Start, TopicPartition};
use ottla_messages::fetch::{FetchPartition, FetchRequest, FetchTopic};
use ottla_messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use ottla_metadata::BrokerConfig;
use ottla_metadata::mirror::{self, MirrorTopic};
use ottla_mirror::status::{self, Key, PartitionReport, PartitionState, SyncReport};
use ottla_objects::testing::MemoryStore;
use ottla_raft::format::{Plan, Quorum, format};
use ottla_sim::{Node, Sim};
use ottla_wire::ids::BrokerId;
use ottla_wire::{ApiVersion, ErrorCode, Records, Uuid};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

const DIR: &str = "/data";
pub(super) const SECOND: Duration = Duration::from_secs(1);
/// Time in which everything must be done once nothing goes wrong any more.
const PATIENCE: Duration = Duration::from_secs(90);

const SETTINGS: &str = "process.roles=broker,controller listeners=PLAINTEXT://:9092,CONTROLLER://:9093 \
    controller.listener.names=CONTROLLER log.dirs=/data ottla.http.listener= log.retention.check.interval.ms=2000 \
    log.index.size.max.bytes=4096 log.cleaner.backoff.ms=2000 offsets.topic.num.partitions=1 \
    transaction.state.log.num.partitions=1 share.coordinator.state.topic.num.partitions=1 auto.create.topics.enable=false \
    transaction.abort.timed.out.transaction.cleanup.interval.ms=1000 group.initial.rebalance.delay.ms=0";

/// A cluster. Its mirror has the name of the other one.
#[derive(Clone)]
pub(super) struct Site {
    pub(super) sim: Sim,
    pub(super) name: &'static str,
    pub(super) nodes: Vec<Node>,
    pub(super) admin: Client,
    recipe: Recipe,
}

/// How the nodes of a site are started.
#[derive(Clone)]
struct Recipe {
    id: String,
    further: &'static str,
    features: BTreeMap<String, i16>,
    store: Arc<MemoryStore>,
}

fn pairs(text: &str) -> impl Iterator<Item = (&str, &str)> {
    text.split_whitespace().map(|pair| pair.split_once('=').unwrap())
}

fn address(nodes: &[Node]) -> String {
    nodes.iter().map(|node| format!("{}:9092", node.name())).collect::<Vec<_>>().join(",")
}

impl Recipe {
    fn run(&self, nodes: &[Node], at: usize) {
        let host = nodes[at].host();
        let plan = Plan {
            cluster_id: self.id.clone(),
            node_id: BrokerId(at as i32 + 1),
            log_dirs: vec![PathBuf::from(DIR)],
            metadata_dir: PathBuf::from(DIR),
            controller: true,
            release: None,
            features: self.features.clone(),
            quorum: Quorum::Static,
            ignore_formatted: true,
            records: Vec::new(),
        };
        format(&*host.disk, &*host.chance, host.clock.wall(), &plan).unwrap();
        let voters: Vec<_> = nodes.iter().zip(1..).map(|(node, id)| format!("{id}@{}:9093", node.name())).collect();
        let own = format!("node.id={} advertised.listeners=PLAINTEXT://{}:9092", at + 1, nodes[at].name());
        let all = format!("{SETTINGS} {own} controller.quorum.voters={} {}", voters.join(","), self.further);
        let config =
            BrokerConfig::parse(&pairs(&all).map(|(name, value)| (name.into(), value.into())).collect()).unwrap();
        let store = self.store.clone();
        nodes[at].spawn("broker", async move {
            let broker = Broker::start_with_store(host, config, store).await.unwrap();
            panic!("a broker cannot go on: {}", broker.failed().await);
        });
    }
}

async fn connect(sim: &Sim, nodes: &[Node], from: &str) -> Client {
    loop {
        let config = Client::config().host(sim.node(from).host()).bootstrap(&address(nodes));
        let config = config.set("metadata.max.age.ms", 5_000).set("request.timeout.ms", 3_000);
        // The operator sees draining topics, as the tool does.
        let config = config.set("client.id", if from == "operator" { "ottla-migrate" } else { from });
        if let Ok(client) = config.set("default.api.timeout.ms", 6_000).connect().await {
            return client;
        }
        sim.sleep(SECOND / 5).await;
    }
}

impl Site {
    /// Formats and starts so many nodes, with `further` settings.
    pub(super) async fn start(sim: &Sim, name: &'static str, count: usize, further: &'static str) -> Site {
        Site::start_with(sim, name, count, further, BTreeMap::new()).await
    }

    /// Like [`Site::start`], with the levels of some features.
    pub(super) async fn start_with(
        sim: &Sim,
        name: &'static str,
        count: usize,
        further: &'static str,
        features: BTreeMap<String, i16>,
    ) -> Site {
        let nodes: Vec<_> = (1..=count).map(|number| sim.node(&format!("{name}{number}"))).collect();
        let recipe = Recipe { id: format!("{name:A<21}Q"), further, features, store: Arc::default() };
        (0..count).for_each(|at| recipe.run(&nodes, at));
        let admin = connect(sim, &nodes, "operator").await;
        Site { sim: sim.clone(), name, nodes, admin, recipe }
    }

    /// Returns a new client on a node, as soon as a broker serves it.
    pub(super) async fn client(&self, node: &str) -> Client {
        connect(&self.sim, &self.nodes, node).await
    }

    /// Starts a node again, and kills it first if it runs.
    pub(super) fn restart(&self, at: usize) {
        self.nodes[at].restart();
        self.recipe.run(&self.nodes, at);
    }

    /// Kills the only node, and starts it again after a change to the first segment of a topic.
    pub(super) fn restart_with(&self, topic: &str, change: impl FnOnce(&mut Vec<u8>)) {
        self.nodes[0].restart();
        self.change_segment(topic, change);
        self.recipe.run(&self.nodes, 0);
    }

    /// Changes the first segment of a topic on the first node.
    pub(super) fn change_segment(&self, topic: &str, change: impl FnOnce(&mut Vec<u8>)) {
        let disk = self.nodes[0].host().disk;
        let path = Path::new(DIR).join(format!("{topic}-0/00000000000000000000.log"));
        let mut bytes = disk.read(&path, 1 << 24).unwrap().unwrap();
        change(&mut bytes);
        let file = disk.open(&path, ottla_host::disk::Open::Write).unwrap();
        ottla_host::disk::write_all_at(&*file, &bytes, 0).unwrap();
        file.set_len(bytes.len() as u64).unwrap();
    }

    /// Replaces the only node by an empty one of another cluster.
    pub(super) fn replace(&self, id: &str) {
        self.nodes[0].restart();
        self.nodes[0].host().disk.remove_dir_all(Path::new(DIR)).unwrap();
        Recipe { id: id.to_owned(), ..self.recipe.clone() }.run(&self.nodes, 0);
    }

    /// Holds back everything between this site and the other, until the network is healed.
    pub(super) fn cut_from(&self, other: &Site) {
        for (one, other) in self.nodes.iter().flat_map(|one| other.nodes.iter().map(move |other| (one, other))) {
            self.sim.network().block(one, other);
            self.sim.network().block(other, one);
        }
    }

    /// Repeats an attempt until it has a result.
    pub(super) async fn until<T>(&self, what: &str, attempt: impl AsyncFn() -> Option<T>) -> T {
        let deadline = self.sim.now() + PATIENCE;
        loop {
            if let Some(result) = attempt().await {
                return result;
            }
            if self.sim.now() > deadline {
                panic!("it does not come true in {} that {what}: {:#?}", self.name, Box::pin(self.reports()).await);
            }
            self.sim.sleep(SECOND / 4).await;
        }
    }

    /// Creates a topic.
    pub(super) async fn create(&self, name: &str, settings: &str) {
        let topic = Topic::named(name).partitions(1).replicas(self.nodes.len() as i16);
        let topic = topic.set("min.insync.replicas", self.nodes.len().min(2));
        let topic = pairs(settings).fold(topic, |topic, (name, value)| topic.set(name, value));
        let exists = async || match self.admin.admin().create(topic.clone()).await {
            Err(error) if error.code() != Some(ErrorCode::TOPIC_ALREADY_EXISTS) => None,
            Ok(_) | Err(_) => self.describe(name).await,
        };
        self.until("the topic exists", exists).await;
    }

    /// Returns a topic whose partition has a leader.
    pub(super) async fn describe(&self, topic: &str) -> Option<TopicDescription> {
        self.admin.admin().describe(Topic::named(topic)).await.ok().filter(|topic| topic.partitions[0].leader.is_some())
    }

    /// Returns the index of the node that leads a topic.
    pub(super) async fn leader(&self, topic: &str) -> usize {
        self.until("the topic has a leader", async || self.describe(topic).await?.partitions[0].leader).await.0 as usize
            - 1
    }

    pub(super) async fn try_set(&self, of: Configs, settings: &str) -> Result<(), RequestError> {
        self.admin.admin().alter(pairs(settings).fold(of, |of, (name, value)| of.set(name, value))).await
    }

    pub(super) async fn set(&self, of: Configs, settings: &str) {
        self.until(settings, async || self.try_set(of.clone(), settings).await.ok()).await;
    }

    /// Creates the mirror of the other site, with `further` keys.
    pub(super) async fn link(&self, source: &Site, further: &str) {
        let keys =
            format!("bootstrap.servers={} source.cluster.id={} {further}", address(&source.nodes), source.recipe.id);
        let settings: Vec<_> = keys.split_whitespace().map(|pair| mirror::key(source.name, pair)).collect();
        self.set(Configs::all_brokers(), &settings.join(" ")).await;
    }

    /// Returns the settings that make a topic a mirror of the source's.
    pub(super) async fn settings_for(&self, source: &Site, topic: &str) -> String {
        let there = source.until("the topic is described", async || source.describe(topic).await).await;
        let settings = MirrorTopic::start(source.name, there.partitions[0].leader_epoch, Some(there.id));
        settings.iter().map(|(name, value)| format!("{name}={value} ")).collect()
    }

    pub(super) async fn set_state(&self, topic: &str, state: &str) {
        self.set(Configs::topic(topic), &format!("{}={state}", mirror::STATE)).await;
    }

    pub(super) async fn setting(&self, of: Configs, name: &str) -> Option<String> {
        self.admin.admin().describe(of).await.ok()?.into_iter().find(|setting| setting.name == name)?.value
    }

    pub(super) async fn is_stopped(&self, topic: &str) -> bool {
        self.setting(Configs::topic(topic), mirror::STATE).await.is_some_and(|state| state == "stopped")
    }

    /// Stops a mirror topic, and waits until it takes records.
    pub(super) async fn stop(&self, topic: &str) {
        self.set_state(topic, "stopping").await;
        self.until("the topic is stopped", async || self.is_stopped(topic).await.then_some(())).await;
    }

    pub(super) async fn recover(&self, topic: &str) {
        self.set(Configs::topic(topic), &format!("{}=true", mirror::RECOVER)).await;
    }

    /// Returns the newest report of each topic.
    pub(super) async fn reports(&self) -> BTreeMap<String, PartitionReport> {
        let table = batches::table(&self.fetch(status::TOPIC).await.unwrap_or_default());
        let report = |(key, value): (String, String)| match serde_json::from_str(&key) {
            Ok(Key::Partition { topic, .. }) => Some((topic, serde_json::from_str(&value).unwrap())),
            _ => None,
        };
        table.into_iter().filter_map(report).collect()
    }

    /// Returns the report of a whole round of the mirror of `source` that begins now, with `further` keys.
    pub(super) async fn round(&self, source: &Site, further: &str) -> SyncReport {
        let request = self.sim.wall().0;
        self.link(source, &format!("sync.request={request} {further}")).await;
        self.until("the round ends", async || {
            self.sync(source).await.filter(|it| it.request == request && it.failure.is_none())
        })
        .await
    }

    /// Returns the last report of the mirror of `source`.
    pub(super) async fn sync(&self, source: &Site) -> Option<SyncReport> {
        let key = serde_json::to_string(&Key::Sync { mirror: source.name.to_owned() }).unwrap();
        serde_json::from_str(batches::table(&self.fetch(status::TOPIC).await?).get(&key)?).ok()
    }

    /// Waits for a report that fits.
    pub(super) async fn report(&self, topic: &str, fits: impl Fn(&PartitionReport) -> bool) -> PartitionReport {
        self.until("there is such a report", async || self.reports().await.remove(topic).filter(&fits)).await
    }

    /// Waits until the topic has failed for a cause with these words.
    pub(super) async fn failure(&self, topic: &str, words: &str) -> PartitionReport {
        let has_words = |report: &PartitionReport| report.trouble.as_ref().is_some_and(|one| one.cause.contains(words));
        self.report(topic, |report| report.state == PartitionState::Failed && has_words(report)).await
    }

    async fn find(&self, wanted: LogOffsets) -> Option<i64> {
        Some(self.admin.admin().describe(wanted).await.ok()?.into_iter().next()?.1.ok()??.offset)
    }

    pub(super) async fn offset(&self, topic: &str, at: At) -> Option<i64> {
        self.find(LogOffsets::of([TopicPartition::new(topic, 0)], at)).await
    }

    /// Returns the high watermark if no transaction is open.
    pub(super) async fn stable_end(&self, topic: &str) -> Option<i64> {
        let stable = self.find(LogOffsets::of([TopicPartition::new(topic, 0)], At::Latest).committed()).await?;
        self.offset(topic, At::Latest).await.filter(|end| *end == stable)
    }

    /// Returns the committed batches, or None while the leader changes.
    pub(super) async fn fetch(&self, topic: &str) -> Option<Batches> {
        let mut next = self.offset(topic, At::Earliest).await?;
        let end = self.offset(topic, At::Latest).await?;
        let mut all = Batches::new();
        while next < end {
            let partitions =
                vec![FetchPartition { fetch_offset: next, partition_max_bytes: 1 << 20, ..FetchPartition::default() }];
            let topics = vec![FetchTopic { topic: topic.into(), topic_id: Uuid::ZERO, partitions }];
            let request = FetchRequest { topics, ..FetchRequest::default() };
            let connection = self.admin.open(&Route::Leader(topic.to_owned(), 0)).await.ok()?;
            let reply = connection.call(&request, Some(ApiVersion(12)), self.sim.now() + 3 * SECOND).await.ok()?;
            next = batches::add(&mut all, reply.body().unwrap().responses[0].partitions[0].records?.bytes())?;
        }
        Some(all)
    }

    pub(super) async fn batches(&self, topic: &str) -> Batches {
        self.until("the topic can be read", async || self.fetch(topic).await).await
    }

    /// Returns the batches on the disk of a node.
    pub(super) fn stored(&self, at: usize, topic: &str) -> Batches {
        let (disk, folder) = (self.nodes[at].host().disk, Path::new(DIR).join(format!("{topic}-0")));
        let mut all = Batches::new();
        for entry in disk.list(&folder).unwrap_or_default().iter().filter(|entry| entry.name.ends_with(".log")) {
            batches::add(&mut all, &disk.read(&folder.join(&entry.name), 1 << 24).unwrap().unwrap_or_default());
        }
        all
    }

    /// Returns the values that a read-committed consumer gets, by offset. It fails if it is reset.
    pub(super) async fn read(&self, topic: &str) -> BTreeMap<i64, String> {
        let end = self.until("no transaction is open", async || self.stable_end(topic).await).await;
        let place = TopicPartition::new(topic, 0);
        let reader = self.admin.reader().set("isolation.level", "read_committed").set("auto.offset.reset", "none");
        let mut reader = reader.start().await.unwrap();
        reader.assign(&[place.clone()].into_iter().collect(), Start::Earliest);
        let deadline = self.sim.now() + PATIENCE;
        let mut values = BTreeMap::new();
        while reader.position(&place).is_none_or(|position| position.offset < end) {
            assert!(self.sim.now() < deadline, "{place} cannot be read from {:?} to {end}", reader.position(&place));
            if let Some(Event::Records(held)) = reader.next_event_within(SECOND / 2).await.unwrap() {
                let text = |value: Option<&[u8]>| String::from_utf8_lossy(value.unwrap_or(b"-")).into_owned();
                values.extend(held.records().map(|record| (record.offset, text(record.value))));
                held.done();
            }
        }
        values
    }

    /// Sends one batch once, with acks=all. Returns its offset.
    pub(super) async fn send(&self, topic: &str, words: &str, producer: Option<(i64, i32)>) -> Result<i64, ErrorCode> {
        let batch = batches::build(words, self.sim.wall().0, producer);
        let topic_id = self.describe(topic).await.ok_or(ErrorCode::LEADER_NOT_AVAILABLE)?.id;
        let partition_data = vec![PartitionProduceData { index: 0, records: Some(Records::Bytes(&batch)) }];
        let topic_data = vec![TopicProduceData { name: topic.into(), topic_id, partition_data }];
        let request = ProduceRequest { transactional_id: None, acks: -1, timeout_ms: 2_000, topic_data };
        let reply = self.admin.call(&Route::Leader(topic.to_owned(), 0), &request).await;
        let reply = reply.map_err(|_| ErrorCode::NETWORK_EXCEPTION)?;
        let result = &reply.body().unwrap().responses[0].partition_responses[0];
        if result.error_code == 0 { Ok(result.base_offset) } else { Err(ErrorCode::from_code(result.error_code)) }
    }

    /// Writes a batch for each part between commas.
    pub(super) async fn write(&self, topic: &str, batches: &str) {
        for words in batches.split(", ") {
            self.until("the batch is written", async || self.send(topic, words, None).await.ok()).await;
        }
    }
}

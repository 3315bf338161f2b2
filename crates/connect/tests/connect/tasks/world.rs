//! A broker, a directory and a runner.

use super::connectors::{Counter, REGISTERED, Table};
use ottla_client::{Client, Event, NewRecord, Producer, Start, Topic, TopicPartition};
use ottla_connect::catalogue::Catalogue;
use ottla_connect::task::{
    ExactlyOnce, Handle, OffsetRecord, OffsetStore, Reports, Runner, Setup, State, Target, TaskStart,
};
use ottla_connect::{Done, Properties, host, sleep};
use ottla_host::BoxFuture;
use ottla_testing::Broker;
use parking_lot::Mutex;
use serde_json::Value as Json;
use std::io::Write;
use std::ops::Range;
use std::sync::Arc;
use std::time::{Duration, Instant};

const WORKER: &str = "key.converter=String value.converter=String task.shutdown.graceful.timeout.ms=60000 \
    offset.flush.interval.ms=100 consumer.heartbeat.interval.ms=100 config.providers=dir \
    config.providers.dir.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider";

pub(super) struct World {
    pub(super) broker: Broker,
    pub(super) topics: Arc<Topics>,
    pub(super) runner: Runner,
    pub(super) directory: tempfile::TempDir,
}

/// Reads and writes topics. It is also the store of offsets.
pub(super) struct Topics {
    pub(super) client: Client,
    producer: Producer,
}

pub(super) struct Seen {
    key: String,
    pub(super) value: String,
    pub(super) headers: Properties,
}

#[derive(Default)]
pub(super) struct News {
    pub(super) states: Mutex<Vec<State>>,
    pub(super) tasks: Mutex<Vec<Properties>>,
    pub(super) waits: Mutex<String>,
}

impl World {
    pub(super) async fn start() -> World {
        World::with("", &[]).await
    }

    /// Starts with further settings of the worker, and with directories of this crate as `plugin.path`.
    pub(super) async fn with(settings: &str, plugins: &[&str]) -> World {
        let broker = Broker::with(&[("group.initial.rebalance.delay.ms", "0")]).await;
        let client = Client::connect(broker.address()).await.unwrap();
        let topics = Arc::new(Topics { producer: client.producer().start().await.unwrap(), client });
        topics.create("offsets", 1).await;
        let mut catalogue = Catalogue::default();
        catalogue.add_files();
        catalogue.add_source::<Counter>();
        catalogue.add_sink::<Table>();
        catalogue.add_converter(&REGISTERED);
        catalogue.discover(&host(), &plugins.iter().map(ToString::to_string).collect::<Vec<_>>()).await;
        let worker = pairs(&format!("{WORKER} bootstrap.servers={} {settings}", broker.address()));
        let setup =
            Setup { host: host(), catalogue, worker, group: "workers".into(), exactly_once: ExactlyOnce::IfAllowed };
        World { broker, topics, runner: Runner::new(setup).unwrap(), directory: tempfile::tempdir().unwrap() }
    }

    /// Reads `Class name=value …`, in which `DIR` is the directory. The class is also the default name.
    pub(super) fn config(&self, text: &str) -> Properties {
        let class = text.split(' ').next().unwrap();
        let text = text.replace("DIR", self.directory.path().to_str().unwrap());
        pairs(&format!("name={class} errors.restart.backoff.ms=10 connector.class={text}"))
    }

    pub(super) fn run(&self, config: &str) -> (Handle, Arc<News>) {
        self.run_task(0, self.config(config))
    }

    pub(super) fn run_task(&self, id: u32, task: Properties) -> (Handle, Arc<News>) {
        let news = Arc::new(News::default());
        let (connector, reports, offsets) = (task.clone(), news.clone(), self.topics.clone());
        (self.runner.start_task(TaskStart { id, connector, task, target: Target::Started, reports, offsets }), news)
    }

    pub(super) fn append(&self, file: &str, text: &str) {
        let file = std::fs::File::options().append(true).create(true).open(self.directory.path().join(file));
        file.unwrap().write_all(text.as_bytes()).unwrap();
    }

    /// Returns the lines of a file once it has at least `count`.
    pub(super) async fn lines(&self, file: &str, count: usize) -> Vec<String> {
        let read = || std::fs::read_to_string(self.directory.path().join(file)).unwrap_or_default();
        until(file, async || read().matches('\n').count() >= count).await;
        read().lines().map(String::from).collect()
    }
}

impl Topics {
    pub(super) async fn create(&self, topic: &str, partitions: i32) {
        self.client.admin().create(Topic::named(topic).partitions(partitions)).await.unwrap();
    }

    pub(super) async fn send(&self, topic: &str, partition: i32, values: &str) {
        for value in values.split(' ') {
            drop(self.producer.enqueue(NewRecord::to(topic).partition(partition).value(value)).await.unwrap());
        }
        self.producer.flush().await.unwrap();
    }

    /// Returns all committed records of partition 0 once there are at least `count`.
    pub(super) async fn records(&self, topic: &str, count: usize) -> Vec<Seen> {
        let (place, mut seen, began) = (TopicPartition::new(topic, 0), Vec::new(), Instant::now());
        let reader = self.client.reader().set("isolation.level", "read_committed").set("fetch.max.wait.ms", 20);
        let mut reader = reader.start().await.unwrap();
        reader.assign(&[place.clone()].into(), Start::Earliest);
        let text = |bytes: Option<&[u8]>| String::from_utf8_lossy(bytes.unwrap_or_default()).into_owned();
        while seen.len() < count || reader.lag(&place) != Some(0) {
            assert!(began.elapsed() < PATIENCE, "{topic} has {} of {count} records", seen.len());
            let Some(Event::Records(held)) = reader.next_event_within(PAUSE).await.unwrap() else { continue };
            for record in held.records() {
                let headers = record.headers.iter().map(|it| (text(Some(it.key)), text(it.value))).collect();
                seen.push(Seen { key: text(record.key), value: text(record.value), headers });
            }
            held.done();
        }
        seen
    }

    pub(super) async fn values(&self, topic: &str, count: usize) -> Vec<String> {
        self.records(topic, count).await.into_iter().map(|seen| seen.value).collect()
    }
}

impl OffsetStore for Topics {
    fn fence(&self) -> BoxFuture<'_, Done> {
        Box::pin(async { Ok(()) })
    }

    fn read<'a>(&'a self, partitions: &'a [Json]) -> BoxFuture<'a, Done<Vec<Option<Json>>>> {
        Box::pin(async {
            let stored: Properties =
                self.records("offsets", 0).await.into_iter().map(|it| (it.key, it.value)).collect();
            Ok(partitions
                .iter()
                .map(|partition| stored.get(&partition.to_string()).map(|it| it.parse().unwrap()))
                .collect())
        })
    }

    fn topic(&self) -> &str {
        "offsets"
    }

    fn records(&self, partition: &Json, cursor: &Json) -> Vec<OffsetRecord> {
        vec![OffsetRecord { key: partition.to_string().into(), value: Some(cursor.to_string().into()) }]
    }

    fn write<'a>(&'a self, cursors: &'a [(Json, Json)]) -> BoxFuture<'a, Done> {
        Box::pin(async move {
            for (partition, cursor) in cursors {
                self.producer
                    .send(NewRecord::to("offsets").key(partition.to_string()).value(cursor.to_string()))
                    .await?;
            }
            Ok(())
        })
    }
}

impl Reports for News {
    fn state(&self, state: State) {
        self.states.lock().push(state);
    }

    fn waits(&self, reasons: Option<String>) {
        *self.waits.lock() = reasons.unwrap_or_default();
    }

    fn topic(&self, _: &str) {}

    fn tasks(&self, configs: Vec<Properties>) {
        *self.tasks.lock() = configs;
    }
}

impl News {
    pub(super) async fn reaches(&self, state: State) {
        until(&format!("{state:?}"), async || self.states.lock().last() == Some(&state)).await;
    }

    /// Waits for the first FAILED, and checks that its trace has this text.
    pub(super) async fn fails_with(&self, text: &str) {
        let failed = || self.states.lock().iter().find(|state| matches!(state, State::Failed(_))).cloned();
        until(text, async || failed().is_some()).await;
        assert!(matches!(failed(), Some(State::Failed(trace)) if trace.contains(text)), "{:?}", failed());
    }
}

const PATIENCE: Duration = Duration::from_secs(90);
const PAUSE: Duration = Duration::from_millis(20);

pub(super) async fn until(what: &str, is_reached: impl AsyncFn() -> bool) {
    let began = Instant::now();
    while !is_reached().await {
        assert!(began.elapsed() < PATIENCE, "waited in vain for {what}");
        sleep(PAUSE).await;
    }
}

pub(super) fn numbers(range: Range<u32>) -> Vec<String> {
    range.map(|number| number.to_string()).collect()
}

fn pairs(text: &str) -> Properties {
    text.split_whitespace()
        .map(|pair| pair.split_once('=').unwrap())
        .map(|(name, value)| (name.into(), value.into()))
        .collect()
}

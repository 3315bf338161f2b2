//! Logs are truncated, grow again and are created again, while their readers are away. Each reader then equals its topic, or
//! has reported the loss.

use super::backups::vault::Vault;
use super::scene::{SINGLE, Scene, Stage, TOPIC};
use super::site::{SECOND, Site};
use ottla_client::admin::Topic;
use ottla_client::{Consumer, Event, Start, Table};
use ottla_connect::{Mode, RunningWorker, Worker};
use ottla_net::http::{self, HttpEndpoint};
use ottla_registry::{Registry, RegistryConfig};
use std::collections::BTreeMap;

const SCHEMAS: &str = "_schemas";
const OFFSETS: &str = "offsets";
const REGISTRY: &str = "listeners=http://readers:8081 kafkastore.bootstrap.servers=east1:9092";
const WORKER: &str = "bootstrap.servers=east1:9092 group.id=workers listeners=http://readers:8083 \
    key.converter=org.apache.kafka.connect.storage.StringConverter \
    value.converter=org.apache.kafka.connect.storage.StringConverter \
    config.storage.topic=configs config.storage.replication.factor=1 \
    offset.storage.topic=offsets offset.storage.replication.factor=1 offset.storage.partitions=1 \
    status.storage.topic=statuses status.storage.replication.factor=1 status.storage.partitions=1";

fn settings(text: &str) -> BTreeMap<String, String> {
    let pairs = text.split_whitespace().map(|pair| pair.split_once('=').unwrap());
    pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

/// The readers that cannot follow a loss, and have to report it.
struct Services {
    site: Site,
    registry: Registry,
    worker: RunningWorker,
}

impl Services {
    async fn start(site: &Site) -> Services {
        let host = site.sim.node("readers").host();
        let config = RegistryConfig::parse(&settings(REGISTRY)).unwrap();
        let registry = Box::pin(Registry::start(host.clone(), &config)).await.unwrap();
        let worker = Box::pin(Worker::new().start(host, Mode::Distributed, settings(WORKER))).await.unwrap();
        let services = Services { site: site.clone(), registry, worker };
        let is_registered = async || services.register("string").await.contains("\"id\"").then_some(());
        site.until("a schema is registered", is_registered).await;
        site.write(OFFSETS, "a, b, c").await;
        site.sim.sleep(SECOND).await;
        services
    }

    /// Returns the body of the registry's response.
    async fn register(&self, name: &str) -> String {
        let body = serde_json::json!({ "schema": format!("\"{name}\"") }).to_string();
        let request = http::request("POST".parse().unwrap(), &format!("/subjects/{name}/versions"), body).unwrap();
        let endpoint = HttpEndpoint::new(self.registry.url(), &|_: &str| None).unwrap();
        let response = endpoint.call(&self.site.sim.node("readers").host(), request, 60 * SECOND).await.unwrap();
        String::from_utf8_lossy(response.body()).into_owned()
    }

    /// Stops both, and returns the registry's response to a write and the reason for which the worker has ended.
    async fn reports(self) -> [String; 2] {
        let refusal = self.register("int").await;
        self.registry.stop().await;
        let ended = self.worker.stop().await.err().map(|error| error.to_string());
        self.site.sim.sleep(SECOND).await;
        [refusal, ended.unwrap_or_default()]
    }
}

/// Holds back everything between the east and its readers, until [`reconnect`].
fn disconnect(scene: &Scene) {
    scene.west.cut_from(&scene.east);
    scene.sim.network().block(&scene.sim.node("readers"), &scene.east.nodes[0]);
}

async fn reconnect(scene: &Scene) {
    scene.sim.network().heal();
    scene.sleep(30).await;
}

/// Each log loses all but its first batch, and grows beyond its former end.
async fn truncate_and_regrow(east: &Site) {
    let first = |topic| east.stored(0, topic)[&0].len();
    east.restart_with(TOPIC, |bytes| bytes.truncate(first(TOPIC)));
    for topic in [SCHEMAS, OFFSETS] {
        east.change_segment(topic, |bytes| bytes.truncate(first(topic)));
    }
    for topic in [TOPIC, SCHEMAS, OFFSETS] {
        east.write(topic, "x, y, z").await;
    }
}

async fn create_again(east: &Site) {
    for topic in [TOPIC, SCHEMAS, OFFSETS] {
        east.admin.admin().delete(Topic::named(topic)).await.unwrap();
        east.create(topic, "cleanup.policy=compact").await;
        east.write(topic, "n").await;
    }
}

async fn keys(table: &Table) -> String {
    table.catch_up().await.unwrap();
    table.rows::<String, String>().unwrap().into_iter().map(|(key, _)| key).collect()
}

/// Returns what a consumer gets until it is idle.
async fn news(consumer: &mut Consumer) -> String {
    let mut words = Vec::new();
    while let Some(event) = consumer.next_event_within(5 * SECOND).await.unwrap() {
        let losses = consumer.take_losses().into_iter();
        words.extend(losses.map(|loss| format!("{:?}:{}>{}", loss.kind, loss.consumed_to, loss.reset_to)));
        if let Event::Records(held) = event {
            words.extend(held.records().map(|record| record.value::<String>().unwrap()));
            held.done();
        }
    }
    words.join(" ")
}

#[test]
fn every_reader_equals_its_topic_or_reports_the_loss() {
    SINGLE.play(async |scene| {
        let (east, vault) = (&scene.east, Vault::new(&scene.sim));
        scene.copy("a, b, c").await;
        let client = east.client("readers").await;
        let table = client.table(TOPIC).await.unwrap();
        let mut consumer = client.reader().topics([TOPIC]).start_at(Start::Earliest).start().await.unwrap();
        assert_eq!(news(&mut consumer).await, "a b c");
        let services = Services::start(east).await;
        vault.point(east).await;

        disconnect(scene);
        truncate_and_regrow(east).await;
        reconnect(scene).await;
        let (rows, reports) = (keys(&table).await, services.reports().await);
        let is_named = reports.iter().all(|report| report.contains("was truncated from offset"));
        assert!(rows == "axyz" && is_named, "{rows} {reports:?}");
        assert_eq!(news(&mut consumer).await, "Truncated:3>1 x y z");
        assert!(vault.point(east).await.incidents[0].sentence.contains("has lost records of"));
        scene.west.failure(TOPIC, "offsets 1 to 2").await;

        let services = Services::start(east).await;
        disconnect(scene);
        create_again(east).await;
        reconnect(scene).await;
        assert_eq!(keys(&table).await, "n");
        for report in services.reports().await {
            assert!(report.contains("was deleted and created again"), "{report}");
        }
        assert_eq!(news(&mut consumer).await, "Recreated:4>0 n");
        assert!(vault.point(east).await.deleted.iter().any(|topic| topic.name == TOPIC));
        scene.west.failure(TOPIC, "created again").await;
    });
}

#[test]
fn worker_that_starts_during_a_switch_waits_for_its_end() {
    Stage { topic: "cleanup.policy=compact", ..SINGLE }.play(async |scene| {
        scene.start().await;
        scene.west.set_state(TOPIC, "draining").await;
        let text = WORKER.replace("east1", "west1").replace("topic=configs", "topic=t");
        let host = scene.sim.node("readers").host();
        let worker = Box::pin(Worker::new().start(host.clone(), Mode::Distributed, settings(&text))).await.unwrap();
        assert!(host.within(100 * SECOND, worker.ended()).await.is_none(), "the worker has ended");
        scene.west.stop(TOPIC).await;
        scene.sleep(20).await;
        let request = http::request("GET".parse().unwrap(), "/health", "").unwrap();
        let endpoint = HttpEndpoint::new(&worker.urls()[0], &|_: &str| None).unwrap();
        assert!(endpoint.call(&host, request, 60 * SECOND).await.unwrap().status().is_success());
        worker.stop().await.unwrap();
    });
}

#[test]
fn topic_that_is_gone_for_a_while_is_reported_when_it_comes_back() {
    SINGLE.play(async |scene| {
        let east = &scene.east;
        scene.copy("a, b, c").await;
        let client = east.client("readers").await;
        let table = client.table(TOPIC).await.unwrap();
        let mut consumer = client.reader().topics([TOPIC]).start_at(Start::Earliest).start().await.unwrap();
        assert_eq!((keys(&table).await, news(&mut consumer).await), ("abc".to_owned(), "a b c".to_owned()));
        east.admin.admin().delete(Topic::named(TOPIC)).await.unwrap();
        scene.sleep(30).await;
        east.create(TOPIC, "cleanup.policy=compact").await;
        east.write(TOPIC, "n").await;
        scene.sleep(30).await;
        assert_eq!((keys(&table).await, news(&mut consumer).await), ("n".to_owned(), "Recreated:3>0 n".to_owned()));
    });
}

#[test]
fn registry_reports_its_topic_as_lost_before_and_after_it_is_created_again() {
    SINGLE.play(async |scene| {
        let east = &scene.east;
        let services = Services::start(east).await;
        assert_eq!(services.registry.lost_schemas(), None);
        east.admin.admin().delete(Topic::named(SCHEMAS)).await.unwrap();
        scene.sleep(30).await;
        assert!(services.registry.lost_schemas().is_some_and(|reason| reason.contains("was deleted")));
        east.create(SCHEMAS, "cleanup.policy=compact").await;
        east.write(SCHEMAS, "n").await;
        scene.sleep(30).await;
        assert!(services.registry.lost_schemas().is_some_and(|reason| reason.contains("created again")));
        services.reports().await;
    });
}

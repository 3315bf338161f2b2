//! Whole workers with a connector of their own, driven through their REST interface.

use ottla_client::{Client, Start};
use ottla_connect::{
    About, Done, Mode, OldName, Properties, Reader, Record, Room, RunningWorker, Source, Worker, sleep,
};
use ottla_host::real::host_of_caller;
use ottla_host::setting::{Kind, Setting};
use ottla_host::{Host, properties, settings};
use ottla_net::http::{self, HttpEndpoint, Request, Response};
use ottla_net::tls::Authority;
use ottla_testing::Broker;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};
use std::time::Duration;

const PATIENCE: Duration = Duration::from_secs(120);
const STREAMS: usize = 4;
const WORKER: &str = "group.id=workers
    listeners=http://127.0.0.1:0
    heartbeat.interval.ms=100
    key.converter=org.apache.kafka.connect.storage.StringConverter
    value.converter=org.apache.kafka.connect.storage.StringConverter
    config.storage.topic=configs
    offset.storage.topic=offsets
    status.storage.topic=statuses
    offset.storage.partitions=2
    status.storage.partitions=1
    config.storage.replication.factor=1
    offset.storage.replication.factor=1
    status.storage.replication.factor=1";

settings! { struct Numbers {
    end: u64 = Setting::new("end", Kind::Long, "1000000").doc("Number before which each stream ends."),
} }

#[derive(Serialize, Deserialize)]
struct Stream {
    stream: usize,
}

#[derive(Serialize, Deserialize, Default)]
struct Next {
    next: u64,
}

struct Counting {
    stream: usize,
    end: u64,
}

impl Source for Numbers {
    const ABOUT: About = About { name: "Numbers", java: &[], version: "1" };
    const OLD_NAMES: &'static [OldName] = &[OldName::of_filter("ends", "end")];
    type Settings = Numbers;
    type Partition = Stream;
    type Cursor = Next;
    type Reader = Counting;

    async fn open(settings: Numbers) -> Done<Self> {
        Ok(settings)
    }

    async fn partitions(&self) -> Done<Vec<Stream>> {
        Ok((0..STREAMS).map(|stream| Stream { stream }).collect())
    }

    async fn read(&self, partition: &Stream, _: &Next) -> Done<Counting> {
        Ok(Counting { stream: partition.stream, end: self.end })
    }
}

impl Reader for Counting {
    type Cursor = Next;

    async fn poll(&mut self, cursor: &mut Next, room: &mut Room) -> Done {
        sleep(Duration::from_millis(20)).await;
        if cursor.next < self.end {
            room.push(Record::new("numbers", format!("{} {}", self.stream, cursor.next)));
            cursor.next += 1;
        }
        Ok(())
    }
}

pub(crate) fn host() -> Host {
    host_of_caller().unwrap()
}

pub(crate) struct Node {
    pub(crate) worker: RunningWorker,
    settings: Properties,
}

impl Node {
    pub(crate) async fn start(broker: &Broker, more: &[(&str, &str)]) -> Node {
        Node::start_on(host(), broker, more).await
    }

    pub(crate) async fn start_on(host: Host, broker: &Broker, more: &[(&str, &str)]) -> Node {
        let mut settings = properties::parse(&format!("{WORKER}\nbootstrap.servers={}", broker.address())).unwrap();
        settings.extend(more.iter().map(|(name, value)| (name.to_string(), value.to_string())));
        let worker = Worker::new().source::<Numbers>().start(host, Mode::Distributed, settings.clone()).await.unwrap();
        let node = Node { worker, settings };
        node.call("GET /connectors", Json::Null).await;
        node
    }

    pub(crate) async fn send(&self, listener: usize, request: Request) -> Response {
        let find = |name: &str| self.settings.get(&format!("listeners.https.{name}")).cloned();
        HttpEndpoint::new(&self.worker.urls()[listener], &find).unwrap().call(&host(), request, PATIENCE).await.unwrap()
    }

    pub(crate) async fn call(&self, line: &str, body: Json) {
        let response = self.send(0, request(line, &body)).await;
        assert!(response.status().is_success(), "{line}: {response:?}");
    }

    /// Returns the first response to GET for which `holds` is true.
    pub(crate) async fn until(&self, path: &str, holds: impl Fn(&Json) -> bool) -> Json {
        let (host, mut found) = (host(), Json::Null);
        let deadline = host.clock.monotonic() + PATIENCE;
        while host.clock.monotonic() < deadline {
            found = serde_json::from_slice(self.send(0, request(&format!("GET {path}"), &Json::Null)).await.body())
                .unwrap();
            if holds(&found) {
                return found;
            }
            host.sleep(Duration::from_millis(20)).await;
        }
        panic!("{path} stays {found}");
    }

    /// Waits until the tasks of the connector have these states, in the order of the alphabet.
    pub(crate) async fn until_tasks(&self, wanted: &[&str]) {
        let holds = |status: &Json| {
            let mut states: Vec<_> = items(&status["tasks"]).filter_map(|task| task["state"].as_str()).collect();
            states.sort_unstable();
            states == wanted
        };
        self.until("/connectors/n/status", holds).await;
    }

    /// Waits until all streams have committed this many numbers, and returns the highest count.
    async fn until_committed(&self, count: u64) -> u64 {
        let counts = |body: &Json| -> Vec<u64> {
            items(&body["offsets"]).filter_map(|one| one["offset"]["next"].as_u64()).collect()
        };
        let holds = |body: &Json| counts(body).iter().filter(|next| **next >= count).count() == STREAMS;
        counts(&self.until("/connectors/n/offsets", holds).await).into_iter().max().unwrap()
    }
}

fn items(list: &Json) -> impl Iterator<Item = &Json> {
    list.as_array().into_iter().flatten()
}

pub(crate) fn request(line: &str, body: &Json) -> Request {
    let (method, path) = line.split_once(' ').unwrap();
    http::request(method.parse().unwrap(), path, body.to_string()).unwrap()
}

/// Checks that each stream has its first `count` numbers once and in order.
async fn assert_numbers(broker: &Broker, count: u64) {
    let client = Client::connect(broker.address()).await.unwrap();
    let reader = client.reader().topics(["numbers"]).start_at(Start::Earliest).set("isolation.level", "read_committed");
    let (mut reader, mut expected) = (reader.start().await.unwrap(), [0; STREAMS]);
    while expected.iter().any(|next| *next < count) {
        let record = host().within(PATIENCE, reader.next()).await.unwrap().unwrap().unwrap();
        let (stream, number) = record.value::<&str>().unwrap().split_once(' ').unwrap();
        let next = &mut expected[stream.parse::<usize>().unwrap()];
        assert_eq!(number, next.to_string(), "stream {stream}");
        *next += 1;
    }
}

#[tokio::test]
async fn each_record_arrives_once_while_partitions_change_tasks_and_workers() {
    let broker = Broker::start().await;
    let (leader, follower, mut count) = (Node::start(&broker, &[]).await, Node::start(&broker, &[]).await, 0);
    for tasks in [3, 1, 4] {
        follower.call("PUT /connectors/n/config", json!({"connector.class": "Numbers", "tasks.max": tasks})).await;
        follower.until_tasks(&vec!["RUNNING"; tasks]).await;
        count = follower.until_committed(count + 5).await;
    }
    leader.worker.stop().await.unwrap();
    assert_numbers(&broker, follower.until_committed(0).await + 5).await;
}

#[tokio::test]
async fn producer_of_a_task_that_no_longer_exists_is_fenced() {
    let broker = Broker::start().await;
    let node = Node::start(&broker, &[]).await;
    node.call("PUT /connectors/n/config", json!({"connector.class": "Numbers", "tasks.max": 2, "end": 1})).await;
    node.until_committed(1).await;
    let mut zombie =
        Client::connect(broker.address()).await.unwrap().transactional("workers-n-1").start().await.unwrap();
    let transaction = zombie.begin().await.unwrap();
    transaction.send(ottla_client::NewRecord::to("numbers").value("1 1")).await.unwrap();
    node.call("PATCH /connectors/n/config", json!({"tasks.max": 1, "end": 3})).await;
    node.until_committed(3).await;
    assert!(transaction.commit().await.is_err());
    assert_numbers(&broker, 3).await;
}

#[tokio::test]
async fn new_leader_aborts_the_open_transaction_of_a_dead_one() {
    let broker = Broker::start().await;
    Node::start(&broker, &[]).await.worker.stop().await.unwrap();
    let dead = Client::connect(broker.address()).await.unwrap().transactional("connect-cluster-workers");
    let mut dead = dead.set("transaction.timeout.ms", 600_000).start().await.unwrap();
    let transaction = dead.begin().await.unwrap();
    transaction
        .send(ottla_client::NewRecord::to("configs").key("connector-x").value(r#"{"properties":{}}"#))
        .await
        .unwrap();
    let node = Node::start(&broker, &[]).await;
    assert!(transaction.commit().await.is_err());
    assert_eq!(node.until("/connectors", Json::is_array).await, json!([]));
}

#[tokio::test]
async fn own_offsets_topic_continues_the_shared_one_and_a_reset_clears_both() {
    let broker = Broker::start().await;
    let node = Node::start(&broker, &[]).await;
    node.call("PUT /connectors/n/config", json!({"connector.class": "Numbers", "end": 2})).await;
    node.until_committed(2).await;
    node.call("PATCH /connectors/n/config", json!({"offsets.storage.topic": "own", "end": 4})).await;
    assert_numbers(&broker, node.until_committed(4).await).await;
    node.call("PUT /connectors/n/stop", Json::Null).await;
    node.call("PATCH /connectors/n/config", json!({"offsets.storage.topic": null})).await;
    assert_eq!(node.until_committed(0).await, 2);
    node.call("PATCH /connectors/n/config", json!({"offsets.storage.topic": "own"})).await;
    node.call("DELETE /connectors/n/offsets", Json::Null).await;
    assert_eq!(node.until("/connectors/n/offsets", Json::is_object).await, json!({"offsets": []}));
}

#[tokio::test]
async fn tasks_of_a_lost_worker_wait_for_it_if_a_delay_is_set() {
    let (broker, delay) = (Broker::start().await, [("scheduled.rebalance.max.delay.ms", "2000")]);
    let (leader, follower, host) = (Node::start(&broker, &delay).await, Node::start(&broker, &delay).await, host());
    leader.call("PUT /connectors/n/config", json!({"connector.class": "Numbers", "tasks.max": 2, "end": 0})).await;
    follower.until_tasks(&["RUNNING"; 2]).await;
    let left_at = host.clock.monotonic();
    leader.worker.stop().await.unwrap();
    follower
        .until("/connectors/n/status", |status| status["tasks"][0]["worker_id"] == status["tasks"][1]["worker_id"])
        .await;
    assert!(host.clock.monotonic().since(left_at) >= Duration::from_secs(2));
}

#[tokio::test]
async fn workers_forward_over_https_with_client_certificates() {
    let (broker, now) = (Broker::start().await, host().clock.wall());
    let authority = Authority::new("authority", now).unwrap();
    let certified = authority.sign("worker", &["127.0.0.1".to_owned()], now, 1).unwrap();
    let settings = [
        ("listeners", "https://127.0.0.1:0"),
        ("listeners.https.ssl.client.auth", "required"),
        ("listeners.https.ssl.keystore.type", "PEM"),
        ("listeners.https.ssl.keystore.key", &certified.key),
        ("listeners.https.ssl.keystore.certificate.chain", &certified.certificate),
        ("listeners.https.ssl.truststore.type", "PEM"),
        ("listeners.https.ssl.truststore.certificates", &authority.certificate),
    ];
    let (_leader, follower) = (Node::start(&broker, &settings).await, Node::start(&broker, &settings).await);
    let response = follower.send(0, request("PUT /connectors/n/config", &json!({"connector.class": "Numbers"}))).await;
    assert_eq!(response.headers()["location"], format!("{}/connectors/n", follower.worker.urls()[0]));
}

#[tokio::test]
async fn admin_routes_are_only_on_the_admin_listener() {
    let broker = Broker::start().await;
    let node = Node::start(&broker, &[("admin.listeners", "http://127.0.0.1:0")]).await;
    for (listener, line, status) in
        [(0, "GET /admin/loggers", 404), (1, "GET /admin/loggers", 200), (1, "GET /connectors", 404)]
    {
        assert_eq!(node.send(listener, request(line, &Json::Null)).await.status(), status, "{line}");
    }
}

#[tokio::test]
async fn only_allowed_origins_get_cors_headers() {
    let headers =
        ("response.http.headers.config", r#"add X-A: 1, add X-Site: Zürich, "set Cache-Control: no-cache, no-store""#);
    let broker = Broker::start().await;
    let node = Node::start(&broker, &[("access.control.allow.origin", "http://ui"), headers]).await;
    for (line, origin, is_allowed) in
        [("OPTIONS /", "http://ui", true), ("GET /", "http://ui", true), ("GET /", "http://ui2", false)]
    {
        let mut request = request(line, &Json::Null);
        request.headers_mut().insert("origin", origin.parse().unwrap());
        let response = node.send(0, request).await;
        assert_eq!(response.headers().contains_key("access-control-allow-origin"), is_allowed, "{line} {origin}");
        assert_eq!(response.headers()["cache-control"], "no-cache, no-store");
        assert_eq!(response.headers()["x-site"], "Zürich");
    }
}

#[tokio::test]
async fn connector_fails_while_its_tasks_are_too_large_for_the_config_topic() {
    let limits = [("max.request.size", "2000"), ("config.storage.max.message.bytes", "2000")];
    for (limit, support) in limits.into_iter().flat_map(|limit| [(limit, "enabled"), (limit, "disabled")]) {
        let broker = Broker::start().await;
        let settings = [limit, ("exactly.once.source.support", support)];
        let node = Node::start(&broker, &settings).await;
        // The connector's record fits. That of its task also names the class and four partitions.
        node.call("PUT /connectors/n/config", json!({"connector.class": "Numbers", "note": "x".repeat(1740)})).await;
        let status = node.until("/connectors/n/status", |status| status["connector"]["state"] == "FAILED").await;
        assert!(status["connector"]["trace"].as_str().unwrap().contains("raise max.request.size"), "{status}");
        node.call("PATCH /connectors/n/config", json!({"note": null})).await;
        node.until_tasks(&["RUNNING"]).await;
        node.until("/connectors/n/status", |status| status["connector"]["state"] == "RUNNING").await;
    }
}

#[tokio::test]
async fn old_name_stands_for_its_setting_and_is_no_misspelling() {
    let broker = Broker::start().await;
    let node = Node::start(&broker, &[]).await;
    node.call("PUT /connectors/n/config", json!({"connector.class": "Numbers", "ends": 0})).await;
    let both = json!({"connector.class": "Numbers", "ends": 0, "end": 1});
    assert_eq!(node.send(0, request("PUT /connectors/n/config", &both)).await.status(), 400);
    let wrong = json!({"connector.class": "Numbers", "ends": "never"});
    assert_eq!(node.send(0, request("PUT /connectors/n/config", &wrong)).await.status(), 400);
}

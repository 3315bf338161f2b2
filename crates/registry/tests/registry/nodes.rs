//! Requests to running nodes.

use ottla_client::{Client, NewRecord, Start, Topic};
use ottla_host::real::host_of_caller;
use ottla_messages::api::ApiKey;
use ottla_net::http::{HttpEndpoint, Request, Response, request};
use ottla_net::tls::{Authority, Lookup};
use ottla_registry::Registry;
use ottla_testing::Broker;
use ottla_testing::ports::ReservedPorts;
use serde_json::{Value, json};
use std::time::Duration;

const PATIENCE: Duration = Duration::from_secs(90);
const FOLLOWER: (&str, &str) = ("leader.eligibility", "false");

async fn send(node: &Registry, request: Request, tls: Lookup<'_>) -> Option<Response> {
    HttpEndpoint::new(node.url(), tls).unwrap().call(&host_of_caller().unwrap(), request, PATIENCE).await.ok()
}

pub(crate) async fn call(node: &Registry, line: &str, body: Value) -> Value {
    let (method, target) = line.split_once(' ').unwrap();
    let request = request(method.parse().unwrap(), target, body.to_string()).unwrap();
    serde_json::from_slice(send(node, request, &|_| None).await.unwrap().body()).unwrap()
}

/// Registers an Avro primitive under its own name, and returns the id or the error code.
async fn register(node: &Registry, kind: &str) -> i64 {
    let body =
        call(node, &format!("POST /subjects/{kind}/versions"), json!({ "schema": json!(kind).to_string() })).await;
    body["id"].as_i64().or(body["error_code"].as_i64()).unwrap()
}

async fn start(broker: &Broker, settings: &[(&str, &str)]) -> Registry {
    Registry::local(broker.address(), settings).await.unwrap()
}

#[tokio::test]
async fn follower_forwards_to_each_new_leader_and_serves_without_a_broker() {
    let reserved = ReservedPorts::new(1);
    let listeners = format!("PLAINTEXT://{},CONTROLLER://127.0.0.1:0", reserved.address(0));
    let mut broker = Broker::with(&[("listeners", &listeners)]).await;
    let follower = start(&broker, &[FOLLOWER]).await;
    for (id, kind) in [(1, "int"), (2, "long")] {
        let leader = start(&broker, &[]).await;
        assert_eq!(register(&follower, kind).await, id);
        assert_eq!(register(&follower, "nothing").await, 42201);
        leader.stop().await;
    }
    assert_eq!(call(&follower, "GET /schemas/ids/2/schema", Value::Null).await, "long");
    assert_eq!(call(&follower, "GET /schemas/ids/3", Value::Null).await["error_code"], 40403);
    broker.stop().await;
    assert_eq!(register(&follower, "int").await, 1);
    assert_eq!(call(&follower, "GET /schemas/ids/3", Value::Null).await["error_code"], 50001);
}

#[tokio::test]
async fn write_that_timed_out_keeps_its_id() {
    let broker = Broker::start().await;
    let node = start(&broker, &[("kafkastore.timeout.ms", "4000")]).await;
    assert_eq!(register(&node, "int").await, 1);
    broker.delay(ApiKey::Produce, Duration::from_secs(8));
    assert_eq!(register(&node, "long").await, 50002);
    broker.advance(Duration::from_secs(4));
    assert_eq!((register(&node, "string").await, register(&node, "long").await), (3, 2));
}

#[tokio::test]
async fn leader_overwrites_the_record_of_a_deposed_writer() {
    let broker = Broker::start().await;
    let (node, client) = (start(&broker, &[]).await, Client::connect(broker.address()).await.unwrap());
    assert_eq!(register(&node, "int").await, 1);
    let key = r#"{"keytype":"SCHEMA","subject":"int","version":1,"magic":1}"#;
    let late = NewRecord::to("_schemas").key(key).value(r#"{"version":1,"id":1,"schema":"\"long\""}"#);
    let offset = client.producer().start().await.unwrap().send(late).await.unwrap().offset.unwrap();
    let mut reader = client.reader().topics(["_schemas"]).start_at(Start::Offset(offset + 1)).start().await.unwrap();
    let repair = tokio::time::timeout(PATIENCE, reader.next()).await.unwrap().unwrap().unwrap();
    assert_eq!(repair.key::<&str>().unwrap(), key);
    assert!(repair.value::<&str>().unwrap().contains(r#""schema":"\"int\"""#));
}

#[tokio::test]
async fn record_that_arrives_after_its_epoch_changes_nothing() {
    let broker = Broker::start().await;
    let (node, client) = (start(&broker, &[]).await, Client::connect(broker.address()).await.unwrap());
    assert_eq!(register(&node, "int").await, 1);
    let mut reader = client.reader().topics(["_schemas"]).start_at(Start::Offset(1)).start().await.unwrap();
    let first = reader.next().await.unwrap().unwrap();
    let epoch = first.headers.iter().next().unwrap().value.unwrap().to_vec();
    let producer = client.producer().start().await.unwrap();
    let noop = NewRecord::to("_schemas").key(r#"{"keytype":"NOOP","magic":0}"#).value(None::<&str>);
    producer.send(noop).await.unwrap();
    assert_eq!(call(&node, "PUT /config", json!({ "compatibility": "FULL" })).await["compatibility"], "FULL");
    let late = NewRecord::to("_schemas").key(r#"{"keytype":"CONFIG","magic":0}"#).header("ottla.writer.epoch", &epoch);
    producer.send(late.value(r#"{"compatibilityLevel":"NONE"}"#)).await.unwrap();
    assert_eq!(register(&node, "long").await, 2);
    assert_eq!(call(&node, "GET /config", Value::Null).await["compatibilityLevel"], "FULL");
}

#[tokio::test]
async fn node_keeps_its_schemas_and_refuses_writes_if_the_topic_is_created_again() {
    let broker = Broker::with(&[("auto.create.topics.enable", "false")]).await;
    let (node, admin) = (start(&broker, &[]).await, Client::connect(broker.address()).await.unwrap().admin());
    assert_eq!(register(&node, "int").await, 1);
    admin.delete(Topic::named("_schemas")).await.unwrap();
    admin.create(Topic::named("_schemas")).await.unwrap();
    assert_eq!((register(&node, "long").await, register(&node, "string").await), (50001, 50001));
    assert_eq!(call(&node, "GET /subjects", Value::Null).await, json!(["int"]));
}

#[tokio::test]
async fn schema_of_ten_megabytes_needs_higher_limits() {
    let broker = Broker::start().await;
    let schema = format!(r#"{{"type":"record","name":"R","doc":"{}","fields":[]}}"#, "x".repeat(10_000_000));
    let node = start(&broker, &[("kafkastore.topic.config.max.message.bytes", "12000000")]).await;
    assert_eq!(call(&node, "POST /subjects/a/versions", json!({ "schema": schema })).await["error_code"], 42209);
    assert_eq!(register(&node, "int").await, 1);
    node.stop().await;
    let node = start(&broker, &[("kafkastore.max.request.size", "12000000"), ("kafkastore.timeout.ms", "90000")]).await;
    assert_eq!(call(&node, "POST /subjects/a/versions", json!({ "schema": schema })).await["id"], 2);
}

#[tokio::test]
async fn remote_reference_is_refused_without_a_connection() {
    let (broker, remote) = (Broker::start().await, std::net::TcpListener::bind("127.0.0.1:0").unwrap());
    let schema = json!({ "$ref": format!("http://{}/a.json", remote.local_addr().unwrap()) }).to_string();
    let body = json!({ "schemaType": "JSON", "schema": schema });
    assert_eq!(call(&start(&broker, &[]).await, "POST /subjects/a/versions", body).await["error_code"], 42201);
    remote.set_nonblocking(true).unwrap();
    assert!(remote.accept().is_err());
}

#[tokio::test]
async fn nodes_forward_over_tls_and_demand_client_certificates() {
    let (broker, now) = (Broker::start().await, host_of_caller().unwrap().clock.wall());
    let authority = Authority::new("ca", now).unwrap();
    let own = authority.sign("node", &["127.0.0.1".to_owned()], now, 1).unwrap();
    let settings = [
        FOLLOWER,
        ("ssl.truststore.certificates", &authority.certificate),
        ("ssl.keystore.certificate.chain", &own.certificate),
        ("ssl.keystore.key", &own.key),
        ("ssl.client.authentication", "REQUIRED"),
        ("listeners", "https://127.0.0.1:0"),
    ];
    let (_leader, follower) = (start(&broker, &settings[1..]).await, start(&broker, &settings).await);
    for (known, status) in [(&settings[..], Some(200)), (&settings[..2], None)] {
        let find = |name: &str| known.iter().find(|pair| pair.0 == name).map(|pair| pair.1.to_owned());
        let put = request("PUT".parse().unwrap(), "/config", "{}").unwrap();
        assert_eq!(send(&follower, put, &find).await.map(|response| response.status().as_u16()), status);
    }
}

#[tokio::test]
async fn only_listed_web_pages_are_admitted_and_forms_never() {
    let broker = Broker::start().await;
    let node = start(&broker, &[("access.control.allow.origin", "http://ui")]).await;
    for (method, origin, expected) in [
        ("OPTIONS", "http://ui", (204, true)),
        ("POST", "http://ui", (415, true)),
        ("POST", "http://other", (403, false)),
    ] {
        let request = request(method.parse().unwrap(), "/subjects/a/versions", "").map(|mut request| {
            request.headers_mut().insert("origin", origin.parse().unwrap());
            request.headers_mut().insert("content-type", "text/plain".parse().unwrap());
            request
        });
        let response = send(&node, request.unwrap(), &|_| None).await.unwrap();
        assert_eq!(
            (response.status().as_u16(), response.headers().contains_key("access-control-allow-origin")),
            expected
        );
    }
}

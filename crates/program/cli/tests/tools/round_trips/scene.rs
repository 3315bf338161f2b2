//! A cluster with a given number of objects of each kind. Its clients pass relays that count round trips.

use super::lockstep::{Lockstep, Protocol};
use ottla_client::admin::{Acl, ConfigKind, Configs, Operation, Quota, ResourceKind, ShareOffsets};
use ottla_client::{At, Client, NewRecord, Offsets, Route, Topic, pipelined};
use ottla_host::real::host_of_caller;
use ottla_messages::streams_group_heartbeat::{StreamsGroupHeartbeatRequest, Subtopology, Topology};
use ottla_net::http::header::CONTENT_TYPE;
use ottla_net::http::{HttpEndpoint, Method, request};
use ottla_registry::Registry;
use ottla_testing::Broker;
use std::net::SocketAddr;

/// The name of the topic with many partitions, of the group that reads it, and of the subject with many versions.
pub(super) const WIDE: &str = "wide";
const SETTINGS: [(&str, &str); 2] = [
    ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
    ("super.users", "User:ANONYMOUS"),
];

pub(super) struct FarCluster {
    pub(super) lockstep: Lockstep,
    pub(super) brokers: SocketAddr,
    pub(super) registry_url: String,
    _broker: Broker,
    _registry: Registry,
}

impl FarCluster {
    pub(super) async fn start(count: i32) -> FarCluster {
        let broker = Broker::with(&SETTINGS).await;
        let registry = Registry::local(broker.address(), &[]).await.unwrap();
        fill_cluster(&Client::connect(broker.address()).await.unwrap(), count).await;
        fill_registry(registry.url(), count).await;
        let mut lockstep = Lockstep::default();
        let brokers = lockstep.relay(broker.address().parse().unwrap(), Protocol::Kafka);
        let registry_port = registry.url().rsplit(':').next().unwrap().parse().unwrap();
        let registry_url = format!("http://{}", lockstep.relay(([127, 0, 0, 1], registry_port).into(), Protocol::Http));
        FarCluster { lockstep, brokers, registry_url, _broker: broker, _registry: registry }
    }
}

async fn fill_cluster(client: &Client, count: i32) {
    let admin = &client.admin();
    let names = Vec::from_iter((0..count).map(|number| format!("n{number}")));
    let topics =
        names.iter().map(|name| Topic::named(name).partitions(1)).chain([Topic::named(WIDE).partitions(count)]);
    assert!(admin.create(Vec::from_iter(topics)).await.unwrap().iter().all(Result::is_ok));
    let mut records = Vec::from_iter(names.iter().map(|name| NewRecord::to(name).value("{}")));
    records.extend((0..count).map(|partition| NewRecord::to(WIDE).partition(partition).value("{}")));
    client.producer().start().await.unwrap().send_all(&records).await.unwrap();
    let others = pipelined(names.iter().map(String::as_str).chain([WIDE]).map(|name| async move {
        admin.alter(Offsets::of(name).topic(name, At::Offset(0))).await.unwrap();
        create_streams_group(client, name).await;
        admin.alter(ShareOffsets::of(format!("{name}-queue")).topic(name, At::Offset(0))).await.unwrap();
        admin.alter(Configs::of(ConfigKind::ClientMetrics, name).set("interval.ms", 60_000)).await.unwrap();
        admin.alter(Quota::user(Some(name)).set("producer_byte_rate", 1e6)).await.unwrap();
        admin
            .create(Acl::allow(format!("User:{name}")).to(Operation::Read).on(ResourceKind::Topic, name))
            .await
            .unwrap();
    }));
    others.await;
    create_dead_letters(client, count).await;
}

/// Leaves a group without members, which has offsets in a topic.
async fn create_streams_group(client: &Client, topic: &str) {
    let name = format!("{topic}-application");
    client.admin().alter(Offsets::of(&name).topic(topic, At::Offset(0))).await.unwrap();
    let member =
        StreamsGroupHeartbeatRequest { group_id: name.as_str().into(), member_id: "one".into(), ..Default::default() };
    let step = Subtopology { subtopology_id: "0".into(), source_topics: vec![topic.into()], ..Default::default() };
    let join = StreamsGroupHeartbeatRequest {
        rebalance_timeout_ms: 60_000,
        topology: Some(Topology { epoch: 0, subtopologies: vec![step] }),
        process_id: Some("process".into()),
        active_tasks: Some(Vec::new()),
        standby_tasks: Some(Vec::new()),
        warmup_tasks: Some(Vec::new()),
        ..member.clone()
    };
    for request in [join, StreamsGroupHeartbeatRequest { member_epoch: -1, ..member }] {
        assert_eq!(client.call(&Route::Group(name.clone()), &request).await.unwrap().body().unwrap().error_code, 0);
    }
}

/// Gives the queue of the wide topic a letter for each partition. They all lie in the first of as many partitions.
async fn create_dead_letters(client: &Client, count: i32) {
    client.admin().create(Topic::named("dlq.wide").partitions(count)).await.unwrap();
    let setting = Configs::group("wide-queue").set("errors.deadletterqueue.topic.name", "dlq.wide");
    client.admin().alter(setting).await.unwrap();
    let producer = client.producer().start().await.unwrap();
    for partition in (0..count).map(|partition| partition.to_string()) {
        let letter = NewRecord::to("dlq.wide").partition(0).value("{}").header("__dlq.errors.group", "wide-queue");
        let letter = letter.header("__dlq.errors.topic", WIDE).header("__dlq.errors.offset", "0");
        drop(producer.enqueue(letter.header("__dlq.errors.partition", &partition)).await.unwrap());
    }
    producer.flush().await.unwrap();
}

async fn fill_registry(url: &str, count: i32) {
    let host = host_of_caller().unwrap();
    let endpoint = HttpEndpoint::new(url, &|_| None).unwrap();
    for number in 0..count {
        let schema =
            format!(r#"{{"type":"record","name":"R","fields":[{{"name":"f{number}","type":"int","default":0}}]}}"#);
        for subject in [&format!("n{number}-value"), WIDE] {
            let body = serde_json::json!({ "schema": schema }).to_string();
            let mut request = request(Method::POST, &format!("/subjects/{subject}/versions"), body).unwrap();
            request.headers_mut().insert(CONTENT_TYPE, "application/json".parse().unwrap());
            assert_eq!(endpoint.call(&host, request, crate::PATIENCE).await.unwrap().status(), 200);
        }
    }
}

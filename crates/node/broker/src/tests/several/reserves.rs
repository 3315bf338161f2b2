//! Three simulated nodes whose disks fill, and whose descriptors and memory run out. Clients and followers share a listener.

mod connections;
mod disks;
mod fetchers;
mod ids;
mod metadata;
mod workers;

use super::replicated::{BY_NAME, create, partitions, until_whole};
use super::{NAMES, SECOND, ask, format_disk, start_with};
use ottla_client::{Connection, Reply};
use ottla_host::planted::{self, Bug};
use ottla_messages::api::Request;
use ottla_messages::create_topics::{CreatableTopic, CreateTopicsRequest};
use ottla_messages::incremental_alter_configs::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};
use ottla_messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use ottla_sim::{Node, Sim, seeds};
use ottla_wire::batch::{BatchBuilder, NewRecord};
use ottla_wire::ids::Offset;
use ottla_wire::{ApiVersion, ErrorCode, Records};
use std::panic::{AssertUnwindSafe, catch_unwind};

const SETTINGS: [(&str, &str); 5] = [
    ("listeners", "PLAINTEXT://:9092,CONTROLLER://:9093"),
    ("inter.broker.listener.name", "PLAINTEXT"),
    ("min.insync.replicas", "2"),
    ("offsets.topic.num.partitions", "1"),
    ("auto.create.topics.enable", "false"),
];
const ADVERTISED: [&str; 3] = ["PLAINTEXT://a:9092", "PLAINTEXT://b:9092", "PLAINTEXT://c:9092"];

/// A cluster with the topic `t`, of which the tests use partition 0.
struct Scene {
    sim: Sim,
    nodes: [Node; 3],
    client: Node,
}

/// Checks that a story passes, and that it fails with `bug`.
fn holds_unless(bug: Bug, story: impl AsyncFn(Sim)) {
    holds(&story);
    if planted::IS_BUILT_IN {
        let _planted = planted::plant(bug);
        assert!(catch_unwind(AssertUnwindSafe(|| Sim::run(0, &story))).is_err(), "{bug:?} is not caught");
    }
}

fn holds(story: impl AsyncFn(Sim)) {
    for seed in seeds(1) {
        Sim::run(seed, &story);
    }
}

impl Scene {
    /// Starts the nodes after `limit` has been applied to each.
    async fn start(sim: Sim, limit: impl Fn(&Node)) -> Scene {
        let scene = Scene { nodes: NAMES.map(|name| sim.node(name)), client: sim.node("client"), sim };
        for (at, node) in scene.nodes.iter().enumerate() {
            limit(node);
            format_disk(node, at + 1);
            scene.restart(at);
        }
        create(&scene.sim, &scene.client).await;
        until_whole(&scene.sim, &scene.client).await;
        scene
    }

    fn restart(&self, at: usize) {
        self.nodes[at].restart();
        start_with(&self.nodes[at], at + 1, [&SETTINGS[..], &[("advertised.listeners", ADVERTISED[at])]].concat());
    }

    /// Repeats `attempt` until it returns a value, for at most a minute.
    async fn until<T>(&self, what: &str, attempt: impl AsyncFn() -> Option<T>) -> T {
        let deadline = self.sim.now() + 60 * SECOND;
        loop {
            if let Some(value) = attempt().await {
                return value;
            }
            assert!(self.sim.now() < deadline, "not within a minute: {what}");
            self.sim.sleep(SECOND / 2).await;
        }
    }

    async fn connect(&self, at: usize) -> Connection {
        self.until("a node serves", async || ask(&self.sim, &self.client, NAMES[at]).await).await
    }

    async fn call<R: Request>(&self, at: usize, version: i16, request: &R) -> Option<Reply<R::Api>> {
        self.connect(at).await.call(request, Some(ApiVersion(version)), self.sim.now() + 10 * SECOND).await.ok()
    }

    /// Changes a setting of all brokers.
    async fn configure(&self, name: &str, value: &str) {
        let configs = vec![AlterableConfig { name: name.into(), config_operation: 0, value: Some(value.into()) }];
        let resources = vec![AlterConfigsResource { resource_type: 4, resource_name: "".into(), configs }];
        let reply = self.call(0, 1, &IncrementalAlterConfigsRequest { resources, validate_only: false }).await.unwrap();
        assert_eq!(reply.body().unwrap().responses[0].error_code, 0);
    }

    async fn leader(&self) -> usize {
        self.until("a leader", async || partitions(&self.sim, &self.connect(0).await).await?.first()?.0.checked_sub(1))
            .await
    }

    fn batch(&self, bytes: usize) -> Vec<u8> {
        let mut builder = BatchBuilder::new(Offset(0));
        builder
            .append(&NewRecord { timestamp: self.sim.wall().0, value: Some(&vec![7; bytes]), ..NewRecord::default() })
            .unwrap();
        builder.finish()
    }

    /// Sends a record once, and returns its offset if all replicas in sync have it.
    async fn write_on(&self, connection: &Connection, topic: &str, bytes: usize) -> Option<i64> {
        self.try_write_on(connection, topic, bytes).await.ok()
    }

    async fn try_write_on(&self, connection: &Connection, topic: &str, bytes: usize) -> Result<i64, ErrorCode> {
        let batch = self.batch(bytes);
        let reply = connection.call(&produce(topic, &batch), BY_NAME, self.sim.now() + 40 * SECOND).await;
        let reply = reply.map_err(|_| ErrorCode::NETWORK_EXCEPTION)?;
        let response = reply.body().unwrap();
        let answer = &response.responses[0].partition_responses[0];
        if answer.error_code == 0 { Ok(answer.base_offset) } else { Err(ErrorCode::from_code(answer.error_code)) }
    }

    async fn write(&self, bytes: usize) -> Option<i64> {
        self.write_on(&self.connect(self.leader().await).await, "t", bytes).await
    }

    /// Waits until some node takes a record of `topic`.
    async fn until_written(&self, topic: &str) -> i64 {
        let on_any = async || {
            for at in 0..NAMES.len() {
                if let Some(offset) = self.write_on(&self.connect(at).await, topic, 100).await {
                    return Some(offset);
                }
            }
            None
        };
        self.until("a record is written", on_any).await
    }
}

fn produce<'a>(topic: &'a str, batch: &'a [u8]) -> ProduceRequest<'a> {
    let data = PartitionProduceData { index: 0, records: Some(Records::Bytes(batch)) };
    let topic = TopicProduceData { name: topic.into(), partition_data: vec![data], ..Default::default() };
    ProduceRequest { acks: -1, timeout_ms: 10_000, topic_data: vec![topic], ..Default::default() }
}

fn new_topic(name: &str) -> CreateTopicsRequest<'_> {
    let topic = CreatableTopic { name: name.into(), num_partitions: 1, replication_factor: 3, ..Default::default() };
    CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, validate_only: false }
}

//! A cluster of three brokers with a separate controller, so that brokers can fail while the quorum works.

use super::{DIR, NAMES, SECOND, Stop, ask, format_disk, start_stoppable, start_with};
use ottla_client::{Connection, Reply};
use ottla_messages::api::Request;
use ottla_messages::create_topics::{CreatableReplicaAssignment, CreatableTopic, CreateTopicsRequest};
use ottla_messages::incremental_alter_configs::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};
use ottla_metadata::ConfigResource;
use ottla_sim::{Crash, Node, Sim};
use ottla_wire::batch::Batches;
use ottla_wire::{ApiVersion, ErrorCode};
use std::sync::Arc;

type Settings = Vec<(&'static str, &'static str)>;

const VOTERS: (&str, &str) = ("controller.quorum.voters", "4@d:9093");
const PROTOCOLS: (&str, &str) =
    ("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,BROKERS:PLAINTEXT,CONTROLLER:PLAINTEXT");

/// Brokers 1 to 3, and controller 4.
pub(super) struct Cluster {
    pub(super) sim: Sim,
    brokers: [Node; NAMES.len()],
    stops: [Arc<Stop>; NAMES.len()],
    pub(super) controller: Node,
    pub(super) client: Node,
    settings: Settings,
}

impl Cluster {
    /// Starts all nodes and waits until the brokers serve. Only the brokers get `settings`.
    pub(super) async fn start(sim: Sim, mut settings: Settings) -> Cluster {
        let controller = sim.node("d");
        format_disk(&controller, 4);
        start_controller(&controller, &[]);
        settings.extend([("process.roles", "broker"), ("listeners", "PLAINTEXT://:9092,BROKERS://:9094"), VOTERS]);
        settings.insert(0, PROTOCOLS);
        let cluster = Cluster {
            brokers: NAMES.map(|name| sim.node(name)),
            stops: Default::default(),
            controller,
            client: sim.node("client"),
            sim,
            settings,
        };
        for id in 1..=NAMES.len() {
            format_disk(cluster.broker(id), id);
            cluster.start_broker(id);
        }
        cluster.sim.sleep(5 * SECOND).await;
        cluster
    }

    pub(super) fn broker(&self, id: usize) -> &Node {
        &self.brokers[id - 1]
    }

    pub(super) fn start_broker(&self, id: usize) {
        start_stoppable(self.broker(id), id, self.settings.clone(), self.stops[id - 1].clone());
    }

    /// Stops a broker cleanly, and ends its process.
    pub(super) async fn stop_broker(&self, id: usize) {
        let stop = &self.stops[id - 1];
        stop.requested.notify_one();
        self.client.host().within(60 * SECOND, stop.done.notified()).await.expect("a stop takes a bounded time");
        self.broker(id).crash(Crash::Process);
        self.broker(id).restart();
    }

    /// Cuts a broker from all other nodes. Clients still reach it.
    pub(super) fn cut_off(&self, id: usize) {
        let others = (1..=NAMES.len()).filter(|other| *other != id).map(|other| self.broker(other));
        for other in others.chain([&self.controller]) {
            self.sim.network().block(self.broker(id), other);
            self.sim.network().block(other, self.broker(id));
        }
    }

    /// Starts a broker on another machine, with one more setting.
    pub(super) fn start_broker_on(&self, node: &Node, id: usize, setting: (&'static str, &'static str)) {
        start_with(node, id, [&self.settings[..], &[setting]].concat());
    }

    /// After a power loss, a broker serves only when the session of its former process has ended.
    pub(super) async fn connect(&self, id: usize) -> Connection {
        for _ in 0..10 {
            if let Some(connection) = ask(&self.sim, &self.client, NAMES[id - 1]).await {
                return connection;
            }
            self.sim.sleep(SECOND).await;
        }
        panic!("broker {id} does not serve");
    }

    pub(super) async fn call<R: Request>(&self, id: usize, version: i16, request: &R) -> Reply<R::Api> {
        let (connection, deadline) = (self.connect(id).await, self.sim.now() + 60 * SECOND);
        connection.call(request, Some(ApiVersion(version)), deadline).await.expect("the broker responds")
    }

    /// Creates a topic whose partitions have these replicas, and lets all brokers learn of it.
    pub(super) async fn create(&self, name: &str, replicas: &[&[i32]]) -> ErrorCode {
        let code = self.create_at_once(name, replicas).await;
        self.sim.sleep(2 * SECOND).await;
        code
    }

    /// Creates a topic, and returns as soon as broker 1 has responded.
    pub(super) async fn create_at_once(&self, name: &str, replicas: &[&[i32]]) -> ErrorCode {
        let assignments = (0..).zip(replicas);
        let assignments = assignments
            .map(|(partition_index, ids)| CreatableReplicaAssignment { partition_index, broker_ids: ids.to_vec() });
        let topic = CreatableTopic {
            name: name.into(),
            num_partitions: -1,
            replication_factor: -1,
            assignments: assignments.collect(),
            configs: Vec::new(),
        };
        let reply = self
            .call(1, 7, &CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, validate_only: false })
            .await;
        ErrorCode::from_code(reply.body().expect("a whole response").topics[0].error_code)
    }

    /// Changes a setting through broker 1, and lets all brokers learn of it.
    pub(super) async fn set(&self, resource: &ConfigResource, name: &str, value: &str) -> ErrorCode {
        let configs = vec![AlterableConfig { name: name.into(), config_operation: 0, value: Some(value.into()) }];
        let resource =
            AlterConfigsResource { resource_type: resource.kind, resource_name: (*resource.name).into(), configs };
        let reply =
            self.call(1, 1, &IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false }).await;
        self.sim.sleep(SECOND / 2).await;
        ErrorCode::from_code(reply.body().expect("a whole response").responses[0].error_code)
    }

    /// Returns the number of batches that a broker has in a partition of the topic `t`.
    pub(super) fn batches(&self, id: usize, index: i32) -> usize {
        let path = format!("{DIR}/t-{index}/00000000000000000000.log");
        let log = self.broker(id).host().disk.read(path.as_ref(), 1 << 20).expect("a disk that works");
        Batches::new(&log.unwrap_or_default()).count()
    }
}

pub(super) fn start_controller(node: &Node, settings: &[(&'static str, &'static str)]) {
    let listeners = ["listeners", "advertised.listeners"].map(|name| (name, "CONTROLLER://d:9093"));
    start_with(
        node,
        1,
        [&[("process.roles", "controller"), ("node.id", "4"), VOTERS, PROTOCOLS], &listeners[..], settings].concat(),
    );
}

//! A node stays in its cluster while only its control tasks get turns, unless its workers hang.

use super::{NAMES, SECOND, Scene, create, format_disk, holds, until_whole};
use crate::Broker;
use crate::tests::several::{config, shown};
use ottla_host::tasks::{TaskHandle, Tasks};
use ottla_host::{BoxFuture, Host, Monotonic, Watched};
use ottla_messages::create_topics::{CreatableTopic, CreateTopicsRequest};
use ottla_messages::describe_quorum::{DescribeQuorumRequest, RequestPartitionData, RequestTopicData};
use ottla_messages::metadata::MetadataRequest;
use ottla_sim::Sim;
use std::sync::Arc;

#[derive(Clone, Copy, PartialEq, Eq)]
enum WorkerState {
    Free,
    /// The workers run, but no task of the node gets its turn.
    Saturated,
    Hung,
}

/// Gives turns to all but control tasks only while the workers are free.
struct GatedTasks {
    tasks: Arc<dyn Tasks>,
    workers: Arc<Watched<WorkerState>>,
}

impl Tasks for GatedTasks {
    fn spawn(&self, name: &str, mut task: BoxFuture<'static, ()>) -> Arc<dyn TaskHandle> {
        let workers = self.workers.clone();
        let gated = async move {
            loop {
                workers.until(|state| state == WorkerState::Free).await;
                tokio::select! {
                    biased;
                    _ = workers.until(|state| state != WorkerState::Free) => {}
                    () = &mut task => return,
                }
            }
        };
        self.tasks.spawn(name, Box::pin(gated))
    }

    fn spawn_control(&self, name: &str, task: BoxFuture<'static, ()>) -> Arc<dyn TaskHandle> {
        self.tasks.spawn(name, task)
    }

    fn probe_workers(&self) -> BoxFuture<'static, ()> {
        let workers = self.workers.clone();
        Box::pin(async move {
            workers.until(|state| state != WorkerState::Hung).await;
        })
    }

    fn sleep_until(&self, deadline: Monotonic) -> BoxFuture<'static, ()> {
        self.tasks.sleep_until(deadline)
    }

    fn offload(&self, lane: &str, work: Box<dyn FnOnce() + Send>) -> BoxFuture<'static, ()> {
        self.tasks.offload(lane, work)
    }
}

async fn start(sim: Sim) -> (Scene, [Arc<Watched<WorkerState>>; 3]) {
    let scene = Scene { nodes: NAMES.map(|name| sim.node(name)), client: sim.node("client"), sim };
    let workers = NAMES.map(|_| Arc::new(Watched::new(WorkerState::Free)));
    for (at, node) in scene.nodes.iter().enumerate() {
        format_disk(node, at + 1);
        let tasks = Arc::new(GatedTasks { tasks: node.host().tasks, workers: workers[at].clone() });
        let host = Host { tasks, ..node.host() };
        node.spawn("broker", async move {
            let broker = Broker::start(host, config(at + 1, &[])).await.unwrap();
            let reason = broker.failed().await;
            panic!("{reason}");
        });
    }
    create(&scene.sim, &scene.client).await;
    until_whole(&scene.sim, &scene.client).await;
    (scene, workers)
}

/// Returns the leader and the epoch of the quorum, according to one node.
async fn leadership(scene: &Scene, at: usize) -> (i32, i32) {
    let topic =
        RequestTopicData { topic_name: "__cluster_metadata".into(), partitions: vec![RequestPartitionData::default()] };
    let quorum = scene.call(at, 1, &DescribeQuorumRequest { topics: vec![topic] }).await.unwrap();
    let partition = &quorum.body().unwrap().topics[0].partitions[0];
    (partition.leader_id, partition.leader_epoch)
}

/// Returns the number of unfenced brokers and the epoch of the quorum, according to one node.
async fn membership(scene: &Scene, at: usize) -> (usize, i32) {
    let brokers = scene.call(at, 12, &MetadataRequest::default()).await.unwrap().body().unwrap().brokers.len();
    (brokers, leadership(scene, at).await.1)
}

#[test]
fn forwarded_request_waits_for_the_workers_while_heartbeats_and_the_quorum_do_not() {
    holds(async |sim| {
        let (scene, workers) = start(sim).await;
        let (leader, epoch) = leadership(&scene, 0).await;
        let (active, other) = (leader as usize - 1, leader as usize % NAMES.len());
        workers[active].change(|_| WorkerState::Saturated);
        let topic =
            CreatableTopic { name: "forwarded".into(), num_partitions: 1, replication_factor: 1, ..Default::default() };
        drop(
            scene
                .call(other, 7, &CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, validate_only: false })
                .await,
        );
        scene.sim.sleep(11 * SECOND).await;
        assert!(!shown(&scene.sim, &scene.client, NAMES[other]).await.contains_key("forwarded"));
        workers[active].change(|_| WorkerState::Free);
        assert_eq!(membership(&scene, other).await, (3, epoch));
    });
}

#[test]
fn saturated_node_keeps_its_session_and_its_vote_and_a_hung_one_is_fenced() {
    holds(async |sim| {
        let (scene, workers) = start(sim).await;
        let (_, epoch) = membership(&scene, 0).await;
        for (at, workers) in workers.iter().enumerate() {
            for (state, brokers) in [(WorkerState::Saturated, 3), (WorkerState::Hung, 2), (WorkerState::Free, 3)] {
                workers.change(|_| state);
                scene.sim.sleep(11 * SECOND).await;
                assert_eq!(membership(&scene, (at + 1) % NAMES.len()).await, (brokers, epoch), "node {}", at + 1);
            }
        }
    });
}

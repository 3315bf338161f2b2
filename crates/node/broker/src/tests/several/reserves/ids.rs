//! An application that creates a producer, a group or a transactional id for each job.

use super::{Scene, holds, produce};
use crate::tests::several::{NAMES, SECOND};
use ottla_client::{Connection, Identity, Reply};
use ottla_messages::api::Request;
use ottla_messages::find_coordinator::FindCoordinatorRequest;
use ottla_messages::init_producer_id::InitProducerIdRequest;
use ottla_messages::join_group::{JoinGroupRequest, JoinGroupRequestProtocol};
use ottla_messages::offset_commit::{OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use ottla_sim::Sim;
use ottla_wire::batch::{BatchBuilder, NewRecord, Producer};
use ottla_wire::ids::{Offset, ProducerEpoch, ProducerId};
use ottla_wire::{ApiVersion, ErrorCode};

const WAIT: ErrorCode = ErrorCode::COORDINATOR_LOAD_IN_PROGRESS;

/// A client with this id.
struct Application<'a>(&'a Scene, &'a str);

async fn with_share(sim: Sim, bytes: &str) -> Scene {
    let scene = Scene::start(sim, |_| {}).await;
    set_share(&scene, bytes).await;
    scene
}

async fn set_share(scene: &Scene, bytes: &str) {
    scene.configure("ottla.ids.memory.bytes", bytes).await;
    scene.sim.sleep(SECOND).await;
}

/// Returns the number of the first job that fails, with its error.
async fn first_refused(job: impl AsyncFn(i64) -> ErrorCode) -> (i64, ErrorCode) {
    for number in 0..200 {
        let code = job(number).await;
        if code != ErrorCode::NONE {
            return (number, code);
        }
    }
    panic!("no job is refused");
}

impl Application<'_> {
    async fn call<R: Request>(&self, at: usize, version: i16, request: &R) -> Reply<R::Api> {
        let deadline = self.0.sim.now() + 20 * SECOND;
        let opened = Connection::open(&self.0.client.host(), (NAMES[at], 9092), &Identity::new(self.1), deadline).await;
        opened.unwrap().call(request, Some(ApiVersion(version)), deadline).await.unwrap()
    }

    async fn coordinator(&self, key_type: i8, key: &str) -> usize {
        let request = FindCoordinatorRequest { key: key.into(), key_type, ..Default::default() };
        let find = async || usize::try_from(self.call(0, 3, &request).await.body().unwrap().node_id - 1).ok();
        self.0.until("a coordinator", find).await
    }

    async fn init(&self, id: Option<&str>) -> ErrorCode {
        let at = if let Some(id) = id { self.coordinator(1, id).await } else { 0 };
        let request = InitProducerIdRequest {
            transactional_id: id.map(Into::into),
            transaction_timeout_ms: 1000,
            ..Default::default()
        };
        ErrorCode::from_code(self.call(at, 1, &request).await.body().unwrap().error_code)
    }

    async fn write(&self, producer: i64, base_sequence: i32) -> (ErrorCode, i64) {
        let producer = Producer { id: ProducerId(producer), epoch: ProducerEpoch(0), base_sequence };
        let mut builder = BatchBuilder::new(Offset(0)).producer(producer);
        builder.append(&NewRecord { timestamp: self.0.sim.wall().0, ..NewRecord::default() }).unwrap();
        let reply = self.call(self.0.leader().await, 9, &produce("t", &builder.finish())).await;
        let response = reply.body().unwrap();
        let partition = &response.responses[0].partition_responses[0];
        (ErrorCode::from_code(partition.error_code), partition.base_offset)
    }

    async fn commit(&self, group: &str) -> ErrorCode {
        let partitions = vec![OffsetCommitRequestPartition::default()];
        let topics = vec![OffsetCommitRequestTopic { name: "t".into(), partitions, ..Default::default() }];
        let request = OffsetCommitRequest { group_id: group.into(), topics, ..Default::default() };
        let reply = self.call(self.coordinator(0, group).await, 8, &request).await;
        ErrorCode::from_code(reply.body().unwrap().topics[0].partitions[0].error_code)
    }

    /// Takes a member id, which the group keeps for the session.
    async fn join(&self, group: &str) -> ErrorCode {
        let request = JoinGroupRequest {
            group_id: group.into(),
            session_timeout_ms: 10_000,
            protocol_type: "jobs".into(),
            protocols: vec![JoinGroupRequestProtocol::default()],
            ..Default::default()
        };
        let reply = self.call(self.coordinator(0, group).await, 5, &request).await;
        let code = ErrorCode::from_code(reply.body().unwrap().error_code);
        if code == ErrorCode::MEMBER_ID_REQUIRED { ErrorCode::NONE } else { code }
    }
}

#[test]
fn new_producers_wait_at_the_bound_while_known_ones_keep_their_order_and_their_retries() {
    holds(async |sim| {
        // The share is enough for 20 producers.
        let scene = with_share(sim, "5120").await;
        let [jobs, shop] = ["jobs", "shop"].map(|id| Application(&scene, id));
        assert_eq!(first_refused(async |id| jobs.write(id, 0).await.0).await, (25, ErrorCode::NOT_ENOUGH_REPLICAS));
        assert_eq!(shop.write(100, 0).await, (ErrorCode::NONE, 25));
        assert_eq!([jobs.write(3, 0).await.1, jobs.write(3, 1).await.1], [3, 26]);
        set_share(&scene, "3000").await;
        assert_eq!([shop.init(None).await, shop.write(101, 0).await.0], [WAIT, ErrorCode::NOT_ENOUGH_REPLICAS]);
        set_share(&scene, "0").await;
        assert_eq!([jobs.write(25, 1).await.1, jobs.write(25, 0).await.1, jobs.write(25, 1).await.1], [-1, 27, 28]);
        scene.restart(0);
        scene.sim.sleep(20 * SECOND).await;
        assert_eq!(scene.nodes.each_ref().map(|node| node.host().reserves.producers.bytes()), [27 * 256; 3]);
    });
}

#[test]
fn no_batch_of_an_expired_producer_overtakes_another_when_the_bound_lifts() {
    holds(async |sim| {
        let scene = with_share(sim, "5120").await;
        let [jobs, shop] = ["jobs", "shop"].map(|id| Application(&scene, id));
        first_refused(async |id| jobs.write(id, 0).await.0).await;
        set_share(&scene, "3000").await;
        let attempt = async || [shop.write(100, 7).await.1, shop.write(100, 8).await.1];
        assert_eq!([attempt().await, attempt().await], [[-1, -1]; 2]);
        set_share(&scene, "0").await;
        assert_eq!([attempt().await, attempt().await], [[-1, -1], [25, 26]]);
    });
}

#[test]
fn application_that_leaks_groups_or_members_waits_first_and_known_groups_commit() {
    holds(async |sim| {
        let scene = with_share(sim, "60000").await;
        let [jobs, shop] = ["jobs", "shop"].map(|id| Application(&scene, id));
        shop.coordinator(0, "g").await;
        scene.sim.sleep(2 * SECOND).await;
        let (groups, code) = first_refused(async |number| jobs.commit(&format!("g{number}")).await).await;
        assert!((35..42).contains(&groups) && code == WAIT, "{groups} {code}");
        assert_eq!([jobs.commit("g0").await, shop.commit("shop").await], [ErrorCode::NONE; 2]);
        let (members, code) = first_refused(async |_| jobs.join("g0").await).await;
        assert!((1..10).contains(&members) && code == WAIT, "{members} {code}");
        assert_eq!(shop.join("shop").await, ErrorCode::NONE);
        scene.sim.sleep(20 * SECOND).await;
        assert_eq!([jobs.join("g0").await, jobs.join("new").await], [ErrorCode::NONE, WAIT]);
    });
}

#[test]
fn new_transactional_ids_wait_at_the_bound_and_known_ones_start_again() {
    holds(async |sim| {
        let scene = with_share(sim, "4000").await;
        let jobs = Application(&scene, "jobs");
        jobs.coordinator(1, "x").await;
        scene.sim.sleep(3 * SECOND).await;
        let (count, code) = first_refused(async |number| jobs.init(Some(&format!("x{number}"))).await).await;
        assert!((10..36).contains(&count) && code == WAIT, "{count} {code}");
        set_share(&scene, "1").await;
        assert_eq!(jobs.init(Some("x0")).await, ErrorCode::NONE);
    });
}

//! Requests find their broker in a simulated cluster of two, while coordinators move and machines fall silent.

use super::{Cluster, RequestError, Route, Verdict, address, within};
use crate::config::{Given, Settings};
use crate::connection::tests::serve;
use ottla_host::Monotonic;
use ottla_messages::api::ApiKey;
use ottla_messages::api_versions::{ApiVersion as Served, ApiVersionsResponse};
use ottla_messages::find_coordinator::{Coordinator, FindCoordinatorResponse};
use ottla_messages::frame::Head;
use ottla_messages::heartbeat::{HeartbeatRequest, HeartbeatResponse};
use ottla_messages::metadata::{
    MetadataRequest, MetadataResponse, MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic,
};
use ottla_sim::{Node, Sim};
use ottla_wire::ids::BrokerId;
use ottla_wire::{Encoder, ErrorCode};
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;

const NAMES: [&str; 2] = ["a", "b"];

/// What the brokers of the cluster know.
#[derive(Default)]
struct Facts {
    /// Place in `NAMES` of the broker that coordinates every group.
    coordinator: usize,
    topics: Vec<&'static str>,
    heartbeats: Vec<usize>,
    /// Whether answers to Metadata cannot be read.
    is_garbled: bool,
}

type Shared = Arc<Mutex<Facts>>;

/// The answer of broker `me`.
fn answer(me: usize, facts: &Shared, frame: &[u8]) -> Vec<u8> {
    let (head, mut body) = Head::read(frame).unwrap();
    let mut out = Encoder::new();
    let mut facts = facts.lock();
    match head.api {
        ApiKey::ApiVersions => {
            let keys = [ApiKey::ApiVersions, ApiKey::Metadata, ApiKey::FindCoordinator, ApiKey::Heartbeat];
            let served = keys.map(|key| {
                let versions = key.info().versions;
                Served { api_key: key.into(), min_version: versions.min, max_version: versions.max }
            });
            let response = ApiVersionsResponse { api_keys: served.to_vec(), ..Default::default() };
            head.write_response(&mut out, |out, version| response.encode(out, version)).unwrap();
        }
        ApiKey::Metadata if facts.is_garbled => head.write_response(&mut out, |_, _| Ok(())).unwrap(),
        ApiKey::Metadata => {
            let request = MetadataRequest::decode(&mut body, head.version).unwrap();
            let response = metadata(&facts, &request);
            head.write_response(&mut out, |out, version| response.encode(out, version)).unwrap();
        }
        ApiKey::FindCoordinator => {
            let host = NAMES[facts.coordinator].into();
            let found = Coordinator { key: "g".into(), host, port: 9092, ..Default::default() };
            let response = FindCoordinatorResponse { coordinators: vec![found], ..Default::default() };
            head.write_response(&mut out, |out, version| response.encode(out, version)).unwrap();
        }
        other => {
            assert_eq!(other, ApiKey::Heartbeat);
            facts.heartbeats.push(me);
            let code = if facts.coordinator == me { ErrorCode::NONE } else { ErrorCode::NOT_COORDINATOR };
            let response = HeartbeatResponse { error_code: code.code(), ..Default::default() };
            head.write_response(&mut out, |out, version| response.encode(out, version)).unwrap();
        }
    }
    out.into_parts().0
}

fn metadata<'r>(facts: &Facts, request: &MetadataRequest<'r>) -> MetadataResponse<'r> {
    let brokers = NAMES.iter().zip(1..);
    let brokers = brokers.map(|(name, node_id)| MetadataResponseBroker {
        node_id,
        host: (*name).into(),
        port: 9092,
        ..Default::default()
    });
    let topics = request.topics.iter().flatten().map(|topic| {
        let is_there = topic.name.as_deref().is_some_and(|name| facts.topics.contains(&name));
        let code = if is_there { ErrorCode::NONE } else { ErrorCode::UNKNOWN_TOPIC_OR_PARTITION };
        let partition = MetadataResponsePartition { leader_id: 1, ..Default::default() };
        let partitions = if is_there { vec![partition] } else { Vec::new() };
        MetadataResponseTopic { name: topic.name.clone(), error_code: code.code(), partitions, ..Default::default() }
    });
    MetadataResponse { brokers: brokers.collect(), topics: topics.collect(), ..Default::default() }
}

/// Runs a story with a client of the two brokers.
fn with_cluster(story: impl AsyncFnOnce(&Sim, Arc<Cluster>, Shared, [Node; 2])) {
    Sim::run(1, async |sim: Sim| {
        let facts = Shared::default();
        let brokers = [0, 1].map(|me| {
            let (node, facts) = (sim.node(NAMES[me]), facts.clone());
            node.spawn("broker", serve(node.host(), move |frame| answer(me, &facts, frame)));
            node
        });
        sim.sleep(Duration::from_millis(1)).await;
        let mut given = Given::default();
        given.set("bootstrap.servers", "a:9092,b:9092");
        let client = sim.node("client");
        let cluster =
            Arc::new(Cluster::new(client.host(), &Settings::check(&[], &given).unwrap(), Default::default()).unwrap());
        cluster.load().await.unwrap();
        client.spawn("metadata", cluster.clone().keep_fresh());
        story(&sim, cluster, facts, brokers).await;
    });
}

async fn beat(cluster: &Cluster) -> Result<(), RequestError> {
    beat_until(cluster, cluster.deadline()).await
}

async fn beat_until(cluster: &Cluster, deadline: Monotonic) -> Result<(), RequestError> {
    let request = HeartbeatRequest { group_id: "g".into(), ..Default::default() };
    let route = Route::Group("g".to_owned());
    let judge = |response: HeartbeatResponse, _| Verdict::of(response.error_code, None, || ());
    cluster.ask(&route, &request, deadline, judge).await
}

#[test]
fn request_follows_a_coordinator_that_moves() {
    with_cluster(async |_, cluster, facts, _| {
        beat(&cluster).await.unwrap();
        facts.lock().coordinator = 1;
        beat(&cluster).await.unwrap();
        assert_eq!(facts.lock().heartbeats, [0, 0, 1]);
    });
}

#[test]
fn single_calls_follow_a_coordinator_that_moves_or_dies() {
    with_cluster(async |_, cluster, facts, [_, second]| {
        let request = HeartbeatRequest { group_id: "g".into(), ..Default::default() };
        let call = async || cluster.once(&Route::Group("g".to_owned()), &request, cluster.deadline()).await.is_ok();
        assert!(call().await);
        facts.lock().coordinator = 1;
        assert_eq!([call().await, call().await], [true, true]);
        second.crash(ottla_sim::Crash::Process);
        facts.lock().coordinator = 0;
        assert_eq!([call().await, call().await], [false, true]);
        assert_eq!(facts.lock().heartbeats, [0, 0, 1, 0]);
    });
}

#[test]
fn silent_broker_loses_its_connection_and_another_one_is_asked() {
    with_cluster(async |sim, cluster, facts, brokers| {
        beat(&cluster).await.unwrap();
        sim.network().block(&brokers[0], &sim.node("client"));
        facts.lock().coordinator = 1;
        let begun = sim.now();
        beat(&cluster).await.unwrap();
        assert_eq!(facts.lock().heartbeats.last(), Some(&1));
        assert!(sim.now().since(begun) < Duration::from_secs(55));
    });
}

#[test]
fn silent_broker_loses_its_connection_also_if_each_call_ends_before_the_request_timeout() {
    with_cluster(async |sim, cluster, _, brokers| {
        beat(&cluster).await.unwrap();
        let connection = cluster.shared(&Route::Group("g".to_owned()), cluster.deadline()).await.unwrap();
        sim.network().block(&brokers[0], &sim.node("client"));
        let request = HeartbeatRequest::default();
        for is_kept in [true, true, false] {
            cluster.exchange(&connection, &request, None, sim.now() + Duration::from_secs(11)).await.err().unwrap();
            assert_eq!(connection.is_open(), is_kept);
        }
    });
}

#[test]
fn late_answer_ends_the_silence() {
    with_cluster(async |sim, cluster, _, brokers| {
        beat(&cluster).await.unwrap();
        let connection = cluster.shared(&Route::Group("g".to_owned()), cluster.deadline()).await.unwrap();
        sim.network().block(&brokers[0], &sim.node("client"));
        beat_until(&cluster, sim.now() + Duration::from_secs(2)).await.unwrap_err();
        assert!(connection.has_been_silent_for(Duration::from_secs(1)));
        sim.network().heal();
        sim.sleep(Duration::from_secs(60)).await;
        assert!(connection.is_open() && !connection.has_been_silent_for(Duration::ZERO));
    });
}

#[test]
fn metadata_comes_from_another_broker_once_one_has_let_a_request_time_out() {
    with_cluster(async |sim, cluster, _, brokers| {
        for id in [1, 2] {
            cluster.shared(&Route::Broker(BrokerId(id)), cluster.deadline()).await.unwrap();
        }
        // A frozen process closes no connection.
        sim.network().block(&brokers[0], &sim.node("client"));
        cluster.has_been_silent("a:9092");
        let begun = sim.now();
        for _ in 0..8 {
            cluster.load().await.unwrap();
        }
        assert!(sim.now().since(begun) < Duration::from_secs(1));
    });
}

#[test]
fn re_bootstrap_ends_all_connections_after_five_minutes_without_metadata() {
    with_cluster(async |sim, cluster, facts, _| {
        let minutes = |count: u64| Duration::from_secs(60 * count);
        let shared = cluster.shared(&Route::Broker(BrokerId(1)), cluster.deadline()).await.unwrap();
        let own = cluster.open(&Route::Broker(BrokerId(2)), cluster.deadline()).await.unwrap();
        facts.lock().is_garbled = true;
        cluster.refresh();
        sim.sleep(minutes(4)).await;
        assert!(shared.is_open() && own.is_open() && cluster.metadata().brokers.len() == 2);
        sim.sleep(minutes(2)).await;
        assert!(!shared.is_open() && !own.is_open() && cluster.metadata().brokers.is_empty());
        // These brokers serve one connection at a time.
        drop((shared, own));
        facts.lock().is_garbled = false;
        beat(&cluster).await.unwrap();
        sim.sleep(minutes(1)).await;
        assert_eq!(cluster.metadata().brokers.len(), 2);
    });
}

#[test]
fn topic_is_awaited_until_it_exists() {
    with_cluster(async |sim, cluster, facts, _| {
        let (begun, soon) = (sim.now(), sim.now() + Duration::from_secs(2));
        let error = cluster.topics(&["later"], soon).await.unwrap_err().to_string();
        assert!(error.starts_with("topic later: it does not exist"), "{error}");
        assert!(sim.now().since(begun) < Duration::from_secs(3));
        let waiting = cluster.topics(&["later"], cluster.deadline());
        assert!(within(cluster.host(), sim.now() + Duration::from_secs(1), waiting).await.is_none());
        facts.lock().topics.push("later");
        let image = cluster.topics(&["later"], cluster.deadline()).await.unwrap();
        assert_eq!(image.topic("later").unwrap().partitions.len(), 1);
    });
}

#[test]
fn silent_bootstrap_server_leaves_time_for_the_next_one() {
    with_cluster(async |sim, _, _, [first, _]| {
        first.crash(ottla_sim::Crash::Power);
        let mut given = Given::default();
        given.set("bootstrap.servers", "a:9092,b:9092");
        given.set("request.timeout.ms", "5000");
        let settings = Settings::check(&[], &given).unwrap();
        Cluster::new(sim.node("hasty").host(), &settings, Default::default()).unwrap().load().await.unwrap();
    });
}

#[test]
fn closed_client_sends_nothing() {
    with_cluster(async |_, cluster, _, _| {
        cluster.close();
        assert!(matches!(beat(&cluster).await, Err(RequestError::Closed)));
    });
}

#[test]
fn address_may_lack_its_port_and_have_a_protocol() {
    let found = ["a", "a:1", "[::1]:2", "::1", "PLAINTEXT://a:3"].map(|text| address(text).unwrap());
    let expected = [("a", 9092), ("a", 1), ("::1", 2), ("::1", 9092), ("a", 3)];
    assert_eq!(found, expected.map(|(host, port)| (host.into(), port)));
    assert!(["", ":1", "a b:1", "a:x", "a:70000"].iter().all(|text| address(text).is_err()));
}

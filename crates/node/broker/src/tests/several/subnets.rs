//! Consumers without `client.rack` read in the rack of their subnet, and no redirect stops them.

use super::replicated::{BY_NAME, create, partitions, produce, producer_id, until_whole};
use super::separate::Cluster;
use super::{NAMES, SECOND, ask, format_disk, start_with};
use ottla_client::admin::Configs;
use ottla_client::{Client, Connection, Event, Start, TopicPartition};
use ottla_messages::describe_configs::{DescribeConfigsRequest, DescribeConfigsResource};
use ottla_messages::fetch::{FetchPartition, FetchRequest, FetchTopic};
use ottla_sim::{Crash, Node, Sim, seeds};
use ottla_wire::ErrorCode;
use ottla_wire::batch::Batches;
use ottla_wire::ids::ProducerId;
use serde_json::Value;

const RACKS: [&str; 3] = ["r1", "r2", "r3"];
/// The simulation numbers its nodes in their order: three brokers, a client in each rack, and a producer.
const SUBNETS: &str = "10.0.0.4/32:r1,10.0.0.5/32:r2,10.0.0.6/32:r3";

/// A cluster whose partition 0 has one record, and a consumer in the rack of a follower.
struct ZonedCluster {
    sim: Sim,
    nodes: [Node; 3],
    /// A machine in each rack.
    clients: [Node; 3],
    leader: usize,
    near: usize,
    to_leader: Connection,
    to_near: Connection,
    /// The producer's connection to the leader. Its address has no rack.
    unmapped: Connection,
    producer: ProducerId,
}

#[derive(PartialEq, Eq, Debug)]
enum FetchOutcome {
    Batches(usize),
    /// To the node with this index.
    Redirect(usize),
    Refused(ErrorCode),
}

impl ZonedCluster {
    async fn start(sim: Sim) -> ZonedCluster {
        let nodes = NAMES.map(|name| sim.node(name));
        let clients = RACKS.map(|rack| sim.node(rack));
        for ((node, id), rack) in nodes.iter().zip(1..).zip(RACKS) {
            format_disk(node, id);
            start_with(node, id, vec![("broker.rack", rack), ("ottla.rack.subnets", SUBNETS)]);
        }
        let writer = sim.node("producer");
        create(&sim, &writer).await;
        until_whole(&sim, &writer).await;
        let connect = async |client: &Node, at: usize| ask(&sim, client, NAMES[at]).await.expect("all is well");
        let leader = partitions(&sim, &connect(&writer, 0).await).await.expect("all is well")[0].0 - 1;
        let near = (leader + 1) % 3;
        let to_leader = connect(&clients[near], leader).await;
        let to_near = connect(&clients[near], near).await;
        let unmapped = connect(&writer, leader).await;
        let producer = producer_id(&sim, &writer).await;
        produce(&sim, &unmapped, 0, producer, 0).await.expect("all is well");
        sim.sleep(SECOND).await;
        ZonedCluster { sim, nodes, clients, leader, near, to_leader, to_near, unmapped, producer }
    }

    async fn near_client(&self) -> Client {
        Client::config().host(self.clients[self.near].host()).bootstrap("a:9092").connect().await.expect("all is well")
    }

    /// Returns the session id, and the outcome unless the session leaves the partition out.
    async fn send(&self, broker: &Connection, request: &FetchRequest<'_>) -> (i32, Option<FetchOutcome>) {
        let reply = broker.call(request, BY_NAME, self.sim.now() + 5 * SECOND).await.expect("the broker is alive");
        let response = reply.body().expect("a response is whole");
        let outcome = response.responses.first().map(|topic| {
            let data = &topic.partitions[0];
            if data.error_code != 0 {
                FetchOutcome::Refused(ErrorCode::from_code(data.error_code))
            } else if data.preferred_read_replica >= 0 {
                FetchOutcome::Redirect(data.preferred_read_replica as usize - 1)
            } else {
                FetchOutcome::Batches(Batches::new(data.records.map_or(&[][..], |records| records.bytes())).count())
            }
        });
        (response.session_id, outcome)
    }

    async fn fetch(&self, broker: &Connection, request: FetchRequest<'_>) -> FetchOutcome {
        self.send(broker, &request).await.1.expect("a full response has the partition")
    }

    /// Returns the path, cause and peer rack of the flows of topic `t` that a broker lists.
    async fn flows(&self, broker: &Connection, at: usize) -> Vec<String> {
        let resource = DescribeConfigsResource {
            resource_type: 4,
            resource_name: (at + 1).to_string().into(),
            configuration_keys: Some(vec!["ottla.zones".into()]),
        };
        let request = DescribeConfigsRequest { resources: vec![resource], ..DescribeConfigsRequest::default() };
        let reply = broker.call(&request, None, self.sim.now() + SECOND).await.expect("the broker is alive");
        let response = reply.body().expect("a response is whole");
        let text: String = response.results[0].configs.iter().filter_map(|config| config.value.as_deref()).collect();
        let flows: Vec<Value> = serde_json::from_str(&text).expect("the flows are JSON");
        let line = |flow: &Value| format!("{} {} {}", flow["path"], flow["cause"], flow["peer_rack"]).replace('"', "");
        flows.iter().filter(|flow| flow["topic"] == "t").map(line).collect()
    }
}

fn from(offset: i64) -> FetchRequest<'static> {
    let partition = FetchPartition {
        fetch_offset: offset,
        current_leader_epoch: 0,
        partition_max_bytes: 1 << 20,
        ..FetchPartition::default()
    };
    let topics = vec![FetchTopic { topic: "t".into(), partitions: vec![partition], ..FetchTopic::default() }];
    FetchRequest {
        max_wait_ms: 2_000,
        min_bytes: 1,
        max_bytes: 1 << 20,
        session_epoch: -1,
        topics,
        ..Default::default()
    }
}

fn play(story: impl AsyncFn(ZonedCluster)) {
    for seed in seeds(2) {
        Sim::run(seed, async |sim: Sim| story(ZonedCluster::start(sim).await).await);
    }
}

#[test]
fn only_a_waiting_consumer_in_a_mapped_subnet_is_redirected_and_each_byte_is_counted_once() {
    play(async |zones| {
        assert_eq!(zones.fetch(&zones.to_leader, from(0)).await, FetchOutcome::Redirect(zones.near));
        assert_eq!(zones.fetch(&zones.to_near, from(0)).await, FetchOutcome::Batches(1));
        assert_eq!(zones.fetch(&zones.unmapped, from(0)).await, FetchOutcome::Batches(1));
        let mut without_epoch = from(0);
        without_epoch.topics[0].partitions[0].current_leader_epoch = -1;
        let with_rack = FetchRequest { rack_id: "none".into(), ..from(0) };
        for request in [FetchRequest { max_wait_ms: 0, ..from(0) }, with_rack, without_epoch] {
            assert_eq!(zones.fetch(&zones.to_leader, request).await, FetchOutcome::Batches(1));
        }
        let near = RACKS[zones.near];
        assert_eq!(zones.flows(&zones.to_near, zones.near).await, [format!("local consume {near}")]);
        let mut expected = vec![format!("cross consume {near}")];
        expected
            .extend(RACKS.iter().filter(|it| **it != RACKS[zones.leader]).map(|it| format!("cross replicate {it}")));
        expected.extend(["unknown produce null", "unknown consume null"].map(str::to_owned));
        assert_eq!(zones.flows(&zones.to_leader, zones.leader).await, expected);
    });
}

#[test]
fn leader_serves_a_consumer_that_comes_back_three_times_and_tries_again_later() {
    play(async |zones| {
        for _ in 0..2 {
            for _ in 0..3 {
                assert_eq!(zones.fetch(&zones.to_leader, from(0)).await, FetchOutcome::Redirect(zones.near));
            }
            assert_eq!(zones.fetch(&zones.to_leader, from(0)).await, FetchOutcome::Batches(1));
            assert_eq!(zones.fetch(&zones.to_leader, from(1)).await, FetchOutcome::Batches(0));
            zones.sim.sleep(30 * SECOND).await;
        }
    });
}

#[test]
fn follower_serves_a_lone_record_without_waiting_for_its_next_fetch() {
    play(async |zones| {
        for offset in 1..6 {
            produce(&zones.sim, &zones.unmapped, 0, zones.producer, offset).await.expect("all is well");
            let acknowledged = zones.sim.now();
            assert_eq!(zones.fetch(&zones.to_near, from(offset.into())).await, FetchOutcome::Batches(1));
            assert!(zones.sim.now().since(acknowledged) < SECOND / 10);
        }
    });
}

#[test]
fn follower_that_is_cut_off_sends_an_idle_session_back_to_the_leader() {
    play(async |zones| {
        let (session_id, _) = zones.send(&zones.to_near, &FetchRequest { session_epoch: 0, ..from(1) }).await;
        for other in [zones.leader, (zones.near + 1) % 3] {
            zones.sim.network().block(&zones.nodes[zones.near], &zones.nodes[other]);
            zones.sim.network().block(&zones.nodes[other], &zones.nodes[zones.near]);
        }
        // The record is not acknowledged before the follower has left the ISR.
        let _ = produce(&zones.sim, &zones.unmapped, 0, zones.producer, 1).await;
        let mut outcomes = Vec::new();
        for session_epoch in 1..15 {
            let request = FetchRequest { session_id, session_epoch, topics: Vec::new(), ..from(1) };
            outcomes.extend(zones.send(&zones.to_near, &request).await.1);
        }
        assert_eq!(outcomes.first(), Some(&FetchOutcome::Redirect(zones.leader)));
    });
}

#[test]
fn lagging_follower_gives_its_records_and_then_redirects_a_consumer_of_any_subnet() {
    play(async |zones| {
        let translated = ask(&zones.sim, &zones.clients[zones.leader], NAMES[zones.near]).await.expect("all is well");
        assert_eq!(zones.fetch(&translated, from(1)).await, FetchOutcome::Batches(0));
        for other in [zones.leader, (zones.near + 1) % 3] {
            zones.sim.network().block(&zones.nodes[zones.near], &zones.nodes[other]);
        }
        zones.sim.sleep(20 * SECOND).await;
        assert_eq!(zones.fetch(&translated, from(0)).await, FetchOutcome::Batches(1));
        assert_eq!(zones.fetch(&translated, from(1)).await, FetchOutcome::Redirect(zones.leader));
    });
}

/// Asserts that the follower on broker 2 still serves an idle consumer some time after `fault`.
fn assert_served_after(fault: fn(&Cluster), seconds: u32) {
    Sim::run(1, async |sim: Sim| {
        let cluster =
            Cluster::start(sim.clone(), vec![("broker.rack", "r"), ("ottla.rack.subnets", "10.0.0.0/8:r")]).await;
        cluster.create("t", &[&[1, 2]]).await;
        fault(&cluster);
        sim.sleep(seconds * SECOND).await;
        let reply = cluster.call(2, 12, &from(0)).await;
        let data = &reply.body().expect("a response is whole").responses[0].partitions[0];
        assert_eq!((data.error_code, data.preferred_read_replica), (0, -1));
    });
}

#[test]
fn follower_of_a_quiet_partition_keeps_its_consumer_without_a_controller() {
    assert_served_after(|cluster| cluster.controller.crash(Crash::Process), 30);
}

#[test]
fn follower_in_sync_sends_no_consumer_to_a_silent_leader() {
    assert_served_after(|cluster| cluster.cut_off(1), 6);
}

#[test]
fn leader_sends_no_consumer_to_a_silent_follower() {
    play(async |zones| {
        zones.sim.network().block(&zones.nodes[zones.near], &zones.nodes[zones.leader]);
        zones.sim.sleep(5 * SECOND).await;
        assert_eq!(zones.fetch(&zones.to_leader, from(0)).await, FetchOutcome::Batches(1));
    });
}

#[test]
fn only_the_leader_resets_a_redirected_consumer() {
    play(async |zones| {
        for offset in [-5, 9] {
            assert_eq!(zones.fetch(&zones.to_near, from(offset)).await, FetchOutcome::Redirect(zones.leader));
            let reset = FetchOutcome::Refused(ErrorCode::OFFSET_OUT_OF_RANGE);
            assert_eq!(zones.fetch(&zones.to_leader, from(offset)).await, reset);
        }
    });
}

#[test]
fn consumer_returns_to_the_leader_when_its_near_replica_is_killed() {
    play(async |zones| {
        let mut consumer = zones.near_client().await.reader().start().await.expect("all is well");
        consumer.assign(&[TopicPartition::new("t", 0)].into(), Start::Offset(0));
        let mut next_offset = async || loop {
            let event = consumer.next_event_within(30 * SECOND).await.expect("no fetch fails");
            if let Event::Records(held) = event.expect("the consumer is not stalled") {
                let offset = held.records().map(|record| record.offset).last();
                held.done();
                return offset;
            }
        };
        assert_eq!(next_offset().await, Some(0));
        assert_eq!(zones.flows(&zones.to_near, zones.near).await, [format!("local consume {}", RACKS[zones.near])]);
        zones.nodes[zones.near].crash(Crash::Process);
        // The record is committed when the follower has left the ISR.
        let _ = produce(&zones.sim, &zones.unmapped, 0, zones.producer, 1).await;
        assert_eq!(next_offset().await, Some(1));
    });
}

#[test]
fn follower_sends_its_consumer_back_when_the_subnet_has_left_its_rack() {
    play(async |zones| {
        assert_eq!(zones.fetch(&zones.to_near, from(0)).await, FetchOutcome::Batches(1));
        let change = Configs::all_brokers().set("ottla.rack.subnets", "11.0.0.0/8:r1");
        zones.near_client().await.admin().alter(change).await.expect("all is well");
        zones.sim.sleep(SECOND).await;
        assert_eq!(zones.fetch(&zones.to_near, from(0)).await, FetchOutcome::Redirect(zones.leader));
        assert_eq!(zones.fetch(&zones.to_leader, from(0)).await, FetchOutcome::Batches(1));
    });
}

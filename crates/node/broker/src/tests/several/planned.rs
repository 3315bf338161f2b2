//! Broker 2 succeeds broker 1 by plan, while a producer without idempotence has many requests in flight and a follower is late.

use super::SECOND;
use super::elected::leader;
use super::replicated::{BY_NAME, log_of};
use super::separate::Cluster;
use futures_util::future::join_all;
use ottla_client::Connection;
use ottla_host::planted::{self, Bug};
use ottla_messages::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, ReassignablePartition, ReassignableTopic,
};
use ottla_messages::elect_leaders::ElectLeadersRequest;
use ottla_messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use ottla_sim::{Sim, seeds};
use ottla_wire::Records;
use ottla_wire::batch::{BatchBuilder, Batches, NewRecord};
use ottla_wire::ids::Offset;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Change {
    Stop,
    Election,
    /// A reassignment removes the leader at once.
    Removal,
    /// A reassignment removes the leader when a new replica is in sync.
    Move,
}

const CHANGES: [Change; 4] = [Change::Stop, Change::Election, Change::Removal, Change::Move];

/// The numbers of records.
struct Tally {
    acknowledged: Vec<i64>,
    stored: Vec<i64>,
}

/// Sends one record at its time, with its number as the timestamp. Returns the number if it is acknowledged.
async fn send(sim: &Sim, leader: &Connection, acks: i16, number: u32) -> Option<i64> {
    sim.sleep(number * SECOND / 20).await;
    let timestamp = i64::from(number);
    let mut builder = BatchBuilder::new(Offset(0));
    builder.append(&NewRecord { timestamp, ..NewRecord::default() }).unwrap();
    let records = builder.finish();
    let data = PartitionProduceData { index: 0, records: Some(Records::Bytes(&records)) };
    let topic = TopicProduceData { name: "t".into(), partition_data: vec![data], ..TopicProduceData::default() };
    let request = ProduceRequest { acks, timeout_ms: 30_000, topic_data: vec![topic], ..ProduceRequest::default() };
    let reply = leader.call(&request, BY_NAME, sim.now() + 40 * SECOND).await.ok()?;
    (reply.body().unwrap().responses[0].partition_responses[0].error_code == 0).then_some(timestamp)
}

pub(super) async fn reassign(cluster: &Cluster, partition_index: i32, replicas: &[i32]) {
    let partitions = vec![ReassignablePartition { partition_index, replicas: Some(replicas.to_vec()) }];
    let topics = vec![ReassignableTopic { name: "t".into(), partitions }];
    cluster.call(2, 0, &AlterPartitionReassignmentsRequest { topics, ..Default::default() }).await;
}

async fn carry_out(cluster: &Cluster, change: Change) {
    cluster.sim.sleep(SECOND / 2).await;
    match change {
        Change::Stop => cluster.stop_broker(1).await,
        Change::Election => {
            reassign(cluster, 0, &[2, 1, 3]).await;
            cluster.call(2, 2, &ElectLeadersRequest { topic_partitions: None, ..Default::default() }).await;
        }
        Change::Removal | Change::Move => reassign(cluster, 0, &[2, 3]).await,
    }
}

async fn delay(cluster: &Cluster, follower: usize) {
    cluster.sim.sleep(SECOND / 5).await;
    cluster.sim.network().block(cluster.broker(1), cluster.broker(follower));
    cluster.sim.sleep(SECOND).await;
    cluster.sim.network().heal();
}

fn play(seed: u64, change: Change, acks: i16, late: usize) -> Tally {
    let outcome = Sim::run(seed, async move |sim: Sim| {
        let cluster = Cluster::start(sim.clone(), Vec::new()).await;
        let replicas: &[i32] = if change == Change::Move { &[1, late as i32] } else { &[1, 2, 3] };
        cluster.create("t", &[replicas]).await;
        let connection = cluster.connect(1).await;
        let sends = join_all((1..=30).map(|number| send(&sim, &connection, acks, number)));
        let (sent, (), ()) = tokio::join!(sends, delay(&cluster, late), carry_out(&cluster, change));
        sim.sleep(SECOND).await;
        assert_eq!(leader(&cluster, 2).await, 2, "seed {seed}: {change:?}");
        let stored =
            Batches::new(&log_of(cluster.broker(2), 0)).map(|batch| batch.unwrap().0.max_timestamp()).collect();
        Tally { acknowledged: sent.into_iter().flatten().collect(), stored }
    });
    assert!(!outcome.answer.stored.is_empty());
    outcome.answer
}

#[test]
fn planned_change_stores_exactly_the_acknowledged_records() {
    for seed in seeds(1) {
        for change in CHANGES {
            for (acks, late) in [(1, 2), (-1, 3)] {
                let tally = play(seed, change, acks, late);
                assert_eq!(tally.stored, tally.acknowledged, "seed {seed}: {change:?} with acks={acks}");
            }
        }
    }
}

/// Apache Kafka's controllers announce no change. The successor has the open batches, or lacks them if it is the late one.
#[test]
fn leader_that_learns_afterwards_acknowledges_exactly_what_its_successor_has() {
    let _planted = planted::plant(Bug::AbruptHandOver);
    for seed in seeds(1) {
        for change in [Change::Stop, Change::Election, Change::Removal] {
            for late in [2, 3] {
                let tally = play(seed, change, -1, late);
                assert_eq!(tally.stored, tally.acknowledged, "seed {seed}: {change:?}, broker {late} is late");
            }
        }
    }
}

#[test]
fn abrupt_hand_over_is_caught() {
    let _planted = planted::plant(Bug::AbruptHandOver);
    for change in CHANGES {
        let tally = play(1, change, 1, 2);
        assert!(tally.stored.len() < tally.acknowledged.len(), "{change:?}");
    }
}

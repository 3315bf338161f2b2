//! Records that a client has deleted do not come back when another broker leads.

use super::elected::start;
use super::replicated::{partitions, produce, producer_id, whole_cluster};
use super::separate::Cluster;
use super::{NAMES, SECOND, ask};
use ottla_client::Connection;
use ottla_messages::delete_records::{DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic};
use ottla_messages::list_offsets::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic};
use ottla_metadata::ConfigResource;
use ottla_sim::{Crash, Node, Sim, seeds};
use std::time::Duration;

const RECORDS: i32 = 20;
const KEPT_FROM: i64 = 15;
const EARLIEST: i64 = -2;

/// Returns the leader of partition 0 according to the broker `asked`, and a connection to that leader.
async fn leader(sim: &Sim, client: &Node, asked: &str) -> Option<(usize, Connection)> {
    let any = ask(sim, client, asked).await?;
    let (leader, _) = *partitions(sim, &any).await?.first()?;
    Some((leader, ask(sim, client, NAMES.get(leader.checked_sub(1)?)?).await?))
}

/// Returns the error code and low watermark.
async fn delete(sim: &Sim, leader: &Connection) -> (i16, i64) {
    let partition = DeleteRecordsPartition { partition_index: 0, offset: KEPT_FROM };
    let topic = DeleteRecordsTopic { name: "t".into(), partitions: vec![partition] };
    let request = DeleteRecordsRequest { topics: vec![topic], timeout_ms: 10_000 };
    let reply = leader.call(&request, None, sim.now() + 20 * SECOND).await.expect("the leader is alive");
    let answer = &reply.body().expect("an answer is whole").topics[0].partitions[0];
    (answer.error_code, answer.low_watermark)
}

async fn first_offset(sim: &Sim, leader: &Connection) -> Option<i64> {
    let partition = ListOffsetsPartition { partition_index: 0, current_leader_epoch: -1, timestamp: EARLIEST };
    let topic = ListOffsetsTopic { name: "t".into(), partitions: vec![partition] };
    let request = ListOffsetsRequest { replica_id: -1, topics: vec![topic], ..ListOffsetsRequest::default() };
    let reply = leader.call(&request, None, sim.now() + SECOND).await.ok()?;
    let answer = &reply.body().expect("an answer is whole").topics[0].partitions[0];
    (answer.error_code == 0).then_some(answer.offset)
}

#[test]
fn deleted_records_stay_deleted_when_another_broker_leads() {
    for seed in seeds(3) {
        Sim::run(seed, async |sim: Sim| {
            let (nodes, client) = whole_cluster(&sim).await;
            let id = producer_id(&sim, &client).await;
            let (former, connection) = leader(&sim, &client, NAMES[0]).await.expect("all is well");
            for sequence in 0..RECORDS {
                produce(&sim, &connection, 0, id, sequence).await.expect("all is well");
            }
            // The followers' fetches are waiting for data when the request arrives.
            sim.sleep(Duration::from_millis(sim.random("pause").below(600))).await;
            assert_eq!(delete(&sim, &connection).await, (0, KEPT_FROM));
            nodes[former - 1].crash(Crash::Process);
            let asked = NAMES[former % NAMES.len()];
            let first = loop {
                if let Some((next, connection)) = leader(&sim, &client, asked).await
                    && next != former
                    && let Some(first) = first_offset(&sim, &connection).await
                {
                    break first;
                }
                sim.sleep(SECOND / 10).await;
            };
            assert_eq!(first, KEPT_FROM, "seed {seed}: deleted records are back");
        });
    }
}

#[test]
fn deleted_records_stay_deleted_when_a_killed_follower_leads() {
    Sim::run(1, async |sim: Sim| {
        let cluster = Cluster::start(sim.clone(), Vec::new()).await;
        cluster.create("t", &[&[1, 2]]).await;
        let id = producer_id(&sim, &cluster.client).await;
        let connection = cluster.connect(1).await;
        for sequence in 0..RECORDS {
            produce(&sim, &connection, 0, id, sequence).await.expect("all is well");
        }
        cluster.set(&ConfigResource::topic("t"), "min.insync.replicas", "2").await;
        assert_eq!(delete(&sim, &connection).await, (0, KEPT_FROM));
        for id in [1, 2] {
            cluster.broker(id).crash(Crash::Process);
            cluster.broker(id).restart();
        }
        sim.sleep(12 * SECOND).await;
        start(&cluster, &[2]).await;
        assert_eq!(first_offset(&sim, &cluster.connect(2).await).await, Some(KEPT_FROM));
    });
}

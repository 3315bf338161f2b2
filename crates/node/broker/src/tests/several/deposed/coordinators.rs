//! A coordinator that has a successor gives no stable offsets, and no verdict on a transaction.

use crate::tests::several::SECOND;
use crate::tests::several::coordinated::{begin, commit_at, end, init};
use crate::tests::several::separate::Cluster;
use ottla_messages::init_producer_id::InitProducerIdResponse;
use ottla_messages::offset_fetch::{OffsetFetchRequest, OffsetFetchRequestGroup};
use ottla_messages::txn_offset_commit::{
    TxnOffsetCommitRequest, TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use ottla_metadata::internal::{OFFSETS, TRANSACTIONS};
use ottla_sim::{Crash, Sim};
use ottla_wire::ErrorCode;

/// Broker 1 coordinates everything, and the group `g` is at offset 1.
async fn coordinating(sim: &Sim) -> Cluster {
    let cluster = Cluster::start(sim.clone(), Vec::new()).await;
    for topic in ["t", OFFSETS.name, TRANSACTIONS.name] {
        cluster.create(topic, &[&[1, 2, 3]]).await;
    }
    assert_eq!(commit_at(&cluster, 1, "g", 1).await, ErrorCode::NONE);
    cluster
}

/// Returns the stable offset of `g`, on which both layouts of the request have to agree.
async fn stable_offset(cluster: &Cluster, broker: usize) -> Result<i64, ErrorCode> {
    let single = OffsetFetchRequest { group_id: "g".into(), topics: None, require_stable: true, ..Default::default() };
    let code = cluster.call(broker, 7, &single).await.body().expect("a whole response").error_code;
    let groups = vec![OffsetFetchRequestGroup { group_id: "g".into(), topics: None, ..Default::default() }];
    let reply =
        cluster.call(broker, 9, &OffsetFetchRequest { groups, require_stable: true, ..Default::default() }).await;
    let group = &reply.body().expect("a whole response").groups[0];
    assert_eq!(group.error_code, code);
    group.topics.first().map(|topic| topic.partitions[0].committed_offset).ok_or(ErrorCode::from_code(code))
}

#[test]
fn coordinator_that_is_cut_off_gives_no_stable_offset() {
    Sim::run(1, async |sim: Sim| {
        let cluster = coordinating(&sim).await;
        assert_eq!(stable_offset(&cluster, 1).await, Ok(1));
        cluster.cut_off(1);
        assert_eq!(stable_offset(&cluster, 1).await, Err(ErrorCode::NOT_COORDINATOR));
        sim.sleep(12 * SECOND).await;
        assert_eq!(commit_at(&cluster, 2, "g", 2).await, ErrorCode::NONE);
        assert_eq!(stable_offset(&cluster, 1).await, Err(ErrorCode::NOT_COORDINATOR));
        assert_eq!(stable_offset(&cluster, 2).await, Ok(2));
    });
}

#[test]
fn coordinator_without_a_controller_serves_until_a_replica_has_taken_over() {
    Sim::run(1, async |sim: Sim| {
        let cluster = coordinating(&sim).await;
        // Broker 3 stays in the former epoch too, so its word alone proves nothing.
        for id in [1, 3] {
            sim.network().block(cluster.broker(id), &cluster.controller);
        }
        assert_eq!(stable_offset(&cluster, 1).await, Ok(1));
        sim.sleep(12 * SECOND).await;
        assert_eq!(commit_at(&cluster, 2, "g", 2).await, ErrorCode::NONE);
        assert_eq!(stable_offset(&cluster, 1).await, Err(ErrorCode::NOT_COORDINATOR));
    });
}

#[test]
fn stable_offsets_outlast_the_loss_of_a_follower_and_then_of_the_controller() {
    Sim::run(1, async |sim: Sim| {
        let cluster = coordinating(&sim).await;
        for node in [cluster.broker(3), &cluster.controller] {
            node.crash(Crash::Power);
            for _ in 0..15 {
                assert_eq!(stable_offset(&cluster, 1).await, Ok(1));
                sim.sleep(SECOND).await;
            }
        }
    });
}

#[test]
fn deposed_coordinator_takes_no_new_commit_for_a_repeat() {
    Sim::run(1, async |sim: Sim| {
        let cluster = coordinating(&sim).await;
        let producer = init(&cluster, 1).await;
        assert_eq!(begin(&cluster, 1, &producer, vec![0]).await, ErrorCode::NONE);
        for _ in ["commit", "repeat"] {
            assert_eq!(end(&cluster, 1, &producer).await, ErrorCode::NONE);
            sim.sleep(SECOND).await;
        }
        cluster.cut_off(1);
        sim.sleep(12 * SECOND).await;
        assert_eq!(begin(&cluster, 2, &producer, vec![0]).await, ErrorCode::NONE);
        assert_eq!(end(&cluster, 1, &producer).await, ErrorCode::NOT_COORDINATOR);
        assert_eq!(end(&cluster, 2, &producer).await, ErrorCode::NONE);
    });
}

async fn send_offsets(cluster: &Cluster, broker: usize, producer: &InitProducerIdResponse) -> ErrorCode {
    let partitions = vec![TxnOffsetCommitRequestPartition::default()];
    let request = TxnOffsetCommitRequest {
        transactional_id: "x".into(),
        group_id: "g".into(),
        producer_id: producer.producer_id,
        producer_epoch: producer.producer_epoch,
        topics: vec![TxnOffsetCommitRequestTopic { name: "t".into(), partitions, ..Default::default() }],
        ..Default::default()
    };
    let reply = cluster.call(broker, 3, &request).await;
    ErrorCode::from_code(reply.body().expect("a whole response").topics[0].partitions[0].error_code)
}

#[test]
fn only_the_present_coordinator_fences_a_producer() {
    Sim::run(1, async |sim: Sim| {
        let cluster = coordinating(&sim).await;
        let former = init(&cluster, 1).await;
        cluster.cut_off(1);
        sim.sleep(12 * SECOND).await;
        let present = init(&cluster, 2).await;
        assert_eq!(begin(&cluster, 1, &present, vec![0]).await, ErrorCode::NOT_COORDINATOR);
        assert_eq!(end(&cluster, 1, &present).await, ErrorCode::NOT_COORDINATOR);
        assert_eq!(end(&cluster, 2, &former).await, ErrorCode::PRODUCER_FENCED);
        assert_eq!(send_offsets(&cluster, 1, &present).await, ErrorCode::COORDINATOR_NOT_AVAILABLE);
        assert_eq!(send_offsets(&cluster, 2, &former).await, ErrorCode::INVALID_PRODUCER_EPOCH);
    });
}

//! A coordinator that has a successor gives no offsets of transactions, and no final response about a transaction.

use crate::tests::several::SECOND;
use crate::tests::several::coordinated::{begin, commit_at, end, init};
use crate::tests::several::separate::Cluster;
use ottla_messages::add_offsets_to_txn::AddOffsetsToTxnRequest;
use ottla_messages::find_coordinator::FindCoordinatorRequest;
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

/// Commits an offset of `g` in a transaction.
async fn transact(cluster: &Cluster, broker: usize, offset: i64) {
    let producer = init(cluster, broker).await;
    let InitProducerIdResponse { producer_id, producer_epoch, .. } = producer;
    let add =
        AddOffsetsToTxnRequest { transactional_id: "x".into(), producer_id, producer_epoch, group_id: "g".into() };
    assert_eq!(cluster.call(broker, 3, &add).await.body().expect("a whole response").error_code, 0);
    assert_eq!(send_offset(cluster, broker, &producer, offset).await, ErrorCode::NONE);
    assert_eq!(end(cluster, broker, &producer).await, ErrorCode::NONE);
    cluster.sim.sleep(SECOND).await;
}

#[test]
fn isolated_coordinator_gives_no_old_offset_of_a_transaction() {
    Sim::run(1, async |sim: Sim| {
        let cluster = coordinating(&sim).await;
        transact(&cluster, 1, 5).await;
        assert_eq!(stable_offset(&cluster, 1).await, Ok(5));
        cluster.cut_off(1);
        sim.sleep(12 * SECOND).await;
        transact(&cluster, 2, 6).await;
        assert_eq!(stable_offset(&cluster, 1).await, Err(ErrorCode::NOT_COORDINATOR));
        assert_eq!(stable_offset(&cluster, 2).await, Ok(6));
    });
}

#[test]
fn coordinator_without_a_controller_serves_until_it_can_name_its_successor() {
    Sim::run(1, async |sim: Sim| {
        let cluster = coordinating(&sim).await;
        // Broker 3 stays in the former epoch too.
        for id in [1, 3] {
            sim.network().block(cluster.broker(id), &cluster.controller);
        }
        assert_eq!(stable_offset(&cluster, 1).await, Ok(1));
        sim.sleep(12 * SECOND).await;
        assert_eq!(stable_offset(&cluster, 1).await, Err(ErrorCode::NOT_COORDINATOR));
        let reply = cluster.call(1, 3, &FindCoordinatorRequest { key: "g".into(), ..Default::default() }).await;
        assert_eq!(reply.body().expect("a whole response").node_id, 2);
    });
}

#[test]
fn plain_offsets_outlast_the_loss_of_all_other_nodes() {
    Sim::run(1, async |sim: Sim| {
        let cluster = coordinating(&sim).await;
        for node in [&cluster.controller, cluster.broker(3), cluster.broker(2)] {
            node.crash(Crash::Power);
            for _ in 0..12 {
                assert_eq!(stable_offset(&cluster, 1).await, Ok(1));
                sim.sleep(SECOND).await;
            }
        }
    });
}

#[test]
fn offsets_of_transactions_need_no_follower() {
    Sim::run(1, async |sim: Sim| {
        let cluster = coordinating(&sim).await;
        transact(&cluster, 1, 5).await;
        for id in [3, 2] {
            cluster.broker(id).crash(Crash::Power);
            for _ in 0..12 {
                let began = sim.now();
                assert_eq!(stable_offset(&cluster, 1).await, Ok(5));
                assert!(sim.now().since(began) < SECOND, "no read waits for a follower");
                sim.sleep(SECOND).await;
            }
        }
    });
}

#[test]
fn offsets_of_transactions_and_repeats_need_no_controller() {
    Sim::run(1, async |sim: Sim| {
        let cluster = coordinating(&sim).await;
        transact(&cluster, 1, 5).await;
        let producer = init(&cluster, 1).await;
        cluster.controller.crash(Crash::Power);
        sim.sleep(20 * SECOND).await;
        assert_eq!(stable_offset(&cluster, 1).await, Ok(5));
        assert_eq!(begin(&cluster, 1, &producer, vec![0]).await, ErrorCode::NONE);
        for _ in ["commit", "repeat"] {
            assert_eq!(end(&cluster, 1, &producer).await, ErrorCode::NONE);
            sim.sleep(SECOND).await;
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
        assert_eq!(end(&cluster, 1, &producer).await, ErrorCode::COORDINATOR_NOT_AVAILABLE);
        assert_eq!(end(&cluster, 2, &producer).await, ErrorCode::NONE);
    });
}

async fn send_offset(cluster: &Cluster, broker: usize, producer: &InitProducerIdResponse, offset: i64) -> ErrorCode {
    let partitions = vec![TxnOffsetCommitRequestPartition { committed_offset: offset, ..Default::default() }];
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
        assert_eq!(begin(&cluster, 1, &present, vec![0]).await, ErrorCode::COORDINATOR_NOT_AVAILABLE);
        assert_eq!(end(&cluster, 1, &present).await, ErrorCode::COORDINATOR_NOT_AVAILABLE);
        assert_eq!(end(&cluster, 2, &former).await, ErrorCode::PRODUCER_FENCED);
        assert_eq!(send_offset(&cluster, 1, &present, 2).await, ErrorCode::COORDINATOR_NOT_AVAILABLE);
        assert_eq!(send_offset(&cluster, 2, &former, 2).await, ErrorCode::INVALID_PRODUCER_EPOCH);
    });
}

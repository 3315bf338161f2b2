//! Batches that skip sequence numbers.

use super::following::{OTHER, assignment, fetch_all, replica};
use super::{BATCH_BYTES, ME};
use crate::partition::{AppendError, Partition, RequiredAcks, Unavailable};
use bytes::Bytes;
use ottla_log::{Origin, Refusal};
use ottla_sim::Sim;
use ottla_wire::batch::{BatchBuilder, NewRecord, Producer, SharedBatch, ValidBatch};
use ottla_wire::ids::{Offset, ProducerEpoch, ProducerId};
use std::sync::Arc;

fn batch(id: i64, epoch: i16, base_sequence: i32) -> SharedBatch {
    let producer = Producer { id: ProducerId(id), epoch: ProducerEpoch(epoch), base_sequence };
    let mut builder = BatchBuilder::new(Offset(0)).producer(producer);
    let value = vec![7; BATCH_BYTES];
    builder.append(&NewRecord { timestamp: 1, value: Some(&value), ..NewRecord::default() }).expect("a small record");
    let bytes = Bytes::from(builder.finish());
    SharedBatch::new(&bytes, &ValidBatch::trusted(&bytes).expect("a batch that was just built"))
}

/// Returns the offset of the batch, which needs two replicas in sync.
async fn write(partition: &Partition, batch: SharedBatch) -> Result<i64, AppendError> {
    let ticket = partition.submit(batch, Origin::Client, RequiredAcks::InSync(2)).await;
    partition.write_queued();
    ticket.await.expect("an answer").map(|written| written.base_offset.0)
}

async fn leader(sim: &Sim) -> Arc<Partition> {
    let partition = replica(&sim.node("a").host(), ME, false, &Arc::default()).await;
    partition.assign(&assignment(ME, 1, &[ME, OTHER])).await;
    partition
}

/// Producer 7 has had its batch 0 refused.
async fn assert_order_is_kept(partition: &Partition) {
    assert_eq!(write(partition, batch(7, 0, 1)).await, Err(AppendError::Overtaking));
    assert_eq!(write(partition, batch(7, 0, 2)).await, Err(AppendError::Overtaking));
    for sequence in 0..3 {
        assert_eq!(write(partition, batch(7, 0, sequence)).await, Ok(i64::from(sequence)));
    }
}

#[test]
fn no_batch_overtakes_a_first_one_that_lacked_replicas() {
    Sim::run(7, async |sim: Sim| {
        let partition = leader(&sim).await;
        partition.assign(&assignment(ME, 2, &[ME])).await;
        for sequence in 0..2 {
            assert_eq!(write(&partition, batch(7, 0, sequence)).await, Err(AppendError::NotEnoughReplicas));
        }
        partition.assign(&assignment(ME, 3, &[ME, OTHER])).await;
        assert_order_is_kept(&partition).await;
    });
}

#[test]
fn no_batch_overtakes_a_first_one_that_came_before_the_leadership() {
    Sim::run(7, async |sim: Sim| {
        let partition = leader(&sim).await;
        partition.assign(&assignment(OTHER, 2, &[ME, OTHER])).await;
        assert_eq!(write(&partition, batch(7, 0, 0)).await, Err(Unavailable::NotLeader.into()));
        partition.assign(&assignment(OTHER, 3, &[ME, OTHER])).await;
        partition.assign(&assignment(ME, 4, &[ME, OTHER])).await;
        assert_order_is_kept(&partition).await;
    });
}

#[test]
fn no_batch_overtakes_a_first_one_that_found_the_disk_full() {
    Sim::run(7, async |sim: Sim| {
        let node = sim.node("a");
        let partition = replica(&node.host(), ME, false, &Arc::default()).await;
        partition.assign(&assignment(ME, 1, &[ME, OTHER])).await;
        node.disk().set_capacity(0);
        assert_eq!(write(&partition, batch(7, 0, 0)).await, Err(Refusal::DiskFull.into()));
        node.disk().set_capacity(1 << 40);
        assert_order_is_kept(&partition).await;
    });
}

#[test]
fn no_batch_overtakes_a_first_one_that_another_broker_has_refused() {
    Sim::run(7, async |sim: Sim| assert_order_is_kept(&*leader(&sim).await).await);
}

#[test]
fn gap_is_reported_when_its_batch_comes_again() {
    Sim::run(7, async |sim: Sim| {
        let partition = leader(&sim).await;
        assert_eq!(write(&partition, batch(7, 0, 0)).await, Ok(0));
        assert_eq!(write(&partition, batch(7, 0, 2)).await, Err(AppendError::Overtaking));
        assert_eq!(
            write(&partition, batch(7, 0, 2)).await,
            Err(Refusal::OutOfOrderSequence { last: 0, found: 2 }.into())
        );
        assert_eq!(write(&partition, batch(7, 1, 2)).await, Err(AppendError::Overtaking));
    });
}

#[test]
fn first_batches_in_one_group_need_no_retry() {
    Sim::run(7, async |sim: Sim| {
        let partition = leader(&sim).await;
        for sequence in 0..2 {
            drop(partition.submit(batch(7, 0, sequence), Origin::Client, RequiredAcks::InSync(2)).await);
        }
        assert_eq!(write(&partition, batch(7, 0, 2)).await, Ok(2));
    });
}

#[test]
fn a_producer_that_has_given_up_its_first_batch_goes_on() {
    Sim::run(7, async |sim: Sim| {
        let partition = leader(&sim).await;
        for sequence in 1..=16 {
            assert_eq!(write(&partition, batch(7, 0, sequence)).await, Err(AppendError::Overtaking));
        }
        assert_eq!(write(&partition, batch(7, 0, 17)).await, Ok(0));
    });
}

#[test]
fn a_first_batch_that_does_not_come_again_costs_one_retry() {
    Sim::run(7, async |sim: Sim| {
        let partition = leader(&sim).await;
        for sequence in 50..52 {
            assert_eq!(write(&partition, batch(7, 0, sequence)).await, Err(AppendError::Overtaking));
        }
        assert_eq!(write(&partition, batch(7, 0, 50)).await, Ok(0));
        assert_eq!(write(&partition, batch(7, 0, 51)).await, Ok(1));
    });
}

#[test]
fn a_retry_that_is_refused_again_is_not_overtaken_either() {
    Sim::run(7, async |sim: Sim| {
        let partition = leader(&sim).await;
        for epoch in [2, 4] {
            partition.assign(&assignment(ME, epoch, &[ME])).await;
            assert_eq!(write(&partition, batch(7, 0, 0)).await, Err(AppendError::NotEnoughReplicas));
            partition.assign(&assignment(ME, epoch + 1, &[ME, OTHER])).await;
            assert_eq!(write(&partition, batch(7, 0, 1)).await, Err(AppendError::Overtaking));
        }
        assert_eq!(write(&partition, batch(7, 0, 0)).await, Ok(0));
    });
}

#[test]
fn a_batch_that_another_leader_has_written_is_not_awaited() {
    Sim::run(7, async |sim: Sim| {
        let here = replica(&sim.node("a").host(), OTHER, false, &Arc::default()).await;
        let there = replica(&sim.node("b").host(), ME, false, &Arc::default()).await;
        for partition in [&here, &there] {
            partition.assign(&assignment(ME, 1, &[ME, OTHER])).await;
        }
        assert_eq!(write(&here, batch(7, 0, 0)).await, Err(Unavailable::NotLeader.into()));
        assert_eq!(write(&there, batch(7, 0, 0)).await, Ok(0));
        fetch_all(&there, &here).await;
        here.assign(&assignment(OTHER, 2, &[ME, OTHER])).await;
        assert_eq!(write(&here, batch(7, 0, 1)).await, Ok(1));
    });
}

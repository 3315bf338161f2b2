//! A partition on a simulated disk.

mod activity;
mod following;
mod mirroring;
mod order;
mod pause;

use super::{AppendError, Identity, Partition, RequiredAcks, Ticket, TransactionEnd, Unavailable};
use crate::partition::BrokerContext;
use crate::state::Assignment;
use bytes::Bytes;
use ottla_host::Host;
use ottla_log::epochs::EpochEnd;
use ottla_log::{Append, Guard, Log, LogConfig, LogDir, Origin, PartitionName, Refusal};
use ottla_sim::Sim;
use ottla_wire::Uuid;
use ottla_wire::batch::{BatchBuilder, ControlKind, EndTxn, NewRecord, Producer, SharedBatch, ValidBatch};
use ottla_wire::ids::{BrokerId, LeaderEpoch, Offset, PartitionIndex, ProducerEpoch, ProducerId};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

const DATA: &str = "/data";
const ME: BrokerId = BrokerId(1);
const BATCH_BYTES: usize = 8 << 10;

async fn leader(host: &Host) -> Arc<Partition> {
    let dir = LogDir::open(host, Path::new(DATA), 8).expect("a disk that works");
    dir.start_journal(0).expect("room for a journal");
    let name = PartitionName::new("orders", PartitionIndex(0));
    let config = Arc::new(LogConfig { journal: true, ..LogConfig::default() });
    let log = Log::create(&dir, &name, None, config, host.clock.wall()).expect("a new log");
    let partition = Partition::new(identity(), &BrokerContext::alone(ME, true), host, log, Offset(0));
    partition.assign(&term(0, ME)).await;
    partition
}

fn identity() -> Identity {
    Identity { topic: "orders".into(), topic_id: Uuid::ZERO, index: PartitionIndex(0) }
}

fn term(epoch: i32, leader: BrokerId) -> Assignment {
    Assignment {
        leader: Some(leader),
        leader_epoch: LeaderEpoch(epoch),
        partition_epoch: epoch,
        replicas: vec![ME],
        isr: [ME].into(),
        min_insync: 1,
        intake: Default::default(),
        full: Vec::new(),
    }
}

fn batch() -> SharedBatch {
    let mut builder = BatchBuilder::new(Offset(0));
    let value = vec![7; BATCH_BYTES];
    builder.append(&NewRecord { timestamp: 1, value: Some(&value), ..NewRecord::default() }).expect("a small record");
    let bytes = Bytes::from(builder.finish());
    SharedBatch::new(&bytes, &ValidBatch::trusted(&bytes).expect("a batch that was just built"))
}

/// Submits and drives as a connection does; the tickets tell what became of each batch.
async fn submit(partition: &Partition, count: usize) -> Vec<Ticket> {
    let mut tickets = Vec::new();
    for _ in 0..count {
        tickets.push(partition.submit(batch(), Origin::Client, RequiredAcks::InSync(1)).await);
        partition.write_queued();
    }
    tickets
}

#[test]
#[cfg_attr(not(debug_assertions), ignore = "blocks of the journal are larger than what is written here")]
fn a_full_journal_makes_appends_wait_and_refuses_none() {
    const CONNECTIONS: usize = 4;
    const EACH: usize = 150;
    // 32 blocks of 16 KiB may wait, then what the queue holds, and a batch of each connection is on its way into it.
    const WRITTEN_MAX: i64 = 32 * 2 + 16;
    Sim::run(7, async |sim: Sim| {
        let node = sim.node("broker");
        let partition = leader(&node.host()).await;
        node.disk().stall_lane("journal", Duration::from_secs(1));
        let (done, mut answers) = tokio::sync::mpsc::channel(CONNECTIONS);
        for _ in 0..CONNECTIONS {
            let (partition, done) = (partition.clone(), done.clone());
            node.spawn("connection", async move {
                for ticket in submit(&partition, EACH).await {
                    let written = ticket.await.expect("every batch is answered");
                    written.expect("a journal that is behind refuses nothing");
                }
                done.send(()).await.expect("the test waits for it");
            });
        }
        sim.sleep(Duration::from_millis(900)).await;
        let end = partition.view().end().0;
        assert!((32..=WRITTEN_MAX).contains(&end), "{end} batches were written before a journal that stands still");
        for _ in 0..CONNECTIONS {
            answers.recv().await.expect("every connection comes to its end");
        }
        sim.sleep(Duration::from_millis(10)).await;
        assert_eq!(partition.watermark(), Offset((CONNECTIONS * EACH) as i64));
    });
}

#[test]
#[cfg_attr(not(debug_assertions), ignore = "blocks of the journal are larger than what is written here")]
fn a_journal_that_fails_refuses_those_who_wait_for_it() {
    Sim::run(7, async |sim: Sim| {
        let node = sim.node("broker");
        let partition = leader(&node.host()).await;
        node.disk().stall_lane("journal", Duration::from_millis(100));
        let tickets = submit(&partition, 200).await;
        node.disk().fail_next(ottla_sim::Fault::WriteError, "journal", 1);
        let mut refused = 0;
        for ticket in tickets {
            refused += usize::from(ticket.await.expect("every batch is answered").is_err());
        }
        assert!(refused > 0, "what waited was answered although the device has failed");
        assert!(partition.leads().is_err());
    });
}

#[test]
fn survey_learns_only_of_the_records_and_epochs_that_are_journalled() {
    Sim::run(7, async |sim: Sim| {
        let node = sim.node("broker");
        let partition = leader(&node.host()).await;
        submit(&partition, 2).await;
        sim.sleep(Duration::from_millis(50)).await;
        node.disk().stall_lane("journal", Duration::from_secs(1));
        submit(&partition, 1).await;
        partition.assign(&term(1, ME)).await;
        submit(&partition, 1).await;
        partition.assign(&Assignment { leader: None, ..term(2, ME) }).await;
        let ends = || [0, 1].map(|epoch| partition.surveyed_epoch_end(LeaderEpoch(epoch)));
        let end = |epoch, end| Some(EpochEnd { epoch: LeaderEpoch(epoch), end: Offset(end) });
        assert_eq!((partition.view().end(), ends()), (Offset(4), [end(0, 2), None]));
        partition.await_journal().await;
        assert_eq!(ends(), [end(0, 3), end(1, 4)]);
    });
}

#[test]
fn waiting_for_a_stalled_writer_takes_few_turns_and_ends_soon_after_the_stall() {
    Sim::run(7, async |sim: Sim| {
        let node = sim.node("broker");
        let partition = leader(&node.host()).await;
        assert!(partition.queue.hold());
        let mut waiting = std::pin::pin!(partition.when_free(|_| ()));
        let mut turns = 0;
        let mut counted = std::future::poll_fn(|context| {
            turns += 1;
            assert!(turns < 200, "the wait is a busy loop");
            waiting.as_mut().poll(context)
        });
        tokio::select! {
            biased;
            () = &mut counted => panic!("the writer is held"),
            () = sim.sleep(Duration::from_secs(1)) => {}
        }
        partition.queue.release(&partition);
        let released = partition.clock.monotonic();
        counted.await;
        assert!(partition.clock.monotonic() - released <= Duration::from_millis(17));
    });
}

#[test]
fn what_a_later_term_commits_is_no_answer_for_what_was_cut_away() {
    Sim::run(7, async |sim: Sim| {
        let node = sim.node("broker");
        let partition = leader(&node.host()).await;
        node.disk().stall_lane("journal", Duration::from_millis(10));
        let ticket = submit(&partition, 1).await.remove(0);
        let lost = ticket.await.expect("an answer").expect("it was written");
        partition.assign(&term(1, BrokerId(2))).await;
        let now = sim.wall();
        partition.when_free(|log| log.truncate_to(Offset(0), now)).await.expect("a disk that works");
        partition.assign(&term(2, ME)).await;
        let ticket = submit(&partition, 1).await.remove(0);
        let kept = ticket.await.expect("an answer").expect("it was written");
        sim.sleep(Duration::from_millis(50)).await;
        assert_eq!(kept.next_offset, lost.next_offset);
        assert_eq!(partition.is_committed(kept.next_offset, kept.leader_epoch), Ok(true));
        assert!(partition.is_committed(lost.next_offset, lost.leader_epoch).is_err());
    });
}

#[test]
fn a_sync_for_what_was_cut_away_ends_and_one_for_the_next_term_is_a_sync() {
    Sim::run(7, async |sim: Sim| {
        let node = sim.node("broker");
        let partition = leader_that_syncs(&node.host(), |_| {}).await;
        let ticket = submit(&partition, 1).await.remove(0);
        let lost = ticket.await.expect("an answer").expect("it was written");
        partition.flush_as_configured(lost.next_offset).await.expect("a disk that works");
        partition.assign(&term(1, BrokerId(2))).await;
        let now = sim.wall();
        partition.when_free(|log| log.truncate_to(Offset(0), now)).await.expect("a disk that works");
        partition.flush_as_configured(lost.next_offset).await.unwrap_err();
        partition.assign(&term(2, ME)).await;
        let ticket = submit(&partition, 1).await.remove(0);
        let kept = ticket.await.expect("an answer").expect("it was written");
        assert_eq!(partition.when_free(|log| log.recovery_point()).await, Offset(0));
        partition.flush_as_configured(kept.next_offset).await.expect("a disk that works");
        assert_eq!(partition.when_free(|log| log.recovery_point()).await, kept.next_offset);
    });
}

#[test]
fn what_was_journalled_between_two_terms_and_cut_hides_nothing_of_the_next() {
    Sim::run(7, async |sim: Sim| {
        let node = sim.node("broker");
        let partition = leader(&node.host()).await;
        node.disk().stall_lane("journal", Duration::from_millis(10));
        for ticket in submit(&partition, 3).await {
            ticket.await.expect("an answer").expect("it was written");
        }
        partition.assign(&term(1, BrokerId(2))).await;
        sim.sleep(Duration::from_millis(50)).await;
        assert_eq!((partition.view().journalled_end(), partition.watermark()), (Offset(3), Offset(0)));
        let now = sim.wall();
        partition.when_free(|log| log.truncate_to(Offset(0), now)).await.expect("a disk that works");
        partition.assign(&term(2, ME)).await;
        let ticket = submit(&partition, 1).await.remove(0);
        let written = ticket.await.expect("an answer").expect("it was written");
        sim.sleep(Duration::from_millis(50)).await;
        assert_eq!(partition.is_committed(written.next_offset, written.leader_epoch), Ok(true));
    });
}

#[test]
fn a_batch_of_one_term_is_not_written_in_another() {
    Sim::run(7, async |sim: Sim| {
        let node = sim.node("broker");
        let partition = leader(&node.host()).await;
        // It waits behind others for a device that stands still, while the leader changes twice.
        node.disk().stall_lane("journal", Duration::from_secs(1));
        let others = submit(&partition, 100).await;
        let epoch = partition.leader_epoch();
        let ticket = partition.submit_in_term(batch(), Origin::Coordinator, RequiredAcks::InSync(1), epoch).await;
        partition.write_queued();
        partition.assign(&term(1, BrokerId(2))).await;
        partition.assign(&term(2, ME)).await;
        assert_eq!(ticket.await.expect("an answer"), Err(AppendError::Unavailable(Unavailable::NotLeader)));
        let mut written = 0;
        for other in others {
            written += i64::from(other.await.expect("an answer").is_ok());
        }
        assert_eq!(partition.view().end(), Offset(written), "nothing else is in the log");
        let ticket =
            partition.submit_in_term(batch(), Origin::Coordinator, RequiredAcks::InSync(1), LeaderEpoch(2)).await;
        partition.write_queued();
        assert!(ticket.await.expect("an answer").is_ok());
    });
}

/// A leader whose batches are to be synced one by one.
async fn leader_that_syncs(host: &Host, log: impl FnOnce(&mut Log)) -> Arc<Partition> {
    let dir = LogDir::open(host, Path::new(DATA), 8).expect("a disk that works");
    let name = PartitionName::new("orders", PartitionIndex(0));
    let config = Arc::new(LogConfig { flush_messages: 1, ..LogConfig::default() });
    let mut made = Log::create(&dir, &name, None, config, host.clock.wall()).expect("a new log");
    log(&mut made);
    let end = made.view().end();
    let partition = Partition::new(identity(), &BrokerContext::alone(ME, false), host, made, end);
    partition.assign(&term(0, ME)).await;
    partition
}

#[test]
fn a_batch_that_is_written_while_another_is_synced_waits_for_its_own_sync() {
    Sim::run(7, async |sim: Sim| {
        let node = sim.node("broker");
        let partition = leader_that_syncs(&node.host(), |_| {}).await;
        let first = submit(&partition, 1).await.remove(0).await.expect("an answer").expect("it was written");
        // The task that syncs now and then has been here.
        let flush = partition.when_free(|log| log.flush(true)).await.expect("a disk that works").expect("a batch");
        let through = flush.through;
        partition.view().log_dir().sync(&mut [flush]).await.expect("a disk that works");
        partition.when_free(|log| log.flushed(through, sim.wall())).await;
        // In the queue, and written by whoever lets go of the writer next.
        let ticket = partition.submit(batch(), Origin::Client, RequiredAcks::InSync(1)).await;
        partition.flush_as_configured(first.next_offset).await.expect("it is on the device");
        let nothing = partition.when_free(|log| log.flush(true)).await.expect("a disk that works");
        assert!(nothing.is_none() && through == first.next_offset);
        let second = ticket.await.expect("an answer").expect("it was written");
        partition.flush_as_configured(second.next_offset).await.expect("a disk that works");
        let point = partition.when_free(|log| log.recovery_point()).await;
        assert_eq!(point, second.next_offset, "it was acknowledged before it was synced");
    });
}

#[test]
fn what_ended_before_the_checkpointed_watermark_is_stable_at_once() {
    Sim::run(7, async |sim: Sim| {
        let producer = Producer { id: ProducerId(7), epoch: ProducerEpoch(0), base_sequence: 0 };
        let mut data = BatchBuilder::new(Offset(0)).producer(producer).transactional();
        data.append(&NewRecord { timestamp: 1, value: Some(b"v"), ..NewRecord::default() }).expect("a small record");
        let data = data.finish();
        let marker =
            BatchBuilder::end_of_transaction(producer, ControlKind::Commit, EndTxn { coordinator_epoch: 0 }, 1);
        let partition = leader_that_syncs(&sim.node("broker").host(), |log| {
            let mut out = Vec::new();
            for (bytes, origin) in
                [(&data, Origin::Verified(Guard::NOT_NEEDED)), (&marker, Origin::Marker { strict: false })]
            {
                let batch = ValidBatch::trusted(bytes).expect("a batch that was just built");
                log.append(LeaderEpoch(0), sim.wall(), [Append { batch, origin }], &mut out);
            }
        })
        .await;
        assert_eq!((partition.watermark(), partition.stable()), (Offset(2), Offset(2)));
    });
}

fn data_of(producer: Producer) -> SharedBatch {
    let mut data = BatchBuilder::new(Offset(0)).producer(producer).transactional();
    data.append(&NewRecord { timestamp: 1, value: Some(b"v"), ..NewRecord::default() }).expect("a small record");
    let bytes = Bytes::from(data.finish());
    SharedBatch::new(&bytes, &ValidBatch::trusted(&bytes).expect("a batch that was just built"))
}

#[test]
fn records_of_a_transaction_are_stable_once_its_marker_is_committed() {
    Sim::run(7, async |sim: Sim| {
        let partition = leader(&sim.node("broker").host()).await;
        let producer = Producer { id: ProducerId(7), epoch: ProducerEpoch(3), base_sequence: 0 };
        let ticket =
            partition.submit(data_of(producer), Origin::Verified(Guard::NOT_NEEDED), RequiredAcks::InSync(1)).await;
        partition.write_queued();
        let written = ticket.await.expect("an answer").expect("it was written");
        partition.committed(&written).await.expect("the partition serves");
        assert_eq!((partition.watermark(), partition.stable()), (Offset(1), Offset(0)));
        let end = TransactionEnd {
            producer_id: producer.id,
            producer_epoch: ProducerEpoch(4),
            commit: true,
            coordinator_epoch: 2,
            transaction_version: 2,
        };
        let marker = partition.append_end(&end, 1).await.expect("it was written");
        partition.committed(&marker).await.expect("the partition serves");
        assert_eq!(partition.stable(), Offset(2));
        let old = TransactionEnd { coordinator_epoch: 1, producer_epoch: ProducerEpoch(5), ..end };
        let refusal = Refusal::CoordinatorFenced { current: 2, found: 1 };
        assert_eq!(partition.append_end(&old, 1).await, Err(AppendError::Refused(refusal)));
    });
}

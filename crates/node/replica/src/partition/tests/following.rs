//! A partition that copies from another one, on simulated disks.

use super::{BATCH_BYTES, DATA, ME, batch, data_of, identity, submit};
use crate::fetch::Position;
use crate::partition::{BrokerContext, Proposals};
use crate::partition::{
    CopyError, FetchedRecords, NotFollower, Partition, ReadLimit, ReadOptions, RequiredAcks, TransactionEnd,
    Unavailable,
};
use crate::state::{Assignment, Cut, IsrOutcome, Proposal};
use bytes::Bytes;
use ottla_host::Host;
use ottla_host::disk::read_exact_at;
use ottla_log::dir::checkpoint::{CLEANER, RECOVERY_POINT, read_offsets};
use ottla_log::epochs::EpochEnd;
use ottla_log::{Guard, Log, LogConfig, LogDir, Origin, PartitionName};
use ottla_sim::Sim;
use ottla_wire::batch::Producer;
use ottla_wire::ids::{BrokerId, LeaderEpoch, Offset, PartitionIndex, ProducerEpoch, ProducerId};
use parking_lot::Mutex;
use std::future::poll_fn;
use std::path::Path;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

pub(super) const OTHER: BrokerId = BrokerId(2);

/// Keeps what is proposed, as a controller that has not answered yet.
#[derive(Default)]
pub(super) struct Asked(Mutex<Vec<Proposal>>);

impl Proposals for Asked {
    fn propose(&self, _: &Arc<Partition>, proposal: Proposal) {
        self.0.lock().push(proposal);
    }
}

pub(super) fn assignment(leader: BrokerId, epoch: i32, isr: &[BrokerId]) -> Assignment {
    Assignment {
        leader: Some(leader),
        leader_epoch: LeaderEpoch(epoch),
        partition_epoch: epoch,
        replicas: vec![ME, OTHER],
        isr: isr.iter().copied().collect(),
        min_insync: 1,
        intake: Default::default(),
        full: Vec::new(),
    }
}

pub(super) async fn replica(host: &Host, broker: BrokerId, durable: bool, asked: &Arc<Asked>) -> Arc<Partition> {
    let dir = LogDir::open(host, Path::new(DATA), 8).expect("a disk that works");
    if durable {
        dir.start_journal(0).expect("room for a journal");
    }
    let name = PartitionName::new("orders", PartitionIndex(0));
    let config =
        Arc::new(LogConfig { journal: durable, segment_bytes: 4 * BATCH_BYTES as u32, ..LogConfig::default() });
    let log = Log::create(&dir, &name, None, config, host.clock.wall()).expect("a new log");
    let context = BrokerContext::new(broker, durable, Duration::from_secs(30));
    context.propose_to(asked.clone());
    context.set_eligible([(ME, 1), (OTHER, 1)].into());
    Partition::new(identity(), &context, host, log, Offset(0))
}

/// What the leader answers to a follower that stands at `from`.
pub(super) fn answer(leader: &Partition, from: Offset) -> FetchedRecords {
    let reading = ReadOptions { from, max_bytes: 1 << 20, at_least_one: true, upto: ReadLimit::End };
    let slice = leader.read(reading).expect("the offset is in the log");
    let mut bytes = vec![0; slice.length as usize];
    if let Some(file) = &slice.file {
        read_exact_at(&**file, &mut bytes, slice.position).expect("a disk that works");
    }
    FetchedRecords {
        epoch: leader.leader_epoch(),
        from,
        batches: Bytes::from(bytes),
        watermark: leader.watermark(),
        log_start: leader.view().start(),
    }
}

/// One fetch: the leader counts it, and the follower takes over what it is answered.
async fn fetch(leader: &Partition, follower: &Arc<Partition>) {
    let at = follower.promised().await.expect("the follower is readable");
    leader.fetched(leader.leader_epoch(), (OTHER, 1), at, leader.clock.monotonic()).expect("it is a follower");
    leader.write_queued();
    follower.append_fetched(answer(leader, at.end)).await.expect("records of its leader");
}

pub(super) async fn fetch_all(leader: &Partition, follower: &Arc<Partition>) {
    while follower.view().end() < leader.view().end() {
        fetch(leader, follower).await;
    }
    fetch(leader, follower).await;
}

#[test]
fn a_record_is_committed_once_the_follower_has_asked_for_what_is_behind_it() {
    Sim::run(7, async |sim: Sim| {
        let asked = Arc::new(Asked::default());
        let leader = replica(&sim.node("a").host(), ME, false, &asked).await;
        let follower = replica(&sim.node("b").host(), OTHER, false, &asked).await;
        for partition in [&leader, &follower] {
            partition.assign(&assignment(ME, 1, &[ME, OTHER])).await;
        }
        let written = submit(&leader, 1).await.remove(0).await.expect("an answer").expect("it was written");
        fetch(&leader, &follower).await;
        assert_eq!(leader.is_committed(written.next_offset, written.leader_epoch), Ok(false));
        assert_eq!(follower.view().end(), Offset(1));
        fetch(&leader, &follower).await;
        assert_eq!(leader.is_committed(written.next_offset, written.leader_epoch), Ok(true));
        assert_eq!(follower.watermark(), Offset(1), "the answer has the leader's new watermark");
        assert_eq!(answer(&leader, Offset(0)).batches, answer(&follower, Offset(0)).batches, "the bytes are the same");
    });
}

#[test]
fn records_are_deleted_once_every_living_follower_has_removed_them() {
    Sim::run(7, async |sim: Sim| {
        let asked = Arc::new(Asked::default());
        let leader = replica(&sim.node("a").host(), ME, false, &asked).await;
        let follower = replica(&sim.node("b").host(), OTHER, false, &asked).await;
        for partition in [&leader, &follower] {
            partition.assign(&assignment(ME, 1, &[ME, OTHER])).await;
        }
        submit(&leader, 3).await;
        fetch_all(&leader, &follower).await;
        leader.when_free(|log| log.raise_start(Offset(2))).await;
        assert_eq!(leader.low_watermark(), Ok(Offset(0)));
        fetch(&leader, &follower).await;
        assert_eq!(
            (leader.low_watermark(), follower.view().start()),
            (Ok(Offset(0)), Offset(2)),
            "it was not heard of"
        );
        let fetches = async {
            fetch(&leader, &follower).await;
        };
        let (low, ()) = tokio::join!(biased; leader.deleted(Offset(2)), fetches);
        assert_eq!(low, Ok(Offset(2)));
        leader.when_free(|log| log.raise_start(Offset(3))).await;
        assert_eq!(leader.low_watermark(), Ok(Offset(2)));
        // A fenced follower is waited for until it has left the ISR. It removes the records before it comes back into one.
        leader.context.set_eligible([(ME, 1)].into());
        leader.look();
        assert_eq!(leader.low_watermark(), Ok(Offset(2)));
        leader.assign(&Assignment { partition_epoch: 2, ..assignment(ME, 1, &[ME]) }).await;
        assert_eq!(leader.low_watermark(), Ok(Offset(3)));
        leader.assign(&assignment(OTHER, 3, &[OTHER])).await;
        assert_eq!(leader.deleted(Offset(3)).await, Err(Unavailable::NotLeader));
    });
}

#[test]
fn a_new_leader_knows_the_end_only_after_its_watermark_has_reached_its_epoch() {
    Sim::run(7, async |sim: Sim| {
        let asked = Arc::new(Asked::default());
        let leader = replica(&sim.node("a").host(), ME, false, &asked).await;
        let follower = replica(&sim.node("b").host(), OTHER, false, &asked).await;
        for partition in [&leader, &follower] {
            partition.assign(&assignment(ME, 1, &[ME, OTHER])).await;
        }
        submit(&leader, 2).await;
        fetch(&leader, &follower).await;
        // The follower has both records, and has not heard that they are committed.
        leader
            .fetched(LeaderEpoch(1), (OTHER, 1), follower.position(), leader.clock.monotonic())
            .expect("it is a follower");
        leader.write_queued();
        assert_eq!((leader.watermark(), follower.watermark()), (Offset(2), Offset(0)));
        for partition in [&leader, &follower] {
            partition.assign(&assignment(OTHER, 2, &[ME, OTHER])).await;
        }
        assert!(!follower.knows_committed());
        follower
            .fetched(LeaderEpoch(2), (ME, 1), leader.position(), follower.clock.monotonic())
            .expect("it is a follower");
        follower.write_queued();
        assert!(follower.knows_committed());
    });
}

#[test]
fn a_leader_says_when_fewer_replicas_are_in_sync_than_the_topic_demands() {
    Sim::run(7, async |sim: Sim| {
        let asked = Arc::new(Asked::default());
        let leader = replica(&sim.node("a").host(), ME, false, &asked).await;
        let demanding = |epoch, isr| Assignment { min_insync: 2, ..assignment(ME, epoch, isr) };
        leader.assign(&demanding(1, &[ME, OTHER])).await;
        assert!(!leader.lacks_replicas());
        let fewer = Assignment { leader_epoch: LeaderEpoch(1), ..demanding(2, &[ME]) };
        leader.assign(&fewer).await;
        assert!(leader.lacks_replicas());
        leader
            .fetched(LeaderEpoch(1), (OTHER, 1), leader.position(), leader.clock.monotonic())
            .expect("it is a follower");
        leader.write_queued();
        assert!(!leader.lacks_replicas(), "the follower may be in sync by now");
    });
}

#[test]
fn a_follower_that_has_caught_up_is_proposed_and_holds_back_the_watermark() {
    Sim::run(7, async |sim: Sim| {
        let asked = Arc::new(Asked::default());
        let leader = replica(&sim.node("a").host(), ME, false, &asked).await;
        leader.assign(&assignment(ME, 1, &[ME])).await;
        let at = Position { start: Offset(0), end: Offset(0), last_epoch: None };
        assert_eq!(
            leader.fetched(LeaderEpoch(0), (OTHER, 1), at, leader.clock.monotonic()),
            Err(NotFollower::Unassigned),
            "an older epoch"
        );
        assert_eq!(
            leader.fetched(LeaderEpoch(1), (BrokerId(3), 1), at, leader.clock.monotonic()),
            Err(NotFollower::Unassigned)
        );
        assert_eq!(
            leader.fetched(LeaderEpoch(1), (OTHER, 0), at, leader.clock.monotonic()),
            Err(NotFollower::Outdated)
        );
        assert_eq!(leader.fetched(LeaderEpoch(1), (OTHER, 1), at, leader.clock.monotonic()), Ok(()));
        leader.write_queued();
        let proposal = asked.0.lock().remove(0);
        assert_eq!(proposal.isr, [(ME, 1), (OTHER, 1)]);
        submit(&leader, 1).await.remove(0).await.expect("an answer").expect("it was written");
        leader.isr_answered(&proposal, IsrOutcome::Failed);
        assert_eq!(
            (leader.watermark(), asked.0.lock().len()),
            (Offset(0), 1),
            "it may be in sync, and is proposed again"
        );
        leader.isr_answered(&proposal, IsrOutcome::Refused);
        leader.look();
        assert_eq!(leader.watermark(), Offset(0), "it is about to join all the same");
    });
}

#[test]
fn a_damaged_batch_is_not_appended_and_those_before_it_are() {
    Sim::run(7, async |sim: Sim| {
        let asked = Arc::new(Asked::default());
        let leader = replica(&sim.node("a").host(), ME, false, &asked).await;
        let follower = replica(&sim.node("b").host(), OTHER, false, &asked).await;
        for partition in [&leader, &follower] {
            partition.assign(&assignment(ME, 1, &[ME, OTHER])).await;
        }
        submit(&leader, 2).await;
        let mut answered = answer(&leader, Offset(0));
        let mut bytes = answered.batches.to_vec();
        *bytes.last_mut().expect("two batches") ^= 1;
        answered.batches = Bytes::from(bytes);
        assert!(matches!(follower.append_fetched(answered).await, Err(CopyError::Append(_))));
        assert_eq!(follower.position().end, Offset(1));
        fetch_all(&leader, &follower).await;
        let whole = Position { start: Offset(0), end: Offset(2), last_epoch: Some(LeaderEpoch(1)) };
        assert_eq!(follower.position(), whole);
    });
}

#[test]
fn an_answer_counts_only_in_its_epoch_and_at_the_end_of_the_log() {
    Sim::run(7, async |sim: Sim| {
        let asked = Arc::new(Asked::default());
        let leader = replica(&sim.node("a").host(), ME, false, &asked).await;
        let follower = replica(&sim.node("b").host(), OTHER, false, &asked).await;
        for partition in [&leader, &follower] {
            partition.assign(&assignment(ME, 1, &[ME, OTHER])).await;
        }
        submit(&leader, 2).await;
        let answered = answer(&leader, Offset(0));
        let behind = FetchedRecords { from: Offset(1), ..answered.clone() };
        assert!(matches!(follower.append_fetched(behind).await, Err(CopyError::Changed)));
        follower.assign(&assignment(ME, 2, &[ME, OTHER])).await;
        assert!(matches!(follower.append_fetched(answered.clone()).await, Err(CopyError::Changed)));
        assert!(matches!(follower.truncate_to(LeaderEpoch(1), Offset(0)).await, Err(CopyError::Changed)));
        follower.assign(&assignment(OTHER, 3, &[ME, OTHER])).await;
        let late = FetchedRecords { epoch: LeaderEpoch(3), ..answered };
        assert!(matches!(follower.append_fetched(late).await, Err(CopyError::Changed)), "a leader copies from nobody");
        follower.delete();
        let gone = follower.restart_at(LeaderEpoch(3), Offset(9)).await;
        assert!(matches!(gone, Err(CopyError::Unavailable(Unavailable::Deleted))));
    });
}

#[test]
fn a_new_leader_knows_producers_and_transactions_of_the_former_one() {
    Sim::run(7, async |sim: Sim| {
        let asked = Arc::new(Asked::default());
        let leader = replica(&sim.node("a").host(), ME, false, &asked).await;
        let follower = replica(&sim.node("b").host(), OTHER, false, &asked).await;
        for partition in [&leader, &follower] {
            partition.assign(&assignment(ME, 1, &[ME, OTHER])).await;
        }
        let producer = Producer { id: ProducerId(7), epoch: ProducerEpoch(3), base_sequence: 0 };
        let origin = Origin::Verified(Guard::NOT_NEEDED);
        let ticket = leader.submit(data_of(producer), origin, RequiredAcks::InSync(1)).await;
        leader.write_queued();
        let first = ticket.await.expect("an answer").expect("it was written");
        fetch_all(&leader, &follower).await;
        assert_eq!((follower.watermark(), follower.stable()), (Offset(1), Offset(0)), "the transaction is open");
        for partition in [&leader, &follower] {
            partition.assign(&assignment(OTHER, 2, &[OTHER])).await;
        }
        assert!(leader.leads().is_err() && leader.is_readable().is_ok());
        let ticket = follower.submit(data_of(producer), origin, RequiredAcks::InSync(1)).await;
        follower.write_queued();
        let again = ticket.await.expect("an answer").expect("a duplicate is answered as the original");
        assert_eq!((again.base_offset, follower.view().end()), (first.base_offset, Offset(1)));
        let end = TransactionEnd {
            producer_id: producer.id,
            producer_epoch: ProducerEpoch(4),
            commit: true,
            coordinator_epoch: 2,
            transaction_version: 2,
        };
        let marker = follower.append_end(&end, 1).await.expect("it was written");
        follower.committed(&marker).await.expect("the partition serves");
        assert_eq!(follower.stable(), Offset(2));
    });
}

#[test]
fn a_follower_promises_only_what_the_journal_has() {
    Sim::run(7, async |sim: Sim| {
        let asked = Arc::new(Asked::default());
        let leader = replica(&sim.node("a").host(), ME, false, &asked).await;
        let node = sim.node("b");
        let follower = replica(&node.host(), OTHER, true, &asked).await;
        for partition in [&leader, &follower] {
            partition.assign(&assignment(ME, 1, &[ME, OTHER])).await;
        }
        submit(&leader, 1).await;
        node.disk().stall_lane("journal", Duration::from_millis(100));
        follower.append_fetched(answer(&leader, Offset(0))).await.expect("records of its leader");
        assert_eq!((follower.view().end(), follower.view().journalled_end()), (Offset(1), Offset(0)));
        let at = follower.promised().await.expect("the journal works");
        assert_eq!((at.end, follower.view().journalled_end()), (Offset(1), Offset(1)));
    });
}

#[test]
fn behind_a_long_append_a_follower_uses_the_thread_of_appends_and_not_that_of_fsyncs() {
    Sim::run(7, async |sim: Sim| {
        let asked = Arc::new(Asked::default());
        let leader = replica(&sim.node("a").host(), ME, false, &asked).await;
        let node = sim.node("b");
        let host = node.host();
        let follower = replica(&host, OTHER, false, &asked).await;
        for partition in [&leader, &follower] {
            partition.assign(&assignment(ME, 1, &[ME, OTHER])).await;
        }
        submit(&leader, 1).await;
        let long_ago = host.clock.monotonic();
        host.sleep(Duration::from_millis(10)).await;
        let stall = Duration::from_secs(1);
        node.disk().stall_lane("appends", stall);
        let mut append = pin!(follower.append_fetched(answer(&leader, Offset(0))));
        let task = poll_fn(|task| Poll::Ready(task.waker().clone())).await;
        let begin = || append.as_mut().poll(&mut Context::from_waker(&task));
        assert!(follower.view().log_dir().appends().note(|| long_ago, begin).is_pending());
        append.await.expect("records of its leader");
        assert_eq!((follower.view().end(), host.clock.monotonic().since(long_ago) > stall), (Offset(1), true));
    });
}

#[test]
fn no_checkpoint_claims_what_was_truncated() {
    Sim::run(7, async |sim: Sim| {
        let asked = Arc::new(Asked::default());
        let node = sim.node("a");
        let partition = replica(&node.host(), ME, false, &asked).await;
        partition.assign(&assignment(ME, 1, &[ME])).await;
        for ticket in submit(&partition, 10).await {
            ticket.await.expect("an answer").expect("it was written");
        }
        let dir = partition.view().log_dir().clone();
        let flush = partition.when_free(|log| log.flush(true)).await.expect("a disk that works").expect("ten batches");
        let through = flush.through;
        dir.sync(&mut [flush]).await.expect("a disk that works");
        partition.when_free(|log| log.flushed(through, sim.wall())).await;
        partition.when_free(|log| log.set_cleaned(Offset(8))).await;
        assert_eq!((partition.recovery_point(), partition.cleaned()), (Offset(10), Some(Offset(8))));
        let name = partition.view().name().clone();
        dir.write_checkpoint(RECOVERY_POINT, &[(name.clone(), Offset(10))].into()).expect("a disk that works");
        dir.write_checkpoint(CLEANER, &[(name.clone(), Offset(8))].into()).expect("a disk that works");

        partition.assign(&assignment(OTHER, 2, &[OTHER])).await;
        let leader = EpochEnd { epoch: LeaderEpoch(1), end: Offset(5) };
        partition.truncate_for(LeaderEpoch(2), leader, leader.end).await.expect("a disk that works");
        assert_eq!((partition.position().end, partition.watermark()), (Offset(5), Offset(5)));
        let on_disk = |file: &str| {
            let bytes = node.host().disk.read(&Path::new(DATA).join(file), 1 << 10).expect("a disk that works");
            read_offsets(&String::from_utf8(bytes.expect("the file")).expect("text")).expect("a checkpoint")[&name]
        };
        assert!(on_disk(RECOVERY_POINT) <= Offset(5));
        assert_eq!(on_disk(RECOVERY_POINT), partition.recovery_point());
        assert_eq!(on_disk(CLEANER), Offset(5));

        partition.restart_at(LeaderEpoch(2), Offset(100)).await.expect("a disk that works");
        assert_eq!((partition.view().start(), partition.watermark()), (Offset(100), Offset(100)));
        assert_eq!(partition.position(), Position { start: Offset(100), end: Offset(100), last_epoch: None });
    });
}

#[test]
fn an_empty_log_begins_with_the_batch_in_which_the_leaders_log_starts() {
    Sim::run(7, async |sim: Sim| {
        let asked = Arc::new(Asked::default());
        let leader = replica(&sim.node("a").host(), ME, false, &asked).await;
        let follower = replica(&sim.node("b").host(), OTHER, false, &asked).await;
        for partition in [&leader, &follower] {
            partition.assign(&assignment(ME, 1, &[ME])).await;
        }
        let three = batch_of(3);
        leader.submit(three, Origin::Client, RequiredAcks::Leader).await;
        leader.submit(batch(), Origin::Client, RequiredAcks::Leader).await;
        leader.write_queued();
        assert!(leader.when_free(|log| log.raise_start(Offset(1))).await);
        follower.restart_at(LeaderEpoch(1), Offset(1)).await.expect("a disk that works");
        follower.append_fetched(answer(&leader, Offset(1))).await.expect("records of its leader");
        assert_eq!((follower.view().start(), follower.view().end()), (Offset(1), Offset(4)));
    });
}

fn batch_of(records: usize) -> ottla_wire::batch::SharedBatch {
    use ottla_wire::batch::{BatchBuilder, NewRecord, SharedBatch, ValidBatch};
    let mut builder = BatchBuilder::new(Offset(0));
    for _ in 0..records {
        builder.append(&NewRecord { timestamp: 1, value: Some(b"v"), ..NewRecord::default() }).expect("a small record");
    }
    let bytes = Bytes::from(builder.finish());
    SharedBatch::new(&bytes, &ValidBatch::trusted(&bytes).expect("a batch that was just built"))
}

#[test]
fn a_leader_that_hands_over_refuses_only_records_that_it_would_acknowledge_alone() {
    Sim::run(7, async |sim: Sim| {
        let leader = replica(&sim.node("a").host(), ME, false, &Arc::default()).await;
        leader.assign(&assignment(ME, 1, &[ME, OTHER])).await;
        assert_eq!(leader.yield_to(&Cut { followers: [OTHER].into(), is_isolated: true }).await, Ok(()));
        let mut refusals = Vec::new();
        for promise in [RequiredAcks::Leader, RequiredAcks::InSync(1), RequiredAcks::Nothing] {
            let ticket = leader.submit(batch(), Origin::Client, promise).await;
            leader.write_queued();
            refusals.push(ticket.await.expect("an answer").err());
        }
        assert_eq!(refusals, [Some(Unavailable::NotLeader.into()), None, None]);
    });
}

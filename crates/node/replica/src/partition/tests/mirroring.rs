//! A leader that appends the batches of another cluster.

use super::following::{Asked, OTHER, answer, assignment, fetch_all, replica};
use super::{ME, submit};
use crate::fetch::{Found, Position};
use crate::state::{Assignment, Intake};
use crate::{CatchUpStep, FetchedRecords, LeaderTail, Partition, TransactionEnd};
use ottla_host::planted::{self, Bug};
use ottla_host::reserves::PRODUCER_STATE_BYTES;
use ottla_log::LogConfig;
use ottla_log::epochs::EpochEnd;
use ottla_sim::Sim;
use ottla_wire::batch::{BatchBuilder, NewRecord, Producer};
use ottla_wire::ids::{LeaderEpoch, Offset, ProducerEpoch, ProducerId};
use std::sync::Arc;

const EPOCH: LeaderEpoch = LeaderEpoch(100_001);

/// A source with three records of epoch 1, and the two replicas of its mirror.
struct Pair {
    source: Arc<Partition>,
    leader: Arc<Partition>,
    follower: Arc<Partition>,
}

fn state(epoch: i32, intake: Intake) -> Assignment {
    Assignment { intake, ..assignment(ME, epoch, &[ME, OTHER]) }
}

fn play<T>(durable: bool, story: impl AsyncFnOnce(Pair) -> T) -> T {
    let outcome = Sim::run(7, async |sim: Sim| {
        let asked = Arc::new(Asked::default());
        let source = replica(&sim.node("source").host(), ME, false, &asked).await;
        source.assign(&assignment(ME, 1, &[ME])).await;
        submit(&source, 3).await;
        let leader = replica(&sim.node("a").host(), ME, durable, &asked).await;
        let follower = replica(&sim.node("b").host(), OTHER, durable, &asked).await;
        for partition in [&leader, &follower] {
            partition.assign(&state(EPOCH.0, Intake::Mirroring)).await;
        }
        story(Pair { source, leader, follower }).await
    });
    outcome.answer
}

impl Pair {
    /// Appends the source's next batches; false if they are refused.
    async fn copy(&self) -> bool {
        let fetched = FetchedRecords { epoch: EPOCH, ..answer(&self.source, self.leader.view().end()) };
        self.leader.append_fetched(fetched).await.is_ok() && self.leader.promised().await.is_ok()
    }
}

#[test]
fn response_that_arrives_after_the_stop_is_not_appended() {
    let is_appended = || {
        play(false, async |pair| {
            pair.leader.assign(&state(200_001, Intake::Stopping)).await;
            pair.copy().await
        })
    };
    assert!(!is_appended());
    let _planted = planted::plant(Bug::AppendAfterStop);
    assert!(is_appended(), "the bug is caught");
}

#[test]
fn what_a_follower_held_before_a_truncation_does_not_commit_new_records() {
    for durable in [false, true] {
        play(durable, async |pair| {
            assert!(pair.copy().await);
            assert_eq!(pair.leader.watermark(), Offset(0));
            fetch_all(&pair.leader, &pair.follower).await;
            assert_eq!(pair.leader.watermark(), Offset(3));
            pair.leader.truncate_to(EPOCH, Offset(1)).await.expect("it leads a mirror");
            assert!(pair.copy().await);
            assert_eq!((pair.leader.view().end(), pair.leader.watermark()), (Offset(3), Offset(1)));
        });
    }
}

#[test]
fn follower_of_a_compacted_mirror_copies_anew_only_if_the_leader_shows_another_batch() {
    play(false, async |pair| {
        assert!(pair.copy().await);
        fetch_all(&pair.leader, &pair.follower).await;
        pair.source.assign(&assignment(ME, 2, &[ME])).await;
        submit(&pair.source, 1).await;
        assert!(pair.copy().await);
        let next_epoch = answer(&pair.leader, pair.follower.view().end());
        assert_eq!(pair.follower.catch_up_step(&next_epoch, LeaderTail::Unread).await, CatchUpStep::Append);

        pair.follower.set_config(&Arc::new(LogConfig { compact: true, ..LogConfig::default() })).await;
        for (tail, step) in [
            (LeaderTail::Unread, CatchUpStep::ReadTail),
            (LeaderTail::Failed, CatchUpStep::ReadTail),
            (LeaderTail::Missing, CatchUpStep::Append),
            (LeaderTail::InEpoch(LeaderEpoch(1)), CatchUpStep::Append),
            (LeaderTail::InEpoch(LeaderEpoch(2)), CatchUpStep::CopyBeside),
        ] {
            assert_eq!(pair.follower.catch_up_step(&next_epoch, tail).await, step, "{tail:?}");
        }
    });
}

#[test]
fn follower_with_a_newer_epoch_than_the_last_batch_is_told_where_to_truncate() {
    play(false, async |pair| {
        let at = |end| Position { start: Offset(0), end: Offset(end), last_epoch: Some(LeaderEpoch(7)) };
        assert_eq!(pair.leader.finds(at(0)), Found::Records);
        assert!(pair.copy().await);
        assert_eq!(pair.leader.finds(at(2)), Found::Diverging(EpochEnd { epoch: LeaderEpoch(1), end: Offset(3) }));
    });
}

#[test]
fn marker_of_a_local_coordinator_is_acknowledged_and_dropped() {
    play(false, async |pair| {
        let (producer_id, producer_epoch) = (ProducerId(7), ProducerEpoch(0));
        let end =
            TransactionEnd { producer_id, producer_epoch, commit: true, coordinator_epoch: 0, transaction_version: 0 };
        let written = pair.leader.append_end(&end, 1).await.expect("it is acknowledged");
        assert_eq!(pair.leader.committed(&written).await, Ok(()));
        assert_eq!(pair.leader.view().end(), Offset(0));
    });
}

#[test]
fn mirror_and_restore_do_not_count_expired_producers_beyond_the_memory_for_history() {
    let batch = |id: i64| {
        let producer = Producer { id: ProducerId(id), epoch: ProducerEpoch(0), base_sequence: 0 };
        let mut builder = BatchBuilder::new(Offset(id)).producer(producer);
        builder.append(&NewRecord { timestamp: 1, ..NewRecord::default() }).unwrap();
        builder.finish()
    };
    // A mirror passes on the high watermark of its source, and a restore has none.
    for watermark in [Offset(100), Offset(0)] {
        for (room, kept) in [(200, 100), (80, 80)] {
            let counted = play(false, async |pair| {
                pair.leader.context.limit_history(room * PRODUCER_STATE_BYTES);
                let batches = (0..100).flat_map(batch).collect();
                let fetched =
                    FetchedRecords { epoch: EPOCH, from: Offset(0), batches, watermark, log_start: Offset(0) };
                pair.leader.append_fetched(fetched).await.unwrap();
                pair.leader.view().log_dir().host().reserves.producers.bytes() / PRODUCER_STATE_BYTES
            });
            assert_eq!(counted, kept, "{watermark}");
        }
    }
}

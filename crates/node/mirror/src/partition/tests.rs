//! The decisions that whole brokers rarely reach: sources without ids or epochs, and responses at awkward moments.

use super::{Failure, Fetched, Follower, LastBatch, Log, Parting, Route, Rules, Sighting, SourceLog, Step};
use ottla_host::Monotonic;
use ottla_host::planted::{self, Bug};
use ottla_wire::Uuid;
use ottla_wire::batch::{BatchBuilder, NewRecord};
use ottla_wire::ids::{BrokerId, LeaderEpoch, Offset};
use std::time::Duration;

const NOW: Monotonic = Monotonic(0);
const RULES: Rules = Rules {
    epoch: LeaderEpoch(100_005),
    topic_id: None,
    recovers: false,
    always_truncates: false,
    follows_start: true,
    tombstone_time: None,
};
/// Ten records, of which the last has epoch 5.
const LOG: Log = Log {
    start: Offset(0),
    stable: Offset(10),
    watermark: Offset(10),
    end: Offset(10),
    last_epoch: Some(LeaderEpoch(5)),
};

fn batch(offset: i64, epoch: i32, value: &str) -> Vec<u8> {
    let mut batch = BatchBuilder::new(Offset(offset)).leader_epoch(LeaderEpoch(epoch));
    batch.append(&NewRecord { value: Some(value.as_bytes()), ..NewRecord::default() }).unwrap();
    batch.finish()
}

fn last() -> Option<LastBatch> {
    Some(LastBatch { header: *batch(9, 5, "last").first_chunk()?, age: Duration::ZERO })
}

fn led(epoch: i32) -> Sighting {
    Sighting::Led(Route { leader: BrokerId(1), epoch: LeaderEpoch(epoch), topic_id: Uuid::ZERO })
}

fn parting(epoch: i32, end: i64) -> Option<Parting> {
    Some(Parting { epoch: LeaderEpoch(epoch), common_end: Offset(end), source_end: Offset(end) })
}

fn fetched(follower: &mut Follower, log: &Log, watermark: i64, batches: &[u8]) -> Step {
    let source = SourceLog { start: Offset(0), stable: Offset(watermark), watermark: Offset(watermark) };
    follower.fetched(NOW, log, &Fetched { source, batches, is_first: true })
}

fn routed(rules: Rules, epoch: i32) -> Follower {
    let mut follower = Follower::new(NOW, rules);
    assert!(follower.surveyed(led(epoch)).is_some());
    follower
}

/// Returns a follower whose log agrees with the source's.
fn agreed(rules: Rules) -> Follower {
    let mut follower = routed(rules, 5);
    assert_eq!(follower.aligned(&LOG, last(), parting(5, 10)), Step::Fetch(Offset(9)));
    let ours = batch(9, 5, "last");
    assert_eq!(fetched(&mut follower, &LOG, 10, &ours), Step::Append { skip: ours.len(), start: Some(Offset(0)) });
    follower
}

#[test]
fn new_leader_with_a_low_high_watermark_is_waited_for() {
    let step = || {
        let mut follower = agreed(Rules { always_truncates: true, ..RULES });
        follower.surveyed(led(6)).unwrap();
        follower.aligned(&LOG, last(), parting(5, 10));
        fetched(&mut follower, &LOG, 7, &[])
    };
    assert_eq!(step(), Step::Fetch(Offset(9)));
    let _planted = planted::plant(Bug::ListedTruncation);
    assert_eq!(step(), Step::Truncate(Offset(7)), "the bug is caught");
}

#[test]
fn refused_fetch_offset_never_truncates() {
    let mut follower = agreed(Rules { always_truncates: true, ..RULES });
    assert_eq!(follower.out_of_range(&LOG, Offset(3)), Step::Release);
    assert_eq!(follower.failure(), None);
}

#[test]
fn offsets_that_the_source_has_deleted_are_counted_except_before_the_first_record() {
    let mut follower = agreed(RULES);
    assert_eq!(follower.out_of_range(&LOG, Offset(25)), Step::Restart(Offset(25)));
    let empty = Log { end: Offset(0), last_epoch: None, ..LOG };
    assert_eq!(follower.out_of_range(&empty, Offset(99)), Step::Restart(Offset(99)));
    assert_eq!(follower.lost_offsets, 15);
}

#[test]
fn without_topic_ids_a_lower_epoch_or_end_shows_a_new_topic() {
    for (epoch, found) in [(0, parting(0, 0)), (5, parting(5, 3))] {
        let mut follower = routed(Rules { recovers: true, ..RULES }, epoch);
        assert_eq!(follower.aligned(&LOG, last(), found), Step::Release);
        assert_eq!(follower.failure(), Some(&Failure::Recreated));
    }
}

#[test]
fn former_leader_of_the_source_cannot_cause_a_truncation() {
    let mut follower = routed(Rules { always_truncates: true, topic_id: Some(Uuid([1; 16])), ..RULES }, 4);
    assert_eq!(follower.aligned(&LOG, last(), parting(4, 8)), Step::Release);
    assert_eq!(follower.failure(), None);
}

#[test]
fn source_without_epochs_is_recognized_by_the_last_batch() {
    let mut follower = routed(RULES, -1);
    assert_eq!(follower.aligned(&LOG, last(), None), Step::Fetch(Offset(9)));
    assert_eq!(fetched(&mut follower, &LOG, 10, &batch(9, 5, "else")), Step::Release);
    assert_eq!(follower.failure(), Some(&Failure::Unrelated(Offset(9))));
    assert_eq!(follower.surveyed(led(-1)), None, "the same leader is not asked again");
}

#[test]
fn recovery_truncates_until_the_logs_agree_and_then_no_more() {
    let rules = Rules { recovers: true, ..RULES };
    assert_eq!(routed(rules, 6).aligned(&LOG, last(), parting(5, 8)), Step::Truncate(Offset(8)));
    let mut follower = agreed(rules);
    follower.surveyed(led(6)).unwrap();
    assert_eq!(follower.aligned(&LOG, last(), parting(5, 8)), Step::Release);
    assert_eq!(follower.failure(), Some(&Failure::Diverged { from: Offset(8), end: Offset(10) }));
}

#[test]
fn source_is_not_asked_for_an_epoch_above_its_own() {
    let written_here = Log { last_epoch: Some(LeaderEpoch(300_005)), ..LOG };
    assert_eq!(routed(RULES, 7).question(&written_here), Some(LeaderEpoch(7)));
}

#[test]
fn batches_above_our_epoch_wait() {
    let mut follower = agreed(RULES);
    assert_eq!(fetched(&mut follower, &LOG, 11, &batch(10, 100_006, "next")), Step::Release);
    assert!(follower.failure().is_none() && follower.trouble().is_some());
}

#[test]
fn batch_that_never_comes_whole_is_a_failure_after_three_retries_and_is_fetched_on() {
    let mut follower = agreed(RULES);
    for attempt in 0..4 {
        assert_eq!(follower.failure(), None, "attempt {attempt}");
        follower.surveyed(led(5));
        assert_eq!(fetched(&mut follower, &LOG, 11, &batch(10, 5, "next")[..64]), Step::Release);
    }
    assert_eq!(follower.failure(), Some(&Failure::Damaged(Offset(10))));
    assert!(follower.surveyed(led(5)).is_some());
}

#[test]
fn transaction_that_stays_open_below_the_stable_offset_of_the_source_fails() {
    let open = Log { stable: Offset(4), ..LOG };
    let mut follower = agreed(RULES);
    (0..4).for_each(|_| follower.unchanged(NOW, &open));
    assert_eq!(follower.failure(), Some(&Failure::MissingMarker(Offset(4))));
}

#[test]
fn marker_that_is_not_committed_here_yet_is_not_missing() {
    let open = Log { stable: Offset(4), ..LOG };
    let mut follower = routed(RULES, 5);
    follower.aligned(&open, None, None);
    (0..9).for_each(|_| assert_ne!(fetched(&mut follower, &open, 12, &[]), Step::Release));
}

#[test]
fn slow_first_copy_of_a_compacted_topic_only_warns() {
    let mut follower = routed(Rules { tombstone_time: Some(Duration::from_secs(1)), ..RULES }, 5);
    follower.aligned(&LOG, last(), parting(5, 10));
    let later = NOW + Duration::from_secs(9);
    let source = SourceLog { start: Offset(0), stable: Offset(99), watermark: Offset(99) };
    let step = follower.fetched(later, &LOG, &Fetched { source, batches: &batch(20, 5, "next"), is_first: true });
    assert!(matches!(step, Step::Append { skip: 0, .. }));
    assert!(follower.is_slower_than_tombstones(later, LOG.watermark));
}

#[test]
fn formats_0_and_1_are_copied_without_a_comparison() {
    let mut header = last().unwrap().header;
    header[16] = 1;
    let legacy = Log { last_epoch: None, ..LOG };
    let mut follower = routed(RULES, 0);
    assert_eq!(follower.question(&legacy), None);
    assert_eq!(
        follower.aligned(&legacy, Some(LastBatch { header, age: Duration::ZERO }), None),
        Step::Fetch(Offset(10))
    );
}

#[test]
fn empty_tail_of_a_compacted_log_is_filled_up_to_the_earlier_high_watermark() {
    let mut follower = agreed(Rules { tombstone_time: Some(Duration::from_secs(60)), ..RULES });
    fetched(&mut follower, &LOG, 12, &[]);
    assert_eq!([(); 3].map(|()| follower.silent_at(&LOG)), [None, None, Some(Offset(10))]);
    let filler = follower.filler(&LOG, Offset(15), None);
    let header = ottla_wire::batch::BatchHeader::read(&filler).unwrap();
    assert_eq!((header.base_offset(), header.last_offset(), header.record_count()), (Offset(10), Offset(11), 0));
    assert!(matches!(fetched(&mut follower, &LOG, 15, &filler), Step::Append { skip: 0, .. }));
}

#[test]
fn empty_tail_keeps_the_epoch_that_it_has_on_the_source() {
    let mut follower = agreed(Rules { tombstone_time: Some(Duration::from_secs(60)), ..RULES });
    fetched(&mut follower, &LOG, 12, &[]);
    let older = LeaderEpoch(1);
    let filler = follower.filler(&Log { last_epoch: Some(older), ..LOG }, Offset(12), Some((older, Offset(11))));
    let header = ottla_wire::batch::BatchHeader::read(&filler).unwrap();
    assert_eq!((header.last_offset(), header.leader_epoch()), (Offset(10), older));
}

#[test]
fn log_without_compaction_is_never_filled() {
    let mut follower = agreed(RULES);
    fetched(&mut follower, &LOG, 12, &[]);
    assert_eq!([(); 9].map(|()| follower.silent_at(&LOG)), [None; 9]);
}

#[test]
fn failback_into_a_log_with_an_empty_tail_accepts_the_filler() {
    let log = Log { end: Offset(12), ..LOG };
    let mut follower = routed(RULES, 5);
    follower.aligned(&log, last(), parting(5, 12));
    let filler = super::batches::filler(Offset(10)..Offset(12), LeaderEpoch(5));
    assert!(matches!(fetched(&mut follower, &log, 12, &filler), Step::Append { skip, .. } if skip == filler.len()));
}

#[test]
fn compacted_source_without_our_epoch_has_diverged_only_if_it_has_a_batch_in_its_place() {
    let after = |batches: &[u8]| {
        let mut follower = routed(Rules { tombstone_time: Some(Duration::MAX), ..RULES }, 7);
        let parting = Parting { epoch: LeaderEpoch(3), common_end: Offset(4), source_end: Offset(20) };
        assert_eq!(follower.aligned(&LOG, last(), Some(parting)), Step::Fetch(Offset(4)));
        assert_eq!(follower.fetch_epoch(&LOG), None);
        (fetched(&mut follower, &LOG, 30, batches), follower.failure().cloned())
    };
    assert_eq!(after(&[]), (Step::Fetch(Offset(4)), None));
    assert_eq!(after(&batch(20, 7, "newer")), (Step::Append { skip: 0, start: Some(Offset(0)) }, None));
    let diverged = Failure::Diverged { from: Offset(4), end: Offset(10) };
    assert_eq!(after(&batch(15, 3, "other")), (Step::Release, Some(diverged)));
}

//! The rules of delivery that need the log, connections, timers or the share coordinator.

use super::worker::{ACCEPT, GAP, RELEASE};
use super::{GROUP, Queue, now_ms, until};
use crate::{quotas, transactions};
use ottla_messages::api::ApiKey;
use ottla_messages::delete_records::{
    DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsResponse, DeleteRecordsTopic,
};
use ottla_messages::share_fetch::AcknowledgementBatch;
use ottla_wire::ErrorCode;
use ottla_wire::codec::{Codec, Compression};
use std::time::{Duration, Instant};

#[test]
fn confirmed_acknowledgements_and_delivery_counts_survive_a_kill() {
    let mut queue = Queue::start(&[], &[]);
    queue.produce("a b c d");
    let mut worker = queue.worker("one");
    assert_eq!(worker.take(), [(0, 3, 1)]);
    assert_eq!(worker.acknowledge(&[(1, 3, &[ACCEPT, RELEASE, ACCEPT])]), ErrorCode::NONE);
    let queue = queue.kill_and_start();
    let mut worker = queue.worker("two");
    let mut ranges = Vec::new();
    until("the partition is served", || {
        ranges = worker.fetch(|_| {}).ranges;
        !ranges.is_empty()
    });
    assert_eq!(ranges, [(0, 0, 1), (2, 2, 2)]);
}

#[test]
fn waiting_fetch_gets_new_records_and_those_of_a_lost_connection() {
    let mut queue = Queue::start(&[], &[("share.record.lock.duration.ms", "60000")]);
    let (mut first, mut second) = (queue.worker("one"), queue.worker("two"));
    let waiting = std::thread::spawn(move || (first.take(), first));
    until("the share partition is loaded", || queue.metric("kafka_sharegroup_lag").is_some());
    queue.produce("a b");
    let (ranges, first) = waiting.join().expect("it ends");
    assert_eq!((ranges, second.poll()), (vec![(0, 1, 1)], vec![]));
    drop(first);
    assert_eq!(second.take(), [(0, 1, 2)]);
    assert_eq!(queue.fixture.metric("kafka_server_sharesessioncache_sharesessionevictions_total"), Some(1.0));
}

#[test]
fn expired_lock_wakes_a_waiting_fetch() {
    let mut queue = Queue::start(&[], &[("share.record.lock.duration.ms", "1000")]);
    queue.produce("a");
    let (mut slow, mut other, begin) = (queue.worker("slow"), queue.worker("other"), Instant::now());
    assert_eq!(slow.take(), [(0, 0, 1)]);
    assert_eq!(other.take(), [(0, 0, 2)]);
    assert!((Duration::from_secs(1)..Duration::from_secs(45)).contains(&begin.elapsed()));
    assert_eq!(slow.acknowledge(&[(0, 0, &[ACCEPT])]), ErrorCode::INVALID_RECORD_STATE);
}

#[test]
fn fetch_acknowledges_and_sends_only_the_batches_of_acquired_records() {
    let mut queue = Queue::start(&[], &[]);
    let large = "x".repeat(10_000);
    ["a b", &large, "d e"].into_iter().for_each(|words| queue.produce(words));
    let mut worker = queue.worker("one");
    assert_eq!(worker.fetch(|_| {}).batches, [0, 2, 3]);
    assert_eq!(worker.acknowledge(&[(1, 1, &[RELEASE]), (4, 4, &[RELEASE])]), ErrorCode::NONE);
    let accepted = AcknowledgementBatch { first_offset: 2, last_offset: 3, acknowledge_types: vec![ACCEPT] };
    let fetched = worker.fetch(|request| request.topics[0].partitions[0].acknowledgement_batches.push(accepted));
    assert_eq!(
        (fetched.acknowledge_code, fetched.ranges, fetched.batches),
        (0, vec![(1, 1, 2), (4, 4, 2)], vec![0, 3])
    );
    assert_eq!(queue.metric("kafka_sharegroup_lag"), Some(3.0));
}

#[test]
fn fetch_waits_for_its_minimum_of_bytes_and_then_takes_what_there_is() {
    let mut queue = Queue::start(&[], &[]);
    queue.produce("a b");
    let mut worker = queue.worker("one");
    assert_eq!(worker.fetch(|request| (request.max_records, request.share_acquire_mode) = (1, 1)).ranges, [(0, 0, 1)]);
    let begin = Instant::now();
    assert_eq!(worker.fetch(|request| (request.min_bytes, request.max_wait_ms) = (10_000, 200)).ranges, [(1, 1, 1)]);
    assert!(begin.elapsed() >= Duration::from_millis(200));
}

#[test]
fn read_committed_waits_for_a_transaction_and_archives_aborted_records() {
    let mut queue = Queue::start(&[], &[("share.isolation.level", "read_committed")]);
    transactions::wait_for_coordinator(&mut queue.admin);
    let producer = transactions::init(&mut queue.admin);
    assert_eq!(transactions::produce(&mut queue.admin, 12, producer, 0, "aborted"), 0);
    queue.produce("a");
    let mut worker = queue.worker("one");
    assert_eq!(worker.fetch(|request| request.max_wait_ms = 200).ranges, []);
    assert_eq!(transactions::end(&mut queue.admin, 5, producer, false).0, 0);
    assert_eq!(worker.take(), [(1, 2, 1)]);
    assert_eq!(worker.acknowledge(&[(1, 2, &[ACCEPT, GAP])]), ErrorCode::NONE);
    assert_eq!(queue.metric("kafka_sharegroup_lag"), Some(0.0));
}

#[test]
fn group_follows_the_log_start_without_an_error() {
    let mut queue = Queue::start(&[], &[]);
    queue.produce("a b c");
    let partitions = vec![DeleteRecordsPartition { partition_index: 0, offset: 2 }];
    let request =
        DeleteRecordsRequest { topics: vec![DeleteRecordsTopic { name: "t".into(), partitions }], timeout_ms: 60_000 };
    assert_eq!(
        call!(queue.admin, DeleteRecords 2, request, DeleteRecordsResponse).topics[0].partitions[0].error_code,
        0
    );
    assert_eq!(queue.worker("one").take(), [(2, 2, 1)]);
}

#[test]
fn unresolved_start_follows_the_reset_strategy_and_new_offsets_fence_the_leader() {
    let mut queue = Queue::start(&[], &[("share.auto.offset.reset", "by_duration:PT1H")]);
    queue.produce_as("old", now_ms() - 7_200_000, Compression::NONE);
    queue.produce("new");
    queue.initialize(2, -1);
    let mut worker = queue.worker("one");
    assert_eq!(worker.take(), [(1, 1, 1)]);
    queue.set(GROUP, "share.auto.offset.reset", "earliest");
    queue.initialize(3, -1);
    assert_eq!(worker.acknowledge(&[(1, 1, &[ACCEPT])]), ErrorCode::NOT_LEADER_OR_FOLLOWER);
    assert_eq!(worker.take(), [(0, 1, 1)]);
}

#[test]
fn client_over_its_quota_acquires_nothing() {
    let mut queue = Queue::start(&[], &[]);
    queue.produce(&"x".repeat(52_000));
    queue.produce("a");
    quotas::set(&mut queue.admin, "consumer_byte_rate", Some(100.0));
    let mut worker = queue.worker("one");
    let first = worker.fetch(|_| {});
    assert!(first.ranges == [(0, 0, 1)] && first.throttle_ms > 0, "{first:?}");
    let second = queue.worker("two").fetch(|_| {});
    assert!(second.ranges.is_empty() && second.throttle_ms > 0, "{second:?}");
    quotas::set(&mut queue.admin, "consumer_byte_rate", None);
    assert_eq!(queue.worker("three").take(), [(1, 1, 1)]);
}

#[test]
fn keys_of_compressed_batches_keep_their_order_through_a_retry() {
    let mut queue = Queue::start(&[], &[("ottla.share.ordering", "key"), ("ottla.share.retry.backoff.ms", "300")]);
    queue.produce_as("x y x", now_ms(), Compression::of(Codec::Snappy));
    let mut worker = queue.worker("one");
    assert_eq!(worker.take(), [(0, 1, 1)]);
    let begin = Instant::now();
    worker.finish(0, 0, RELEASE);
    assert_eq!(worker.take(), [(0, 0, 2)]);
    assert!(begin.elapsed() >= Duration::from_millis(300));
    assert_eq!(worker.poll(), []);
    worker.finish(0, 0, ACCEPT);
    assert_eq!(worker.take(), [(2, 2, 1)]);
}

#[test]
fn scheduled_record_comes_at_its_time_and_holds_up_no_other() {
    let mut queue = Queue::start(&[], &[("ottla.share.delay.ms", "0")]);
    queue.produce_as("never", now_ms() + 1_800_000, Compression::NONE);
    let due = now_ms() + 300;
    queue.produce_as("soon", due, Compression::NONE);
    assert_eq!(queue.worker("one").take(), [(1, 1, 1)]);
    assert!(now_ms() >= due);
}

#[test]
fn lag_and_age_are_shown_also_after_the_last_member_has_gone() {
    let mut queue = Queue::start(&[], &[]);
    queue.produce_as("a", now_ms() - 7_200_000, Compression::NONE);
    queue.produce_as("b c", now_ms() - 3_600_000, Compression::NONE);
    let mut worker = queue.worker("one");
    assert_eq!(worker.take(), [(0, 2, 1)]);
    assert_eq!(worker.acknowledge(&[(0, 0, &[ACCEPT]), (2, 2, &[ACCEPT])]), ErrorCode::NONE);
    let behind = |queue: &Queue| {
        let hours = queue.metric("kafka_sharegroup_lag_seconds").map(|seconds| (seconds / 3600.0).floor());
        (queue.metric("kafka_sharegroup_lag"), hours)
    };
    assert_eq!(behind(&queue), (Some(1.0), Some(1.0)));
    worker.close();
    until("the share partition is dropped", || {
        queue.metric("kafka_server_sharepartitionmetrics_inflightmessagecount").is_none()
    });
    queue.produce("d");
    assert_eq!(behind(&queue), (Some(2.0), Some(1.0)));
}

#[test]
fn key_with_more_records_than_locks_holds_up_no_other_and_keeps_its_order() {
    let mut queue = Queue::start(&[], &[("ottla.share.ordering", "key"), ("share.partition.max.record.locks", "100")]);
    (0..3).for_each(|_| queue.produce(&["hot"; 50].join(" ")));
    queue.produce("other");
    let mut worker = queue.worker("one");
    assert_eq!(worker.take(), [(0, 0, 1), (150, 150, 1)]);
    worker.finish(150, 150, ACCEPT);
    for offset in 1..150 {
        worker.finish(offset - 1, offset - 1, ACCEPT);
        assert_eq!(worker.take(), [(offset, offset, 1)]);
    }
}

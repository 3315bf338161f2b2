//! Requests that are wrong get Kafka's errors, and nothing is lost by them.

use super::worker::{ACCEPT, Batch, REJECT, RENEW};
use super::{Queue, TOPIC, until};
use crate::streams_groups::add_acls;
use ottla_messages::api::ApiKey;
use ottla_messages::share_fetch::{AcknowledgementBatch, FetchPartition, ShareFetchRequest};
use ottla_messages::update_features::{FeatureUpdateKey, UpdateFeaturesRequest, UpdateFeaturesResponse};
use ottla_wire::{ErrorCode, Uuid};
use std::time::{Duration, Instant};

#[test]
fn acknowledgements_of_records_that_the_member_does_not_hold_change_nothing() {
    let mut queue = Queue::start(&[], &[("share.record.lock.duration.ms", "60000")]);
    queue.produce("a b");
    queue.produce("c");
    let (mut holder, mut other) = (queue.worker("holder"), queue.worker("other"));
    assert_eq!(holder.fetch(|request| request.max_records = 1).ranges, [(0, 1, 1)]);
    assert_eq!(other.take(), [(2, 2, 1)]);
    assert_eq!(other.acknowledge(&[(0, 1, &[REJECT])]), ErrorCode::INVALID_RECORD_STATE);
    assert_eq!(other.acknowledge(&[(1, 2, &[ACCEPT])]), ErrorCode::INVALID_RECORD_STATE);
    assert_eq!(other.acknowledge(&[(2, 3, &[ACCEPT])]), ErrorCode::INVALID_REQUEST);
    let stolen = AcknowledgementBatch { first_offset: 0, last_offset: 0, acknowledge_types: vec![ACCEPT] };
    let fetched = other.fetch(|request| {
        request.max_wait_ms = 0;
        request.topics[0].partitions[0].acknowledgement_batches.push(stolen);
    });
    assert_eq!((fetched.code, fetched.acknowledge_code), (0, ErrorCode::INVALID_RECORD_STATE.code()));
    holder.close();
    other.close();
    assert_eq!(queue.worker("next").take(), [(0, 2, 2)]);
}

#[test]
fn malformed_acknowledgements_are_invalid_requests() {
    let mut queue = Queue::start(&[], &[("share.renew.acknowledge.enable", "false")]);
    queue.produce("a b c");
    let mut worker = queue.worker("one");
    assert_eq!(worker.take(), [(0, 2, 1)]);
    let malformed: [&[Batch<'_>]; 10] = [
        &[(-1, 0, &[ACCEPT])],
        &[(1, 0, &[ACCEPT])],
        &[(1, 2, &[ACCEPT]), (0, 0, &[ACCEPT])],
        &[(0, 2, &[])],
        &[(0, 2, &[ACCEPT, ACCEPT])],
        &[(0, 2, &[5])],
        &[(0, 1, &[ACCEPT, -1])],
        &[(0, 2, &[RENEW])],
        &[(-1, i64::MAX, &[ACCEPT, ACCEPT])],
        &[(i64::MIN, 0, &[ACCEPT])],
    ];
    for batches in malformed {
        assert_eq!(worker.acknowledge(batches), ErrorCode::INVALID_REQUEST, "{batches:?}");
    }
    assert_eq!(worker.acknowledge_as(&[(0, 2, &[RENEW])], true), ErrorCode::INVALID_RECORD_STATE);
    worker.finish(0, 2, ACCEPT);
}

#[test]
fn malformed_fetches_get_kafkas_errors() {
    type Change = fn(&mut ShareFetchRequest<'_>);
    let queue = Queue::start(&[], &[]);
    let cases: [(Change, ErrorCode); 9] = [
        (|request| request.group_id = None, ErrorCode::INVALID_REQUEST),
        (|request| request.member_id = Some("".into()), ErrorCode::INVALID_REQUEST),
        (|request| request.member_id = Some("m".repeat(37).into()), ErrorCode::INVALID_REQUEST),
        (|request| request.is_renew_ack = true, ErrorCode::INVALID_REQUEST),
        (|request| request.share_session_epoch = 5, ErrorCode::SHARE_SESSION_NOT_FOUND),
        (|request| request.topics[0].topic_id = Uuid([9; 16]), ErrorCode::UNKNOWN_TOPIC_ID),
        (|request| request.topics[0].partitions[0].partition_index = -1, ErrorCode::UNKNOWN_TOPIC_OR_PARTITION),
        (|request| request.max_records = -1, ErrorCode::NONE),
        // No share group has this id, so no state was initialized for it.
        (|request| request.group_id = Some("other".into()), ErrorCode::UNKNOWN_SERVER_ERROR),
    ];
    for (index, (change, code)) in cases.into_iter().enumerate() {
        assert_eq!(ErrorCode::from_code(queue.worker("one").fetch(change).code), code, "case {index}");
    }
}

#[test]
fn member_that_loses_its_right_to_the_topic_gets_and_finishes_no_record() {
    let authorizer = ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer");
    let mut queue = Queue::start(&[authorizer, ("allow.everyone.if.no.acl.found", "true")], &[]);
    queue.produce("a");
    let mut worker = queue.worker("one");
    assert_eq!(worker.take(), [(0, 0, 1)]);
    let (write, allow) = (4, 3);
    add_acls(&mut queue.admin, &[(TOPIC, "t", write, allow)]);
    let refused = ErrorCode::TOPIC_AUTHORIZATION_FAILED;
    until("the ACL holds", || worker.fetch(|request| request.max_wait_ms = 0).code == refused.code());
    queue.produce("b");
    assert!(worker.fetch(|request| request.max_wait_ms = 0).batches.is_empty());
    assert_eq!(worker.acknowledge(&[(0, 0, &[ACCEPT])]), refused);
}

#[test]
fn fetches_are_unsupported_until_the_feature_is_raised() {
    let mut queue = Queue::start(&[], &[]);
    queue.produce("a");
    for (max_version_level, upgrade_type, code) in [(0, 2, ErrorCode::UNSUPPORTED_VERSION), (1, 1, ErrorCode::NONE)] {
        let update =
            FeatureUpdateKey { feature: "share.version".into(), max_version_level, upgrade_type, ..Default::default() };
        let request = UpdateFeaturesRequest { timeout_ms: 60_000, feature_updates: vec![update], validate_only: false };
        assert_eq!(call!(queue.admin, UpdateFeatures 1, request, UpdateFeaturesResponse).error_code, 0);
        until("the level holds", || queue.worker("one").fetch(|request| request.max_wait_ms = 0).code == code.code());
    }
    assert_eq!(queue.worker("two").take().len(), 1);
}

#[test]
fn session_limit_is_reported_only_after_the_wait() {
    let queue = Queue::start(&[("group.share.max.share.sessions", "1"), ("group.share.max.size", "1")], &[]);
    let (mut first, mut second) = (queue.worker("one"), queue.worker("two"));
    assert_eq!(first.poll(), []);
    let begin = Instant::now();
    assert_eq!(second.fetch(|request| request.max_wait_ms = 200).code, ErrorCode::SHARE_SESSION_LIMIT_REACHED.code());
    assert!(begin.elapsed() >= Duration::from_millis(200));
    first.close();
    assert_eq!(second.poll(), []);
}

#[test]
fn request_with_too_many_partitions_is_refused_and_leaves_nothing_behind() {
    let mut queue = Queue::start(&[], &[]);
    queue.produce("a");
    for (count, code) in [(5000, ErrorCode::SHARE_SESSION_LIMIT_REACHED), (100_001, ErrorCode::INVALID_REQUEST)] {
        let fetched = queue.worker("greedy").fetch(|request| {
            let partition = |partition_index| FetchPartition { partition_index, ..FetchPartition::default() };
            request.max_wait_ms = 0;
            request.topics[0].partitions = (0..count).map(partition).collect();
        });
        assert_eq!(ErrorCode::from_code(fetched.code), code);
    }
    assert_eq!(queue.fixture.metric("kafka_server_sharesessioncache_sharepartitionscount"), Some(0.0));
    assert_eq!(queue.worker("one").take(), [(0, 0, 1)]);
}

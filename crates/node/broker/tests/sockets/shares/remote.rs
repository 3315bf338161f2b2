//! Share groups whose records are in remote storage.

use super::worker::{ACCEPT, REJECT, RELEASE};
use super::{Queue, TOPIC, now_ms, until};
use ottla_messages::api::ApiKey;
use ottla_messages::list_offsets::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsResponse, ListOffsetsTopic};
use ottla_wire::codec::Compression;
use tempfile::TempDir;

const HOUR_MS: i64 = 3_600_000;
const EARLIEST_LOCAL: i64 = -4;

/// Returns a queue with the remote segments `a b`, `c d` and `e f`, which are three, two and one hours old, and the local
/// record `g`.
fn tiered(group: &[(&str, &str)]) -> (Queue, TempDir) {
    let store = tempfile::tempdir().expect("a directory");
    let broker = [
        ("remote.log.storage.system.enable", "true"),
        ("rsm.config.storage.root", store.path().to_str().expect("the path is text")),
        ("rlmm.config.remote.log.metadata.topic.num.partitions", "1"),
        ("log.retention.check.interval.ms", "20"),
        ("log.local.retention.ms", "600000"),
    ];
    let mut queue = Queue::start(&broker, group);
    queue.set((TOPIC, "t"), "remote.storage.enable", "true");
    for (segment, words) in (1..).zip(["a b", "c d", "e f"]) {
        queue.produce_as(words, now_ms() - (4 - segment) * HOUR_MS, Compression::NONE);
        until("the segment has left the disk", || local_start(&mut queue) == 2 * segment);
    }
    queue.produce("g");
    (queue, store)
}

fn local_start(queue: &mut Queue) -> i64 {
    let partitions = vec![ListOffsetsPartition { timestamp: EARLIEST_LOCAL, ..Default::default() }];
    let topics = vec![ListOffsetsTopic { name: "t".into(), partitions }];
    let request = ListOffsetsRequest { replica_id: -1, topics, ..Default::default() };
    call!(queue.admin, ListOffsets 11, request, ListOffsetsResponse).topics[0].partitions[0].offset
}

#[test]
fn group_reads_across_the_border_and_gets_released_remote_records_again() {
    let (queue, _store) = tiered(&[]);
    let mut worker = queue.worker("one");
    let mut batches = Vec::new();
    while batches.last() != Some(&6) {
        let fetched = worker.fetch(|_| {});
        assert!(fetched.code == 0 && !fetched.batches.is_empty(), "{fetched:?}");
        batches.extend(fetched.batches);
    }
    assert_eq!(batches, [0, 2, 4, 6]);
    worker.finish(0, 2, ACCEPT);
    worker.finish(3, 3, RELEASE);
    assert_eq!(worker.take(), [(3, 3, 2)]);
    assert!(queue.fixture.metric("kafka_server_brokertopicmetrics_remotefetchbytes_total{topic=\"t\"}") > Some(0.0));
}

#[test]
fn start_by_age_and_lag_in_seconds_reach_into_remote_records() {
    let (mut queue, _store) = tiered(&[("share.auto.offset.reset", "by_duration:PT150M")]);
    queue.initialize(2, -1);
    assert_eq!(queue.worker("one").take()[0].0, 2);
    let requests = || queue.fixture.metric("kafka_server_brokertopicmetrics_remotefetchrequests_total");
    let seconds = queue.metric("kafka_sharegroup_lag_seconds").expect("the lag is known");
    assert!((2.0 * 3600.0..3.0 * 3600.0).contains(&seconds), "{seconds}");
    assert!(requests() > Some(0.0));
}

#[test]
fn dead_letter_has_the_content_of_a_remote_record() {
    let group = [("errors.deadletterqueue.topic.name", "dlq.t"), ("errors.deadletterqueue.copy.record.enable", "true")];
    let (mut queue, _store) = tiered(&group);
    queue.create("dlq.t", &[("errors.deadletterqueue.group.enable", "true")]);
    let mut worker = queue.worker("one");
    assert_eq!(worker.take()[0].0, 0);
    worker.finish(1, 1, REJECT);
    until("the letter is written", || !queue.letters("dlq.t").is_empty());
    assert!(queue.letters("dlq.t")[0].starts_with("b=b "));
}

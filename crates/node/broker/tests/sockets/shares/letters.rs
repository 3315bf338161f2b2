//! Dead letters: their content, and the settings that allow them.

use super::worker::{REJECT, RELEASE};
use super::{GROUP, Queue, TOPIC, until};
use crate::streams_groups::add_acls;
use ottla_messages::api::ApiKey;
use ottla_messages::fetch::{FetchPartition, FetchRequest, FetchResponse, FetchTopic};
use ottla_wire::Records;
use ottla_wire::batch::{BatchBuilder, Batches, Header, NewRecord, ValidBatch};
use ottla_wire::ids::Offset;

const NAME: &str = "errors.deadletterqueue.topic.name";
const COPY: (&str, &str) = ("errors.deadletterqueue.copy.record.enable", "true");
const ENABLE: (&str, &str) = ("errors.deadletterqueue.group.enable", "true");

impl Queue {
    /// Produces a record at `offset`, and rejects it.
    fn reject(&mut self, offset: i64, word: &str) {
        self.produce(word);
        let mut worker = self.worker("one");
        assert_eq!(worker.take(), [(offset, offset, 1)]);
        worker.finish(offset, offset, REJECT);
    }

    fn until_finished(&self) {
        until("all records are archived", || self.metric("kafka_sharegroup_lag") == Some(0.0));
    }

    /// Returns each record of a topic as `key=value header=text …`, with `-` for null.
    pub(super) fn letters(&mut self, topic: &str) -> Vec<String> {
        let partitions = vec![FetchPartition { partition_max_bytes: 1 << 20, ..FetchPartition::default() }];
        let topics = vec![FetchTopic { topic: topic.into(), partitions, ..FetchTopic::default() }];
        let request = FetchRequest { max_bytes: 1 << 20, topics, ..FetchRequest::default() };
        self.admin.call(
            ApiKey::Fetch,
            12,
            |out, version| request.encode(out, version),
            |body, version| match FetchResponse::decode(body, version).expect("whole").responses[0].partitions[0]
                .records
            {
                Some(Records::Bytes(bytes)) => texts(bytes),
                Some(Records::Elsewhere { .. }) | None => Vec::new(),
            },
        )
    }
}

fn texts(bytes: &[u8]) -> Vec<String> {
    let text = |bytes: Option<&[u8]>| String::from_utf8_lossy(bytes.unwrap_or(b"-")).into_owned();
    let (mut texts, mut scratch) = (Vec::new(), Vec::new());
    for batch in Batches::new(bytes) {
        let batch = ValidBatch::trusted(batch.expect("a whole batch").1).expect("a valid batch");
        for record in batch.records(&mut scratch, 1 << 20).expect("records").map(|record| record.expect("a record")) {
            let headers = record.headers.iter().map(|one| format!(" {}={}", text(Some(one.key)), text(one.value)));
            texts.push(format!("{}={}{}", text(record.key), text(record.value), headers.collect::<String>()));
        }
    }
    texts
}

/// `origin` is the topic id and the leader epoch.
fn letter(origin: &str, content: &str, offset: i64, count: i16, message: &str) -> String {
    format!(
        "{content} __dlq.errors.topic=t __dlq.errors.partition=0 __dlq.errors.offset={offset} __dlq.errors.group=g \
         __dlq.errors.delivery.count={count} __dlq.errors.message=Offset {message}. __dlq.errors.ottla.record={origin}"
    )
}

#[test]
fn rejected_and_exhausted_records_become_letters_in_a_topic_that_the_broker_creates() {
    let broker = [("errors.deadletterqueue.auto.create.topics.enable", "true")];
    let mut queue = Queue::start(&broker, &[(NAME, "dlq.t"), ("share.delivery.count.limit", "2")]);
    queue.produce("a b");
    let mut worker = queue.worker("one");
    assert_eq!(worker.take(), [(0, 1, 1)]);
    worker.finish(0, 0, REJECT);
    worker.finish(1, 1, RELEASE);
    assert_eq!(worker.take(), [(1, 1, 2)]);
    worker.finish(1, 1, RELEASE);
    queue.until_finished();
    let origin = &format!("{}:0", queue.topic);
    let exceeded = letter(origin, "-=-", 1, 2, "delivery count exceeded the threshold");
    assert_eq!(queue.letters("dlq.t"), [letter(origin, "-=-", 0, 1, "rejected by client"), exceeded]);
}

#[test]
fn key_and_value_are_copied_unless_the_letter_would_be_too_large() {
    let mut queue = Queue::start(&[], &[(NAME, "dlq.t"), COPY]);
    queue.create("dlq.t", &[ENABLE, ("max.message.bytes", "1000")]);
    queue.produce(&format!("{} {}", "x".repeat(500), ["a"; 199].join(" ")));
    let mut worker = queue.worker("one");
    assert_eq!(worker.take(), [(0, 199, 1)]);
    worker.finish(0, 199, REJECT);
    queue.until_finished();
    let origin = &format!("{}:0", queue.topic);
    let expected =
        (0..200).map(|offset| letter(origin, if offset == 0 { "-=-" } else { "a=a" }, offset, 1, "rejected by client"));
    assert_eq!(queue.letters("dlq.t"), expected.collect::<Vec<_>>());
}

#[test]
fn copy_has_the_headers_of_its_record_if_they_fit_too() {
    let mut queue = Queue::start(&[], &[(NAME, "dlq.t"), COPY]);
    queue.create("dlq.t", &[ENABLE, ("max.message.bytes", "1000")]);
    let header = |key: &'static str, value: Option<&'static [u8]>| Header { key: key.as_bytes(), value };
    let small = [header("trace", Some(b"1")), header("__dlq.errors.topic", Some(b"older")), header("trace", None)];
    let mut batch = BatchBuilder::new(Offset(0));
    for headers in [&small[..], &[header("large", Some(&[b'x'; 900]))]] {
        batch
            .append(&NewRecord { timestamp: super::now_ms(), key: None, value: Some(b"a"), headers })
            .expect("it fits");
    }
    queue.produce_batch(&batch.finish());
    let mut worker = queue.worker("one");
    assert_eq!(worker.take(), [(0, 1, 1)]);
    worker.finish(0, 1, REJECT);
    queue.until_finished();
    let origin = &format!("{}:0", queue.topic);
    let expected = [(0, "-=a trace=1 trace=-"), (1, "-=a")];
    assert_eq!(
        queue.letters("dlq.t"),
        expected.map(|(at, content)| letter(origin, content, at, 1, "rejected by client"))
    );
}

#[test]
fn record_is_archived_without_a_letter_if_the_settings_forbid_one() {
    let mut queue = Queue::start(&[], &[]);
    queue.create("dlq.closed", &[]);
    queue.create("unprefixed", &[ENABLE]);
    for (offset, topic) in (0..).zip(["dlq.closed", "unprefixed", "dlq.missing"]) {
        queue.set(GROUP, NAME, topic);
        queue.reject(offset, "a");
        queue.until_finished();
        assert_eq!(queue.letters(topic), [""; 0], "{topic}");
    }
}

#[test]
fn letter_is_retried_until_it_is_written_also_by_the_next_leader() {
    let mut queue = Queue::start(&[], &[(NAME, "dlq.t")]);
    queue.create("dlq.t", &[ENABLE, ("max.message.bytes", "100")]);
    queue.reject(0, "a");
    let failures = "kafka_server_sharegroupmetrics_deadletterqueuefailedproducerequests_total{group=\"g\"}";
    until("two attempts have failed", || queue.fixture.metric(failures) >= Some(2.0));
    assert_eq!(queue.metric("kafka_sharegroup_lag"), Some(1.0));
    let mut queue = queue.kill_and_start();
    queue.set((TOPIC, "dlq.t"), "max.message.bytes", "1000");
    let mut worker = queue.worker("two");
    until("the record is archived", || {
        worker.fetch(|request| request.max_wait_ms = 0).ranges.is_empty()
            && queue.metric("kafka_sharegroup_lag") == Some(0.0)
    });
    let origin = &format!("{}:0", queue.topic);
    assert_eq!(queue.letters("dlq.t"), [letter(origin, "-=-", 0, 1, "rejected by client")]);
}

#[test]
fn letter_needs_the_right_to_write_also_where_this_broker_leads_its_topic() {
    let authorizer = ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer");
    let mut queue = Queue::start(&[authorizer, ("allow.everyone.if.no.acl.found", "true")], &[(NAME, "dlq.t")]);
    queue.create("dlq.t", &[ENABLE]);
    let [read, write, allow] = [3, 4, 3];
    add_acls(&mut queue.admin, &[(TOPIC, "dlq.t", read, allow)]);
    queue.reject(0, "a");
    let failures = "kafka_server_sharegroupmetrics_deadletterqueuefailedproducerequests_total{group=\"g\"}";
    until("an attempt has failed", || queue.fixture.metric(failures) >= Some(1.0));
    assert_eq!(queue.letters("dlq.t"), [""; 0]);
    add_acls(&mut queue.admin, &[(TOPIC, "dlq.t", write, allow)]);
    queue.until_finished();
    assert_eq!(queue.letters("dlq.t").len(), 1);
}

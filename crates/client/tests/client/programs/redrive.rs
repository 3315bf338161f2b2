//! Dead letters are sent back: only their own records, only committed ones, and all that the topic takes.

use crate::programs::world::{World, within};
use ottla_client::admin::{Configs, DeadLetters, Obstacle, RangeReader, ShareOffsets};
use ottla_client::{At, NewRecord, Topic, TopicPartition};
use ottla_host::real::host_of_caller;
use std::ops::ControlFlow;
use std::time::Duration;

/// A topic and its group, whose letters go to `dlq.<name>`.
struct Queue {
    world: World,
    letters: TopicPartition,
}

impl Queue {
    /// Returns None on a cluster that is not the test's own, whose letters may have other headers.
    async fn new(name: &str) -> Option<Queue> {
        if std::env::var_os("KAFKA_URL").is_some() {
            return None;
        }
        let world = World::new(name, 1).await;
        let admin = world.client.admin();
        let letters = TopicPartition::new(format!("dlq.{name}"), 0);
        let topic = Topic::named(&letters.topic).set("errors.deadletterqueue.group.enable", true);
        admin.create(topic.partitions(1).replicas(1)).await.unwrap();
        admin.alter(Configs::group(name).set("errors.deadletterqueue.topic.name", &letters.topic)).await.unwrap();
        admin.alter(ShareOffsets::of(name).topic(name, At::Offset(0))).await.unwrap();
        Some(Queue { world, letters })
    }

    async fn produce(&self, values: &[&str]) {
        let producer = self.world.client.producer().set("max.request.size", 4 << 20).start().await.unwrap();
        for value in values {
            producer.send(NewRecord::to(&self.world.topic).value(*value)).await.unwrap();
        }
    }

    async fn produce_aborted(&self, value: &str) {
        let mut producer = self.world.client.transactional("writer").start().await.unwrap();
        let transaction = producer.begin().await.unwrap();
        transaction.send(NewRecord::to(&self.world.topic).value(value)).await.unwrap();
        transaction.abort().await.unwrap();
    }

    /// Rejects records, and waits for their letters.
    async fn reject(&self, count: i64) {
        let (client, name) = (&self.world.client, self.world.topic.as_str());
        let mut log = self.reader().await;
        let wanted = log.extent(&self.letters).await.unwrap().end + count;
        let mut queue = client.share_consumer(name).topics([name]).set("fetch.max.wait.ms", 50).start().await.unwrap();
        for _ in 0..count {
            within(queue.next()).await.unwrap().unwrap().reject();
        }
        queue.close().await.unwrap();
        log.scan(&self.letters, wanted - 1..wanted, &mut |_| ControlFlow::Break(())).await.unwrap();
    }

    /// Writes a letter with only Kafka's headers.
    async fn write_letter(&self, topic: &str, offset: &str, timestamp: i64) {
        let record = NewRecord::to(&self.letters.topic).timestamp(timestamp);
        let record = record.header("__dlq.errors.topic", topic).header("__dlq.errors.partition", "0");
        let record = record.header("__dlq.errors.offset", offset).header("__dlq.errors.group", &self.world.topic);
        self.world.client.producer().start().await.unwrap().send(record).await.unwrap();
    }

    async fn create_anew(&self) {
        let (admin, name) = (self.world.client.admin(), self.world.topic.as_str());
        admin.delete(Topic::named(name)).await.unwrap();
        admin.create(Topic::named(name).partitions(1).replicas(1)).await.unwrap();
        admin.alter(ShareOffsets::of(name).topic(name, At::Offset(0))).await.unwrap();
    }

    async fn set(&self, configs: Configs) {
        self.world.client.admin().alter(configs).await.unwrap();
    }

    /// Returns the number of records that went back, and the offsets that were listed. A dry run must foresee both.
    async fn redrive(&self, letters: DeadLetters) -> (i64, Vec<(i64, Obstacle)>) {
        let (admin, mut expected, mut listed) = (self.world.client.admin(), Vec::new(), Vec::new());
        let foreseen =
            letters.rehearse(&admin, &mut |letter| expected.push((letter.offset, letter.why))).await.unwrap();
        let sent = letters.redrive(&admin, &mut |letter| listed.push((letter.offset, letter.why))).await.unwrap();
        assert_eq!((&foreseen, &expected), (&sent, &listed));
        (sent.iter().map(|sent| sent.records).sum(), listed)
    }

    fn all(&self) -> DeadLetters {
        DeadLetters::of(&self.world.topic)
    }

    /// Returns the first character of each value in the topic, aborted ones too.
    async fn initials(&self) -> String {
        let (mut log, place, mut initials) = (self.reader().await, self.world.place(0), String::new());
        let extent = log.extent(&place).await.unwrap();
        log.scan(&place, extent, &mut |record| {
            initials.push(record.value.unwrap()[0].into());
            ControlFlow::<()>::Continue(())
        })
        .await
        .unwrap();
        initials
    }

    async fn reader(&self) -> RangeReader {
        RangeReader::open(&self.world.client.admin(), Duration::from_secs(60)).await.unwrap()
    }
}

fn now_ms() -> i64 {
    host_of_caller().unwrap().clock.wall().0
}

#[tokio::test]
async fn letter_of_a_deleted_topic_neither_sends_nor_hides_the_record_of_its_successor() {
    let Some(queue) = Queue::new("redrive-anew").await else { return };
    queue.produce(&["a", "b"]).await;
    queue.reject(2).await;
    queue.create_anew().await;
    queue.produce(&["x"]).await;
    queue.reject(1).await;
    queue.produce(&["y"]).await;
    assert_eq!(queue.redrive(queue.all()).await, (1, vec![(0, Obstacle::Replaced), (1, Obstacle::Replaced)]));
    assert_eq!(queue.initials().await, "xyx");
}

#[tokio::test]
async fn letter_with_only_kafkas_headers_sends_a_record_that_is_older_than_it() {
    let Some(queue) = Queue::new("redrive-plain").await else { return };
    queue.produce(&["a", "b"]).await;
    queue.write_letter("redrive-plain", "1", now_ms() - 600_000).await;
    queue.write_letter("deleted", "7", now_ms()).await;
    for offset in ["0", "0", "1"] {
        queue.write_letter("redrive-plain", offset, now_ms()).await;
    }
    let listed = vec![(1, Obstacle::Replaced), (7, Obstacle::Gone), (0, Obstacle::Repeated)];
    assert_eq!(queue.redrive(queue.all()).await, (2, listed));
    assert_eq!(queue.initials().await, "abab");
}

#[tokio::test]
async fn aborted_record_is_not_committed_by_a_redrive_nor_is_its_copy() {
    let Some(queue) = Queue::new("redrive-aborted").await else { return };
    queue.set(Configs::group("redrive-aborted").set("errors.deadletterqueue.copy.record.enable", true)).await;
    queue.produce_aborted("gone").await;
    queue.produce(&["copied"]).await;
    queue.reject(2).await;
    queue.create_anew().await;
    queue.produce(&["kept"]).await;
    queue.produce_aborted("aborted").await;
    queue.reject(2).await;
    assert_eq!(queue.redrive(queue.all().to("redrive-aborted")).await.1, [0, 1].map(|at| (at, Obstacle::Aborted)));
    assert_eq!(queue.initials().await, "kack");
}

#[tokio::test]
async fn record_that_is_too_large_is_listed_and_the_others_are_sent_once() {
    let Some(queue) = Queue::new("redrive-large").await else { return };
    queue.set(Configs::topic("redrive-large").set("max.message.bytes", 10_000)).await;
    let [a, b, c, d] = [("a", 6000), ("b", 6000), ("c", 9920), ("d", 9500)].map(|(text, size)| text.repeat(size));
    queue.produce(&[&a, &b, &c, &d, "e"]).await;
    queue.reject(5).await;
    assert_eq!(queue.redrive(queue.all()).await, (4, vec![(2, Obstacle::TooLarge)]));
    assert_eq!(queue.redrive(queue.all()).await, (0, vec![]));
    assert_eq!(queue.initials().await, "abcdeabde");
}

#[tokio::test]
async fn record_above_the_default_request_size_is_sent_if_its_topic_takes_it() {
    let Some(queue) = Queue::new("redrive-huge").await else { return };
    queue.set(Configs::topic("redrive-huge").set("max.message.bytes", 4 << 20)).await;
    queue.produce(&[&"a".repeat(2 << 20)]).await;
    queue.reject(1).await;
    assert_eq!(queue.redrive(queue.all()).await, (1, vec![]));
}

#[tokio::test]
async fn other_topic_gets_neither_records_that_the_group_does_not_read_nor_invalid_ones() {
    let Some(queue) = Queue::new("redrive-to").await else { return };
    let table = Topic::named("table").partitions(1).replicas(1).set("cleanup.policy", "compact");
    queue.world.client.admin().create(table).await.unwrap();
    queue.write_letter("dlq.redrive-to", "0", now_ms()).await;
    queue.produce(&["keyless"]).await;
    queue.reject(1).await;
    let listed = vec![(0, Obstacle::Foreign), (0, Obstacle::Invalid)];
    assert_eq!(queue.redrive(queue.all().to("table")).await, (0, listed));
}

#[tokio::test]
async fn run_that_its_watcher_ends_is_continued_by_the_next() {
    let Some(queue) = Queue::new("watched").await else { return };
    queue.produce(&["a"; 101]).await;
    queue.reject(101).await;
    let until_first_chunk = queue.all().watch(|progress| {
        assert_eq!(progress.total, 101);
        if progress.done < 100 { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    });
    assert_eq!(queue.redrive(until_first_chunk).await, (100, Vec::new()));
    assert_eq!(queue.redrive(queue.all()).await, (1, Vec::new()));
    assert_eq!(queue.initials().await.len(), 202);
}

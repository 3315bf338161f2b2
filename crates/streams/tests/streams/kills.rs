//! Exactly once under kill -9: instances of an application are killed again and again while it works, and each number of the
//! input counts once.
#![expect(clippy::unwrap_used, reason = "a test fails by unwrap")]

use crate::instance::{self, Instance};
use ottla_client::admin::Topic;
use ottla_client::{Client, Consumer, NewRecord, Start};
use ottla_streams::{Streams, StreamsBuilder, Topology};
use ottla_testing::Broker;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::time::Duration;
use tempfile::TempDir;

/// No step takes longer, also on a busy machine.
const PATIENCE: Duration = Duration::from_secs(120);
/// Numbers that may wait for the application.
const AHEAD_MAX: i64 = 500;

/// Copies numbers, and sums them up by their last digit behind a repartition topic.
fn topology() -> Topology {
    let builder = StreamsBuilder::new();
    let numbers = builder.stream::<(), i64>("numbers");
    numbers.to("copies");
    numbers.group_by(|_, number| number % 10).reduce(|_, number, sum| *sum += number).named("sums").to("sums");
    builder.build().unwrap()
}

#[test]
#[ignore = "it is an instance, which the other tests start and kill"]
fn instance() {
    let streams = Streams::new("app", topology()).exactly_once().set("num.standby.replicas", 1);
    let streams = streams.set("session.timeout.ms", 2000).set("heartbeat.interval.ms", 200);
    instance::run(streams.set("producer.transaction.timeout.ms", 2000));
}

async fn reader(client: &Client, topic: &str) -> Consumer {
    let reader = client.reader().topics([topic]).start_at(Start::Earliest).set("isolation.level", "read_committed");
    reader.start().await.unwrap()
}

/// Writes numbers from 1 on until it is stopped, not too far ahead of the application. Returns the last one.
async fn feed(client: Client, copied: Arc<AtomicI64>, stop: Arc<AtomicBool>) -> i64 {
    let producer = client.producer().start().await.unwrap();
    let mut last = 0;
    while !stop.load(Ordering::Acquire) {
        if last - copied.load(Ordering::Acquire) < AHEAD_MAX {
            last += 1;
            drop(producer.enqueue(NewRecord::to("numbers").value(last)).await.unwrap());
        } else {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    }
    producer.close().await.unwrap();
    last
}

async fn survive(kills: i64, given: &[(&str, &str)]) {
    let settings = [
        ("num.partitions", "3"),
        ("group.min.session.timeout.ms", "1000"),
        ("transaction.abort.timed.out.transaction.cleanup.interval.ms", "200"),
    ];
    let broker = Broker::with(&settings).await;
    let client = Client::connect(broker.address()).await.unwrap();
    // An instance does not start without its input.
    client.admin().create(Topic::named("numbers").partitions(3).replicas(1)).await.unwrap();
    let producer = client.producer().start().await.unwrap();
    for topic in ["copies", "sums"] {
        // The first record makes the topic. It is no number.
        producer.send(NewRecord::to(topic)).await.unwrap();
    }
    let (copied, stop) = (Arc::<AtomicI64>::default(), Arc::<AtomicBool>::default());
    let feeder = tokio::spawn(feed(client.clone(), copied.clone(), stop.clone()));
    let mut copies = reader(&client, "copies").await;
    let mut seen = BTreeSet::new();
    let mut see = async |count: usize| {
        while seen.len() < count {
            let next = tokio::time::timeout(PATIENCE, copies.next()).await;
            let Some(number) = next.expect("the application works").unwrap().unwrap().value::<Option<i64>>().unwrap()
            else {
                continue;
            };
            assert!(seen.insert(number), "{number} was copied twice");
            copied.fetch_add(1, Ordering::AcqRel);
        }
        seen.len()
    };
    // A new instance goes on from the state of the one that was killed before the last one, which has fallen behind.
    let state = TempDir::new().unwrap();
    let mut free = state.path().join("c");
    let mut instances =
        ["a", "b"].map(|name| Instance::start("kills::instance", broker.address(), state.path().join(name), given));
    let mut count = 0;
    for kill in 0..kills {
        // Each kill meets the application at another point of its work.
        count = see(count + 100 + usize::try_from(kill * 37 % 400).unwrap()).await;
        let next = Instance::start("kills::instance", broker.address(), free, given);
        let killed = std::mem::replace(&mut instances[usize::from(kill % 2 == 1)], next);
        free = killed.state.clone();
    }
    stop.store(true, Ordering::Release);
    let last = feeder.await.unwrap();
    see(usize::try_from(last).unwrap()).await;

    let mut expected: BTreeMap<i64, i64> = BTreeMap::new();
    (1..=last).for_each(|number| *expected.entry(number % 10).or_default() += number);
    let (mut sums, mut found) = (reader(&client, "sums").await, BTreeMap::new());
    while found != expected {
        let next = tokio::time::timeout(PATIENCE, sums.next()).await;
        let record =
            next.unwrap_or_else(|_| panic!("the sums are {found:?} instead of {expected:?}")).unwrap().unwrap();
        if let (Some(digit), Some(sum)) = (record.key::<Option<i64>>().unwrap(), record.value::<Option<i64>>().unwrap())
        {
            assert!(sum <= expected[&digit], "numbers that end in {digit} count {sum} instead of {}", expected[&digit]);
            found.insert(digit, sum);
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_record_counts_once_after_5_kills() {
    survive(5, &[]).await;
}

/// Each task that moves is first restored by another thread, and the group tries again and again to move tasks.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_record_counts_once_if_other_threads_restore_the_state() {
    let given =
        [("acceptable.recovery.lag", "0"), ("probing.rebalance.interval.ms", "300"), ("num.stream.threads", "2")];
    survive(5, &given).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "takes minutes"]
async fn each_record_counts_once_after_50_kills() {
    survive(50, &[]).await;
}

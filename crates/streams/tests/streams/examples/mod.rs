//! The programs of the examples on a cluster, where one of two instances is killed while both work. The results are those of an
//! undisturbed run. The cluster is the one that `KAFKA_URL` names, or else a broker of the test's own.
#![expect(clippy::unwrap_used, reason = "a test fails by unwrap")]

mod invoices;
mod visits;
mod word_count;

use crate::instance::{self, Instance};
use ottla_client::admin::{Group, Topic};
use ottla_client::{Client, Consumer, NewRecord, Start};
use ottla_testing::Broker;
use std::collections::BTreeMap;
use std::ops::Range;
use std::path::Path;
use std::time::Duration;
use tempfile::TempDir;

/// No step takes longer, also on a busy machine.
const PATIENCE: Duration = Duration::from_secs(240);
/// Without a result for so long, records come that only move the time on.
const SILENCE: Duration = Duration::from_secs(2);
/// Lines that wait when an instance is killed, and those that come later.
const LINES: i64 = 10_000;
const MORE_LINES: i64 = 1000;
const PARTITIONS: i32 = 4;

/// Results as text, with a number: a count, or how often they were written.
type Results = BTreeMap<String, i64>;

/// A `processing.guarantee`, and whether a number fits the true one with it.
type Guarantee = (&'static str, fn(i64, i64) -> bool);

/// A record of an input topic.
struct Input {
    topic: &'static str,
    key: Option<String>,
    value: String,
    timestamp: Option<i64>,
}

impl Input {
    fn to(topic: &'static str, key: Option<String>, value: String) -> Input {
        Input { topic, key, value, timestamp: None }
    }
}

/// One of the examples, with input of any length and its results.
struct Program {
    /// Its application id, and the test that is an instance.
    name: &'static str,
    instance: &'static str,
    inputs: &'static [&'static str],
    outputs: &'static [&'static str],
    /// Rows that the tables have before the first line.
    rows: fn() -> Vec<Input>,
    line: fn(i64) -> Input,
    /// Moves the time on behind so many lines, if results wait for that.
    later: fn(i64) -> Vec<Input>,
    /// Adds a result: its topic, key and value.
    note: fn(&mut Results, &str, &[u8], &[u8]),
    /// The results of so many lines.
    results: fn(i64) -> Results,
}

struct World<'a> {
    program: &'a Program,
    client: &'a Client,
    address: &'a str,
    state: &'a Path,
    reader: Consumer,
    results: Results,
    lines: i64,
}

impl World<'_> {
    async fn send(&self, records: impl Iterator<Item = Input>) {
        let producer = self.client.producer().start().await.unwrap();
        for Input { topic, key, value, timestamp } in records {
            let mut record = NewRecord::to(topic).key(key).value(value);
            record = timestamp.into_iter().fold(record, NewRecord::timestamp);
            drop(producer.enqueue(record).await.unwrap());
        }
        producer.close().await.unwrap();
    }

    async fn feed(&mut self, count: i64) {
        let lines: Range<i64> = self.lines..self.lines + count;
        self.send(lines.map(self.program.line)).await;
        self.lines += count;
    }

    /// Reads results until they are as they should be.
    async fn wait(&mut self, is_right: impl Fn(&Results) -> bool) {
        let wait = async {
            while !is_right(&self.results) {
                let Ok(next) = tokio::time::timeout(SILENCE, self.reader.next()).await else {
                    self.send((self.program.later)(self.lines).into_iter()).await;
                    continue;
                };
                let record = next.unwrap().unwrap();
                let (key, value) = (record.key.unwrap_or_default(), record.value.unwrap_or_default());
                (self.program.note)(&mut self.results, record.topic, key, value);
            }
        };
        if tokio::time::timeout(PATIENCE, wait).await.is_err() {
            let expected = (self.program.results)(self.lines);
            let wrong: Vec<_> =
                self.results.iter().filter(|(name, count)| expected.get(*name) != Some(*count)).collect();
            let missing: Vec<_> = expected.keys().filter(|name| !self.results.contains_key(*name)).collect();
            panic!("{} lines have wrong results {wrong:?}, and {missing:?} are missing", self.lines);
        }
    }

    /// Waits until two instances have tasks.
    async fn wait_for_both(&self) {
        let is_shared = async || {
            // There is no group before the first member joins.
            let Ok(group) = self.client.admin().describe(Group::named(self.program.name)).await else { return false };
            group.state == "Stable" && group.members.iter().filter(|member| !member.assigned.is_empty()).count() == 2
        };
        let wait = async {
            while !is_shared().await {
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
        };
        tokio::time::timeout(PATIENCE, wait).await.expect("both instances get tasks");
    }

    /// Kills one of two instances while it works, and has the other one go on. `is_right` compares numbers with the true ones.
    async fn survive(&mut self, guarantee: &str, is_right: fn(i64, i64) -> bool) {
        let settings = [
            ("processing.guarantee", guarantee),
            ("commit.interval.ms", "100"),
            ("session.timeout.ms", "2000"),
            ("heartbeat.interval.ms", "200"),
            ("producer.transaction.timeout.ms", "2000"),
        ];
        let start = |state| Instance::start(self.program.instance, self.address, state, &settings);
        let directory = |name| self.state.join(format!("{guarantee}-{name}"));
        let (killed, _other) = (start(directory("killed")), start(directory("other")));
        self.wait_for_both().await;
        let before = self.results.clone();
        self.feed(LINES).await;
        self.wait(|results| *results != before).await;
        let state = killed.state.clone();
        drop(killed);
        self.wait_for_all(is_right).await;
        // It comes back with its old state. What was counted too often before shows now at the latest.
        let _again = start(state);
        self.wait_for_both().await;
        self.feed(MORE_LINES).await;
        self.wait_for_all(is_right).await;
    }

    async fn wait_for_all(&mut self, is_right: fn(i64, i64) -> bool) {
        let expected = (self.program.results)(self.lines);
        let is_right = |results: &Results, name, count| is_right(results.get(name).copied().unwrap_or_default(), count);
        self.wait(|results| expected.iter().all(|(name, count)| is_right(results, name, *count))).await;
    }
}

/// Runs a program with each guarantee on the cluster, and disturbs it.
async fn prove(program: &Program, guarantees: &[Guarantee]) {
    let (address, _broker) = match std::env::var("KAFKA_URL") {
        Ok(url) => (url.trim_start_matches("kafka://").to_owned(), None),
        Err(_) => {
            let settings = [
                ("group.min.session.timeout.ms", "1000"),
                ("transaction.abort.timed.out.transaction.cleanup.interval.ms", "200"),
            ];
            let broker = Broker::with(&settings).await;
            (broker.address().to_owned(), Some(broker))
        }
    };
    let client = Client::connect(&address).await.unwrap();
    for topic in program.inputs.iter().chain(program.outputs) {
        client.admin().create(Topic::named(*topic).partitions(PARTITIONS).replicas(1)).await.unwrap();
    }
    let reader = client.reader().topics(program.outputs.iter().copied()).start_at(Start::Earliest);
    let reader = reader.set("isolation.level", "read_committed").start().await.unwrap();
    let state = TempDir::new().unwrap();
    let (state, results, lines) = (state.path(), Results::new(), 0);
    let mut world = World { program, client: &client, address: &address, state, reader, results, lines };
    world.send((program.rows)().into_iter()).await;
    for (guarantee, is_right) in guarantees {
        world.survive(guarantee, *is_right).await;
    }
    let expected = (program.results)(world.lines);
    if guarantees.len() == 1 {
        assert_eq!(world.results, expected, "there is nothing beside the results of an undisturbed run");
    }
}

const EXACTLY_ONCE: Guarantee = ("exactly_once_v2", |found, expected| found == expected);
const AT_LEAST_ONCE: Guarantee = ("at_least_once", |found, expected| found >= expected);

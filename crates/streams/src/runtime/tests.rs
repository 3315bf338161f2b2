mod expired;
mod handle;
mod http;
mod integrity;
mod lineage;
mod memory;
mod moving;
mod outages;
mod refusals;
mod settings;
mod streams_groups;

use super::{QueryError, Running, Streams, StreamsError};
use crate::stores::Place;
use crate::{Session, SessionWindows, StreamsBuilder, TimeWindows, Topology, Windowed};
use ottla_client::admin::LogOffsets;
use ottla_client::{At, Client, NewRecord, Start, TopicPartition};
use ottla_host::Runtime;
use ottla_testing::{ApiKey, Broker, ErrorCode};
use std::cell::Cell;
use std::collections::BTreeMap;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tempfile::TempDir;

fn word_counts() -> Topology {
    let builder = StreamsBuilder::new();
    builder
        .stream::<(), String>("lines")
        .flat_map_values(|_, line, words| words.extend(line.split_whitespace().map(str::to_owned)))
        .group_by(|_, word| word.clone())
        .count()
        .named("counts")
        .to("word-counts");
    builder.build().unwrap()
}

/// A broker, and a client that looks at the application from outside.
struct Bench {
    runtime: Runtime,
    broker: Broker,
    client: Client,
    state: TempDir,
    instances: Cell<usize>,
}

impl Bench {
    /// Makes the topics of a test: the first record to a topic does.
    fn new() -> Bench {
        Bench::with(&[])
    }

    fn with(settings: &[(&str, &str)]) -> Bench {
        let runtime = Runtime::start(1).unwrap();
        let (broker, client) = runtime.block_on(async {
            let broker = Broker::with(&[settings, &[("num.partitions", "3")]].concat()).await;
            let client = Client::connect(broker.address()).await.unwrap();
            client.producer().start().await.unwrap().send(NewRecord::to("word-counts").value(0i64)).await.unwrap();
            (broker, client)
        });
        let bench = Bench { runtime, broker, client, state: TempDir::new().unwrap(), instances: Cell::new(0) };
        bench.say("first");
        bench
    }

    /// An instance with an empty state directory.
    fn streams(&self) -> Streams {
        self.instances.set(self.instances.get() + 1);
        self.streams_in(&self.instances.get().to_string())
    }

    /// An instance with a named state directory.
    fn streams_in(&self, name: &str) -> Streams {
        let streams = Streams::new("app", word_counts()).bootstrap(self.broker.address());
        streams.set("commit.interval.ms", 50).set("state.dir", self.state.path().join(name).display())
    }

    fn start(&self) -> Running {
        self.streams().start().unwrap()
    }

    fn say(&self, line: &str) {
        self.runtime.block_on(async {
            let producer = self.client.producer().start().await.unwrap();
            producer.send(NewRecord::to("lines").value(line)).await.unwrap();
        });
    }

    /// Reads counts until `word` has `count`.
    fn wait_for(&self, word: &str, count: i64) {
        self.runtime.block_on(async {
            let reader = self.client.reader().topics(["word-counts"]).start_at(Start::Earliest);
            let mut reader = reader.set("isolation.level", "read_committed").start().await.unwrap();
            let mut counts = BTreeMap::new();
            while counts.get(word) != Some(&count) {
                let record = reader.next().await.unwrap().unwrap();
                if record.key.is_some() {
                    counts.insert(record.key::<String>().unwrap(), record.value::<i64>().unwrap());
                }
                assert!(counts.get(word).is_none_or(|known| *known <= count), "{word} counts more than {count}");
            }
        });
    }
}

#[test]
fn words_are_counted_and_the_next_instance_goes_on_from_the_changelog() {
    let bench = Bench::new();
    let running = bench.start();
    bench.say("b a a");
    bench.wait_for("a", 2);
    running.close().unwrap();
    let running = bench.start();
    bench.say("a b");
    bench.wait_for("b", 2);
    bench.wait_for("a", 3);
    running.close().unwrap();
}

/// Copies a directory with all that is in it.
fn copy(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).unwrap();
    for entry in std::fs::read_dir(from).unwrap().map(Result::unwrap) {
        let to = to.join(entry.file_name());
        if entry.file_type().unwrap().is_dir() {
            copy(&entry.path(), &to)
        } else {
            drop(std::fs::copy(entry.path(), to))
        }
    }
}

#[test]
fn state_on_disk_needs_only_the_end_of_its_changelog() {
    let bench = Bench::new();
    let restored = |running: &Running| running.shared.restored.load(Ordering::Relaxed);
    let running = bench.streams_in("disk").start().unwrap();
    (0..20).for_each(|_| bench.say("a b"));
    bench.wait_for("b", 20);
    running.close().unwrap();
    // A crash behind a commit and before its rows were written leaves such a directory.
    copy(&bench.state.path().join("disk"), &bench.state.path().join("older"));

    let running = bench.streams_in("disk").start().unwrap();
    bench.say("a");
    bench.wait_for("a", 21);
    assert_eq!(restored(&running), 0);
    running.close().unwrap();

    let running = bench.streams_in("older").start().unwrap();
    bench.say("a b");
    bench.wait_for("a", 22);
    bench.wait_for("b", 21);
    assert_eq!(restored(&running), 1);
    running.close().unwrap();
}

#[test]
fn changes_are_committed_early_if_too_many_wait_in_memory() {
    let bench = Bench::new();
    let streams = bench.streams().set("commit.interval.ms", 3_600_000);
    let running = streams.set("statestore.uncommitted.max.bytes", 100).start().unwrap();
    bench.say("a a");
    bench.wait_for("a", 2);
    running.close().unwrap();
}

/// Asks until tasks that move have arrived, and the answer is the expected one.
fn wait_until<T: PartialEq>(expected: &T, ask: impl Fn() -> Result<T, QueryError>) {
    loop {
        match ask() {
            Ok(answer) if answer == *expected => return,
            Ok(_) | Err(QueryError::Moving) => std::thread::yield_now(),
            Err(error) => panic!("{error}"),
        }
    }
}

#[test]
fn other_threads_read_the_newest_rows_and_the_committed_ones() {
    let bench = Bench::new();
    let running = bench.streams().set("commit.interval.ms", 3_600_000).set("num.stream.threads", 2).start().unwrap();
    let counts = running.store::<String, i64>("counts").unwrap();
    // A worker commits when it gives tasks to the other one. Once both have theirs, nothing commits.
    wait_until(&2, || Ok(running.shared.reports.lock().values().filter(|report| report.tasks.len() == 3).count()));
    bench.say("a b a c");
    wait_until(&Some(2), || counts.get(&"a".to_owned()));
    wait_until(&Some(1), || counts.get(&"c".to_owned()));
    let rows = |from: &str| -> Result<Vec<(String, i64)>, QueryError> { counts.range(from.to_owned()..)?.collect() };
    wait_until(&vec![("b".to_owned(), 1), ("c".to_owned(), 1), ("first".to_owned(), 1)], || rows("b"));
    wait_until(&vec![("b".to_owned(), 1)], || counts.prefix_scan("b")?.collect());
    wait_until(&vec![("first".to_owned(), 1)], || counts.prefix_scan("fi")?.collect());
    let committed: Vec<_> = counts.clone().committed().all().unwrap().map(Result::unwrap).collect();
    assert!(committed.iter().all(|(word, _)| word == "first"), "{committed:?}");
    assert_eq!(counts.get(&"d".to_owned()).unwrap(), None);
    assert!(running.store::<String, i64>("lost").err().unwrap().to_string().contains("counts"));
    running.close().unwrap();
    assert!(matches!(counts.get(&"a".to_owned()), Err(QueryError::Moving)));

    let running = bench.start();
    let counts = running.store::<String, i64>("counts").unwrap().committed();
    wait_until(&Some(2), || counts.get(&"a".to_owned()));
    running.close().unwrap();
}

#[test]
fn windows_and_sessions_are_read_by_key_and_time() {
    let bench = Bench::new();
    let builder = StreamsBuilder::new();
    let lines = builder.stream::<(), String>("lines").group_by(|_, line| line.clone());
    lines.windowed_by(TimeWindows::tumbling(Duration::from_hours(1_000_000))).count().named("windows");
    lines.windowed_by(SessionWindows::gap(Duration::from_hours(1))).count().named("sessions");
    let streams = Streams::new("times", builder.build().unwrap()).bootstrap(bench.broker.address());
    let running = streams.set("state.dir", bench.state.path().display()).start().unwrap();
    let windows = running.store::<Windowed<String>, i64>("windows").unwrap();
    let sessions = running.store::<Session<String>, i64>("sessions").unwrap();
    let first = "first".to_owned();
    let counts =
        |rows: Vec<(Windowed<String>, i64)>| rows.into_iter().map(|(window, count)| (window.start, count)).collect();
    wait_until(&vec![(0, 1)], || windows.fetch(&first, ..).map(counts));
    wait_until(&vec![], || windows.fetch(&first, 1..).map(counts));
    wait_until(&1, || sessions.fetch(&first, ..).map(|rows| rows.len()));
    wait_until(&0, || sessions.fetch(&first, ..1000).map(|rows| rows.len()));
    running.close().unwrap();
}

#[test]
fn all_instances_know_who_has_a_key() {
    let bench = Bench::new();
    let start = |server: &str| bench.streams().set("application.server", server).start().unwrap();
    let instances = [start("one:1"), start("two:2")];
    let key = "a".to_owned();
    loop {
        let hosts: Vec<_> = instances.iter().filter_map(|running| running.host_of("counts", &key).unwrap()).collect();
        if let [one, two] = hosts.as_slice()
            && one.is_this != two.is_this
        {
            assert_eq!(one.server, two.server);
            assert_eq!(one.server, if one.is_this { "one:1" } else { "two:2" });
            break;
        }
        std::thread::yield_now();
    }
    instances.into_iter().for_each(|running| running.close().unwrap());
}

#[test]
fn processed_records_of_repartition_topics_are_deleted() {
    let bench = Bench::new();
    let running = bench.streams().set("repartition.purge.interval.ms", 1).start().unwrap();
    let places: Vec<_> = (0..3).map(|partition| TopicPartition::new("app-counts-repartition", partition)).collect();
    let mut count = 0;
    loop {
        bench.say("a");
        count += 1;
        bench.wait_for("a", count);
        let starts = LogOffsets::of(places.iter().cloned(), At::Earliest);
        let starts = bench.runtime.block_on(bench.client.admin().describe(starts)).unwrap();
        if starts.values().any(|start| start.as_ref().unwrap().is_some_and(|start| start.offset > 0)) {
            break;
        }
    }
    running.close().unwrap();
}

#[test]
fn a_standby_goes_on_without_restoring() {
    let bench = Bench::new();
    let start = || bench.streams().set("num.standby.replicas", 1).start().unwrap();
    let (first, second) = (start(), start());
    let words = ["a", "b", "c", "d", "e", "f"];
    (0..10).for_each(|_| bench.say("a b c d e f"));
    words.iter().for_each(|word| bench.wait_for(word, 10));
    // Each instance has all state by now, or soon.
    let places: Vec<_> = (0..3).map(|partition| TopicPartition::new("app-counts-changelog", partition)).collect();
    let has_all = |running: &Running| {
        let ends = LogOffsets::of(places.iter().cloned(), At::Latest);
        let ends = bench.runtime.block_on(bench.client.admin().describe(ends)).unwrap();
        let state = running.shared.state.as_ref().unwrap();
        ends.iter().all(|(place, end)| {
            let known = state.checkpoint(Place { store: "counts", partition: place.partition });
            let end = end.as_ref().unwrap().map_or(0, |end| end.offset);
            end == 0 || known.is_some_and(|known| known.offset == end)
        })
    };
    while !has_all(&first) || !has_all(&second) {
        std::thread::yield_now();
    }
    let restored = second.shared.restored.load(Ordering::Relaxed);
    first.close().unwrap();
    bench.say("a b c d e f");
    words.iter().for_each(|word| bench.wait_for(word, 11));
    assert_eq!(second.shared.restored.load(Ordering::Relaxed), restored);
    second.close().unwrap();
}

#[test]
fn a_damaged_state_directory_is_restored() {
    let bench = Bench::new();
    let running = bench.streams_in("disk").start().unwrap();
    bench.say("a");
    bench.wait_for("a", 1);
    running.close().unwrap();
    let database = bench.state.path().join("disk/app/ottla-rows");
    let journals =
        std::fs::read_dir(database).unwrap().map(|entry| entry.unwrap().path()).filter(|path| path.is_file());
    journals.for_each(|path| std::fs::write(path, "damaged").unwrap());
    let running = bench.streams_in("disk").start().unwrap();
    bench.say("a");
    bench.wait_for("a", 2);
    assert!(running.shared.restored.load(Ordering::Relaxed) > 0);
    running.close().unwrap();
}

#[test]
fn two_instances_share_the_tasks_and_one_goes_on_alone() {
    let bench = Bench::new();
    let (first, second) = (bench.start(), bench.start());
    (0..10).for_each(|_| bench.say("a b c d e f"));
    bench.wait_for("f", 10);
    first.close().unwrap();
    (0..10).for_each(|_| bench.say("a b c d e f"));
    ["a", "b", "c", "d", "e", "f"].iter().for_each(|word| bench.wait_for(word, 20));
    second.close().unwrap();
}

#[test]
fn an_instance_waits_until_members_of_another_kind_are_gone() {
    let bench = Bench::new();
    let consumer = bench.client.consumer("app").topics(["lines"]).set("group.protocol", "classic");
    let other = bench.runtime.block_on(async {
        let mut consumer = consumer.start().await.unwrap();
        while consumer.committer().is_none() {
            consumer.next_event().await.unwrap();
        }
        consumer
    });
    // The member asks again after it was refused.
    let joins = bench.broker.delay(ApiKey::JoinGroup, Duration::ZERO);
    joins.times(3);
    let running = bench.start();
    bench.runtime.block_on(joins.over());
    bench.runtime.block_on(other.close()).unwrap();
    bench.say("a");
    bench.wait_for("a", 1);
    running.close().unwrap();
}

#[test]
fn words_of_an_aborted_transaction_are_counted_once() {
    let bench = Bench::new();
    let running = bench.streams().exactly_once().start().unwrap();
    let refusals = [
        (ApiKey::TxnOffsetCommit, ErrorCode::ILLEGAL_GENERATION),
        (ApiKey::EndTxn, ErrorCode::TRANSACTION_ABORTABLE),
        (ApiKey::EndTxn, ErrorCode::PRODUCER_FENCED),
    ];
    let mut count = 0;
    for (api, error) in refusals {
        bench.say("a a");
        bench.wait_for("a", count + 2);
        let fault = bench.broker.answer(api, error);
        bench.say("a");
        bench.runtime.block_on(fault.over());
        count += 3;
        bench.wait_for("a", count);
    }
    running.close().unwrap();
    let running = bench.streams().exactly_once().start().unwrap();
    bench.say("a");
    bench.wait_for("a", count + 1);
    running.close().unwrap();
}

#[test]
fn a_missing_topic_is_named_at_the_start() {
    let bench = Bench::new();
    let builder = StreamsBuilder::new();
    builder.stream::<(), String>("lost").to("word-counts");
    let streams = Streams::new("app", builder.build().unwrap()).bootstrap(bench.broker.address());
    let error = streams.start().err().unwrap();
    assert!(matches!(error, StreamsError::Shape(_)), "{error}");
    assert!(error.to_string().contains("topic lost does not exist"));
}

/// Returns the status and the body of a page.
fn page(running: &Running, path: &str, token: &str) -> (u16, String) {
    let mut stream = TcpStream::connect(running.http_address().unwrap()).unwrap();
    write!(stream, "GET {path} HTTP/1.1\r\nHost: x\r\nConnection: close\r\nAuthorization: Bearer {token}\r\n\r\n")
        .unwrap();
    let mut text = String::new();
    stream.read_to_string(&mut text).unwrap();
    let (head, body) = text.split_once("\r\n\r\n").unwrap();
    (head.split(' ').nth(1).unwrap().parse().unwrap(), body.to_owned())
}

#[test]
fn an_application_shows_its_tasks_metrics_and_topology() {
    let bench = Bench::new();
    let running = bench.streams().serve("127.0.0.1:0").set("ottla.http.token", "secret").start().unwrap();
    bench.say("a b");
    bench.wait_for("b", 1);
    let processed = "kafka_streams_stream_processor_node_metrics_process_total";
    let has_counted = |text: &str| {
        let mut lines =
            text.lines().filter(|line| line.starts_with(processed) && line.contains("KSTREAM-SOURCE-0000000000"));
        // The store has a hit ratio only after its first read.
        text.contains("hit_ratio_avg{") && lines.any(|line| line.ends_with(" 1") || line.ends_with(" 2"))
    };
    // Workers make a report once a second.
    while !has_counted(&page(&running, "/metrics", "secret").1) || page(&running, "/ready", "secret").0 != 200 {
        std::thread::park_timeout(Duration::from_millis(50));
    }
    let metrics = page(&running, "/metrics", "secret").1;
    for name in ["state_metrics_put_rate", "state_metrics_uncommitted_bytes", "record_cache_metrics_hit_ratio_avg"] {
        let name = format!("kafka_streams_stream_{name}{{");
        let series =
            metrics.lines().find(|line| line.starts_with(&name)).unwrap_or_else(|| panic!("{name}: {metrics}"));
        assert!(series.contains(r#"state_id="counts"} "#) || series.contains(r#"cache_id="counts"} "#), "{series}");
    }
    let (status, tasks) = page(&running, "/tasks", "secret");
    let tasks: serde_json::Value = serde_json::from_str(&tasks).unwrap();
    assert_eq!((status, tasks["tasks"].as_array().unwrap().len()), (200, 6));
    assert!(page(&running, "/topology.svg", "secret").1.contains("<title>topic lines</title>"));
    let (_, row) = page(&running, "/stores/counts/a", "secret");
    let row: serde_json::Value = serde_json::from_str(&row).unwrap();
    assert_eq!(row["rows"], serde_json::json!([{ "key": "a", "value": 1 }]));
    let (_, rows) = page(&running, "/stores/counts?after=a", "secret");
    assert!(rows.contains(r#""key": "b""#) && !rows.contains(r#""key": "a""#), "{rows}");
    assert_eq!(page(&running, "/stores/counts/missing", "secret").0, 404);
    assert_eq!(page(&running, "/else", "secret").0, 404);
    assert_eq!(page(&running, "/tasks", "wrong").0, 401);
    running.close().unwrap();
}

#[test]
fn a_port_that_other_machines_reach_needs_a_token() {
    let bench = Bench::new();
    let error = bench.streams().serve("0.0.0.0:0").start().map(drop).unwrap_err().to_string();
    assert!(error.contains("ottla.http.token"), "{error}");
}

//! What processors can do beyond the scenarios that Kafka Streams has written.

use ottla_client::{Client, NewRecord, Start};
use ottla_host::Runtime;
use ottla_streams::{CalendarWindows, Suppressed, Timer};
use ottla_streams::{
    Forward, Header, JoinWindows, KeyValueStore, Optimize, Processor, Record, Schedule, SessionWindows, StateStore,
    Streams, StreamsBuilder, TestDriver, TimeWindows, TopologyError, Windowed,
};
use ottla_testing::Broker;
use std::collections::BTreeMap;
use std::time::Duration;

fn window(key: &str, start: i64) -> Windowed<String> {
    Windowed { key: key.to_owned(), start, end: start + 10 }
}

#[test]
fn a_global_store_is_written_again_by_its_processor_after_a_restart() {
    let builder = StreamsBuilder::new();
    let lengths = builder.global_store::<String, i64, String, String>("lengths", "words", |word, mut lengths| {
        let known = lengths.get(word.key).copied().unwrap_or(0);
        lengths.put(word.key, known + i64::try_from(word.value.len()).unwrap());
    });
    let keys = builder.stream::<String, ()>("keys");
    keys.process(&lengths, |key, mut lengths, out| {
        out.forward(key.key.clone(), lengths.get(key.key).copied().unwrap_or(-1));
    })
    .to("lengths-out");
    let mut driver = TestDriver::new(builder.build().unwrap());
    driver.send("words", "a", "one");
    driver.send("words", "a", "four");
    driver.restart();
    driver.send("keys", "a", ());
    assert_eq!(driver.read::<String, i64>("lengths-out"), [("a".to_owned(), 7)]);
}

/// Hands on the last value of each key when time passes.
struct Ticks;

impl Processor<String, i64, StateStore<String, i64>> for Ticks {
    type Key = String;
    type Value = i64;

    fn init(&mut self, schedule: &mut Schedule) {
        schedule.every_stream_time(Duration::from_millis(10));
    }

    fn process(
        &mut self,
        record: Record<'_, String, i64>,
        mut last: KeyValueStore<'_, String, i64>,
        _: &mut Forward<String, i64>,
    ) {
        last.put(record.key, *record.value);
    }

    fn punctuate(&mut self, _: i64, mut last: KeyValueStore<'_, String, i64>, out: &mut Forward<String, i64>) {
        last.all().into_iter().for_each(|(key, value)| out.forward(key, value));
    }
}

/// Such a record has no topic and no offset, with which Kafka Streams cannot let it wait.
#[test]
fn a_record_of_a_punctuator_waits_for_the_history_of_a_table() {
    let builder = StreamsBuilder::new();
    let prices = builder.table::<String, i64>("prices").named("prices").versioned(Duration::from_millis(100));
    let sales = builder.stream::<String, i64>("sales").map(|key, value| (key.clone(), *value));
    let last = sales.process_with(&builder.store("last"), || Ticks);
    last.join_table(&prices, |_, pieces, price| pieces * price).grace(Duration::from_millis(5)).to("totals");
    let mut driver = TestDriver::new(builder.build_optimized(Optimize::ALL).unwrap());
    driver.at(1).send("prices", "a", 7i64);
    driver.at(20).send("sales", "a", 2i64);
    driver.at(40).send("sales", "a", 3i64);
    assert!(driver.read::<String, i64>("totals").is_empty());
    driver.restart();
    driver.at(60).send("sales", "a", 4i64);
    assert_eq!(driver.read::<String, i64>("totals"), [("a".to_owned(), 14)]);
}

/// Kafka Streams numbers such records anew after a restart, so that the second one takes the place of the first.
#[test]
fn records_of_one_key_and_time_are_all_joined_after_a_restart() {
    let builder = StreamsBuilder::new();
    let [left, right] = ["left", "right"].map(|topic| builder.stream::<String, String>(topic));
    let within = JoinWindows::within(Duration::from_millis(10));
    left.join(&right, within, |_, left, right| format!("{left}{right}")).to("pairs");
    let mut driver = TestDriver::new(builder.build().unwrap());
    driver.at(5).send("left", "a", "1");
    driver.restart();
    driver.at(5).send("left", "a", "2");
    driver.at(5).send("right", "a", "x");
    let pairs = driver.read::<String, String>("pairs").into_iter().map(|(_, pair)| pair);
    assert_eq!(pairs.collect::<Vec<_>>(), ["1x", "2x"]);
}

#[test]
fn a_record_without_a_key_is_no_row_after_a_restart() {
    let builder = StreamsBuilder::new();
    builder.table::<Option<String>, String>("people").named("people").to_stream().to("out");
    let mut driver = TestDriver::new(builder.build_optimized(Optimize::ALL).unwrap());
    driver.send("people", None::<String>, "nobody");
    driver.send("people", "a", "Ada");
    driver.restart();
    let keys: Vec<_> = driver.rows("people").into_iter().map(|row| row.key).collect();
    assert_eq!(keys, [b"a"]);
}

#[test]
fn a_processor_uses_only_tables_that_are_stored() {
    let builder = StreamsBuilder::new();
    let short = builder.table::<String, String>("words").filter(|_, word| word.len() < 5);
    builder.stream::<String, String>("in").process(&short, |_, _, _: &mut Forward<(), ()>| {});
    let refused = builder.build().unwrap_err();
    assert_eq!(refused, TopologyError::NotStored { operator: "KSTREAM-PROCESSOR-0000000005".to_owned() });
}

#[test]
fn windows_of_all_keys_are_found_by_time_and_rows_by_a_range_of_keys() {
    let builder = StreamsBuilder::new();
    let windows = builder.window_store::<String, i64>("windows", TimeWindows::tumbling(Duration::from_secs(1)));
    let rows = builder.store::<String, i64>("rows");
    let stream = builder.stream::<String, i64>("in");
    stream
        .process(&(windows, rows), |record, (mut windows, mut rows), out| {
            windows.put(&window(record.key, record.timestamp), *record.value);
            rows.put(record.key, *record.value);
            let recent: i64 = windows.fetch_all(record.timestamp - 5..).into_iter().map(|(_, value)| value).sum();
            let before: i64 = rows.range(..record.key.clone()).into_iter().map(|(_, value)| value).sum();
            out.forward(recent, before);
        })
        .to("out");
    let mut driver = TestDriver::new(builder.build().unwrap());
    for (key, time) in [("a", 10), ("b", 13), ("c", 17)] {
        driver.at(time).send("in", key, time);
    }
    assert_eq!(driver.read::<i64, i64>("out"), [(10, 0), (23, 10), (30, 23)]);
}

#[test]
fn a_session_that_is_over_leaves_its_store() {
    let builder = StreamsBuilder::new();
    let sessions = builder.session_store::<String, i64>("sessions", SessionWindows::gap(Duration::from_millis(50)));
    let stream = builder.stream::<String, i64>("in");
    let count = stream.process(&sessions, |record, mut sessions, out| {
        let (start, end) = (record.timestamp, record.timestamp);
        sessions.put(&ottla_streams::Session { key: record.key.clone(), start, end }, *record.value);
        out.forward((), i64::try_from(sessions.all().len()).unwrap());
    });
    count.to("out");
    let mut driver = TestDriver::new(builder.build().unwrap());
    for time in [0, 50, 101] {
        driver.at(time).send("in", "a", time);
    }
    assert_eq!(driver.read::<(), i64>("out"), [((), 1), ((), 2), ((), 1)]);
}

#[test]
fn a_processor_sets_headers() {
    let builder = StreamsBuilder::new();
    let stream = builder.stream::<String, String>("in");
    let marked = stream.process_values(&(), |record, (), out| {
        let header = Header { name: "from".to_owned(), value: Some(record.topic.to_owned().into_bytes().into()) };
        out.forward_with(record.value.clone(), 7, [header].into_iter().collect());
    });
    marked.to("out");
    let mut driver = TestDriver::new(builder.build().unwrap());
    driver.send("in", "a", "x");
    let sent = driver.sent();
    assert_eq!((sent[0].timestamp, sent[0].headers.last("from").unwrap().value.as_deref()), (7, Some(&b"in"[..])));
}

#[test]
fn a_commit_that_a_processor_asks_for_does_not_wait_for_the_interval() {
    let builder = StreamsBuilder::new();
    let stream = builder.stream::<(), String>("in");
    stream
        .process_values(&(), |record, (), out| {
            out.commit();
            out.forward(record.value.clone());
        })
        .to("out");
    let runtime = Runtime::start(1).unwrap();
    let (broker, client) = runtime.block_on(async {
        let broker = Broker::start().await;
        let client = Client::connect(broker.address()).await.unwrap();
        let producer = client.producer().start().await.unwrap();
        producer.send(NewRecord::to("out").value("first")).await.unwrap();
        producer.send(NewRecord::to("in").value("now")).await.unwrap();
        (broker, client)
    });
    let state = tempfile::TempDir::new().unwrap();
    let streams = Streams::new("app", builder.build().unwrap()).bootstrap(broker.address()).exactly_once();
    let running = streams
        .set("commit.interval.ms", 900_000)
        .set("transaction.timeout.ms", 900_000)
        .set("state.dir", state.path().display())
        .start()
        .unwrap();
    runtime.block_on(async {
        let reader = client.reader().topics(["out"]).start_at(Start::Earliest);
        let mut reader = reader.set("isolation.level", "read_committed").start().await.unwrap();
        while reader.next().await.unwrap().unwrap().value::<String>().unwrap() != "now" {}
    });
    running.close().unwrap();
}

#[test]
fn a_prefix_scan_returns_the_keys_that_begin_with_the_bytes() {
    let builder = StreamsBuilder::new();
    let store = builder.store::<Vec<u8>, i64>("rows");
    let found = builder.stream::<Vec<u8>, i64>("keys").process_values(&store, |record, mut rows, out| {
        rows.put(record.key, *record.value);
        out.forward(rows.prefix_scan(record.key).iter().map(|(_, value)| value).sum::<i64>());
    });
    found.to("sums");
    let mut driver = TestDriver::new(builder.build().unwrap());
    let steps: [(&[u8], i64, i64); 6] =
        [(&[2], 1, 1), (&[1, 255, 7], 2, 2), (&[1, 255], 4, 6), (&[255, 0], 8, 8), (&[255], 16, 24), (&[], 32, 63)];
    for (key, value, sum) in steps {
        driver.send("keys", key, value);
        assert_eq!(driver.read::<(), i64>("sums"), [((), sum)], "{key:?}");
    }
}

/// Reports each key once that has been silent for ten seconds.
#[derive(Default)]
struct Watchdog {
    schedule: Schedule,
    timers: BTreeMap<String, Timer>,
}

impl Processor<String, (), ()> for Watchdog {
    type Key = String;
    type Value = ();

    fn init(&mut self, schedule: &mut Schedule) {
        self.schedule = schedule.clone();
    }

    fn process(&mut self, record: Record<'_, String, ()>, (): (), _: &mut Forward<String, ()>) {
        let timer = self.schedule.wall_clock_timer(Duration::from_secs(10));
        if let Some(older) = self.timers.insert(record.key.clone(), timer) {
            older.cancel();
        }
    }

    fn on_timer(&mut self, timer: &Timer, _: i64, (): (), out: &mut Forward<String, ()>) {
        timer.cancel();
        let (key, _) = self.timers.iter().find(|(_, known)| *known == timer).expect("cancelled timers do not run");
        out.forward(key.clone(), ());
    }
}

#[test]
fn a_running_processor_starts_and_cancels_timers() {
    let builder = StreamsBuilder::new();
    builder.stream::<String, ()>("beats").process_with(&(), Watchdog::default).to("silent");
    let mut driver = TestDriver::new(builder.build().unwrap());
    driver.send("beats", "a", ());
    driver.send("beats", "b", ());
    driver.advance(Duration::from_secs(6)).send("beats", "a", ());
    for (seconds, expected) in [(3, ""), (1, "b"), (5, ""), (1, "a"), (100, "")] {
        let silent = driver.advance(Duration::from_secs(seconds)).read::<String, ()>("silent");
        assert_eq!(silent.into_iter().map(|(key, ())| key).collect::<String>(), expected);
    }
}

#[test]
fn a_day_of_25_hours_is_one_window_that_closes_after_its_grace() {
    /// Midnight before 27 October 2024 in Zurich.
    const MIDNIGHT: i64 = 1_729_980_000_000;
    const HOUR: i64 = 3_600_000;
    let days = CalendarWindows::days("Europe/Zurich").unwrap().grace(Duration::from_hours(1));
    let builder = StreamsBuilder::new();
    let sales = builder.stream::<String, i64>("sales").group_by_key().windowed_by(days);
    let held = sales.count().suppress(Suppressed::until_close());
    for (topic, counts) in [("final", sales.count().emit_final()), ("held", held)] {
        counts.to_stream().map(|day, count| ((day.end - day.start) / HOUR, *count)).to(topic);
    }
    let mut driver = TestDriver::new(builder.build().unwrap());
    let steps =
        [(0, None), (25, None), (24, None), (1 << 40, None), (26, Some((25, 2))), (3, None), (50, Some((24, 2)))];
    for (hour, closed) in steps {
        driver.advance(Duration::from_secs(2)).at(MIDNIGHT + hour * HOUR).send("sales", "shop", 1i64);
        assert_eq!(driver.read::<i64, i64>("final"), Vec::from_iter(closed), "hour {hour}");
        assert_eq!(driver.read::<i64, i64>("held"), Vec::from_iter(closed), "hour {hour}");
    }
}

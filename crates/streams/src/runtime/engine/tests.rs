use super::{Chosen, Common, Engine, Extractor, Idling, Limits, Outbox, Produced, Progress, Turn};
use crate::chain::{Decision, Fault, Headers, RawRecord};
use crate::runtime::time::{Lineage, StageGraph, TimeRules};
use crate::runtime::topics::{Shape, TaskId};
use crate::{StreamsBuilder, Suppressed, TimeWindows, Topology};
use bytes::Bytes;
use ottla_client::{Committed, TopicPartition};
use std::sync::Arc;
use std::time::Duration;

/// Memory for a few changed rows.
const CACHE_BYTES: usize = 1000;

fn engine(topology: Topology) -> Engine {
    idling_engine(topology, Idling::For(0))
}

fn idling_engine(topology: Topology, idling: Idling) -> Engine {
    aligned_engine(topology, idling, None)
}

fn aligned_engine(topology: Topology, idling: Idling, skew_max_ms: Option<i64>) -> Engine {
    Engine::new(Arc::new(Common { idling, skew_max_ms, ..common(topology) }), None, Arc::default())
}

fn common(topology: Topology) -> Common {
    Common {
        shape: Shape::new(&topology.0, "app", &|_| Some(2)).unwrap(),
        topology,
        application: "app".to_owned(),
        cache_bytes_max: CACHE_BYTES,
        idling: Idling::For(0),
        skew_max_ms: None,
        emit_interval_ms: 1000,
        extractor: Extractor::SkipInvalid,
        handler: Arc::new(|_| Decision::Fail),
        dead_letters: None,
        limits: Limits::default(),
        time: None,
    }
}

fn turn(records: usize, has_more: &dyn Fn(&str, i32) -> bool) -> Turn<'_> {
    Turn { records, has_more, is_over: &|| false }
}

fn counts() -> Topology {
    let builder = StreamsBuilder::new();
    builder.stream::<String, String>("words").group_by_key().count().named("counts").to("out");
    builder.build().unwrap()
}

fn record(topic: &str, offset: i64, timestamp: i64, key: &str) -> RawRecord {
    let bytes = |text: &str| Some(Bytes::copy_from_slice(text.as_bytes()));
    let (topic, headers) = (Arc::from(topic), Headers::default());
    RawRecord { topic, partition: 1, offset, timestamp, key: bytes(key), value: bytes("x"), headers }
}

fn push(engine: &mut Engine, record: RawRecord) {
    engine.push((&record.topic.clone(), record.partition), [record]).unwrap();
}

const TASK: TaskId = TaskId { group: 0, partition: 1 };

/// Returns what was written, as `topic partition value`, where a count is a number.
fn written(engine: &Engine) -> Vec<String> {
    let text = |produced: Produced<'_>| {
        let value = produced.value.map(|value| i64::from_be_bytes(value.try_into().unwrap()));
        format!("{} {:?} {}", produced.topic, produced.chosen, value.unwrap_or(-1))
    };
    engine.take().iter().map(text).collect()
}

#[test]
fn aligned_tasks_keep_within_their_skew_and_wait_for_records_of_the_broker() {
    let builder = StreamsBuilder::new();
    builder.stream::<String, String>("words").to("out");
    let mut engine = aligned_engine(builder.build().unwrap(), Idling::For(0), Some(5));
    for partition in [0, 1] {
        engine.open(TaskId { group: 0, partition }).unwrap();
    }
    let fill = |engine: &mut Engine, partition, times: &[i64]| {
        for (time, offset) in times.iter().zip(0..) {
            push(engine, RawRecord { partition, ..record("words", offset, *time, "a") });
        }
    };

    fill(&mut engine, 0, &[10, 14, 30, 50]);
    assert_eq!(engine.run(turn(100, &|_, partition| partition == 1)).unwrap(), 0);
    fill(&mut engine, 1, &[11, 20, 40]);
    while engine.run(turn(100, &|_, _| false)).unwrap() > 0 {}

    let times: Vec<i64> = engine.take().iter().map(|produced| produced.timestamp).collect();
    assert_eq!(times, [10, 14, 11, 20, 30, 40, 50]);
}

#[test]
fn nothing_remains_of_a_run_in_which_a_closure_panics() {
    let builder = StreamsBuilder::new();
    let words = builder.stream::<String, String>("words");
    words.to("first");
    let checked = words.map_values(|key, value| {
        assert!(key != "b", "no such key");
        value.clone()
    });
    checked.to("second");
    let mut engine = engine(builder.build().unwrap());
    engine.open(TASK).unwrap();
    push(&mut engine, record("words", 5, 30, "a"));
    push(&mut engine, record("words", 6, 30, "b"));
    assert_eq!(engine.run(turn(1, &|_, _| false)).unwrap(), 1);
    assert!(matches!(engine.run(turn(1, &|_, _| false)), Err(Fault::Again(error)) if error.offset == 6));
    let produced = engine.take();
    let topics: Vec<&str> = produced.iter().map(|produced| &**produced.topic).collect();
    assert_eq!(topics, ["first", "second"]);
}

#[test]
fn a_cached_row_is_handed_on_once_for_each_commit_and_positions_follow_the_records() {
    let mut engine = engine(counts());
    assert_eq!(engine.open(TASK).unwrap().unwrap().len(), 1);
    push(&mut engine, record("words", 5, 30, "a"));
    push(&mut engine, record("words", 6, 20, "a"));
    while engine.run(turn(1, &|_, _| false)).unwrap() > 0 {}
    assert!(written(&engine).is_empty());
    engine.flush().unwrap();
    assert_eq!(written(&engine), ["app-counts-changelog Partition(1) 2", "out ByKey 2"]);
    let offsets = engine.offsets(false);
    let metadata = Progress { time: Some(30), ..Progress::default() }.encode();
    let committed = Committed { offset: 7, leader_epoch: None, metadata };
    assert_eq!(offsets, [(TopicPartition::new("words", 1), committed)].into());
    engine.committed();
    assert!(engine.offsets(false).is_empty());
    assert_eq!(engine.offsets(true), offsets);
}

#[test]
fn positions_pass_ends_of_transactions_but_no_record_that_waits() {
    let mut engine = engine(counts());
    engine.open(TASK).unwrap();
    let next = |engine: &Engine| engine.offsets(false).into_values().map(|committed| committed.offset).next();
    engine.pass(&|_| Some(9));
    assert_eq!(next(&engine), None);
    push(&mut engine, record("words", 5, 30, "a"));
    push(&mut engine, record("words", 6, 30, "a"));
    for expected in [6, 8] {
        assert!(engine.run(turn(1, &|_, _| false)).unwrap() > 0);
        engine.pass(&|_| Some(8));
        assert_eq!(next(&engine), Some(expected));
    }
    engine.committed();
    engine.pass(&|_| Some(8));
    assert_eq!(next(&engine), None);
    engine.pass(&|_| Some(9));
    assert_eq!(next(&engine), Some(9));
}

#[test]
fn a_task_goes_on_from_its_changelog() {
    let mut engine = engine(counts());
    let restoring = engine.open(TASK).unwrap().unwrap().remove(0);
    assert_eq!(restoring.changelog, TopicPartition::new("app-counts-changelog", 1));
    restoring.store.restore(Some(b"a"), Some(&41i64.to_be_bytes()), 10);
    push(&mut engine, record("words", 0, 0, "a"));
    assert!(engine.run(turn(1, &|_, _| false)).unwrap() > 0);
    engine.flush().unwrap();
    assert_eq!(written(&engine).last().unwrap(), "out ByKey 42");
}

#[test]
fn a_task_waits_for_a_partition_of_which_the_broker_has_more() {
    let builder = StreamsBuilder::new();
    let table = builder.table::<String, String>("table");
    let stream = builder.stream::<String, String>("stream");
    stream.join_table(&table, |_, value, row| format!("{value}{row}")).to("out");
    let mut engine = engine(builder.build().unwrap());
    engine.open(TASK).unwrap();
    push(&mut engine, record("stream", 0, 20, "a"));
    assert_eq!(engine.run(turn(1, &|topic, _| topic == "table")).unwrap(), 0);
    push(&mut engine, record("table", 0, 10, "a"));
    while engine.run(turn(1, &|_, _| false)).unwrap() > 0 {}
    let produced = engine.take();
    let last = produced.iter().last().unwrap();
    assert_eq!((last.chosen, last.value), (Chosen::ByKey, Some(&b"xx"[..])));
}

#[test]
fn max_task_idle_ms_sets_how_long_a_task_waits_for_an_input_without_records() {
    let topology = || {
        let builder = StreamsBuilder::new();
        let table = builder.table::<String, String>("table");
        let stream = builder.stream::<String, String>("stream");
        stream.join_table(&table, |_, value, row| format!("{value}{row}")).to("out");
        builder.build().unwrap()
    };
    // Whether the broker has more, the time since the start, and whether the record is processed.
    let waits = [
        (-1, vec![(true, 0, true)]),
        (0, vec![(true, 0, false), (false, 0, true)]),
        (100, vec![(true, 0, false), (false, 500, false), (false, 599, false), (false, 600, true)]),
    ];
    for (ms, steps) in waits {
        let mut engine = idling_engine(topology(), Idling::of_setting(ms));
        engine.open(TASK).unwrap();
        push(&mut engine, record("stream", 0, 20, "a"));
        for (has_more, now, expected) in steps {
            engine.set_clock(now);
            assert_eq!(engine.run(turn(1, &|_, _| has_more)).unwrap() > 0, expected, "{ms} ms, at {now}");
        }
    }
}

#[test]
fn a_dead_letter_is_written_with_the_position_behind_its_record() {
    let builder = StreamsBuilder::new();
    let words = builder.stream::<String, String>("words");
    words.to("out");
    let mut engine = engine(builder.build().unwrap());
    engine.open(TASK).unwrap();
    push(&mut engine, record("words", 5, 30, "a"));
    // A record with a negative time is dropped, but not before the one ahead of it is processed.
    push(&mut engine, record("words", 6, -1, "b"));
    assert!(engine.offsets(false).is_empty());
    assert_eq!(engine.waiting(&TopicPartition::new("words", 1)), 2);
    assert!(engine.run(turn(1, &|_, _| false)).unwrap() > 0);
    assert_eq!(engine.offsets(false)[&TopicPartition::new("words", 1)].offset, 7);
    assert_eq!(engine.run(turn(1, &|_, _| false)).unwrap(), 0);
}

#[test]
fn final_windows_are_not_repeated_by_the_next_instance() {
    let topology = || {
        let builder = StreamsBuilder::new();
        let windows = TimeWindows::tumbling(Duration::from_millis(10));
        let words = builder.stream::<String, String>("words").group_by_key().windowed_by(windows);
        words.count().named("counts").emit_final().to_stream().to("out");
        builder.build().unwrap()
    };
    let finals = |produced: &Outbox| produced.iter().filter(|sent| &**sent.topic == "out").count();
    let (mut first, mut second) = (engine(topology()), engine(topology()));
    first.open(TASK).unwrap();
    for (offset, timestamp) in [(0, 1), (1, 15)] {
        first.set_clock(10_000 * (offset + 1));
        push(&mut first, record("words", offset, timestamp, "a"));
        assert!(first.run(turn(1, &|_, _| false)).unwrap() > 0);
    }
    first.flush().unwrap();
    let produced = first.take();
    assert_eq!(finals(&produced), 1);
    let store = second.open(TASK).unwrap().unwrap().remove(0).store;
    for Produced { key, value, timestamp, .. } in produced.iter().filter(|sent| &**sent.topic != "out") {
        store.restore(key, value, timestamp);
    }
    let (place, committed) = first.offsets(false).pop_first().unwrap();
    second.resume(&place, &committed);
    second.set_clock(90_000);
    push(&mut second, record("words", 2, 16, "a"));
    assert!(second.run(turn(1, &|_, _| false)).unwrap() > 0);
    assert_eq!(finals(&second.take()), 0);
}

#[test]
fn windows_close_by_the_clock_once_the_inputs_are_read_to_their_end() {
    let builder = StreamsBuilder::new();
    let (minute, second) = (Duration::from_secs(60), Duration::from_secs(1));
    let windows = builder.stream::<String, String>("words").group_by_key().windowed_by(TimeWindows::tumbling(minute));
    windows.count().named("counts").emit_final().close_when_idle(second).updates().to("out");
    let mut engine = engine(builder.build().unwrap());
    engine.open(TASK).unwrap();
    push(&mut engine, record("words", 5, 0, "a"));
    while engine.run(turn(1, &|_, _| false)).unwrap() > 0 {}
    engine.flush().unwrap();
    engine.committed();
    drop(engine.take());
    let mut rest = |now: i64, quiet: Option<i64>| {
        engine.set_clock(now);
        engine.close_idle(now, &|_, _| quiet).unwrap();
        written(&engine)
    };
    assert!(rest(0, Some(0)).is_empty());
    // The cluster has not been heard of since, or has records that were not read.
    assert!(rest(90_000, Some(60_999)).is_empty());
    assert!(rest(100_000, None).is_empty());
    assert!(rest(160_999, Some(160_999)).is_empty());
    assert_eq!(rest(162_000, Some(162_000)), ["out ByPart(1) 1"]);
    // The commit tells the next owner of the task that the window is closed.
    let metadata =
        Progress { time: Some(0), closed: [("counts".to_owned(), 61_000)].into(), ..Progress::default() }.encode();
    let committed = Committed { offset: 6, leader_epoch: None, metadata };
    assert_eq!(engine.offsets(false), [(TopicPartition::new("words", 1), committed)].into());
}

#[test]
fn windows_that_expire_before_a_commit_are_handed_on() {
    let builder = StreamsBuilder::new();
    let windows = TimeWindows::tumbling(Duration::from_millis(10));
    let counts = builder.stream::<String, String>("words").group_by_key().windowed_by(windows).count().named("counts");
    counts.updates().to("out");
    let mut engine = engine(builder.build().unwrap());
    engine.open(TASK).unwrap();
    for (offset, timestamp) in [0, 100, 200].into_iter().enumerate() {
        push(&mut engine, record("words", i64::try_from(offset).unwrap(), timestamp, "a"));
    }
    while engine.run(turn(1, &|_, _| false)).unwrap() > 0 {}
    engine.flush().unwrap();
    assert_eq!(written(&engine).iter().filter(|line| line.starts_with("out ")).count(), 3);
    let stores = engine.tasks.values().flat_map(|running| &running.task.stores);
    assert_eq!(stores.map(|store| store.all().len()).sum::<usize>(), 1);
}

#[test]
fn changes_beyond_the_cache_are_handed_on_before_the_commit_in_the_order_of_their_newest_change() {
    let mut engine = engine(counts());
    engine.open(TASK).unwrap();
    let keys: Vec<String> = (0..9).map(|number| format!("k{number}")).collect();
    // Each row takes about 100 bytes.
    for (offset, key) in keys.iter().chain([&keys[0], &keys[1]]).enumerate() {
        push(&mut engine, record("words", i64::try_from(offset).unwrap(), 0, key));
    }
    while engine.run(turn(100, &|_, _| false)).unwrap() > 0 {}
    assert!(written(&engine).is_empty());
    push(&mut engine, record("words", 11, 0, "k9"));
    push(&mut engine, record("words", 12, 0, "k2"));
    while engine.run(turn(100, &|_, _| false)).unwrap() > 0 {}
    let early = engine.take();
    let counts = early.iter().filter(|sent| &**sent.topic == "out").map(|sent| sent.key.unwrap().to_vec());
    assert_eq!(counts.collect::<Vec<_>>(), [b"k2", b"k3", b"k4", b"k5", b"k6", b"k7", b"k8", b"k0", b"k1", b"k9"]);
    // The record behind the full cache was processed later, and its change waits.
    engine.flush().unwrap();
    assert_eq!(written(&engine), ["app-counts-changelog Partition(1) 2", "out ByKey 2"]);
}

#[test]
fn a_full_cache_leaves_what_a_suppression_withholds_alone() {
    let builder = StreamsBuilder::new();
    let counts = builder.stream::<String, String>("words").group_by_key().count().named("counts");
    counts.suppress(Suppressed::until(Duration::from_secs(60))).named("later").updates().to("out");
    let mut engine = engine(builder.build().unwrap());
    engine.open(TASK).unwrap();
    for offset in 0..50 {
        push(&mut engine, record("words", offset, 0, &format!("key {offset}")));
    }
    while engine.run(turn(100, &|_, _| false)).unwrap() > 0 {}
    let count = |engine: &Engine, topic: &str| engine.take().iter().filter(|sent| &**sent.topic == topic).count();
    assert_eq!(count(&engine, "app-later-changelog"), 0);
    engine.flush().unwrap();
    assert_eq!(count(&engine, "app-later-changelog"), 50);
}

#[test]
fn tasks_take_turns_record_by_record_when_the_time_is_up() {
    let mut engine = engine(counts());
    for partition in 0..2 {
        engine.open(TaskId { group: 0, partition }).unwrap();
        (0..2).for_each(|offset| push(&mut engine, RawRecord { partition, ..record("words", offset, 1, "a") }));
    }
    for expected in [[1, 0], [1, 1], [2, 1], [2, 2]] {
        assert_eq!(engine.run(Turn { is_over: &|| true, ..turn(100, &|_, _| false) }).unwrap(), 1);
        assert_eq!(engine.offsets(true).values().map(|committed| committed.offset).collect::<Vec<_>>(), expected);
    }
}

#[test]
fn stream_time_goes_on_from_the_last_processed_stamp_and_not_from_a_row_that_waits() {
    let builder = StreamsBuilder::new();
    let [words, others] = ["words", "others"].map(|topic| builder.stream::<String, String>(topic));
    let times = builder.store::<String, String>("times");
    words.merge(&others).process(&times, |_, _, out| out.forward(String::new(), out.stream_time())).to("out");
    let topology = builder.build().unwrap();
    let open = || {
        let stages = StageGraph::new(&topology.0, "app", &Lineage::default());
        let time = Some(TimeRules {
            hosting: crate::Hosting::default(),
            orders_all: true,
            idle_ms: 2000,
            table_lead_ms: 0,
            stages,
            spill_dir: std::env::temp_dir(),
        });
        let mut engine = Engine::new(Arc::new(Common { time, ..common(topology.clone()) }), None, Arc::default());
        engine.set_clock(1000);
        engine.open(TASK).unwrap();
        engine
    };
    let feed = |engine: &mut Engine, records: &[(&str, i64, i64)]| {
        records.iter().for_each(|(topic, offset, time)| push(engine, record(topic, *offset, *time, "a")));
        engine.run(turn(100, &|_, _| false)).unwrap();
    };
    let (mut first, mut second) = (open(), open());
    feed(&mut first, &[("words", 0, 10), ("others", 0, 900)]);
    assert_eq!(written(&first), ["out ByKey 10"]);

    first.offsets(true).iter().for_each(|(place, committed)| second.resume(place, committed));
    feed(&mut second, &[("words", 1, 20), ("others", 0, 900)]);

    assert_eq!(written(&second), ["out ByKey 20"]);
}

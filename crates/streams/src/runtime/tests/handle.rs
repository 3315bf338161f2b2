//! What the program around an application can do with it, and what happens when its closures fail.

use super::{Bench, Running, Streams, wait_until};
use crate::runtime::{State, StreamsError, Uncaught};
use crate::{Cause, Decision, StreamsBuilder, Topology};
use ottla_client::admin::Topic;
use ottla_client::{NewRecord, Start};
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{self, Receiver};
use std::sync::{Arc, OnceLock};

/// Counts lines. A closure panics the first times that it gets the line `boom`.
fn panicking(times: usize) -> (Topology, Arc<AtomicUsize>) {
    let calls = Arc::new(AtomicUsize::new(0));
    let (builder, counted) = (StreamsBuilder::new(), calls.clone());
    let lines = builder.stream::<(), String>("lines").map_values(move |_, line| {
        assert!(line != "boom" || counted.fetch_add(1, Ordering::Relaxed) >= times, "no such line");
        line.clone()
    });
    lines.group_by(|_, line| line.clone()).count().named("counts").to("word-counts");
    (builder.build().unwrap(), calls)
}

/// Counts the lines of a topic as if they were numbers, which they are not.
fn unreadable() -> Topology {
    let builder = StreamsBuilder::new();
    builder.stream::<(), i64>("lines").to("word-counts");
    builder.build().unwrap()
}

fn told(streams: Streams) -> (Running, Receiver<State>) {
    let (sender, states) = mpsc::channel();
    let streams = streams.on_state(move |state, _| sender.send(state).unwrap_or_default());
    (streams.start().unwrap(), states)
}

fn wait_for(states: &Receiver<State>, expected: State) {
    while states.recv().unwrap() != expected {}
}

#[test]
fn each_record_counts_once_although_a_closure_panics() {
    let bench = Bench::new();
    let (topology, calls) = panicking(1);
    let running = bench.application(topology).exactly_once().start().unwrap();
    ["a", "boom", "a"].iter().for_each(|line| bench.say(line));
    bench.wait_for("boom", 1);
    bench.wait_for("a", 2);
    running.close().unwrap();
    assert!(calls.load(Ordering::Relaxed) >= 2);
}

#[test]
fn a_second_panic_at_the_same_record_ends_the_instance_with_its_place() {
    let bench = Bench::new();
    let (topology, calls) = panicking(usize::MAX);
    let running = bench.application(topology).start().unwrap();
    bench.say("boom");
    let error = running.wait().unwrap_err();
    assert!(error.to_string().ends_with("correct the closure, or drop such records before it"), "{error}");
    let StreamsError::Process(error) = error else { panic!("{error}") };
    assert!(matches!(&error.cause, Cause::Panic(text) if text == "no such line"), "{error}");
    assert!(error.topic == "lines" && error.offset >= 0, "{error}");
    assert_eq!(calls.load(Ordering::Relaxed), 2);
}

#[test]
fn a_record_is_tried_again_as_long_as_the_handler_wants_it() {
    let bench = Bench::new();
    let (sender, errors) = mpsc::channel();
    let tries = AtomicUsize::new(0);
    let streams = bench.application(unreadable()).on_error(move |error| {
        sender.send(error.offset).unwrap_or_default();
        if tries.fetch_add(1, Ordering::Relaxed) < 2 { Decision::Retry } else { Decision::Skip }
    });
    let running = streams.start().unwrap();
    let offsets: Vec<i64> = errors.iter().take(3).collect();
    assert_eq!(offsets, [0, 0, 0]);
    running.close().unwrap();
}

#[test]
fn a_thread_that_has_failed_is_replaced_if_the_program_wants_it() {
    let bench = Bench::new();
    let (failures, replaced) = (AtomicUsize::new(0), Arc::new(OnceLock::new()));
    let streams = bench
        .application(unreadable())
        .on_error(move |_| if failures.fetch_add(1, Ordering::Relaxed) == 0 { Decision::Fail } else { Decision::Skip });
    let text = replaced.clone();
    let (running, states) = told(streams.on_uncaught(move |error| {
        text.set(error.to_string()).unwrap();
        Uncaught::ReplaceThread
    }));
    while replaced.get().is_none() {
        wait_for(&states, State::Running);
    }
    assert!(replaced.get().unwrap().contains("KSTREAM-SOURCE-0000000000"));
    running.close().unwrap();
}

#[test]
fn the_program_learns_of_each_state() {
    let bench = Bench::new();
    let (running, states) = told(bench.streams());
    assert_eq!(states.recv().unwrap(), State::Rebalancing);
    wait_for(&states, State::Running);
    running.close().unwrap();
    wait_for(&states, State::PendingShutdown);
    assert_eq!(states.iter().collect::<Vec<_>>(), [State::NotRunning]);

    // The first instance may have committed the only line.
    bench.say("second");
    let (running, states) = told(bench.application(unreadable()));
    wait_for(&states, State::PendingError);
    assert_eq!(states.recv().unwrap(), State::Error);
    assert_eq!(running.state(), State::Error);
    assert!(matches!(running.close(), Err(StreamsError::Process(_))));
}

#[test]
fn workers_come_and_go_while_the_application_runs() {
    let bench = Bench::new();
    let running = bench.start();
    let counts = running.store::<String, i64>("counts").unwrap();
    for (round, workers) in [1, 3, 2, 1].into_iter().enumerate() {
        running.workers(workers).unwrap();
        bench.say("a b c d e f");
        let count = i64::try_from(round).unwrap() + 1;
        ["a", "b", "c", "d", "e", "f"].iter().for_each(|word| bench.wait_for(word, count));
        wait_until(&Some(count), || counts.get(&"a".to_owned()));
        wait_until(&7, || Ok(counts.all()?.count()));
    }
    running.close().unwrap();
}

#[test]
fn a_paused_application_keeps_its_tasks_and_processes_nothing() {
    let bench = Bench::new();
    let running = bench.start();
    bench.say("a");
    bench.wait_for("a", 1);
    running.pause();
    let commits = || running.shared.reports.lock().get(&0).map_or(0, |report| report.commits);
    bench.say("a");
    // A worker reports once a second, so that the record has arrived before the last of these commits.
    for _ in 0..3 {
        let before = commits();
        while commits() == before {
            std::thread::yield_now();
        }
    }
    let counts = running.store::<String, i64>("counts").unwrap();
    wait_until(&Some(1), || counts.get(&"a".to_owned()));
    running.resume();
    bench.wait_for("a", 2);
    running.close().unwrap();
}

#[test]
fn an_emptied_state_directory_is_restored() {
    let bench = Bench::new();
    let running = bench.streams_in("disk").start().unwrap();
    bench.say("a");
    bench.wait_for("a", 1);
    running.close().unwrap();
    let running = bench.streams_in("disk").clean_up().start().unwrap();
    bench.say("a");
    bench.wait_for("a", 2);
    assert!(running.shared.restored.load(Ordering::Relaxed) > 0);
    running.close().unwrap();
}

#[test]
fn a_result_that_the_broker_would_refuse_goes_to_the_handler() {
    let bench = Bench::new();
    let topic = Topic::named("small").partitions(1).replicas(1).set("max.message.bytes", 200);
    bench.runtime.block_on(bench.client.admin().create(topic)).unwrap();
    let builder = StreamsBuilder::new();
    builder.stream::<(), String>("lines").to("small");
    let (sender, errors) = mpsc::channel();
    let streams = bench.application(builder.build().unwrap()).exactly_once().on_error(move |error| {
        sender.send(error.to_string()).unwrap_or_default();
        Decision::Skip
    });
    let running = streams.start().unwrap();
    [&"x".repeat(200), "a"].iter().for_each(|line| bench.say(line));
    let error = errors.recv().unwrap();
    assert!(error.starts_with("operator KSTREAM-SINK-0000000001 failed on the record at lines-"), "{error}");
    assert!(error.ends_with("bytes for topic small is too large: max.message.bytes allows 200"), "{error}");
    bench.runtime.block_on(async {
        let reader = bench.client.reader().topics(["small"]).start_at(Start::Earliest);
        let mut reader = reader.set("isolation.level", "read_committed").start().await.unwrap();
        let mut lines = BTreeSet::new();
        while lines.len() < 2 {
            lines.insert(reader.next().await.unwrap().unwrap().value::<String>().unwrap());
        }
        assert_eq!(lines, ["a".to_owned(), "first".to_owned()].into());
    });
    running.close().unwrap();
}

#[test]
fn all_instances_stop_if_the_program_wants_it() {
    let bench = Bench::new();
    let start = |panics: usize, name: &str| {
        let streams = bench.application(panicking(panics).0).set("state.dir", bench.state.path().join(name).display());
        told(streams.on_uncaught(|_| Uncaught::ShutdownApplication))
    };
    // The failing instance joins first. Otherwise the other one could process all lines before it gives a task away.
    let (failing, states) = start(usize::MAX, "failing");
    wait_for(&states, State::Running);
    let (other, states) = start(0, "other");
    wait_for(&states, State::Running);
    bench.runtime.block_on(async {
        let producer = bench.client.producer().start().await.unwrap();
        for partition in 0..3 {
            producer.send(NewRecord::to("lines").partition(partition).value("boom")).await.unwrap();
        }
    });
    wait_for(&states, State::Error);
    assert!(matches!(other.wait(), Err(StreamsError::Stopped)));
    assert!(matches!(failing.wait(), Err(StreamsError::Process(_))));
}

#[test]
fn each_instance_knows_how_far_its_state_is() {
    let bench = Bench::new();
    let start = || bench.streams().set("num.standby.replicas", 1).start().unwrap();
    let instances = [start(), start()];
    bench.say("a b c d e f");
    ["a", "b", "c", "d", "e", "f"].iter().for_each(|word| bench.wait_for(word, 1));
    for running in &instances {
        loop {
            let lags = running.lag().unwrap();
            let places: Vec<(&str, i32)> = lags.iter().map(|lag| (lag.store.as_str(), lag.partition)).collect();
            let total: i64 = lags.iter().map(|lag| lag.end).sum();
            if places == [("counts", 0), ("counts", 1), ("counts", 2)]
                && total >= 7
                && lags.iter().all(|lag| lag.lag() == 0)
            {
                break;
            }
        }
    }
    instances.into_iter().for_each(|running| running.close().unwrap());
}

//! Applications with `group.protocol=streams`, whose tasks the broker assigns.

use super::moving::counted;
use super::{ApiKey, Bench, Running};
use crate::{Streams, StreamsBuilder, Uncaught};
use std::sync::atomic::Ordering;

const QUICK: &[(&str, &str)] = &[
    ("group.streams.initial.rebalance.delay.ms", "0"),
    ("group.streams.assignment.interval.ms", "0"),
    ("group.streams.min.heartbeat.interval.ms", "50"),
    ("group.streams.heartbeat.interval.ms", "50"),
    ("group.streams.acceptable.recovery.lag", "1"),
];

fn instance(bench: &Bench) -> Streams {
    bench.streams().set("group.protocol", "streams")
}

fn until(is_done: impl Fn() -> bool) {
    while !is_done() {
        std::thread::sleep(std::time::Duration::from_millis(5));
    }
}

/// Says 60 words, and waits until each has this count.
fn count_to(bench: &Bench, count: i64) {
    let words: Vec<String> = (0..60).map(|number| format!("word{number}")).collect();
    bench.say(&words.join(" "));
    words.iter().step_by(7).for_each(|word| bench.wait_for(word, count));
}

#[test]
fn application_goes_on_from_its_offsets_after_each_change_of_the_protocol() {
    let bench = Bench::with(QUICK);
    for (count, protocol) in (1..).zip(["classic", "streams", "STREAMS", "classic"]) {
        let running = bench.streams().set("group.protocol", protocol).exactly_once().start().unwrap();
        count_to(&bench, count);
        running.close().unwrap();
    }
}

#[test]
fn member_waits_until_those_of_the_classic_protocol_have_left() {
    let bench = Bench::with(QUICK);
    let classic = bench.start();
    count_to(&bench, 1);
    let next = instance(&bench).start().unwrap();
    count_to(&bench, 2);
    classic.close().unwrap();
    count_to(&bench, 3);
    next.close().unwrap();
}

#[test]
fn task_moves_once_its_state_is_on_the_second_instance() {
    let bench = Bench::with(QUICK);
    let first = instance(&bench).set("application.server", "one:1").start().unwrap();
    count_to(&bench, 1);
    let second = instance(&bench).set("application.server", "two:2").set("num.stream.threads", 2).start().unwrap();
    until(|| counted(&second).len() == 2);
    assert!(second.shared.restored.load(Ordering::Relaxed) <= 3);
    count_to(&bench, 2);
    let server = |running: &Running, word: &String| running.host_of("counts", word).unwrap().map(|host| host.server);
    for word in (0..20).map(|number| format!("word{number}")) {
        until(|| server(&first, &word).is_some() && server(&first, &word) == server(&second, &word));
    }
    second.close().unwrap();
    count_to(&bench, 3);
    first.close().unwrap();
}

#[test]
fn tasks_are_released_although_their_last_commit_takes_many_heartbeats() {
    let bench = Bench::with(QUICK);
    let first = instance(&bench).set("commit.interval.ms", 600_000).set("statestore.cache.max.bytes", 0);
    let first = first.start().unwrap();
    count_to(&bench, 1);
    bench.broker.delay(ApiKey::OffsetCommit, std::time::Duration::from_millis(500));
    let second = instance(&bench).start().unwrap();
    until(|| !second.shared.moves.running().is_empty());
    count_to(&bench, 2);
    second.close().unwrap();
    first.close().unwrap();
}

#[test]
fn assignment_in_a_lost_response_is_not_missed() {
    let bench = Bench::with(QUICK);
    let (first, second) = (instance(&bench).start().unwrap(), instance(&bench).start().unwrap());
    until(|| !counted(&first).is_empty() && !counted(&second).is_empty());
    bench.broker.lose_answer(ApiKey::StreamsGroupHeartbeat).times(6);
    second.close().unwrap();
    count_to(&bench, 1);
    first.close().unwrap();
}

#[test]
fn failed_instance_stops_the_others_through_the_coordinator() {
    let bench = Bench::with(QUICK);
    let start = |name: &'static str| {
        let builder = StreamsBuilder::new();
        builder.stream::<(), String>("lines").for_each(move |_, line| assert_ne!(line, "bad", "at {name}"));
        let streams = Streams::new("fails", builder.build().unwrap()).bootstrap(bench.broker.address());
        streams.set("group.protocol", "streams").on_uncaught(|_| Uncaught::ShutdownApplication).start().unwrap()
    };
    let instances = [start("one"), start("two")];
    until(|| instances.iter().all(|running| !running.shared.moves.running().is_empty()));
    bench.say("bad");
    assert!(instances.map(Running::wait).iter().all(Result::is_err));
}

#[test]
fn pattern_as_a_source_stops_the_start() {
    let builder = StreamsBuilder::new();
    builder.stream_matching::<(), String>("l.*").to("out");
    let started = Streams::new("app", builder.build().unwrap()).set("group.protocol", "streams").start();
    assert!(started.err().unwrap().to_string().contains("set group.protocol=classic"));
}

//! Windows and suppressions that are done with when nothing more arrives.
#![expect(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

use ottla_streams::{
    KTable, SessionWindows, StreamsBuilder, Suppressed, TestDriver, TimeWindows, TopologyError, Windowed,
};
use std::time::Duration;

const SILENCE: Duration = Duration::from_secs(10);

fn secs(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

/// Returns the counts of minutes, before and after something else is done with them.
fn per_minute(then: impl Fn(KTable<Windowed<String>, i64>) -> KTable<Windowed<String>, i64>) -> TestDriver {
    let builder = StreamsBuilder::new();
    let counts = builder.stream::<String, String>("in").group_by_key().windowed_by(TimeWindows::tumbling(secs(60)));
    then(counts.count()).to_stream().map(|key, count| (key.start, count.unwrap_or(0))).to("out");
    TestDriver::new(builder.build().unwrap())
}

fn results(driver: &mut TestDriver) -> Vec<(i64, i64)> {
    driver.read::<i64, i64>("out")
}

#[test]
fn a_window_closes_by_the_clock_after_a_silence_and_takes_no_late_record() {
    let mut driver = per_minute(|counts| counts.emit_final().close_when_idle(SILENCE));
    driver.send("in", "a", "");
    driver.advance(secs(69));
    assert_eq!(results(&mut driver), []);
    driver.advance(secs(1));
    assert_eq!(results(&mut driver), [(0, 1)]);
    driver.at(59_999).send("in", "a", "");
    driver.at(60_000).send("in", "a", "");
    assert_eq!(driver.dropped(), 1);
    driver.advance(secs(70));
    assert_eq!(results(&mut driver), [(60_000, 1)]);
}

#[test]
fn without_being_asked_to_a_window_waits_for_a_newer_record() {
    let mut driver = per_minute(KTable::emit_final);
    driver.send("in", "a", "");
    driver.advance(secs(3600));
    assert_eq!(results(&mut driver), []);
}

#[test]
fn a_record_ends_the_silence() {
    let mut driver = per_minute(|counts| counts.emit_final().close_when_idle(SILENCE));
    driver.send("in", "a", "");
    driver.advance(secs(50));
    driver.at(1_000).send("in", "a", "");
    driver.advance(secs(60));
    assert_eq!(results(&mut driver), []);
    driver.advance(secs(9));
    assert_eq!(results(&mut driver), [(0, 2)]);
}

#[test]
fn a_window_closes_after_a_restart_too() {
    let mut driver = per_minute(|counts| counts.emit_final().close_when_idle(SILENCE));
    driver.send("in", "a", "");
    driver.restart();
    driver.advance(secs(70));
    assert_eq!(results(&mut driver), [(0, 1)]);
}

#[test]
fn a_suppressed_window_is_handed_on_once() {
    let mut driver = per_minute(|counts| counts.suppress(Suppressed::until_close()).close_when_idle(SILENCE));
    driver.send("in", "a", "");
    driver.send("in", "a", "");
    driver.advance(secs(70));
    assert_eq!(results(&mut driver), [(0, 2)]);
    driver.at(1).send("in", "a", "");
    driver.advance(secs(3600));
    assert_eq!((results(&mut driver), driver.dropped()), (vec![], 1));
}

#[test]
fn a_session_ends_after_its_gap_and_the_silence() {
    let builder = StreamsBuilder::new();
    let sessions = builder.stream::<String, String>("in").group_by_key().windowed_by(SessionWindows::gap(secs(30)));
    let counts = sessions.count().emit_final().close_when_idle(SILENCE);
    counts.updates().select_key(|session, _| session.key.clone()).to("out");
    let mut driver = TestDriver::new(builder.build().unwrap());
    driver.send("in", "a", "");
    driver.advance(secs(40));
    assert_eq!(driver.read::<String, i64>("out"), []);
    driver.advance(Duration::from_millis(1));
    assert_eq!(driver.read::<String, i64>("out"), [("a".to_owned(), 1)]);
}

#[test]
fn a_held_back_row_is_handed_on_by_the_clock() {
    let builder = StreamsBuilder::new();
    builder.table::<String, String>("in").suppress(Suppressed::until(secs(5))).close_when_idle(SILENCE).to("out");
    let mut driver = TestDriver::new(builder.build().unwrap());
    driver.send("in", "a", "x");
    driver.advance(secs(14));
    assert_eq!(driver.read::<String, String>("out"), []);
    driver.advance(secs(1));
    assert_eq!(driver.read::<String, String>("out"), [("a".to_owned(), "x".to_owned())]);
}

#[test]
fn a_table_that_holds_nothing_back_is_refused() {
    let builder = StreamsBuilder::new();
    builder.table::<String, String>("in").close_when_idle(SILENCE).to("out");
    assert!(matches!(builder.build(), Err(TopologyError::NothingWaits { .. })));
}

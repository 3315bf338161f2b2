//! An application that takes up stamps after retention has emptied its changelog of windows gives no wrong count.

use super::Bench;
use crate::runtime::engine::saved_time;
use crate::runtime::{IntegrityError, Streams, StreamsError};
use crate::{Closing, Running, StreamsBuilder, TimeWindows};
use ottla_client::admin::{Configs, LogOffsets, Records};
use ottla_client::{At, Committed, NewRecord, Offsets, TopicPartition};
use std::time::Duration;

const CHANGELOG: &str = "app-counts-changelog";
const MINUTE_MS: i64 = 60_000;

impl Bench {
    /// Counts the records of each minute under the number of that minute.
    fn minutes(&self, is_final: bool, time_model: &str) -> Streams {
        let builder = StreamsBuilder::new();
        let groups = builder.stream::<String, String>("old").group_by_key();
        let counts = groups.windowed_by(TimeWindows::tumbling(Duration::from_mins(1))).count().named("counts");
        let counts = if is_final { counts.emit_final() } else { counts };
        counts.updates().select_key(|window, _| (window.start / MINUTE_MS).to_string()).to("word-counts");
        let streams = self.application(builder.build().unwrap()).set("ottla.time.model", time_model);
        streams.set("state.dir", self.state.path().join(time_model).display()).set("ottla.time.idle.ms", 100)
    }

    fn send_at(&self, minute: i64) {
        self.runtime.block_on(async {
            let record = NewRecord::to("old").key("k").value("").timestamp(minute * MINUTE_MS);
            self.client.producer().start().await.unwrap().send(record).await.unwrap();
        });
    }

    fn wait_for_commit(&self, is_wanted: fn(&Committed) -> bool) {
        let offsets = || self.runtime.block_on(self.client.admin().describe(Offsets::of("app"))).unwrap_or_default();
        super::wait_until(&true, || Ok(offsets().values().any(is_wanted)));
    }

    /// Leaves a minute open with one record, and empties the changelog.
    fn with_lost_window(minute: i64, is_final: bool) -> Bench {
        let bench = Bench::new();
        bench.create("old", 1);
        bench.send_at(minute);
        let running = bench.minutes(is_final, "kafka").start().unwrap();
        bench.wait_for_commit(|committed| committed.offset == 1);
        running.close_with(Closing::Leave).unwrap();
        bench.empty_changelog();
        bench
    }

    fn empty_changelog(&self) {
        self.runtime.block_on(async {
            let (admin, place) = (self.client.admin(), TopicPartition::new(CHANGELOG, 0));
            let ends = admin.describe(LogOffsets::of([place.clone()], At::Latest)).await.unwrap();
            let end = ends[&place].clone().unwrap().unwrap().offset;
            admin.delete(Records::default().and_before(place, end)).await.unwrap();
        });
    }
}

#[test]
fn row_for_a_lost_window_stops_the_application_also_after_a_restart() {
    let bench = Bench::with_lost_window(2, false);
    let running = bench.minutes(false, "watermarks").start().unwrap();
    bench.wait_for_commit(|committed| saved_time(&committed.metadata).is_some());
    running.close_with(Closing::Leave).unwrap();
    bench.send_at(2);
    let error = bench.minutes(false, "watermarks").start().and_then(Running::wait).unwrap_err().to_string();
    assert!(error.contains("the state of its window was deleted from app-counts-changelog"), "{error}");
}

#[test]
fn row_for_a_window_that_is_too_young_for_retention_stops_the_application() {
    let minute = (std::time::UNIX_EPOCH.elapsed().unwrap().as_secs() / 60).cast_signed();
    let bench = Bench::with_lost_window(minute, false);
    bench.send_at(minute);
    let error = bench.minutes(false, "watermarks").start().and_then(Running::wait).unwrap_err().to_string();
    assert!(error.contains("the state of its window was deleted"), "{error}");
}

#[test]
fn later_windows_are_counted_behind_a_lost_one() {
    let bench = Bench::with_lost_window(2, false);
    [3, 3].into_iter().for_each(|minute| bench.send_at(minute));
    let _running = bench.minutes(false, "watermarks").start().unwrap();
    bench.wait_for("3", 2);
}

#[test]
fn lost_final_row_stops_the_application() {
    let bench = Bench::with_lost_window(2, true);
    assert_lost(&bench.minutes(true, "watermarks").start().and_then(Running::wait));
}

#[test]
fn emptied_changelog_stops_an_application_that_has_had_stamps() {
    let bench = Bench::new();
    bench.create("old", 1);
    bench.send_at(2);
    let checked = || {
        bench
            .minutes(false, "watermarks")
            .set("ottla.topics.check", "topics")
            .set("processing.guarantee", "exactly_once_v2")
    };
    let running = checked().start().unwrap();
    bench.wait_for_commit(|committed| committed.offset == 1);
    running.close_with(Closing::Leave).unwrap();
    bench
        .runtime
        .block_on(bench.client.admin().alter(Configs::topic(CHANGELOG).set("cleanup.policy", "compact,delete")))
        .unwrap();
    bench.empty_changelog();
    assert_lost(&checked().start().and_then(Running::wait));
}

fn assert_lost(ended: &Result<(), StreamsError>) {
    let lost = IntegrityError::Shortened { place: TopicPartition::new(CHANGELOG, 0) };
    assert!(matches!(ended, Err(StreamsError::Integrity(error)) if *error == lost), "{ended:?}");
}

//! An exactly-once application whose topics no longer fit its offsets stops, and goes on after the remedy.

use super::Bench;
use crate::StreamsBuilder;
use crate::runtime::writer::Positions;
use crate::runtime::{IntegrityError, Streams, StreamsError};
use ottla_client::admin::{Offsets, Records, Topic};
use ottla_client::{At, NewRecord};

const CHANGELOG: &str = "app-counts-changelog";

impl Bench {
    fn checked(&self) -> Streams {
        self.streams().exactly_once().set("metadata.max.age.ms", 100)
    }

    /// Runs an instance until `a` has a count. The instance leaves the group.
    fn count_a(&self, count: i64) {
        let running = self.checked().start().unwrap();
        self.say("a");
        self.wait_for("a", count);
        running.close_with(crate::Closing::Leave).unwrap();
    }

    fn delete(&self, topic: &str) {
        self.runtime.block_on(self.client.admin().delete(Topic::named(topic))).unwrap();
    }

    fn offsets(&self) -> Positions {
        self.runtime.block_on(self.client.admin().describe(Offsets::of("app"))).unwrap()
    }

    /// Waits for the first commit.
    fn first_offsets(&self) -> Positions {
        std::iter::repeat_with(|| self.offsets()).find(|offsets| !offsets.is_empty()).unwrap()
    }

    /// Commits offsets with their metadata, as a mirror does.
    fn put_back(&self, offsets: &Positions) {
        self.runtime.block_on(async {
            let consumer = self.client.consumer("app").manual_commit().start().await.unwrap();
            consumer.commit_offsets(offsets).await.unwrap();
        });
    }

    fn reset(&self, at: At) {
        self.runtime.block_on(self.client.admin().alter(Offsets::of("app").topic("lines", at))).unwrap();
    }
}

fn stop_of(streams: Streams) -> IntegrityError {
    match streams.start().and_then(crate::Running::wait) {
        Err(StreamsError::Integrity(error)) => error,
        other => panic!("the application has ended with {other:?}"),
    }
}

#[test]
fn deleted_changelog_stops_each_start_until_the_offsets_are_reset() {
    let bench = Bench::new();
    bench.count_a(1);
    bench.delete(CHANGELOG);
    assert_eq!(stop_of(bench.checked()), IntegrityError::Missing { topic: CHANGELOG.into() });
    bench.create(CHANGELOG, 3);
    assert_eq!(stop_of(bench.checked()), IntegrityError::Recreated { topic: CHANGELOG.into() });
    bench.reset(At::Latest);
    let _running = bench.checked().start().unwrap();
    bench.say("b");
    bench.wait_for("b", 1);
}

#[test]
fn running_application_stops_when_its_changelog_is_deleted() {
    let bench = Bench::new();
    let running = bench.checked().start().unwrap();
    bench.wait_for("first", 1);
    bench.delete(CHANGELOG);
    let error = running.wait().unwrap_err().to_string();
    assert!(error.starts_with("the topic app-counts-changelog "), "{error}");
}

#[test]
fn state_ahead_of_its_offsets_is_not_counted_on() {
    let bench = Bench::new();
    bench.count_a(1);
    let earlier = bench.offsets();
    bench.count_a(2);
    bench.put_back(&earlier);
    assert!(matches!(stop_of(bench.checked()), IntegrityError::Ahead { place } if place.topic == CHANGELOG));
}

#[test]
fn result_ahead_of_its_offsets_is_found_when_a_topic_has_changed() {
    let bench = Bench::new();
    let copy = |outputs: &[&str]| {
        let builder = StreamsBuilder::new();
        let ones = builder.stream::<(), String>("lines").select_key(|_, line| line.clone()).map_values(|_, _| 1i64);
        outputs.iter().for_each(|topic| _ = ones.to(topic));
        bench.application(builder.build().unwrap()).exactly_once()
    };
    let running = copy(&["word-counts"]).start().unwrap();
    bench.wait_for("first", 1);
    let earlier = bench.first_offsets();
    bench.runtime.block_on(async {
        let line = NewRecord::to("lines").partition(earlier.keys().next().unwrap().partition).value("second");
        bench.client.producer().start().await.unwrap().send(line).await.unwrap();
    });
    bench.wait_for("second", 1);
    running.close_with(crate::Closing::Leave).unwrap();
    bench.put_back(&earlier);
    let error = stop_of(copy(&["word-counts", "other"]));
    assert!(matches!(error, IntegrityError::Ahead { place } if place.topic == "word-counts"));
}

#[test]
fn source_that_was_created_again_is_not_added_to_the_state() {
    let bench = Bench::new();
    bench.count_a(1);
    bench.delete("lines");
    bench.create("lines", 3);
    assert_eq!(stop_of(bench.checked()), IntegrityError::Recreated { topic: "lines".into() });
}

#[test]
fn state_without_any_offsets_is_not_counted_on() {
    let bench = Bench::new();
    bench.count_a(1);
    let all = Offsets::of("app").partitions(bench.offsets().into_keys());
    bench.runtime.block_on(bench.client.admin().delete(all)).unwrap();
    assert_eq!(stop_of(bench.checked()), IntegrityError::LostOffsets { topic: "lines".into() });
}

#[test]
fn reset_application_counts_anew() {
    let bench = Bench::new();
    bench.count_a(1);
    ["app-counts-repartition", CHANGELOG, "word-counts"].into_iter().for_each(|topic| bench.delete(topic));
    bench.create("word-counts", 3);
    bench.reset(At::Earliest);
    bench.count_a(2);
}

#[test]
fn unread_records_that_were_deleted_stop_the_strictest_level() {
    let bench = Bench::new();
    bench.count_a(1);
    let (place, committed) = bench.offsets().into_iter().find(|(place, _)| place.topic == "lines").unwrap();
    bench.runtime.block_on(async {
        let line = NewRecord::to("lines").partition(place.partition).value("lost");
        bench.client.producer().start().await.unwrap().send(line).await.unwrap();
        bench.client.admin().delete(Records::default().and_before(place.clone(), committed.offset + 1)).await.unwrap();
    });
    let error = stop_of(bench.checked().set("ottla.topics.check", "records"));
    assert_eq!(error, IntegrityError::Unread { place, first: committed.offset, last: committed.offset });
}

#[test]
fn new_partition_of_an_input_is_read_without_a_restart() {
    let bench = Bench::new();
    let builder = StreamsBuilder::new();
    builder.stream::<(), String>("lines").select_key(|_, line| line.clone()).map_values(|_, _| 1i64).to("word-counts");
    let _running = bench.application(builder.build().unwrap()).set("metadata.max.age.ms", 100).start().unwrap();
    bench.wait_for("first", 1);
    bench.runtime.block_on(async {
        bench.client.admin().alter(Topic::named("lines").partitions(4)).await.unwrap();
        let client = ottla_client::Client::connect(bench.broker.address()).await.unwrap();
        client.producer().start().await.unwrap().send(NewRecord::to("lines").partition(3).value("new")).await.unwrap();
    });
    bench.wait_for("new", 1);
}

#[test]
fn records_that_are_deleted_ahead_of_a_running_task_stop_it_at_each_start() {
    let bench = Bench::new();
    let strict = || bench.checked().set("ottla.topics.check", "records").set("group.instance.id", "only");
    let running = strict().start().unwrap();
    bench.wait_for("first", 1);
    let place = bench.first_offsets().into_keys().find(|place| place.topic == "lines").unwrap();
    bench.runtime.block_on(async {
        // The task cannot read the record while its transaction is open.
        let mut producer = bench.client.transactional("open").start().await.unwrap();
        let transaction = producer.begin().await.unwrap();
        transaction.send(NewRecord::to("lines").partition(place.partition).value("lost")).await.unwrap();
        bench.client.admin().delete(Records::all_of(place.clone())).await.unwrap();
        assert!(transaction.commit().await.unwrap().is_committed());
    });
    let unread = IntegrityError::Unread { place, first: 1, last: 1 };
    assert!(matches!(running.wait(), Err(StreamsError::Integrity(error)) if error == unread));
    assert_eq!(stop_of(strict()), unread);
}

#[test]
fn progress_topic_finds_repeated_output_in_more_partitions_than_an_offset_has_room_for() {
    let bench = Bench::new();
    bench.create("wide", 100);
    // The inputs of a task share the room.
    let inputs = Vec::from_iter((0..8).map(|number| format!("in-{number}")));
    inputs.iter().for_each(|topic| bench.create(topic, 3));
    let copy = |outputs: &[&str]| {
        let builder = StreamsBuilder::new();
        let lines = inputs.iter().fold(builder.stream::<(), String>("lines"), |all, it| all.merge(&builder.stream(it)));
        outputs.iter().for_each(|topic| _ = lines.to(topic));
        bench.application(builder.build().unwrap()).exactly_once().set("ottla.progress.topic", "required")
    };
    let running = copy(&["wide"]).start().unwrap();
    let earlier = bench.first_offsets();
    bench.runtime.block_on(async {
        let line = NewRecord::to("lines").partition(earlier.keys().next().unwrap().partition).value("second");
        bench.client.producer().start().await.unwrap().send(line).await.unwrap();
    });
    while bench.offsets().values().all(|committed| committed.offset < 2) {}
    running.close_with(crate::Closing::Leave).unwrap();
    bench.put_back(&earlier);
    let error = stop_of(copy(&["wide", "other"]));
    assert!(matches!(error, IntegrityError::Ahead { place } if place.topic == crate::progress_topic("app")));
}

#[test]
fn progress_outlasts_its_group_with_the_resets_and_deletions_of_an_operator() {
    let bench = Bench::new();
    let running = bench.checked().set("ottla.progress.topic", "required").start().unwrap();
    bench.wait_for("first", 1);
    running.close_with(crate::Closing::Leave).unwrap();
    bench.reset(At::Earliest);
    let mut wanted = bench.offsets();
    let deleted = [wanted.pop_last().unwrap().0];
    let client = &bench.client;
    let editor = crate::ProgressEditor { application: "app", consuming: client, producing: client };
    let inputs = vec!["lines".into(), "app-counts-repartition".into()];
    let progress = bench.runtime.block_on(async {
        editor.keep_resets().await.unwrap();
        client.admin().delete(ottla_client::admin::Group::named("app")).await.unwrap();
        editor.forget(Some(&deleted)).await.unwrap();
        crate::ProgressReader::new(client.clone(), "app".into(), inputs).read().await.unwrap()
    });
    assert_eq!(progress.offsets, wanted);
}

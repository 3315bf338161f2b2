//! Settings and listeners of Kafka Streams take effect on a cluster.

use super::Bench;
use crate::runtime::{RestoreStage, StreamsError};
use crate::{StreamsBuilder, TimeWindows};
use ottla_client::admin::Configs;
use ottla_client::{ConsumeError, NewRecord};
use std::os::unix::fs::PermissionsExt;
use std::sync::mpsc::channel;
use std::time::Duration;

const JAVA_FILE: &str = "\u{feff}application.id=app\r
default.deserialization.exception.handler=org.apache.kafka.streams.errors.LogAndContinueExceptionHandler\r
default.timestamp.extractor=org.apache.kafka.streams.processor.WallclockTimestampExtractor \r
cache.max.bytes.buffering=0\r
";

#[test]
fn handler_extractor_and_cache_of_a_java_file_are_honoured() {
    let bench = Bench::new();
    bench.runtime.block_on(async {
        let producer = bench.client.producer().start().await.unwrap();
        for value in ["8 bytes.", "no i64", "8 bytes."] {
            producer.send(NewRecord::to("numbers").key("a").value(value).timestamp(5)).await.unwrap();
        }
    });
    let (builder, (sender, results)) = (StreamsBuilder::new(), channel());
    let counts = builder.stream::<String, i64>("numbers").group_by_key().count().to_stream();
    let times = counts.process(&(), |count, (), out| out.forward(*count.value, count.timestamp));
    times.for_each(move |count, time| sender.send((*count, *time)).unwrap());
    let (file, began) = (bench.state.path().join("streams.properties"), bench.runtime.host().clock.wall().0);
    std::fs::write(&file, JAVA_FILE).unwrap();
    let streams = bench.application(builder.build().unwrap()).config(file);
    let running = streams.set("commit.interval.ms", 3_600_000).start().unwrap();
    for expected in [1, 2] {
        let (count, time) = results.recv_timeout(Duration::from_secs(60)).unwrap();
        assert!(count == Some(expected) && time >= began, "{count:?} at {time}");
    }
    running.close().unwrap();
}

#[test]
fn internal_topics_get_the_settings_of_all_topics_and_of_their_store() {
    let (bench, builder) = (Bench::new(), StreamsBuilder::new());
    let lines = builder.stream::<(), String>("lines").group_by(|_, line| line.clone());
    lines.windowed_by(TimeWindows::tumbling(Duration::from_secs(60))).count().named("counts");
    let streams = bench.application(builder.build().unwrap()).set_changelog("counts", "segment.ms", 70_000);
    let streams = streams.set("topic.segment.ms", 80_000).set("topic.retention.ms", 90_000);
    streams.set("windowstore.changelog.additional.retention.ms", 5).start().unwrap().close().unwrap();
    for (topic, expected) in
        [("app-counts-changelog", ["70000", "60005"]), ("app-counts-repartition", ["80000", "90000"])]
    {
        let settings = bench.runtime.block_on(bench.client.admin().describe(Configs::topic(topic))).unwrap();
        let value = |name| settings.iter().find(|setting| setting.name == name).unwrap().value.clone().unwrap();
        assert_eq!(["segment.ms", "retention.ms"].map(value), expected);
    }
}

#[test]
fn auto_offset_reset_applies_to_input_topics() {
    let bench = Bench::new();
    let error = bench.streams().set("auto.offset.reset", "none").start().unwrap().wait().unwrap_err();
    assert!(
        matches!(&error, StreamsError::Consume(ConsumeError::NoOffset(place)) if place.topic == "lines"),
        "{error}"
    );
}

#[test]
fn only_owner_and_group_can_read_the_state_directory() {
    let bench = Bench::new();
    for (is_writable, mode) in [(true, 0o770), (false, 0o750)] {
        bench.streams_in("disk").set("allow.os.group.write.access", is_writable).start().unwrap().close().unwrap();
        assert_eq!(bench.state.path().join("disk/app").metadata().unwrap().permissions().mode() & 0o777, mode);
    }
}

#[test]
fn restores_by_workers_and_by_followers_are_reported() {
    let bench = Bench::new();
    let running = bench.start();
    bench.wait_for("first", 1);
    running.close().unwrap();
    for acceptable_lag in [10_000, 0] {
        let (sender, events) = channel();
        let streams = bench.streams().set("acceptable.recovery.lag", acceptable_lag);
        let running = streams.on_restore(move |restore| sender.send(restore.clone()).unwrap()).start().unwrap();
        for expected in [(RestoreStage::Started, 0, 0), (RestoreStage::Batch, 1, 1), (RestoreStage::Ended, 1, 1)] {
            let event = events.recv_timeout(Duration::from_secs(60)).unwrap();
            assert_eq!(
                ((event.stage, event.position, event.records), &*event.store, event.end),
                (expected, "counts", 1)
            );
        }
        running.close().unwrap();
        assert_eq!(events.try_recv().ok(), None);
    }
}

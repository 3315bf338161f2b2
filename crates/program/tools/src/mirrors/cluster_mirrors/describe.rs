//! `--list` and `--describe`, as tables and as JSON. What is unknown is `unknown` or `null`, and never 0.

use crate::mirrors::words;
use crate::output::{self, json};
use ottla_client::TopicPartition;
use ottla_metadata::mirror::{BOOTSTRAP_SERVERS, SOURCE_CLUSTER_ID, State};
use ottla_mirror::overview::{Lag, MirrorView, PartitionView};
use ottla_mirror::settings::{Patterns, TOPICS_INCLUDE};
use ottla_mirror::status::SyncReport;
use serde_json::{Value, json};

const NONE: &str = "This cluster has no mirror.";

pub(super) fn print_list(views: &[MirrorView]) {
    views.iter().for_each(|view| json::item(|| summary(view)));
    if views.is_empty() {
        return output::line(NONE);
    }
    let row = |view: &MirrorView| {
        let key = |key| view.mirror.get(key).unwrap_or("-").to_owned();
        let counts = [view.topics.len(), stopped(view), failed(view)].map(|count| count.to_string());
        let lag = [view.lag().records_text(), view.lag().seconds_text()];
        [&[view.mirror.name.clone()][..], &counts, &lag, &[key(SOURCE_CLUSTER_ID), key(BOOTSTRAP_SERVERS)]].concat()
    };
    let columns =
        ["MIRROR", "TOPICS", "STOPPED", "FAILED-PARTITIONS", "LAG", "LAG-TIME", "CLUSTER-ID", "BOOTSTRAP-SERVERS"];
    output::table(&columns, &views.iter().map(row).collect::<Vec<_>>());
}

fn stopped(view: &MirrorView) -> usize {
    view.topics.iter().filter(|topic| topic.settings.state == State::Stopped).count()
}

fn failed(view: &MirrorView) -> usize {
    view.partitions().filter(|(_, partition)| partition.has_failed()).count()
}

pub(super) fn print_partitions(views: &[MirrorView], selected: &Patterns) {
    views.iter().for_each(|view| json::item(|| details(view)));
    if views.is_empty() {
        return output::line(NONE);
    }
    let mut rows = Vec::new();
    for view in views {
        rows.extend(view.partitions().map(|(place, partition)| row(&view.mirror.name, place, partition)));
    }
    let columns = ["MIRROR", "TOPIC", "PARTITION", "SOURCE-OFFSET", "DESTINATION-OFFSET", "LAG", "LAG-TIME", "STATE"];
    output::table(&columns, &rows);
    for view in views {
        let name = &view.mirror.name;
        output::line("");
        match view.mirror.get(TOPICS_INCLUDE).filter(|list| !list.is_empty()) {
            Some(list) => output::line(format_args!("Mirror {name} copies new topics that match {list}.")),
            None => output::line(format_args!("Mirror {name} copies no new topics.")),
        }
        words::partition_troubles(view).iter().for_each(output::line);
        let Some(report) = &view.sync else {
            output::line("Its sync task has not reported, so new topics and the offsets of groups may be missing.");
            continue;
        };
        if report.failure.is_none() && stopped(view) < view.topics.len() {
            output::line(format_args!("It has copied {}.", words::copied(report)));
        }
        words::obstacles(report, &|topic| selected.matches(topic)).iter().for_each(output::line);
        report.all_notes().iter().for_each(|note| output::line(format_args!("Note: {note}")));
    }
}

fn row(mirror: &str, place: TopicPartition, partition: &PartitionView) -> Vec<String> {
    let absent = if partition.state == State::Stopped { "-" } else { "unknown" };
    let offset = |offset: Option<i64>| offset.map_or(absent.to_owned(), |offset| offset.to_string());
    let lag = Lag::of([partition]);
    vec![
        mirror.to_owned(),
        place.topic,
        place.partition.to_string(),
        offset(partition.report().and_then(|report| report.source_high_watermark)),
        offset(partition.report().map(|report| report.high_watermark)),
        lag.records_text(),
        lag.seconds_text(),
        partition.state_name().to_uppercase(),
    ]
}

fn lag_records(lag: Lag) -> Option<i64> {
    (lag.known > 0 && lag.unknown == 0 && !lag.is_outdated).then_some(lag.records)
}

fn lag_ms(lag: Lag) -> Option<u64> {
    (lag.known > 0 && lag.untimed == 0).then_some(lag.ms)
}

fn summary(view: &MirrorView) -> Value {
    json!({
        "mirror": view.mirror.name,
        "bootstrapServers": view.mirror.get(BOOTSTRAP_SERVERS),
        "clusterId": view.mirror.get(SOURCE_CLUSTER_ID),
        "topics": view.topics.len(),
        "stoppedTopics": stopped(view),
        "failedPartitions": failed(view),
        "lag": lag_records(view.lag()),
        "lagMs": lag_ms(view.lag()),
    })
}

fn details(view: &MirrorView) -> Value {
    let partition = |(place, partition): (TopicPartition, &PartitionView)| {
        json!({
            "topic": place.topic,
            "partition": place.partition,
            "sourceOffset": partition.report().and_then(|report| report.source_high_watermark),
            "destinationOffset": partition.report().map(|report| report.high_watermark),
            "lag": lag_records(Lag::of([partition])),
            "lagMs": lag_ms(Lag::of([partition])),
            "state": partition.state_name().to_uppercase(),
            "trouble": partition.trouble(),
        })
    };
    let mut details = summary(view);
    details["partitions"] = view.partitions().map(partition).collect();
    details["obstacles"] = json!(view.sync.as_ref().map(|report| words::obstacles(report, &|_| true)));
    details["notes"] = json!(view.sync.as_ref().map(SyncReport::all_notes));
    details
}

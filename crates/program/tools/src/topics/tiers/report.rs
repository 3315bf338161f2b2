//! The rows and sentences of `ottla tier`.

use crate::output::counted;
use ottla_balance::tiering::{Log, Standing, seconds_until_full};
use ottla_balance::words;
use ottla_client::TopicPartition;
use ottla_client::admin::{LogDir, ReplicaSize};
use ottla_host::{CollectTree, WallClock};
use ottla_wire::ids::BrokerId;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::time::Duration;

pub(super) const TOPIC_COLUMNS: [&str; 8] =
    ["TOPIC", "PARTITIONS", "LOCAL-OFFSETS", "REMOTE-OFFSETS", "LOCAL-BYTES", "REMOTE-BYTES", "BACKLOG", "LAST-COPY"];
pub(super) const PARTITION_COLUMNS: [&str; 9] = [
    "PARTITION",
    "LOG-START",
    "LOCAL-START",
    "COPIED-END",
    "LOG-END",
    "LOCAL-BYTES",
    "REMOTE-BYTES",
    "BACKLOG",
    "LAST-COPY",
];
const UNKNOWN: &str = "unknown";

/// A tiered partition. None is unknown.
pub(super) struct Partition {
    pub(super) place: TopicPartition,
    pub(super) replicas: Vec<BrokerId>,
    /// False with `remote.log.copy.disable`.
    pub(super) copies: bool,
    pub(super) start: Option<i64>,
    pub(super) log: Option<Log>,
    /// Bytes on the leader's disk.
    pub(super) bytes: Option<i64>,
    pub(super) standing: Standing,
}

pub(super) fn by_topic(partitions: &[Partition], now: WallClock) -> Vec<Vec<String>> {
    let row = |topic: &[Partition]| {
        let local = sum(topic, |it| it.log.map(|log| log.end - log.local_start), |count| count.to_string());
        let remote = sum(topic, |it| Some((copied_end(it.log?) - it.start?).max(0)), |count| count.to_string());
        [vec![topic[0].place.topic.clone(), topic.len().to_string(), local, remote], copies(topic, now)].concat()
    };
    partitions.chunk_by(|left, right| left.place.topic == right.place.topic).map(row).collect()
}

pub(super) fn by_partition(partitions: &[Partition], now: WallClock) -> Vec<Vec<String>> {
    let row = |partition: &Partition| {
        let Partition { place, start, log, .. } = partition;
        let offsets = [*start, log.map(|log| log.local_start), log.map(copied_end), log.map(|log| log.end)];
        let offsets = offsets.map(|offset| offset.map_or_else(|| UNKNOWN.to_owned(), |offset| offset.to_string()));
        [vec![place.to_string()], offsets.into(), copies(std::slice::from_ref(partition), now)].concat()
    };
    partitions.iter().map(row).collect()
}

/// Returns the first offset that is only on the disk.
fn copied_end(log: Log) -> i64 {
    log.copied_end.max(log.local_start)
}

/// Returns the last four cells of a row.
fn copies(partitions: &[Partition], now: WallClock) -> Vec<String> {
    let waiting: i64 = partitions.iter().filter_map(|partition| partition.standing.backlog).sum();
    let backlog = match waiting {
        _ if partitions.iter().all(|partition| !partition.copies) => "copying is off".to_owned(),
        1.. => format!(">= {}", bytes(waiting)),
        _ if partitions.iter().any(|partition| partition.standing.backlog.is_none()) => UNKNOWN.to_owned(),
        _ => "none seen".to_owned(),
    };
    let last_copy = match partitions.iter().filter_map(|partition| partition.standing.last_copy).max() {
        Some(at) => format!("{} ago", words::seconds(now.0.saturating_sub(at.0).max(0).unsigned_abs() / 1000)),
        None if partitions.iter().any(|partition| partition.standing.remote_bytes.is_none()) => UNKNOWN.to_owned(),
        None => "none".to_owned(),
    };
    vec![
        sum(partitions, |it| it.bytes, bytes),
        sum(partitions, |it| it.standing.remote_bytes, bytes),
        backlog,
        last_copy,
    ]
}

/// Adds a figure of partitions. If one is unknown, the sum is only a bound.
fn sum(partitions: &[Partition], figure: fn(&Partition) -> Option<i64>, show: fn(i64) -> String) -> String {
    let known = partitions.iter().filter_map(figure).fold(0, i64::saturating_add);
    match known {
        _ if partitions.iter().all(|partition| figure(partition).is_some()) => show(known),
        1.. => format!(">= {}", show(known)),
        _ => UNKNOWN.to_owned(),
    }
}

fn bytes(count: i64) -> String {
    words::bytes(count.max(0).unsigned_abs())
}

/// Returns the sentence about the partitions that lag, of which there is at least one.
pub(super) fn lag(lagging: &[&Partition]) -> String {
    let waiting = bytes(lagging.iter().filter_map(|partition| partition.standing.backlog).sum());
    let worst = lagging.iter().max_by_key(|partition| partition.standing.backlog);
    let worst = worst.map(|partition| partition.place.to_string()).unwrap_or_default();
    let partitions = match lagging.len() {
        1 => worst,
        count => format!("{}, most in {worst}", counted(i64::try_from(count).unwrap_or(i64::MAX), "partition")),
    };
    format!("Copies lag in {partitions}: at least {waiting} wait.")
}

/// Says when a directory will be full, from its broker's directories `time` earlier. Retention that has just run hides no growth
/// of other replicas, and nothing is assumed to be deleted.
pub(super) fn forecast(broker: BrokerId, before: &[LogDir], dir: &LogDir, time: Duration) -> String {
    let disk = format!("{} on broker {broker}", dir.path);
    let earlier = before.iter().filter(|earlier| earlier.path == dir.path).flat_map(|earlier| &earlier.replicas);
    let earlier: BTreeMap<_, _> = earlier.map(|replica| (&replica.place, replica.bytes)).collect_tree();
    let growth =
        |replica: &ReplicaSize| Some(replica.bytes.saturating_sub(*earlier.get(&replica.place)?).max(0) as f64);
    let rate = dir.replicas.iter().filter_map(growth).sum::<f64>() / time.as_secs_f64();
    let Some(free) = dir.usable_bytes else { return format!("The free space of {disk} is unknown.") };
    match seconds_until_full(free, rate) {
        Some(left) => format!(
            "{disk} will be full in {} if nothing is deleted: {} are free, and its logs grow by {}/s.",
            words::seconds(left),
            bytes(free),
            bytes(rate as i64)
        ),
        None => format!(
            "{disk} has {} free, and its logs have not grown in {}.",
            bytes(free),
            words::seconds(time.as_secs())
        ),
    }
}

/// Returns a partition for `--json`. A figure that is unknown is null.
pub(super) fn as_json(partition: &Partition) -> Value {
    let Partition { place, start, log, bytes, standing, copies, .. } = partition;
    json!({
        "topic": place.topic,
        "partition": place.partition,
        "log_start": start,
        "local_start": log.map(|log| log.local_start),
        "copied_end": log.map(copied_end),
        "log_end": log.map(|log| log.end),
        "local_bytes": bytes,
        "remote_bytes": standing.remote_bytes,
        "backlog_bytes_min": standing.backlog,
        "last_copy_ms": standing.last_copy.map(|at| at.0),
        "copies": copies,
        "lags": log.map(|_| standing.lags),
    })
}

#[cfg(test)]
mod tests {
    use super::{BrokerId, Duration, Log, LogDir, Partition, ReplicaSize, Standing, TopicPartition, WallClock};

    fn partition(number: i32, is_known: bool) -> Partition {
        let log = Log { local_start: 60, copied_end: 90, stable: 100, end: 100, bytes: Some(4000) };
        let standing =
            Standing { remote_bytes: Some(9000), last_copy: Some(WallClock(0)), backlog: Some(0), lags: false };
        Partition {
            place: TopicPartition::new("t", number),
            replicas: Vec::new(),
            copies: true,
            start: is_known.then_some(0),
            log: is_known.then_some(log),
            bytes: is_known.then_some(4000),
            standing: if is_known { standing } else { Standing::default() },
        }
    }

    #[test]
    fn unknown_partition_turns_sums_into_bounds() {
        let partitions = [partition(0, true), partition(1, false)];
        let now = WallClock(7000);
        assert_eq!(
            super::by_topic(&partitions, now)[0].join("|"),
            "t|2|>= 40|>= 90|>= 4.0 kB|>= 9.0 kB|unknown|7 s ago"
        );
        let rows = super::by_partition(&partitions, now);
        assert_eq!(rows[0].join("|"), "t-0|0|60|90|100|4.0 kB|9.0 kB|none seen|7 s ago");
        assert_eq!(rows[1][1..], ["unknown"; 8]);
    }

    #[test]
    fn retention_in_one_log_hides_no_growth_of_another() {
        let dir = |sizes: [i64; 2]| {
            let replica = |(number, bytes)| ReplicaSize {
                place: TopicPartition::new("t", number),
                bytes,
                offset_lag: 0,
                is_future: false,
            };
            let replicas = (0..).zip(sizes).map(replica).collect();
            LogDir { path: "/data".to_owned(), error: None, total_bytes: None, usable_bytes: Some(60_000), replicas }
        };
        assert_eq!(
            super::forecast(BrokerId(1), &[dir([0, 9000])], &dir([500, 0]), Duration::from_secs(5)),
            "/data on broker 1 will be full in 10 min if nothing is deleted: 60.0 kB are free, and its logs grow by 100 B/s."
        );
    }
}

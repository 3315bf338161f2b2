//! `--inspect`: the first unfinished record of each partition, and why it is not finished. It uses only Kafka's own requests.

mod reason;

use super::settings;
use crate::failure::Failure;
use crate::groups::table::{self, Column, width};
use crate::output::{self, json};
use crate::when::now_ms;
use ottla_client::admin::{
    At, ByPartition, GroupDescription, LogOffset, LogOffsets, RangeError, ShareGroup, ShareOffset, ShareOffsets,
    ShareRange, ShareState,
};
use ottla_client::consume::ReadRange;
use ottla_client::{Admin, Client, Record, RequestError, TopicPartition, Wait, pipelined};
use ottla_wire::error::ErrorCode;
use reason::{First, Queue, Rules, age, is_finished};
use serde_json::json;
use std::collections::BTreeMap;
use std::ops::Range;
use std::time::{Duration, Instant};

/// Characters of a key that are shown.
const KEY_SHOWN: usize = 40;
const TITLES: [&str; 4] = ["PARTITION", "LAG", "OLDEST", "FIRST UNFINISHED RECORD"];

/// The size of a fetch. The record that is looked for is mostly the first.
const FETCH_BYTES: i32 = 64 << 10;
/// The pause after a fetch without records, as during a download from tiered storage.
const FETCH_PAUSE: Duration = Duration::from_millis(20);

/// What the coordinator knows of a group.
struct InspectedGroup {
    description: GroupDescription,
    offsets: BTreeMap<TopicPartition, ShareOffset>,
    rules: Rules,
}

/// The logs of all partitions of the groups.
struct LogReader<'a> {
    client: &'a Client,
    timeout: Duration,
    starts: ByPartition<Option<LogOffset>>,
    ends: ByPartition<Option<LogOffset>>,
    stable_ends: ByPartition<Option<LogOffset>>,
}

/// Reads all groups and partitions side by side, and prints the groups in their order.
pub(super) fn run(client: &Client, names: &[String], timeout: Duration) -> Result<(), Failure> {
    let admin = client.admin();
    let groups = pipelined(names.iter().map(|name| describe(&admin, name))).wait();
    let partitions = || groups.iter().flatten().flat_map(|group| group.offsets.iter().map(move |own| (group, own)));
    let at = |at| LogOffsets::of(partitions().map(|(_, (place, _))| place.clone()), at);
    let logs = LogReader {
        client,
        timeout,
        starts: admin.describe(at(At::Earliest)).wait()?,
        ends: admin.describe(at(At::Latest)).wait()?,
        stable_ends: admin.describe(at(At::Latest).committed()).wait()?,
    };
    let queues = partitions().map(|(group, (place, offset))| logs.look(&group.description, place, *offset));
    let mut queues = pipelined(queues).wait().into_iter();
    groups.into_iter().try_for_each(|group| print(group?, &mut queues))
}

async fn describe(admin: &Admin, name: &str) -> Result<InspectedGroup, RequestError> {
    Ok(InspectedGroup {
        description: admin.describe(ShareGroup::named(name)).await?,
        offsets: admin.describe(ShareOffsets::of(name)).await?,
        rules: Rules::read(&permitted(settings(admin, name).await)?.unwrap_or_default()),
    })
}

/// Prints the table of a group, and a sentence for each partition with unfinished records. It takes a queue for each partition.
fn print(group: InspectedGroup, queues: &mut impl Iterator<Item = Result<Queue, Failure>>) -> Result<(), Failure> {
    let InspectedGroup { description: group, offsets, rules } = group;
    let name = &group.name;
    let (mut rows, mut sentences) = (Vec::new(), Vec::new());
    for ((place, offset), queue) in offsets.into_iter().zip(queues) {
        let queue = queue?;
        let now = now_ms();
        let number = offset.lag.map_or_else(|| "-".to_owned(), |lag| lag.to_string());
        let oldest = queue.first.as_ref().filter(|first| first.timestamp >= 0).map(|first| age(now - first.timestamp));
        rows.push([place.to_string(), number, oldest.unwrap_or_else(|| "-".to_owned()), queue.cell(&rules)]);
        json::item(|| {
            json!({
                "group": name,
                "topic": place.topic,
                "partition": place.partition,
                "lag": offset.lag,
                "first_unfinished_offset": queue.first.as_ref().map(|first| first.offset),
                "reason": queue.reason(&rules, now),
            })
        });
        sentences.extend(queue.reason(&rules, now).map(|reason| format!("{place}: {reason}")));
    }
    output::line(format_args!("Share group {name} has {}.", output::counted(group.members.len() as i64, "member")));
    if rows.is_empty() {
        output::line("It has no partitions: no member has subscribed to a topic that exists.");
        return Ok(());
    }
    let column =
        |at: usize| Column::fixed(TITLES[at], 1 + width(TITLES[at].len(), rows.iter().map(|row| row[at].as_str())));
    table::print_apart(&[column(0), column(1), column(2), Column::last(TITLES[3])], &rows);
    let sentences = if sentences.is_empty() { "Every record is finished.".to_owned() } else { sentences.join("\n") };
    output::line(format_args!("\n{sentences}"));
    Ok(())
}

impl LogReader<'_> {
    async fn look(
        &self,
        group: &GroupDescription,
        place: &TopicPartition,
        offset: ShareOffset,
    ) -> Result<Queue, Failure> {
        let admin = self.client.admin();
        let readers = group.members.iter().filter(|member| member.assigned.contains(place)).count();
        let mut queue =
            Queue { members: group.members.len(), readers, has_start: offset.start.is_some(), ..Queue::default() };
        let Some(start) = offset.start else { return Ok(queue) };
        queue.ranges = permitted(admin.describe(ShareState::of(&group.name, offset.topic_id, place.clone())).await)?;
        let of_place = |all: &ByPartition<Option<LogOffset>>| {
            all.get(place).cloned().transpose().map(|found| found.flatten().map_or(0, |found| found.offset))
        };
        let extent = of_place(&self.starts)?..of_place(&self.ends)?;
        if start < extent.start && offset.lag != Some(0) {
            // The state has no ranges below its start, which may have moved meanwhile.
            let current = admin.describe(ShareOffsets::of(&*group.name)).await?;
            queue.deleted = current.get(place).and_then(|offset| offset.start).unwrap_or(start)..extent.start;
        }
        queue.stable_end = of_place(&self.stable_ends)?;
        let ranges = queue.ranges.as_deref().unwrap_or_default();
        queue.first = self.first_unfinished(place, start.max(extent.start)..extent.end, ranges).await?;
        Ok(queue)
    }

    async fn first_unfinished(
        &self,
        place: &TopicPartition,
        offsets: Range<i64>,
        ranges: &[ShareRange],
    ) -> Result<Option<First>, Failure> {
        let mut range = ReadRange { offsets, bytes_max: FETCH_BYTES, is_committed: false };
        let mut progress = Instant::now();
        while !range.offsets.is_empty() {
            let mut fetched = self.client.read_range(place, &range).await?;
            for batch in fetched.by_ref() {
                let batch = batch.map_err(Failure::of)?;
                let mut records = batch.records().filter(|record| range.offsets.contains(&record.offset));
                if let Some(first) = records.find_map(|record| unfinished(ranges, record)) {
                    return Ok(Some(first));
                }
            }
            if fetched.reached > range.offsets.start {
                range.offsets.start = fetched.reached;
                progress = Instant::now();
            } else if progress.elapsed() > self.timeout {
                return Err(Failure::of(RangeError::Silent(place.clone(), self.timeout)));
            } else {
                self.client.host().sleep(FETCH_PAUSE).await;
            }
        }
        Ok(None)
    }
}

fn unfinished(ranges: &[ShareRange], record: Record<'_>) -> Option<First> {
    let range = ranges.get(ranges.partition_point(|range| range.last < record.offset));
    let stored = range.filter(|range| range.first <= record.offset).copied();
    if stored.as_ref().is_some_and(is_finished) {
        return None;
    }
    let key = record
        .key
        .map(|key| String::from_utf8_lossy(key).chars().take(KEY_SHOWN).flat_map(char::escape_debug).collect());
    Some(First { offset: record.offset, timestamp: record.timestamp, key, stored })
}

/// Returns None if the user lacks the right, so that the rest is still shown.
fn permitted<T>(result: Result<T, RequestError>) -> Result<Option<T>, RequestError> {
    let denied = [ErrorCode::CLUSTER_AUTHORIZATION_FAILED, ErrorCode::GROUP_AUTHORIZATION_FAILED];
    result
        .map(Some)
        .or_else(|error| if error.code().is_some_and(|code| denied.contains(&code)) { Ok(None) } else { Err(error) })
}

//! `--inspect`: the first unfinished record of each partition, and why it is not finished. It uses only Kafka's own requests.

mod reason;

use super::settings;
use crate::failure::Failure;
use crate::groups::table::{self, Column, width};
use crate::output::{self, json};
use crate::when::now_ms;
use ottla_client::admin::{
    GroupDescription, RangeReader, ShareGroup, ShareOffset, ShareOffsets, ShareRange, ShareState,
};
use ottla_client::{Client, Record, RequestError, TopicPartition, Wait};
use ottla_wire::error::ErrorCode;
use reason::{First, Queue, Rules, age, is_finished};
use serde_json::json;
use std::ops::ControlFlow;
use std::time::Duration;

/// Characters of a key that are shown.
const KEY_SHOWN: usize = 40;
const TITLES: [&str; 4] = ["PARTITION", "LAG", "OLDEST", "FIRST UNFINISHED RECORD"];

/// Prints the table of a group, and a sentence for each partition with unfinished records.
pub(super) fn print(client: &Client, name: &str, timeout: Duration) -> Result<(), Failure> {
    let admin = client.admin();
    let group = admin.describe(ShareGroup::named(name)).wait()?;
    let offsets = admin.describe(ShareOffsets::of(name)).wait()?;
    let rules = Rules::read(&permitted(settings(&admin, name))?.unwrap_or_default());
    let mut log = RangeReader::open(&admin, timeout).wait()?;
    let (mut rows, mut sentences) = (Vec::new(), Vec::new());
    for (place, offset) in offsets {
        let queue = look(client, &mut log, &group, (&place, offset))?;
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

fn look(
    client: &Client,
    log: &mut RangeReader,
    group: &GroupDescription,
    (place, offset): (&TopicPartition, ShareOffset),
) -> Result<Queue, Failure> {
    let readers = group.members.iter().filter(|member| member.assigned.contains(place)).count();
    let mut queue =
        Queue { members: group.members.len(), readers, has_start: offset.start.is_some(), ..Queue::default() };
    let Some(start) = offset.start else { return Ok(queue) };
    let state = ShareState::of(&group.name, offset.topic_id, place.clone());
    queue.ranges = permitted(client.admin().describe(state).wait())?;
    let (extent, ranges) = (log.extent(place).wait()?, queue.ranges.as_deref().unwrap_or_default());
    if start < extent.start && offset.lag != Some(0) {
        // The state has no ranges below its start, which may have moved meanwhile.
        let current = client.admin().describe(ShareOffsets::of(&*group.name)).wait()?;
        queue.deleted = current.get(place).and_then(|offset| offset.start).unwrap_or(start)..extent.start;
    }
    queue.stable_end = log.stable_end(place).wait()?;
    queue.first =
        log.scan(place, start.max(extent.start)..extent.end, &mut |record| first_unfinished(ranges, record)).wait()?;
    Ok(queue)
}

fn first_unfinished(ranges: &[ShareRange], record: Record<'_>) -> ControlFlow<First> {
    let range = ranges.get(ranges.partition_point(|range| range.last < record.offset));
    let stored = range.filter(|range| range.first <= record.offset).copied();
    if stored.as_ref().is_some_and(is_finished) {
        return ControlFlow::Continue(());
    }
    let key = record
        .key
        .map(|key| String::from_utf8_lossy(key).chars().take(KEY_SHOWN).flat_map(char::escape_debug).collect());
    ControlFlow::Break(First { offset: record.offset, timestamp: record.timestamp, key, stored })
}

/// Returns None if the user lacks the right, so that the rest is still shown.
fn permitted<T>(result: Result<T, RequestError>) -> Result<Option<T>, RequestError> {
    let denied = [ErrorCode::CLUSTER_AUTHORIZATION_FAILED, ErrorCode::GROUP_AUTHORIZATION_FAILED];
    result
        .map(Some)
        .or_else(|error| if error.code().is_some_and(|code| denied.contains(&code)) { Ok(None) } else { Err(error) })
}

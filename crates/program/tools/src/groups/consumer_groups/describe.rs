//! Offsets and lag: a row for each partition that a member reads or that the group has an offset of.

use super::shows;
use crate::connection::Trouble;
use crate::groups::ended::Ended;
use crate::groups::table::{self, Column, WIDE, cell};
use crate::output::json;
use ottla_client::admin::{GroupDescription, LogOffsets};
use ottla_client::{Admin, At, Committed, Offsets, RequestError, Topic, TopicPartition, Wait, pipelined};
use ottla_host::CollectTree;
use ottla_wire::error::ErrorCode;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// A line of the table.
struct Row {
    place: TopicPartition,
    committed: Option<Committed>,
    end: Option<i64>,
    /// Member id, host, client id.
    reader: Option<[String; 3]>,
}

/// Prints a table for each group.
pub(super) fn print(admin: &Admin, described: &[GroupDescription], verbose: bool) -> Result<(), Ended> {
    let tables = tables(admin, described).map_err(Ended::wrapped)?;
    for (group, rows) in described.iter().zip(tables) {
        if shows(group, rows.len())? {
            rows.iter().for_each(|row| json::item(|| as_json(&group.name, row)));
            print_table(group, &rows, verbose);
        }
    }
    Ok(())
}

/// Returns the rows of each group. All groups share their requests.
fn tables(admin: &Admin, groups: &[GroupDescription]) -> Result<Vec<Vec<Row>>, Trouble> {
    let offsets = admin.describe(groups.iter().map(|group| Offsets::of(&group.name)).collect::<Vec<_>>()).wait()?;
    let offsets = offsets.into_iter().collect::<Result<Vec<_>, _>>()?;
    let assigned = groups.iter().flat_map(|group| &group.members).flat_map(|member| &member.assigned);
    let places: BTreeSet<&TopicPartition> = assigned.chain(offsets.iter().flat_map(BTreeMap::keys)).collect_tree();
    let ends = ends(admin, places.into_iter().cloned())?;
    Ok(groups.iter().zip(&offsets).map(|(group, committed)| rows(group, committed, &ends)).collect())
}

fn rows(
    group: &GroupDescription,
    committed: &BTreeMap<TopicPartition, Committed>,
    ends: &BTreeMap<TopicPartition, i64>,
) -> Vec<Row> {
    let mut readers: Vec<_> = group.members.iter().filter(|member| !member.assigned.is_empty()).collect();
    readers.sort_by_key(|member| std::cmp::Reverse(member.assigned.len()));
    let assigned: BTreeSet<&TopicPartition> = readers.iter().flat_map(|member| &member.assigned).collect_tree();
    let unread: BTreeSet<&TopicPartition> = committed.keys().filter(|place| !assigned.contains(place)).collect_tree();
    let row = |place: &TopicPartition, reader: Option<[String; 3]>| {
        let end = ends.get(place).copied();
        Row { place: place.clone(), committed: committed.get(place).cloned(), end, reader }
    };
    let mut rows = Vec::new();
    for member in readers {
        let reader = [member.id.clone(), member.host.clone(), member.client.clone()];
        rows.extend(member.assigned.iter().map(|place| row(place, Some(reader.clone()))));
    }
    rows.extend(unread.into_iter().map(|place| row(place, None)));
    rows
}

/// The end of each partition's log, unless no broker leads it.
fn ends(
    admin: &Admin,
    places: impl Iterator<Item = TopicPartition>,
) -> Result<BTreeMap<TopicPartition, i64>, RequestError> {
    let mut ends = BTreeMap::new();
    let mut shortened = BTreeSet::new();
    for (place, end) in admin.describe(LogOffsets::of(places, At::Latest)).wait()? {
        match end {
            Ok(end) => ends.extend(end.map(|end| (place, end.offset))),
            Err(error) if error.code() == Some(ErrorCode::LEADER_NOT_AVAILABLE) => {}
            // A topic that was created anew may have fewer partitions.
            Err(error) if error.code() == Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION) => {
                shortened.insert(place.topic);
            }
            Err(error) => return Err(error),
        }
    }
    pipelined(shortened.into_iter().map(|name| admin.describe(Topic::named(name))))
        .wait()
        .into_iter()
        .try_for_each(|found| found.map(drop))?;
    Ok(ends)
}

fn print_table(group: &GroupDescription, rows: &[Row], verbose: bool) {
    let columns = [
        Column::growing("GROUP", WIDE),
        Column::growing("TOPIC", WIDE),
        Column::fixed("PARTITION", 10),
        Column::fixed("LEADER-EPOCH", WIDE).only_if(verbose),
        Column::fixed("CURRENT-OFFSET", WIDE),
        Column::fixed("LOG-END-OFFSET", WIDE),
        Column::fixed("LAG", WIDE),
        Column::growing("CONSUMER-ID", WIDE),
        Column::growing("HOST", WIDE),
        Column::last("CLIENT-ID"),
    ];
    table::print_apart(&columns, &rows.iter().map(|row| cells(&group.name, row)).collect::<Vec<_>>());
}

fn cells(group: &str, row: &Row) -> [String; 10] {
    let offset = row.committed.as_ref().map(|committed| committed.offset);
    let epoch = row.committed.as_ref().and_then(|committed| committed.leader_epoch);
    let [id, host, client] = row.reader.clone().unwrap_or_else(|| ["-"; 3].map(str::to_owned));
    [
        group.to_owned(),
        row.place.topic.clone(),
        row.place.partition.to_string(),
        cell(epoch),
        cell(offset),
        cell(row.end),
        cell(offset.zip(row.end).map(|(offset, end)| end - offset)),
        id,
        host,
        client,
    ]
}

fn as_json(group: &str, row: &Row) -> Value {
    let offset = row.committed.as_ref().map(|committed| committed.offset);
    let reader = |at: usize| row.reader.as_ref().map(|reader| &reader[at]);
    json!({
        "group": group,
        "topic": row.place.topic,
        "partition": row.place.partition,
        "current_offset": offset,
        "log_end_offset": row.end,
        "lag": offset.zip(row.end).map(|(offset, end)| end - offset),
        "consumer_id": reader(0),
        "host": reader(1),
        "client_id": reader(2),
    })
}

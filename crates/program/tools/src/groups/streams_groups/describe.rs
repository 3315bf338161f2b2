//! The four views of a streams group: lag, members, state and topology.

use super::Arguments;
use crate::groups::ended::{Ended, print_error};
use crate::groups::table::{self, Column, WIDE, cell};
use crate::output::{self, json};
use ottla_client::admin::{Broker, Coordinator, LogOffsets, StreamsGroup, StreamsGroupDescription, Tasks};
use ottla_client::{Admin, At, Committed, Offsets, Partitions, TopicPartition, Wait, pipelined};
use ottla_host::CollectTree;
use serde_json::json;
use std::collections::BTreeMap;

/// Least width of the columns with long titles.
const WIDER: usize = 25;

/// What a view needs beside the description of its group.
enum StreamsView {
    Topology,
    Members,
    State(Broker),
    Lag(LagOffsets),
}

struct LagOffsets {
    committed: BTreeMap<TopicPartition, Committed>,
    starts: BTreeMap<TopicPartition, i64>,
    ends: BTreeMap<TopicPartition, i64>,
}

/// Prints the view that the options choose, for each group.
pub(super) fn print(admin: &Admin, arguments: &Arguments, names: &[String]) -> Result<(), Ended> {
    let verbose = arguments.options.verbose;
    for read in pipelined(names.iter().map(|name| read(admin, arguments, name))).wait() {
        let (group, view) = read?;
        if !arguments.topology && group.members.is_empty() && !json::is_wanted() {
            print_error(&format!("Streams group '{}' has no active members.", group.name));
        }
        match view {
            StreamsView::Topology => topology(&group),
            StreamsView::Members => {
                report_members(&group);
                members(&group, verbose);
            }
            StreamsView::State(coordinator) => state(&group, &coordinator, verbose),
            StreamsView::Lag(offsets) => lag(&group, offsets, verbose),
        }
    }
    Ok(())
}

async fn read(
    admin: &Admin,
    arguments: &Arguments,
    name: &str,
) -> Result<(StreamsGroupDescription, StreamsView), Ended> {
    let group = admin.describe(StreamsGroup::named(name)).await?;
    let view = if arguments.topology {
        StreamsView::Topology
    } else if arguments.options.members {
        StreamsView::Members
    } else if arguments.options.state.is_some() {
        StreamsView::State(admin.describe(Coordinator::of_group(name)).await?)
    } else {
        let committed = admin.describe(Offsets::of(name)).await?;
        let places =
            if group.members.is_empty() { committed.keys().cloned().collect_tree() } else { read_by_members(&group) };
        let starts = log_offsets(admin, &places, At::Earliest).await?;
        StreamsView::Lag(LagOffsets { committed, starts, ends: log_offsets(admin, &places, At::Latest).await? })
    };
    Ok((group, view))
}

/// Prints a table, unless it has no rows.
fn print_rows<const N: usize>(columns: &[Column; N], rows: &[[String; N]]) {
    if !rows.is_empty() {
        table::print(columns, rows);
    }
}

fn members(group: &StreamsGroupDescription, verbose: bool) {
    let columns = [
        Column::growing("GROUP", WIDE),
        Column::growing("TARGET-ASSIGNMENT-EPOCH", WIDER).only_if(verbose),
        Column::growing("TOPOLOGY-EPOCH", WIDE).only_if(verbose),
        Column::growing("MEMBER", WIDE),
        Column::growing("MEMBER-PROTOCOL", WIDE).only_if(verbose),
        Column::growing("MEMBER-EPOCH", WIDE).only_if(verbose),
        Column::growing("PROCESS", WIDE),
        Column::growing("CLIENT-ID", WIDE),
        Column::last("ASSIGNMENTS"),
    ];
    let rows = group.members.iter().map(|member| {
        let target = if verbose { tasks("TARGET-", &member.target) } else { String::new() };
        [
            group.name.clone(),
            group.assignment_epoch.to_string(),
            group.topology_epoch.to_string(),
            member.id.clone(),
            if member.is_classic { "classic" } else { "streams" }.to_owned(),
            member.epoch.to_string(),
            member.process.clone(),
            member.client.clone(),
            tasks("", &member.assigned) + &target,
        ]
    });
    print_rows(&columns, &rows.collect::<Vec<_>>());
}

/// Returns tasks as `ACTIVE: 0:[0,1]; 1:[2]; `.
fn tasks(prefix: &str, tasks: &Tasks) -> String {
    let mut text = String::new();
    for (kind, tasks) in [("ACTIVE", &tasks.active), ("STANDBY", &tasks.standby), ("WARMUP", &tasks.warmup)] {
        if !tasks.is_empty() {
            text += &format!("{prefix}{kind}: ");
        }
        for (id, partitions) in tasks {
            text += &format!("{id}:[{}]; ", partitions.iter().map(i32::to_string).collect::<Vec<_>>().join(","));
        }
    }
    text
}

fn state(group: &StreamsGroupDescription, broker: &Broker, verbose: bool) {
    let columns = [
        Column::growing("GROUP", WIDE),
        Column::growing("COORDINATOR (ID)", WIDER),
        Column::growing("ASSIGNOR", WIDE),
        Column::growing("STATE", WIDER),
        Column::growing("GROUP-EPOCH", WIDE).only_if(verbose),
        Column::growing("TARGET-ASSIGNMENT-EPOCH", WIDER).only_if(verbose),
        Column::last("#MEMBERS"),
    ];
    let row = [
        group.name.clone(),
        format!("{}:{} ({})", broker.host, broker.port, broker.id.0),
        group.assignor.clone(),
        group.state.clone(),
        group.epoch.to_string(),
        group.assignment_epoch.to_string(),
        group.members.len().to_string(),
    ];
    json::item(|| {
        json!({
            "group": group.name,
            "state": group.state,
            "coordinator": broker.id.0,
            "assignor": group.assignor,
            "epoch": group.epoch,
            "assignment_epoch": group.assignment_epoch,
            "members": group.members.len(),
        })
    });
    table::print(&columns, &[row]);
}

/// Prints the lag in the partitions of active tasks. A group without members has it for the partitions with offsets.
fn lag(group: &StreamsGroupDescription, offsets: LagOffsets, verbose: bool) {
    let columns = [
        Column::growing("GROUP", WIDE),
        Column::growing("TOPIC", WIDE),
        Column::growing("PARTITION", 10),
        Column::growing("CURRENT-OFFSET", WIDE).only_if(verbose),
        Column::growing("LEADER-EPOCH", WIDE).only_if(verbose),
        Column::growing("LOG-END-OFFSET", WIDE).only_if(verbose),
        Column::last("OFFSET-LAG"),
    ];
    let LagOffsets { committed, starts, ends } = offsets;
    let rows = ends.iter().map(|(place, end)| {
        let known = committed.get(place);
        let next = known.map(|known| known.offset).or(starts.get(place).copied());
        json::item(|| {
            json!({
                "group": group.name,
                "topic": place.topic,
                "partition": place.partition,
                "current_offset": known.map(|known| known.offset),
                "log_end_offset": end,
                "lag": next.map(|next| end - next),
            })
        });
        [
            group.name.clone(),
            place.topic.clone(),
            place.partition.to_string(),
            cell(known.map(|known| known.offset)),
            cell(known.and_then(|known| known.leader_epoch)),
            end.to_string(),
            cell(next.map(|next| end - next)),
        ]
    });
    print_rows(&columns, &rows.collect::<Vec<_>>());
}

fn read_by_members(group: &StreamsGroupDescription) -> Partitions {
    let mut places = Partitions::new();
    for (id, partitions) in group.members.iter().flat_map(|member| &member.assigned.active) {
        let subtopology = group.subtopologies.get(id).into_iter();
        for topic in subtopology.flat_map(|known| known.sources.iter().chain(&known.repartition_sources)) {
            places.extend(partitions.iter().map(|partition| TopicPartition::new(topic, *partition)));
        }
    }
    places
}

/// Returns an offset of each partition that has a leader. A task may have a number that some of its topics lack.
async fn log_offsets(admin: &Admin, places: &Partitions, at: At) -> Result<BTreeMap<TopicPartition, i64>, Ended> {
    let found = admin.describe(LogOffsets::of(places.iter().cloned(), at)).await?;
    Ok(found.into_iter().filter_map(|(place, found)| Some((place, found.ok()??.offset))).collect_tree())
}

/// Prints what the coordinator knows of the topology, which is its topics.
fn topology(group: &StreamsGroupDescription) {
    output::line("Topologies:");
    for (id, known) in &group.subtopologies {
        json::item(|| {
            json!({
                "group": group.name,
                "subtopology": id,
                "sources": known.sources,
                "repartition_sources": known.repartition_sources,
                "repartition_sinks": known.repartition_sinks,
                "changelogs": known.changelogs,
            })
        });
        output::line(format_args!("   Sub-topology: {id}"));
        let kinds = [
            ("Source topics", &known.sources),
            ("Repartition source topics", &known.repartition_sources),
            ("Repartition sink topics", &known.repartition_sinks),
            ("Changelog topics", &known.changelogs),
        ];
        for (kind, topics) in kinds.into_iter().filter(|(_, topics)| !topics.is_empty()) {
            output::line(format_args!("    {kind}: [{}]", topics.join(", ")));
        }
    }
}

fn report_members(group: &StreamsGroupDescription) {
    let tasks = |tasks: &Tasks| json!({ "active": tasks.active, "standby": tasks.standby, "warmup": tasks.warmup });
    for member in &group.members {
        json::item(|| {
            json!({
                "group": group.name,
                "member_id": member.id,
                "process": member.process,
                "client_id": member.client,
                "epoch": member.epoch,
                "assignment": tasks(&member.assigned),
                "target_assignment": tasks(&member.target),
            })
        });
    }
}

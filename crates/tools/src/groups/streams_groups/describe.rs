//! The four views of a streams group: lag, members, state and topology.

use super::super::consumer_groups::rows::{WIDE, line, width};
use super::super::consumer_groups::{Ended, print_error};
use super::Arguments;
use crate::output;
use ottla_client::admin::{Coordinator, LogOffsets, StreamsGroup, StreamsGroupDescription, Tasks};
use ottla_client::{Admin, At, Offsets, Partitions, TopicPartition, Wait};
use std::collections::BTreeMap;

/// Least width of the columns with long titles.
const WIDER: usize = 25;

/// A column: its title, its least width, and whether it is shown without --verbose.
type Column = (&'static str, usize, bool);

/// Prints the view that the options choose.
pub(super) fn print(admin: &Admin, arguments: &Arguments, name: &str) -> Result<(), Ended> {
    let group = admin.describe(StreamsGroup::named(name)).wait()?;
    if arguments.topology {
        topology(&group);
        return Ok(());
    }
    if group.members.is_empty() {
        print_error(&format!("Streams group '{name}' has no active members."));
    }
    if arguments.members {
        members(&group, arguments);
        Ok(())
    } else if arguments.state.is_some() {
        state(admin, &group, arguments)
    } else {
        lag(admin, &group, arguments)
    }
}

fn table(columns: &[Column], rows: &[Vec<String>], arguments: &Arguments) {
    let shown: Vec<usize> = (0..columns.len()).filter(|at| arguments.verbose || columns[*at].2).collect();
    let widths = shown.iter().map(|at| width(columns[*at].1, rows.iter().map(|row| row[*at].as_str())));
    let widths: Vec<usize> = widths.take(shown.len() - 1).collect();
    if !rows.is_empty() {
        output::line(line(&widths, &shown.iter().map(|at| columns[*at].0).collect::<Vec<_>>()));
    }
    for row in rows {
        output::line(line(&widths, &shown.iter().map(|at| &row[*at]).collect::<Vec<_>>()));
    }
}

fn members(group: &StreamsGroupDescription, arguments: &Arguments) {
    let columns = [
        ("GROUP", WIDE, true),
        ("TARGET-ASSIGNMENT-EPOCH", WIDER, false),
        ("TOPOLOGY-EPOCH", WIDE, false),
        ("MEMBER", WIDE, true),
        ("MEMBER-PROTOCOL", WIDE, false),
        ("MEMBER-EPOCH", WIDE, false),
        ("PROCESS", WIDE, true),
        ("CLIENT-ID", WIDE, true),
        ("ASSIGNMENTS", 0, true),
    ];
    let rows = group.members.iter().map(|member| {
        let target = if arguments.verbose { tasks("TARGET-", &member.target) } else { String::new() };
        vec![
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
    table(&columns, &rows.collect::<Vec<_>>(), arguments);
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

fn state(admin: &Admin, group: &StreamsGroupDescription, arguments: &Arguments) -> Result<(), Ended> {
    let columns = [
        ("GROUP", WIDE, true),
        ("COORDINATOR (ID)", WIDER, true),
        ("ASSIGNOR", WIDE, true),
        ("STATE", WIDER, true),
        ("GROUP-EPOCH", WIDE, false),
        ("TARGET-ASSIGNMENT-EPOCH", WIDER, false),
        ("#MEMBERS", 0, true),
    ];
    let broker = admin.describe(Coordinator::of_group(&group.name)).wait()?;
    let row = vec![
        group.name.clone(),
        format!("{}:{} ({})", broker.host, broker.port, broker.id.0),
        group.assignor.clone(),
        group.state.clone(),
        group.epoch.to_string(),
        group.assignment_epoch.to_string(),
        group.members.len().to_string(),
    ];
    table(&columns, &[row], arguments);
    Ok(())
}

/// Prints the lag in the partitions of active tasks. A group without members has it for the partitions with offsets.
fn lag(admin: &Admin, group: &StreamsGroupDescription, arguments: &Arguments) -> Result<(), Ended> {
    let columns = [
        ("GROUP", WIDE, true),
        ("TOPIC", WIDE, true),
        ("PARTITION", 10, true),
        ("CURRENT-OFFSET", WIDE, false),
        ("LEADER-EPOCH", WIDE, false),
        ("LOG-END-OFFSET", WIDE, false),
        ("OFFSET-LAG", 0, true),
    ];
    let committed = admin.describe(Offsets::of(&group.name)).wait()?;
    let places = if group.members.is_empty() { committed.keys().cloned().collect() } else { read_by_members(group) };
    let (starts, ends) = (log_offsets(admin, &places, At::Earliest)?, log_offsets(admin, &places, At::Latest)?);
    let number = |value: Option<i64>| value.map_or_else(|| "-".to_owned(), |value| value.to_string());
    let rows = ends.iter().map(|(place, end)| {
        let known = committed.get(place);
        let next = known.map(|known| known.offset).or(starts.get(place).copied());
        vec![
            group.name.clone(),
            place.topic.clone(),
            place.partition.to_string(),
            number(known.map(|known| known.offset)),
            number(known.and_then(|known| known.leader_epoch).map(i64::from)),
            end.to_string(),
            number(next.map(|next| end - next)),
        ]
    });
    table(&columns, &rows.collect::<Vec<_>>(), arguments);
    Ok(())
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
fn log_offsets(admin: &Admin, places: &Partitions, at: At) -> Result<BTreeMap<TopicPartition, i64>, Ended> {
    let found = admin.describe(LogOffsets::of(places.iter().cloned(), at)).wait()?;
    Ok(found.into_iter().filter_map(|(place, found)| Some((place, found.ok()??.offset))).collect())
}

/// Prints what the coordinator knows of the topology, which is its topics.
fn topology(group: &StreamsGroupDescription) {
    output::line("Topologies:");
    for (id, known) in &group.subtopologies {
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

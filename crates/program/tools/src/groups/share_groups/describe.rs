//! The offsets, members and states of share groups.

use super::{Arguments, chosen};
use crate::groups::ended::{Ended, print_error};
use crate::groups::listing::{report_members, report_state};
use crate::groups::table::{self, Column, WIDE, assignment, cell};
use crate::output::{self, json};
use ottla_client::admin::{
    Broker, Coordinator, GroupDescription, MemberDescription, ShareGroup, ShareOffset, ShareOffsets,
};
use ottla_client::{Admin, TopicPartition, Wait, pipelined};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// Prints a table for each group.
pub(super) fn groups(admin: &Admin, arguments: &Arguments) -> Result<(), Ended> {
    let names = chosen(admin, arguments)?;
    let described = pipelined(names.iter().map(|name| admin.describe(ShareGroup::named(name)))).wait();
    let groups = described.into_iter().collect::<Result<Vec<_>, _>>()?;
    let verbose = arguments.options.verbose;
    if arguments.options.members {
        groups.iter().for_each(|group| members(group, verbose));
    } else if arguments.options.state.is_some() {
        let coordinators = pipelined(names.iter().map(|name| admin.describe(Coordinator::of_group(name)))).wait();
        for (group, coordinator) in groups.iter().zip(coordinators) {
            state(group, &coordinator?, verbose);
        }
    } else {
        let starts = pipelined(names.iter().map(|name| admin.describe(ShareOffsets::of(name)))).wait();
        for (name, starts) in names.iter().zip(starts) {
            offsets(name, starts?, verbose);
        }
    }
    Ok(())
}

fn offsets(group: &str, offsets: BTreeMap<TopicPartition, ShareOffset>, verbose: bool) {
    offsets.iter().for_each(|(place, offset)| json::item(|| as_json(group, place, offset)));
    if offsets.is_empty() {
        output::line(format_args!("\nShare group '{group}' has no offset information."));
        return;
    }
    let rows = offsets.into_iter().map(|(place, offset)| {
        let epoch = cell(offset.leader_epoch);
        [group.to_owned(), place.topic, place.partition.to_string(), epoch, cell(offset.start), cell(offset.lag)]
    });
    let columns = [
        Column::growing("GROUP", WIDE),
        Column::growing("TOPIC", WIDE),
        Column::fixed("PARTITION", 10),
        Column::fixed("LEADER-EPOCH", 13).only_if(verbose),
        Column::fixed("START-OFFSET", 13),
        Column::last("LAG"),
    ];
    table::print_apart(&columns, &rows.collect::<Vec<_>>());
}

fn state(group: &GroupDescription, broker: &Broker, verbose: bool) {
    note_state(group);
    report_state(group, broker);
    let coordinator = format!("{}:{}  ({})", broker.host, broker.port, broker.id);
    let (own, assignment) = group.epochs.unwrap_or_default();
    let members = group.members.len().to_string();
    let row = [group.name.clone(), coordinator, group.state.clone(), own.to_string(), assignment.to_string(), members];
    let columns = [
        Column::growing("GROUP", WIDE),
        Column::growing("COORDINATOR (ID)", 25),
        Column::fixed("STATE", WIDE),
        Column::fixed("GROUP-EPOCH", 12).only_if(verbose),
        Column::fixed("ASSIGNMENT-EPOCH", 17).only_if(verbose),
        Column::last("#MEMBERS"),
    ];
    table::print_apart(&columns, &[row]);
}

fn members(group: &GroupDescription, verbose: bool) {
    note_state(group);
    report_members(group);
    let row = |member: &MemberDescription| {
        let (count, epoch) = (member.assigned.len().to_string(), member.epoch.unwrap_or_default().to_string());
        [
            group.name.clone(),
            member.id.clone(),
            member.host.clone(),
            member.client.clone(),
            count,
            epoch,
            assignment(&member.assigned),
        ]
    };
    let mut rows: Vec<_> = group.members.iter().map(row).collect();
    rows.sort();
    let columns = [
        Column::growing("GROUP", WIDE),
        Column::growing("CONSUMER-ID", WIDE),
        Column::growing("HOST", WIDE),
        Column::growing("CLIENT-ID", WIDE),
        Column::fixed("#PARTITIONS", 12),
        Column::fixed("MEMBER-EPOCH", 13).only_if(verbose),
        Column::last("ASSIGNMENT"),
    ];
    if !rows.is_empty() {
        table::print_apart(&columns, &rows);
    }
}

fn note_state(group: &GroupDescription) {
    match group.state.as_str() {
        "Dead" => print_error(&format!("Share group '{}' does not exist.", group.name)),
        "Empty" => output::note(format_args!("\nShare group '{}' has no active members.", group.name)),
        _ => {}
    }
}

fn as_json(group: &str, place: &TopicPartition, offset: &ShareOffset) -> Value {
    json!({
        "group": group,
        "topic": place.topic,
        "partition": place.partition,
        "start_offset": offset.start,
        "lag": offset.lag,
    })
}

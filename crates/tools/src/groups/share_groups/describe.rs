//! The list of share groups, and their offsets, members and states.

use super::{Arguments, chosen, listed};
use crate::groups::consumer_groups::rows::{WIDE, line, width};
use crate::groups::consumer_groups::{Ended, names, print_error};
use crate::output;
use ottla_client::admin::{Coordinator, GroupDescription, MemberDescription, ShareGroup, ShareOffsets};
use ottla_client::{Admin, Wait, by_topic};

/// The states that a share group may be in.
const STATES: [&str; 3] = ["Stable", "Dead", "Empty"];

/// How wide a column is.
#[derive(Clone, Copy)]
enum Width {
    Fixed(usize),
    /// As wide as its longest cell, and at least this.
    AtLeast(usize),
}

/// Prints the groups' names; with --state as a table.
pub(super) fn list(admin: &Admin, arguments: &Arguments) -> Result<(), Ended> {
    let states = names(arguments.state.as_ref(), &STATES, "Invalid state list", "Valid states are")?;
    let groups = listed(admin, &states)?;
    if arguments.state.is_none() {
        groups.iter().for_each(|group| output::line(&group.name));
        return Ok(());
    }
    let widths = [width(WIDE, groups.iter().map(|group| group.name.as_str()))];
    output::line(line(&widths, &["GROUP", "STATE"]));
    groups.iter().for_each(|group| output::line(line(&widths, &[&group.name, &group.state])));
    Ok(())
}

/// Prints a table for each group.
pub(super) fn groups(admin: &Admin, arguments: &Arguments) -> Result<(), Ended> {
    let names = chosen(admin, arguments)?;
    let described = names.iter().map(|name| admin.describe(ShareGroup::named(name)).wait());
    for group in described.collect::<Result<Vec<_>, _>>()? {
        if arguments.members {
            members(&group, arguments.verbose);
        } else if arguments.state.is_some() {
            state(admin, &group, arguments.verbose)?;
        } else {
            offsets(admin, &group.name, arguments.verbose)?;
        }
    }
    Ok(())
}

fn offsets(admin: &Admin, group: &str, verbose: bool) -> Result<(), Ended> {
    let offsets = admin.describe(ShareOffsets::of(group)).wait()?;
    if offsets.is_empty() {
        output::line(format_args!("\nShare group '{group}' has no offset information."));
        return Ok(());
    }
    let text = |number: Option<i64>| number.map_or_else(|| "-".to_owned(), |number| number.to_string());
    let rows = offsets.into_iter().map(|(place, offset)| {
        let epoch = text(offset.leader_epoch.map(i64::from));
        [group.to_owned(), place.topic, place.partition.to_string(), epoch, text(offset.start), text(offset.lag)]
    });
    let columns = [
        ("GROUP", Width::AtLeast(WIDE)),
        ("TOPIC", Width::AtLeast(WIDE)),
        ("PARTITION", Width::Fixed(10)),
        ("LEADER-EPOCH", Width::Fixed(13)),
        ("START-OFFSET", Width::Fixed(13)),
        ("LAG", Width::Fixed(0)),
    ];
    print_table(columns, &rows.collect::<Vec<_>>(), verbose);
    Ok(())
}

fn state(admin: &Admin, group: &GroupDescription, verbose: bool) -> Result<(), Ended> {
    let broker = admin.describe(Coordinator::of_group(&group.name)).wait()?;
    note_state(group);
    let coordinator = format!("{}:{}  ({})", broker.host, broker.port, broker.id);
    let (own, assignment) = group.epochs.unwrap_or_default();
    let members = group.members.len().to_string();
    let row = [group.name.clone(), coordinator, group.state.clone(), own.to_string(), assignment.to_string(), members];
    let columns = [
        ("GROUP", Width::AtLeast(WIDE)),
        ("COORDINATOR (ID)", Width::AtLeast(25)),
        ("STATE", Width::Fixed(WIDE)),
        ("GROUP-EPOCH", Width::Fixed(12)),
        ("ASSIGNMENT-EPOCH", Width::Fixed(17)),
        ("#MEMBERS", Width::Fixed(0)),
    ];
    print_table(columns, &[row], verbose);
    Ok(())
}

fn members(group: &GroupDescription, verbose: bool) {
    note_state(group);
    let row = |member: &MemberDescription| {
        let (count, epoch) = (member.assigned.len().to_string(), member.epoch.unwrap_or_default().to_string());
        [
            group.name.clone(),
            member.id.clone(),
            member.host.clone(),
            member.client.clone(),
            count,
            epoch,
            assignment(member),
        ]
    };
    let mut rows: Vec<_> = group.members.iter().map(row).collect();
    rows.sort();
    let columns = [
        ("GROUP", Width::AtLeast(WIDE)),
        ("CONSUMER-ID", Width::AtLeast(WIDE)),
        ("HOST", Width::AtLeast(WIDE)),
        ("CLIENT-ID", Width::AtLeast(WIDE)),
        ("#PARTITIONS", Width::Fixed(12)),
        ("MEMBER-EPOCH", Width::Fixed(13)),
        ("ASSIGNMENT", Width::Fixed(0)),
    ];
    if !rows.is_empty() {
        print_table(columns, &rows, verbose);
    }
}

/// Returns `jobs:0,1;mails:2`.
fn assignment(member: &MemberDescription) -> String {
    let topics = by_topic(member.assigned.iter().map(|place| (place, ()))).into_iter().map(|(topic, partitions)| {
        let numbers: Vec<String> = partitions.iter().map(|(partition, ())| partition.to_string()).collect();
        format!("{topic}:{}", numbers.join(","))
    });
    topics.collect::<Vec<_>>().join(";")
}

fn note_state(group: &GroupDescription) {
    match group.state.as_str() {
        "Dead" => print_error(&format!("Share group '{}' does not exist.", group.name)),
        "Empty" => output::note(format_args!("\nShare group '{}' has no active members.", group.name)),
        _ => {}
    }
}

/// Prints the columns of epochs only if `verbose`.
fn print_table<const N: usize>(columns: [(&str, Width); N], rows: &[[String; N]], verbose: bool) {
    let shown: Vec<usize> = (0..N).filter(|at| verbose || !columns[*at].0.ends_with("EPOCH")).collect();
    let widths = shown.iter().map(|at| match columns[*at].1 {
        Width::Fixed(fixed) => fixed,
        Width::AtLeast(least) => width(least, rows.iter().map(|row| row[*at].as_str())),
    });
    let widths: Vec<usize> = widths.collect();
    output::line(format_args!("\n{}", line(&widths, &shown.iter().map(|at| columns[*at].0).collect::<Vec<_>>())));
    for row in rows {
        output::line(line(&widths, &shown.iter().map(|at| &row[*at]).collect::<Vec<_>>()));
    }
}

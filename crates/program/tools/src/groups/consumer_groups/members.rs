//! The members of groups.

use super::shows;
use crate::groups::ended::Ended;
use crate::groups::listing::report_members;
use crate::groups::table::{self, Column, WIDE, assignment, cell};
use ottla_client::Partitions;
use ottla_client::admin::{GroupDescription, MemberDescription};

/// Prints a table for each group. The table of a group without members is its header.
pub(super) fn print(described: &[GroupDescription], verbose: bool) -> Result<(), Ended> {
    for group in described {
        shows(group, group.members.len())?;
        report_members(group);
        let rows: Vec<_> = group.members.iter().map(|member| row(group, member)).collect();
        table::print_apart(&columns(&group.members, verbose), &rows);
    }
    Ok(())
}

fn columns(members: &[MemberDescription], verbose: bool) -> [Column; 12] {
    // Members of both protocols are in a group while it is moved from one to the other.
    let is_mixed = [true, false].iter().all(|kind| members.iter().any(|member| member.is_modern == Some(*kind)));
    [
        Column::growing("GROUP", WIDE),
        Column::growing("CONSUMER-ID", WIDE),
        Column::growing("GROUP-INSTANCE-ID", 17).only_if(members.iter().any(|member| member.instance.is_some())),
        Column::growing("HOST", WIDE),
        Column::growing("CLIENT-ID", WIDE),
        Column::fixed("#PARTITIONS", WIDE),
        Column::fixed("CURRENT-EPOCH", WIDE).only_if(verbose),
        Column::growing("CURRENT-ASSIGNMENT", 20).only_if(verbose),
        Column::fixed("TARGET-EPOCH", WIDE).only_if(verbose),
        Column::growing("TARGET-ASSIGNMENT", 20).only_if(verbose),
        Column::last("UPGRADED").only_if(verbose && is_mixed),
        // Kafka's short lines end in a blank.
        Column::last("").only_if(!verbose),
    ]
}

fn row(group: &GroupDescription, member: &MemberDescription) -> [String; 12] {
    let partitions = |places: Option<&Partitions>| cell(places.filter(|places| !places.is_empty()).map(assignment));
    [
        group.name.clone(),
        member.id.clone(),
        member.instance.clone().unwrap_or_default(),
        member.host.clone(),
        member.client.clone(),
        member.assigned.len().to_string(),
        cell(member.epoch),
        partitions(Some(&member.assigned)),
        cell(group.epochs.map(|(_, target)| target)),
        partitions(member.target.as_ref()),
        cell(member.is_modern),
        String::new(),
    ]
}

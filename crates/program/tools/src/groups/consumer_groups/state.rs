//! The state of groups.

use super::shows;
use crate::groups::ended::Ended;
use crate::groups::listing::report_state;
use crate::groups::table::{self, Column, WIDE, cell};
use ottla_client::admin::{Broker, Coordinator, GroupDescription};
use ottla_client::{Admin, Wait, pipelined};

/// Prints a table for each group.
pub(super) fn print(admin: &Admin, described: &[GroupDescription], verbose: bool) -> Result<(), Ended> {
    let coordinators =
        pipelined(described.iter().map(|group| admin.describe(Coordinator::of_group(&group.name)))).wait();
    for (group, coordinator) in described.iter().zip(coordinators) {
        let coordinator = coordinator?;
        if shows(group, 1)? {
            report_state(group, &coordinator);
            print_table(group, &coordinator, verbose);
        }
    }
    Ok(())
}

fn print_table(group: &GroupDescription, coordinator: &Broker, verbose: bool) {
    let columns = [
        Column::growing("GROUP", WIDE),
        Column::growing("COORDINATOR (ID)", 25),
        Column::fixed("ASSIGNMENT-STRATEGY", 20),
        Column::fixed("STATE", 20),
        Column::fixed("GROUP-EPOCH", WIDE).only_if(verbose),
        Column::fixed("TARGET-ASSIGNMENT-EPOCH", 25).only_if(verbose),
        Column::last("#MEMBERS"),
    ];
    let row = [
        group.name.clone(),
        // Two blanks before the id: Kafka's tool has them.
        format!("{}:{}  ({})", coordinator.host, coordinator.port, coordinator.id),
        cell(Some(&group.assignor).filter(|assignor| !assignor.is_empty())),
        group.state.clone(),
        cell(group.epochs.map(|(own, _)| own)),
        cell(group.epochs.map(|(_, target)| target)),
        group.members.len().to_string(),
    ];
    table::print_apart(&columns, &[row]);
}

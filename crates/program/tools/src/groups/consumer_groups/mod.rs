//! `ottla consumer-groups`: lists, describes and deletes consumer groups and moves their offsets, as `kafka-consumer-groups` does.

mod arguments;
mod delete;
mod describe;
mod list;
mod members;
mod reset;
mod state;

pub(crate) use arguments::Arguments;

use super::deletion;
use super::ended::{Ended, check_change, print_error};
use crate::connection::Trouble;
use crate::failure::Failure;
use crate::output;
use ottla_client::admin::{Group, GroupDescription};
use ottla_client::{Admin, Wait};
use ottla_wire::ErrorCode;

/// The protocol type of consumers.
const CONSUMERS: &str = "consumer";

/// Does what the one action option says.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    Ended::finish(arguments.check().and_then(|()| act(arguments)), "consumer")?;
    check_change(&arguments.options)
}

fn act(arguments: &Arguments) -> Result<(), Ended> {
    if let Some(regex) = &arguments.validate_regex {
        list::validate(regex);
        return Ok(());
    }
    let admin = arguments.options.admin()?;
    if arguments.options.list {
        list::list(&admin, arguments)
    } else if arguments.options.describe {
        describe(&admin, arguments)
    } else if arguments.options.delete {
        delete::groups(&admin, arguments)
    } else if arguments.options.reset_offsets {
        reset::reset(&admin, arguments)
    } else if !arguments.remove_member.is_empty() {
        delete::members(&admin, arguments)
    } else {
        deletion::offsets_of(&admin, arguments.options.only_group()?, &arguments.topic)
    }
}

fn describe(admin: &Admin, arguments: &Arguments) -> Result<(), Ended> {
    let chosen = chosen(admin, arguments)?;
    let mut described = describe_groups(admin, &chosen)?;
    described.sort_by(|left: &GroupDescription, right| left.name.cmp(&right.name));
    described.dedup_by(|left, right| left.name == right.name);
    if arguments.options.members {
        members::print(&described, arguments.options.verbose)
    } else if arguments.options.state.is_some() {
        state::print(admin, &described, arguments.options.verbose)
    } else {
        describe::print(admin, &described, arguments.options.verbose)
    }
}

/// Describes groups of consumers, with one request for hundreds of them.
fn describe_groups(admin: &Admin, names: &[String]) -> Result<Vec<GroupDescription>, Trouble> {
    let together = admin.describe(names.iter().map(Group::named).collect::<Vec<_>>()).wait()?;
    let mut described = Vec::new();
    for (name, result) in names.iter().zip(together) {
        described.push(match result {
            // The request for one group returns Kafka's text about a group that does not exist.
            Err(error) if error.code() == Some(ErrorCode::GROUP_ID_NOT_FOUND) => describe_group(admin, name)?,
            result => of_consumers(result?)?,
        });
    }
    Ok(described)
}

/// Describes a group, which has to be one of consumers.
fn describe_group(admin: &Admin, name: &str) -> Result<GroupDescription, Trouble> {
    of_consumers(admin.describe(Group::named(name)).wait()?)
}

fn of_consumers(group: GroupDescription) -> Result<GroupDescription, Trouble> {
    if group.protocol.is_empty() || group.protocol == CONSUMERS {
        return Ok(group);
    }
    Err(Trouble::NotConsumers { group: group.name, protocol: group.protocol })
}

/// The groups that --group or --all-groups names.
fn chosen(admin: &Admin, arguments: &Arguments) -> Result<Vec<String>, Trouble> {
    if !arguments.options.all_groups {
        return Ok(arguments.options.group.clone());
    }
    Ok(list::consumers(admin, &[], &[])?.into_iter().map(|listing| listing.name).collect())
}

/// Says in what state a group is that is not simply working; whether its table of `rows` rows is worth printing.
fn shows(group: &GroupDescription, rows: usize) -> Result<bool, Ended> {
    let name = &group.name;
    match group.state.as_str() {
        "Dead" => print_error(&format!("Consumer group '{name}' does not exist.")),
        "Empty" => output::note(format_args!("\nConsumer group '{name}' has no active members.")),
        "PreparingRebalance" | "CompletingRebalance" | "Assigning" | "Reconciling" => {
            output::note(format_args!("\nWarning: Consumer group '{name}' is rebalancing."));
        }
        "Stable" => {}
        other => {
            let text = format!("Expected a valid consumer group state, but found '{other}'.");
            return Err(Ended::Failed(text));
        }
    }
    Ok(group.state != "Dead" && rows > 0)
}

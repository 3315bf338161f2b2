//! `ottla consumer-groups`: lists, describes and deletes consumer groups and moves their offsets, as `kafka-consumer-groups` does.

mod arguments;
pub(super) mod delete;
mod describe;
mod list;
mod members;
pub(super) mod reset;
pub(super) mod rows;
mod state;

pub(crate) use arguments::Arguments;
pub(super) use list::names;

use crate::connection::{self, Trouble};
use crate::failure::Failure;
use crate::output;
use ottla_client::admin::{Group, GroupDescription};
use ottla_client::{Admin, RequestError, Wait};

/// The protocol type of consumers.
const CONSUMERS: &str = "consumer";

/// How an action ends that does not end well.
pub(super) enum Ended {
    /// The arguments make no sense: to standard error, exit code 1.
    Usage(String),
    /// It was refused or broke: to standard output, exit code 0, as Kafka's tool does.
    Failed(String),
}

impl From<Trouble> for Ended {
    /// Kafka's tool prints the exception that wraps the refusal.
    fn from(trouble: Trouble) -> Ended {
        Ended::Failed(trouble.to_string())
    }
}

impl From<RequestError> for Ended {
    fn from(error: RequestError) -> Ended {
        Trouble::from(error).into()
    }
}

impl From<Failure> for Ended {
    fn from(failure: Failure) -> Ended {
        Ended::Failed(failure.to_string())
    }
}

impl Ended {
    /// Ends a tool for groups of a `kind`. What has failed on the way is printed to standard output, and the exit code stays 0;
    /// only arguments that make no sense end with 1. Scripts rely on both.
    pub(super) fn finish(result: Result<(), Ended>, kind: &str) -> Result<(), Failure> {
        match result {
            Ok(()) => Ok(()),
            Err(Ended::Usage(text)) => Err(Failure::new(text)),
            Err(Ended::Failed(text)) => {
                print_error(&format!("Executing {kind} group command failed due to {text}"));
                Ok(())
            }
        }
    }
}

/// Refuses the arguments.
pub(super) fn usage<T>(text: impl Into<String>) -> Result<T, Ended> {
    Err(Ended::Usage(text.into()))
}

/// Refuses two options that exclude each other.
pub(super) fn clash(option: &str, other: &str) -> Ended {
    Ended::Usage(format!("Option \"[{option}]\" can't be used with option \"[{other}]\""))
}

/// Does what the one action option says.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    Ended::finish(arguments.check().and_then(|()| act(arguments)), "consumer")
}

fn act(arguments: &Arguments) -> Result<(), Ended> {
    if let Some(regex) = &arguments.validate_regex {
        list::validate(regex);
        return Ok(());
    }
    let mut properties = connection::properties(arguments.command_config.as_deref())?;
    properties.insert("default.api.timeout.ms".to_owned(), arguments.timeout.to_string());
    let admin = connection::admin_with(&arguments.bootstrap_server, &properties)?;
    if arguments.list {
        list::list(&admin, arguments)
    } else if arguments.describe {
        describe(&admin, arguments)
    } else if arguments.delete {
        delete::groups(&admin, arguments)
    } else if arguments.reset_offsets {
        reset::reset(&admin, arguments)
    } else if !arguments.remove_member.is_empty() {
        delete::members(&admin, arguments)
    } else {
        delete::offsets(&admin, arguments)
    }
}

fn describe(admin: &Admin, arguments: &Arguments) -> Result<(), Ended> {
    let chosen = chosen(admin, arguments)?;
    let mut described = Vec::new();
    for group in &chosen {
        described.push(describe_group(admin, group)?);
    }
    described.sort_by(|left: &GroupDescription, right| left.name.cmp(&right.name));
    described.dedup_by(|left, right| left.name == right.name);
    if arguments.members {
        members::print(&described, arguments.verbose)
    } else if arguments.state.is_some() {
        state::print(admin, &described, arguments.verbose)
    } else {
        describe::print(admin, &described, arguments.verbose)
    }
}

/// Describes a group, which has to be one of consumers.
fn describe_group(admin: &Admin, name: &str) -> Result<GroupDescription, Trouble> {
    let group = admin.describe(Group::named(name)).wait()?;
    if group.protocol.is_empty() || group.protocol == CONSUMERS {
        return Ok(group);
    }
    Err(Trouble::NotConsumers { group: group.name, protocol: group.protocol })
}

/// The groups that --group or --all-groups names.
fn chosen(admin: &Admin, arguments: &Arguments) -> Result<Vec<String>, Trouble> {
    if !arguments.all_groups {
        return Ok(arguments.group.clone());
    }
    Ok(list::consumers(admin, &[], &[])?.into_iter().map(|listing| listing.name).collect())
}

/// Prints a failure to standard output, as Kafka's tools for groups do.
pub(super) fn print_error(text: &str) {
    output::line(format_args!("\nError: {text}"));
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

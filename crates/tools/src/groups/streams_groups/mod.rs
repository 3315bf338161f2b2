//! `ottla streams-groups`: lists, describes and deletes streams groups and moves their offsets, as `kafka-streams-groups` does.

mod arguments;
mod change;
mod describe;

pub(crate) use arguments::Arguments;

use super::consumer_groups::rows::{WIDE, line, width};
use super::consumer_groups::{Ended, names};
use crate::failure::Failure;
use crate::{connection, output};
use ottla_client::admin::GroupListing;
use ottla_client::{Admin, Groups, RequestError, Wait};

const STATES: [&str; 6] = ["Stable", "Dead", "Empty", "Assigning", "Reconciling", "NotReady"];

/// Does what the one action option says. Unlike the tool for consumer groups, Kafka's ends with 1 if a request fails.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    arguments.check().and_then(|()| act(arguments)).map_err(|ended| match ended {
        Ended::Usage(text) => Failure::new(text),
        Ended::Failed(text) => Failure::new(format!("Executing streams group command failed due to {text}")),
    })
}

fn act(arguments: &Arguments) -> Result<(), Ended> {
    let mut properties = connection::properties(arguments.command_config.as_deref())?;
    properties.insert("default.api.timeout.ms".to_owned(), arguments.timeout.to_string());
    let admin = connection::admin_with(&arguments.bootstrap_server, &properties)?;
    if arguments.list {
        return list(&admin, arguments);
    }
    let groups = match arguments.all_groups {
        true => listed(&admin, &[])?.into_iter().map(|listing| listing.name).collect(),
        false => arguments.group.clone(),
    };
    if arguments.describe {
        groups.iter().try_for_each(|group| describe::print(&admin, arguments, group))
    } else if arguments.delete {
        change::delete(&admin, arguments, &groups)
    } else if arguments.reset_offsets {
        change::reset(&admin, arguments, &groups)
    } else {
        groups.iter().try_for_each(|group| change::delete_offsets(&admin, arguments, group))
    }
}

/// Prints the names of the groups; with --state as a table.
fn list(admin: &Admin, arguments: &Arguments) -> Result<(), Ended> {
    let states = names(arguments.state.as_ref(), &STATES, "Invalid state list", "Valid states are")?;
    let listed = listed(admin, &states)?;
    if arguments.state.is_none() {
        listed.iter().for_each(|listing| output::line(&listing.name));
        return Ok(());
    }
    let widths = [width(WIDE, listed.iter().map(|listing| listing.name.as_str()))];
    output::line(line(&widths, &["GROUP", "STATE"]));
    listed.iter().for_each(|listing| output::line(line(&widths, &[&listing.name, &listing.state])));
    Ok(())
}

/// Returns the streams groups in one of these states, or all.
fn listed(admin: &Admin, states: &[&str]) -> Result<Vec<GroupListing>, RequestError> {
    admin.list(states.iter().fold(Groups::all().of_kind("Streams"), |groups, state| groups.in_state(*state))).wait()
}

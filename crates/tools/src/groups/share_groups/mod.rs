//! `ottla share-groups`: lists, describes and deletes share groups and moves their offsets, as `kafka-share-groups` does. It also
//! says why a queue is stuck, and sends dead letters back.

mod arguments;
mod change;
mod describe;
mod inspect;
mod redrive;

pub(crate) use arguments::Arguments;

use crate::clients::member;
use crate::connection::{self, Properties};
use crate::failure::Failure;
use crate::groups::consumer_groups::Ended;
use ottla_client::admin::{Configs, GroupListing};
use ottla_client::{Admin, Groups, RequestError, Wait};
use std::time::Duration;

/// Does what the one action option says. Kafka's actions end with 0 even if they fail; --inspect and --redrive end with 1 then.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    Ended::finish(arguments.check(), "share")?;
    if !arguments.inspect && !arguments.redrive {
        return Ended::finish(act(arguments), "share");
    }
    let timeout = Duration::from_millis(arguments.timeout);
    let client = member::connect(&arguments.bootstrap_server, &properties(arguments)?, timeout)?;
    for group in chosen(&client.admin(), arguments)? {
        match arguments.inspect {
            true => inspect::print(&client, &group, timeout)?,
            false => redrive::run(&client, &group, arguments)?,
        }
    }
    Ok(())
}

fn act(arguments: &Arguments) -> Result<(), Ended> {
    let admin = connection::admin_with(&arguments.bootstrap_server, &properties(arguments)?)?;
    if arguments.list {
        describe::list(&admin, arguments)
    } else if arguments.describe {
        describe::groups(&admin, arguments)
    } else if arguments.delete {
        change::delete(&admin, arguments)
    } else if arguments.reset_offsets {
        change::reset_offsets(&admin, arguments)
    } else {
        change::delete_offsets(&admin, arguments)
    }
}

fn properties(arguments: &Arguments) -> Result<Properties, Failure> {
    let mut properties = connection::properties(arguments.command_config.as_deref())?;
    properties.insert("default.api.timeout.ms".to_owned(), arguments.timeout.to_string());
    Ok(properties)
}

/// Returns the share groups in one of these states, or all.
fn listed(admin: &Admin, states: &[&str]) -> Result<Vec<GroupListing>, RequestError> {
    admin.list(states.iter().fold(Groups::all().of_kind("Share"), |groups, state| groups.in_state(*state))).wait()
}

/// Returns the groups that --group or --all-groups names, sorted.
fn chosen(admin: &Admin, arguments: &Arguments) -> Result<Vec<String>, RequestError> {
    let mut groups = match arguments.all_groups {
        true => listed(admin, &[])?.into_iter().map(|listing| listing.name).collect(),
        false => arguments.group.clone(),
    };
    groups.sort();
    groups.dedup();
    Ok(groups)
}

/// Returns the settings of a group that have a value.
fn settings(admin: &Admin, group: &str) -> Result<Properties, RequestError> {
    let settings = admin.describe(Configs::group(group)).wait()?.into_iter();
    Ok(settings.filter_map(|setting| Some((setting.name, setting.value.filter(|value| !value.is_empty())?))).collect())
}

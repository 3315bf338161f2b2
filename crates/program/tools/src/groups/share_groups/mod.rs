//! `ottla share-groups`: lists, describes and deletes share groups and moves their offsets, as `kafka-share-groups` does. It also
//! says why a queue is stuck, and sends dead letters back.

mod arguments;
mod change;
mod describe;
mod inspect;
mod redrive;

pub(crate) use arguments::Arguments;

use super::ended::Ended;
use super::listing;
use crate::connection::Properties;
use crate::failure::Failure;
use ottla_client::admin::Configs;
use ottla_client::{Admin, RequestError};
use ottla_host::CollectTree;

/// The type of the groups.
const KIND: &str = "Share";
/// The states that a share group may be in.
const STATES: [&str; 3] = ["Stable", "Dead", "Empty"];

/// Does what the one action option says. Kafka's tool lacks --inspect and --redrive, so their failures always end with 1.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    Ended::finish(arguments.check(), "share")?;
    if !arguments.inspect && !arguments.redrive {
        Ended::finish(act(arguments), "share")?;
        return super::ended::check_change(&arguments.options);
    }
    let timeout = arguments.options.timeout()?;
    let client = arguments.options.bootstrap.client(&arguments.options.properties()?, timeout)?;
    let groups = chosen(&client.admin(), arguments)?;
    if arguments.redrive {
        return redrive::run(&client, &groups, arguments);
    }
    inspect::run(&client, &groups, timeout)
}

fn act(arguments: &Arguments) -> Result<(), Ended> {
    let admin = arguments.options.admin()?;
    if arguments.options.list {
        listing::print(&admin, &arguments.options, KIND, &STATES)
    } else if arguments.options.describe {
        describe::groups(&admin, arguments)
    } else if arguments.options.delete {
        change::delete(&admin, arguments)
    } else if arguments.options.reset_offsets {
        change::reset_offsets(&admin, arguments)
    } else {
        change::delete_offsets(&admin, arguments)
    }
}

/// Returns the groups that --group or --all-groups names, sorted.
fn chosen(admin: &Admin, arguments: &Arguments) -> Result<Vec<String>, RequestError> {
    let mut groups = listing::chosen(admin, &arguments.options, KIND)?;
    groups.sort();
    groups.dedup();
    Ok(groups)
}

/// Returns the settings of a group that have a value.
async fn settings(admin: &Admin, group: &str) -> Result<Properties, RequestError> {
    let settings = admin.describe(Configs::group(group)).await?.into_iter();
    Ok(settings
        .filter_map(|setting| Some((setting.name, setting.value.filter(|value| !value.is_empty())?)))
        .collect_tree())
}

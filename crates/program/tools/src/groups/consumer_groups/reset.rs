//! Offsets of consumer groups without members moved: planned, shown, and with --execute committed.

use super::{Arguments, chosen, describe_group};
use crate::connection::Trouble;
use crate::groups::ended::Ended;
use crate::groups::reset::{self, Plan, commit, committed, of_topics, plan};
use ottla_client::admin::GroupDescription;
use ottla_client::{Admin, Offsets, Partitions, Wait};
use ottla_host::CollectTree;
use ottla_wire::error::ErrorCode;
use std::collections::{BTreeMap, BTreeSet};

/// Plans the new offsets of each group, commits them with --execute, and prints them.
pub(super) fn reset(admin: &Admin, arguments: &Arguments) -> Result<(), Ended> {
    let chosen: BTreeSet<String> = chosen(admin, arguments)?.into_iter().collect_tree();
    let mut plans = BTreeMap::new();
    for group in chosen {
        let described = describe_group(admin, &group);
        let plan = if may_reset(&group, described)? { reset_group(admin, arguments, &group)? } else { Plan::new() };
        plans.insert(group, plan);
    }
    arguments.options.print_plans(&plans);
    Ok(())
}

/// Whether no member would be surprised; a group that does not exist yet has none.
fn may_reset(group: &str, described: Result<GroupDescription, Trouble>) -> Result<bool, Ended> {
    match described {
        Ok(found) => Ok(found.state == "Dead" || reset::is_inactive(group, &found.state)),
        Err(Trouble::Refused { error: ErrorCode::GROUP_ID_NOT_FOUND, .. }) => Ok(true),
        Err(trouble) => Err(Ended::wrapped(trouble)),
    }
}

fn reset_group(admin: &Admin, arguments: &Arguments, group: &str) -> Result<Plan, Ended> {
    let places = places(admin, arguments, group)?;
    let scenario = arguments.options.target.required(&arguments.shift, arguments.options.group.len() == 1)?;
    let plan = plan::plan(admin, scenario, group, &places, || committed(admin, group))?;
    if arguments.options.execute {
        commit(admin, group, &plan)?;
    }
    Ok(plan)
}

/// The partitions to move, each of which has a leader.
fn places(admin: &Admin, arguments: &Arguments, group: &str) -> Result<Partitions, Ended> {
    let mut places = Partitions::new();
    if arguments.all_topics {
        places.extend(admin.describe(Offsets::of(group)).wait()?.into_keys());
    } else if arguments.topic.is_empty() {
        if arguments.options.target.from_file.is_none() {
            let text = "One of the reset scopes should be defined: --all-topics, --topic.";
            return Err(Ended::Usage(text.to_owned()));
        }
    } else {
        places = of_topics(admin, &arguments.topic)?;
    }
    plan::check(admin, &places)?;
    Ok(places)
}

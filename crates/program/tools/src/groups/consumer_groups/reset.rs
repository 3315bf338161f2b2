//! Offsets of consumer groups without members moved: planned, shown, and with --execute committed.

use super::{Arguments, chosen, of_consumers};
use crate::connection::Trouble;
use crate::groups::ended::Ended;
use crate::groups::reset::{self, Plan, commit, committed, of_topics, plan};
use ottla_client::admin::{Group, GroupDescription};
use ottla_client::{Admin, Offsets, Partitions, Wait, pipelined};
use ottla_host::CollectTree;
use ottla_wire::error::ErrorCode;
use std::collections::{BTreeMap, BTreeSet};

/// Plans the new offsets of each group, commits them with --execute, and prints them.
pub(super) fn reset(admin: &Admin, arguments: &Arguments) -> Result<(), Ended> {
    let chosen: BTreeSet<String> = chosen(admin, arguments)?.into_iter().collect_tree();
    let described = admin.describe(Vec::from_iter(chosen.iter().map(Group::named))).wait().map_err(Ended::wrapped)?;
    let allowed: Vec<_> = chosen
        .iter()
        .zip(described)
        .map(|(group, found)| (group, may_reset(group, found.map_err(Trouble::from).and_then(of_consumers))))
        .collect();
    let planned = pipelined(allowed.into_iter().map(async |(group, may_reset)| {
        let plan = if may_reset? { Some(plan_group(admin, arguments, group).await?) } else { None };
        Ok::<_, Ended>((group, plan))
    }));
    let planned = planned.wait();
    if arguments.options.execute {
        // The groups behind the first one without a plan stay as they are.
        let due = planned.iter().map_while(|planned| planned.as_ref().ok());
        let commits = due.filter_map(|(group, plan)| Some(commit(admin, group, plan.as_ref()?)));
        pipelined(commits).wait().into_iter().collect::<Result<(), Ended>>()?;
    }
    let mut plans = BTreeMap::new();
    for planned in planned {
        let (group, plan) = planned?;
        plans.insert(group.clone(), plan.unwrap_or_default());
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

async fn plan_group(admin: &Admin, arguments: &Arguments, group: &str) -> Result<Plan, Ended> {
    let places = places(admin, arguments, group).await?;
    let scenario = arguments.options.target.required(&arguments.shift, arguments.options.group.len() == 1)?;
    plan::plan(admin, scenario, group, &places, committed(admin, group)).await
}

/// The partitions to move, each of which has a leader.
async fn places(admin: &Admin, arguments: &Arguments, group: &str) -> Result<Partitions, Ended> {
    let mut places = Partitions::new();
    if arguments.all_topics {
        places.extend(admin.describe(Offsets::of(group)).await?.into_keys());
    } else if arguments.topic.is_empty() {
        if arguments.options.target.from_file.is_none() {
            let text = "One of the reset scopes should be defined: --all-topics, --topic.";
            return Err(Ended::Usage(text.to_owned()));
        }
    } else {
        places = of_topics(admin, &arguments.topic).await?;
    }
    plan::check(admin, &places).await?;
    Ok(places)
}

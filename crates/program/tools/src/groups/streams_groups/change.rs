//! Changes to streams groups without members: their offsets are moved or deleted, or they are deleted with their internal topics.

use super::Arguments;
use crate::connection::Trouble;
use crate::groups::deletion::{self, Report};
use crate::groups::ended::{Ended, print_error, usage};
use crate::groups::reset::{self, Plan, plan};
use crate::output;
use ottla_client::admin::{Group, StreamsGroup, StreamsGroupDescription};
use ottla_client::{Admin, Offsets, Partitions, Topic, Wait, pipelined};
use ottla_host::CollectTree;
use ottla_wire::ErrorCode;
use std::collections::{BTreeMap, BTreeSet};

/// The new offsets of a group.
struct GroupPlan<'a> {
    name: &'a str,
    /// None if no streams group has the name.
    group: Option<StreamsGroupDescription>,
    plan: Plan,
}

/// Deletes groups, and prints what has become of each.
pub(super) fn delete(admin: &Admin, arguments: &Arguments, groups: &[String]) -> Result<(), Ended> {
    let mut report = Report::default();
    let mut topics = Vec::new();
    let names: BTreeSet<&String> = groups.iter().collect_tree();
    for (name, result) in names.iter().zip(pipelined(names.iter().map(|name| delete_group(admin, name))).wait()) {
        let result = result.map(|group| topics.extend(topics_to_delete(arguments, &group)));
        report.add(name, result.map_err(|(Ended::Failed(why) | Ended::Usage(why))| why));
    }
    report.print("streams", ".");
    if !topics.is_empty() {
        delete_topics(admin, &topics)?;
        let deleted = report.deleted();
        output::line(format_args!(
            "Deletion of associated internal topics of the streams groups ({deleted}) was successful."
        ));
    }
    Ok(())
}

/// Deletes a group and returns what it was. The request would delete a group of any kind, so the kind is checked first.
async fn delete_group(admin: &Admin, name: &str) -> Result<StreamsGroupDescription, Ended> {
    let Some(group) = described(admin, name).await? else {
        let text =
            format!("java.lang.IllegalArgumentException: Group '{name}' does not exist or is not a streams group.");
        return Err(Ended::Failed(text));
    };
    admin.delete(Group::named(name)).await?;
    Ok(group)
}

/// Plans the new offsets of each group, commits them with --execute, and prints them.
pub(super) fn reset(admin: &Admin, arguments: &Arguments, groups: &[String]) -> Result<(), Ended> {
    let planned = pipelined(groups.iter().map(|name| plan_group(admin, arguments, name, groups.len() == 1))).wait();
    // The groups behind the first one without a plan stay as they are.
    let due = Vec::from_iter(planned.iter().map_while(|planned| planned.as_ref().ok()).flatten());
    let commits =
        due.iter().map(
            async |GroupPlan { name, plan, .. }| {
                if arguments.options.execute { reset::commit(admin, name, plan).await } else { Ok(()) }
            },
        );
    let commits = pipelined(commits).wait();
    let moved =
        due.iter().zip(&commits).filter_map(|(planned, commit)| planned.group.as_ref().filter(|_| commit.is_ok()));
    delete_topics(admin, &Vec::from_iter(moved.flat_map(|group| topics_to_delete(arguments, group))))?;
    commits.into_iter().collect::<Result<(), Ended>>()?;
    let mut plans = BTreeMap::new();
    for planned in planned {
        plans.extend(planned?.map(|GroupPlan { name, plan, .. }| (name.to_owned(), plan)));
    }
    arguments.options.print_plans(&plans);
    Ok(())
}

/// Returns None for a group with members.
async fn plan_group<'a>(
    admin: &Admin,
    arguments: &Arguments,
    name: &'a str,
    is_only_group: bool,
) -> Result<Option<GroupPlan<'a>>, Ended> {
    let group = described(admin, name).await?;
    if group.as_ref().is_some_and(|group| !reset::is_inactive(name, &group.state)) {
        return Ok(None);
    }
    let places = places_to_reset(admin, arguments, name).await?;
    let scenario = arguments.options.target.required(&arguments.shift, is_only_group)?;
    let plan = plan::plan(admin, scenario, name, &places, reset::committed(admin, name)).await?;
    Ok(Some(GroupPlan { name, group, plan }))
}

async fn places_to_reset(admin: &Admin, arguments: &Arguments, name: &str) -> Result<Partitions, Ended> {
    if arguments.all_input_topics {
        return inputs(admin, name).await;
    }
    if arguments.input_topic.is_empty() && arguments.options.target.from_file.is_none() {
        return usage("One of the reset scopes should be defined: --all-input-topics, --input-topic.");
    }
    let places = reset::of_topics(admin, &arguments.input_topic).await?;
    plan::check(admin, &places).await?;
    let committed = reset::committed(admin, name).await?;
    if places.iter().all(|place| committed.contains_key(place)) {
        return Ok(places);
    }
    Err(Ended::Failed(format!("One or more topics are not part of the group '{name}'.")))
}

/// Deletes the offsets of input topics, and prints what has become of each partition.
pub(super) fn delete_offsets(admin: &Admin, arguments: &Arguments, name: &str) -> Result<(), Ended> {
    let topics = match arguments.all_input_topics {
        true => {
            inputs(admin, name).wait()?.iter().map(|place| format!("{}:{}", place.topic, place.partition)).collect()
        }
        false => arguments.input_topic.clone(),
    };
    deletion::offsets_of(admin, name, &topics)
}

/// Returns the partitions of the user's topics in which the group has offsets.
async fn inputs(admin: &Admin, name: &str) -> Result<Partitions, Ended> {
    let group = admin.describe(StreamsGroup::named(name)).await?;
    let offsets = admin.describe(Offsets::of(name)).await?;
    Ok(offsets.into_keys().filter(|place| group.is_input(&place.topic)).collect_tree())
}

/// Returns the group, unless it does not exist or is of another kind.
async fn described(admin: &Admin, name: &str) -> Result<Option<StreamsGroupDescription>, Ended> {
    match admin.describe(StreamsGroup::named(name)).await {
        Err(error) if error.code() == Some(ErrorCode::GROUP_ID_NOT_FOUND) => Ok(None),
        described => Ok(Some(described?)),
    }
}

/// Returns the internal topics that the options ask to delete. An input that is also a changelog is never among them.
fn topics_to_delete(arguments: &Arguments, group: &StreamsGroupDescription) -> Vec<String> {
    let internal = group.internal_topics();
    for topic in arguments.delete_internal_topic.iter().filter(|topic| !internal.contains(topic)) {
        print_error(&format!(
            "The topic '{topic}' is not an internal topic of the group '{}', and is kept.",
            group.name
        ));
    }
    let is_chosen =
        |topic: &&String| arguments.delete_all_internal_topics || arguments.delete_internal_topic.contains(topic);
    internal.into_iter().filter(is_chosen).cloned().collect()
}

fn delete_topics(admin: &Admin, topics: &[String]) -> Result<(), Ended> {
    let mut outcome = Ok(());
    for (topic, deleted) in topics.iter().zip(pipelined(topics.iter().map(|it| admin.delete(Topic::named(it)))).wait())
    {
        match deleted {
            Err(error) if error.code() != Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION) => {
                let why = format!("the internal topic {topic}, which is not deleted: {}", Trouble::from(error));
                outcome = outcome.and(Err(Ended::Failed(why)));
            }
            Ok(()) => output::note(format_args!("Deleted topic {topic}.")),
            Err(_) => {}
        }
    }
    outcome
}

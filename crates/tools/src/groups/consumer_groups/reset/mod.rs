//! Offsets of groups without members moved: planned, shown, and with --execute committed.

pub(crate) mod plan;
pub(crate) mod sheet;
mod target;

pub(crate) use target::Target;

use super::rows::{WIDE, line, width};
use super::{Arguments, Ended, chosen, describe_group, print_error};
use crate::connection::Trouble;
use crate::output;
use ottla_client::admin::GroupDescription;
use ottla_client::{Admin, At, Offsets, Partitions, RequestError, Topic, TopicPartition, Wait};
use ottla_wire::error::ErrorCode;
use std::collections::{BTreeMap, BTreeSet};

/// The new offsets of a group.
pub(crate) type Plan = BTreeMap<TopicPartition, i64>;

/// Plans the new offsets of each group, commits them with --execute, and prints them.
pub(super) fn reset(admin: &Admin, arguments: &Arguments) -> Result<(), Ended> {
    let chosen: BTreeSet<String> = chosen(admin, arguments)?.into_iter().collect();
    let mut plans = BTreeMap::new();
    for group in chosen {
        let described = describe_group(admin, &group);
        let plan = if may_reset(&group, described)? { reset_group(admin, arguments, &group)? } else { Plan::new() };
        plans.insert(group, plan);
    }
    if arguments.export {
        output::line(sheet::write(&plans, arguments.group.len() == 1));
    } else {
        print_table(&plans);
    }
    Ok(())
}

/// Whether no member would be surprised; a group that does not exist yet has none.
fn may_reset(group: &str, described: Result<GroupDescription, Trouble>) -> Result<bool, Ended> {
    let state = match described {
        Ok(description) => description.state,
        Err(Trouble::Refused { error: ErrorCode::GROUP_ID_NOT_FOUND, .. }) => return Ok(true),
        Err(Trouble::Broken(failure)) => return Err(failure.into()),
        Err(refused) => return Err(Ended::Failed(format!("java.util.concurrent.ExecutionException: {refused}"))),
    };
    if state == "Empty" || state == "Dead" {
        return Ok(true);
    }
    let why = format!("but the current state is {state}.");
    print_error(&format!("Assignments can only be reset if the group '{group}' is inactive, {why}"));
    Ok(false)
}

fn reset_group(admin: &Admin, arguments: &Arguments, group: &str) -> Result<Plan, Ended> {
    let places = places(admin, arguments, group)?;
    let scenario = arguments.target.scenario(arguments.group.len() == 1)?;
    let plan = plan::plan(admin, scenario, group, &places, || committed(admin, group))?;
    if arguments.execute {
        commit(admin, group, &plan)?;
    }
    Ok(plan)
}

/// Returns the offsets that a group has committed.
pub(crate) fn committed(admin: &Admin, group: &str) -> Result<Plan, Ended> {
    let offsets = admin.describe(Offsets::of(group)).wait()?;
    Ok(offsets.into_iter().map(|(place, committed)| (place, committed.offset)).collect())
}

/// Commits new offsets of a group.
pub(crate) fn commit(admin: &Admin, group: &str, plan: &Plan) -> Result<(), Ended> {
    let moved = plan
        .iter()
        .fold(Offsets::of(group), |offsets, (place, offset)| offsets.partition(place.clone(), At::Offset(*offset)));
    admin.alter(moved).wait().map_err(|error| Ended::Failed(Trouble::from(error).text()))?;
    Ok(())
}

/// The partitions to move, each of which has a leader.
fn places(admin: &Admin, arguments: &Arguments, group: &str) -> Result<Partitions, Ended> {
    let mut places = Partitions::new();
    if arguments.all_topics {
        places.extend(admin.describe(Offsets::of(group)).wait()?.into_keys());
    } else if arguments.topic.is_empty() {
        if arguments.target.from_file.is_none() {
            let text = "One of the reset scopes should be defined: --all-topics, --topic.";
            return Err(Ended::Usage(text.to_owned()));
        }
    } else {
        places = of_topics(admin, &arguments.topic)?;
    }
    plan::check(admin, &places)?;
    Ok(places)
}

/// Returns the partitions that values of --topic name: `orders`, or `orders:0,1`.
pub(crate) fn of_topics(admin: &Admin, topics: &[String]) -> Result<Partitions, Ended> {
    let mut places = Partitions::new();
    for topic in topics {
        match topic.contains(':') {
            true => places.extend(named(topic)?),
            false => places.extend(whole(admin, topic).map_err(|error| Ended::Failed(Trouble::from(error).text()))?),
        }
    }
    Ok(places)
}

/// The partitions in `orders:0,1`.
pub(crate) fn named(text: &str) -> Result<Vec<TopicPartition>, Ended> {
    let mut parts = text.split(':');
    let (Some(topic), Some(partitions), None) = (parts.next(), parts.next(), parts.next()) else {
        return Err(Ended::Usage(format!("Invalid topic arg '{text}', expected topic name and partitions")));
    };
    let partition = |number: &str| match number.parse() {
        Ok(partition) => Ok(TopicPartition::new(topic, partition)),
        Err(_) => Err(Ended::Usage(format!("Invalid partition '{number}' specified in topic arg '{text}''"))),
    };
    partitions.split(',').map(partition).collect()
}

/// All partitions of a topic.
fn whole(admin: &Admin, name: &str) -> Result<Vec<TopicPartition>, RequestError> {
    let topic = admin.describe(Topic::named(name)).wait()?;
    Ok(topic.partitions.iter().map(|partition| TopicPartition::new(name, partition.partition)).collect())
}

/// Prints the new offsets of each group.
pub(crate) fn print_table(plans: &BTreeMap<String, Plan>) {
    let groups = width(WIDE, plans.keys().map(String::as_str));
    let topics = width(WIDE, plans.values().flat_map(BTreeMap::keys).map(|place| place.topic.as_str()));
    let widths = [groups, topics, 10];
    if !plans.is_empty() {
        output::text(format_args!("\n{}", line(&widths, &["GROUP", "TOPIC", "PARTITION", "NEW-OFFSET"])));
    }
    for (group, plan) in plans {
        for (place, offset) in plan {
            let cells = [group.as_str(), &place.topic, &place.partition.to_string(), &offset.to_string()];
            output::text(format_args!("\n{}", line(&widths, &cells)));
        }
    }
    output::line("");
}

#[cfg(test)]
mod tests {
    use super::{Ended, named};

    #[test]
    fn partitions_follow_the_topic_after_a_colon() {
        let places = named("orders:0,12").ok().unwrap();
        assert_eq!(places.iter().map(ToString::to_string).collect::<Vec<_>>(), ["orders-0", "orders-12"]);
        let Err(Ended::Usage(text)) = named("orders:a") else { panic!("a letter is no partition") };
        assert_eq!(text, "Invalid partition 'a' specified in topic arg 'orders:a''");
        assert!(named("orders:0:1").is_err());
    }
}

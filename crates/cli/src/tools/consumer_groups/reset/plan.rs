//! Where offsets move to, by the option that says so.

use super::super::{Ended, print_error};
use super::{Plan, into_log, sheet};
use crate::connection::Trouble;
use crate::output;
use crate::text;
use crate::when;
use ottla_client::admin::LogOffsets;
use ottla_client::{Admin, At, Partitions, RequestError, Topic, TopicPartition, Wait};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// The option that says where offsets move to.
#[derive(Clone, Copy, Debug)]
pub(in crate::tools) enum Scenario<'a> {
    Offset(i64),
    Earliest,
    Latest,
    Shift(i64),
    Datetime(&'a str),
    Duration(&'a str),
    /// Lines without a group are accepted if the tool was given only one.
    File {
        path: &'a str,
        is_only_group: bool,
    },
    Current,
}

/// Returns the new offset of each of `places`. `committed` reads the offsets that the group has now.
pub(in crate::tools) fn plan(
    admin: &Admin,
    scenario: Scenario<'_>,
    group: &str,
    places: &Partitions,
    committed: impl FnOnce() -> Result<Plan, Ended>,
) -> Result<Plan, Ended> {
    match scenario {
        Scenario::Offset(offset) => within(admin, places.iter().map(|place| (place.clone(), offset)).collect()),
        Scenario::Earliest => at(admin, places, At::Earliest),
        Scenario::Latest => at(admin, places, At::Latest),
        Scenario::Shift(by) => shifted(admin, &committed()?, places, by),
        Scenario::Datetime(text) => at_time(admin, places, when::datetime(text).map_err(Ended::Failed)?),
        Scenario::Duration(text) => {
            let ago = when::duration(text).map_err(Ended::Failed)?;
            at_time(admin, places, when::now_ms().saturating_sub(ago))
        }
        Scenario::File { path, is_only_group } => from_file(admin, group, path, is_only_group.then_some(group)),
        Scenario::Current => current(admin, &committed()?, places),
    }
}

/// Refuses partitions that do not exist or have no leader.
pub(in crate::tools) fn check(admin: &Admin, places: &Partitions) -> Result<(), Ended> {
    let topics: BTreeSet<&str> = places.iter().map(|place| place.topic.as_str()).collect();
    let mut has_leader = BTreeMap::new();
    for name in topics {
        let topic = admin.describe(Topic::named(name)).wait().map_err(wrapped)?;
        let partitions = topic.partitions.iter();
        has_leader.extend(partitions.map(|found| (TopicPartition::new(name, found.partition), found.leader.is_some())));
    }
    let without = |wanted: Option<bool>| {
        let found = places.iter().filter(|place| has_leader.get(place).copied() == wanted);
        found.map(ToString::to_string).collect::<Vec<_>>().join(",")
    };
    let (strange, orphans) = (without(None), without(Some(false)));
    if !strange.is_empty() {
        return Err(Ended::Failed(format!("The partitions \"{strange}\" do not exist")));
    }
    if !orphans.is_empty() {
        return Err(Ended::Failed(format!("The partitions \"{orphans}\" have no leader")));
    }
    Ok(())
}

/// Kafka's tool wraps what happens here once more.
fn wrapped(error: RequestError) -> Ended {
    match Trouble::from(error) {
        Trouble::Broken(failure) => failure.into(),
        refused => Ended::Failed(format!("java.util.concurrent.ExecutionException: {refused}")),
    }
}

/// The offset of each partition at a place, None if no record is that late.
fn found(admin: &Admin, places: &Partitions, at: At) -> Result<BTreeMap<TopicPartition, Option<i64>>, Ended> {
    check(admin, places)?;
    let mut found = BTreeMap::new();
    for (place, offset) in admin.describe(LogOffsets::of(places.iter().cloned(), at)).wait()? {
        found.insert(place, offset.map_err(wrapped)?.map(|found| found.offset));
    }
    Ok(found)
}

/// The first or the last offset of each partition.
fn at(admin: &Admin, places: &Partitions, at: At) -> Result<Plan, Ended> {
    Ok(found(admin, places, at)?.into_iter().filter_map(|(place, offset)| Some((place, offset?))).collect())
}

/// The first offset at or after a time; the end where no record is that late.
fn at_time(admin: &Admin, places: &Partitions, time: i64) -> Result<Plan, Ended> {
    let (mut plan, mut late) = (Plan::new(), Partitions::new());
    for (place, offset) in found(admin, places, At::Time(time))? {
        match offset {
            Some(offset) => drop(plan.insert(place, offset)),
            None => {
                output::line(format_args!(
                    "\nWarn: Partition {} from topic {} is empty. Falling back to latest known offset.",
                    place.partition, place.topic
                ));
                late.insert(place);
            }
        }
    }
    plan.extend(at(admin, &late, At::Latest)?);
    Ok(plan)
}

fn shifted(admin: &Admin, committed: &Plan, places: &Partitions, by: i64) -> Result<Plan, Ended> {
    let mut wanted = Plan::new();
    for place in places {
        let Some(committed) = committed.get(place) else {
            return Err(Ended::Usage(format!(
                "Cannot shift offset for partition {place} since there is no current committed offset"
            )));
        };
        wanted.insert(place.clone(), committed.saturating_add(by));
    }
    within(admin, wanted)
}

fn current(admin: &Admin, committed: &Plan, places: &Partitions) -> Result<Plan, Ended> {
    let (known, unknown): (Partitions, Partitions) =
        places.iter().cloned().partition(|place| committed.contains_key(place));
    let mut plan = at(admin, &unknown, At::Latest)?;
    plan.extend(known.into_iter().map(|place| {
        let offset = committed[&place];
        (place, offset)
    }));
    Ok(plan)
}

fn from_file(admin: &Admin, group: &str, file: &str, only: Option<&str>) -> Result<Plan, Ended> {
    let text = text::read(Path::new(file)).map_err(|failure| Ended::Failed(failure.to_string()))?;
    let mut plans = sheet::read(&text, only).map_err(Ended::Failed)?;
    match plans.remove(group) {
        Some(wanted) => within(admin, wanted),
        None => {
            print_error(&format!("No reset plan for group {group} found."));
            Ok(Plan::new())
        }
    }
}

/// The offsets wanted, moved into what the logs hold.
fn within(admin: &Admin, wanted: Plan) -> Result<Plan, Ended> {
    let places: Partitions = wanted.keys().cloned().collect();
    let (starts, ends) = (at(admin, &places, At::Earliest)?, at(admin, &places, At::Latest)?);
    let mut plan = Plan::new();
    for (place, offset) in wanted {
        let (start, end) = (starts.get(&place).copied().unwrap_or(offset), ends.get(&place).copied().unwrap_or(offset));
        let (moved, side) = into_log(offset, start, end);
        if let Some(side) = side {
            output::note(format_args!(
                "WARN New offset ({offset}) is {side} offset for topic partition {place}. Value will be set to {moved}."
            ));
        }
        plan.insert(place, moved);
    }
    Ok(plan)
}

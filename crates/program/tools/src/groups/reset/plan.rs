//! Where offsets move to, by the option that says so.

use super::{Plan, sheet};
use crate::groups::ended::{Ended, print_error};
use crate::output;
use crate::text;
use crate::when;
use ottla_client::admin::{Correction, Positions};
use ottla_client::{Admin, At, Partitions, Topic, TopicPartition};
use ottla_host::CollectTree;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// The option that says where offsets move to.
#[derive(Clone, Copy, Debug)]
pub(in crate::groups) enum Scenario<'a> {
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
pub(in crate::groups) async fn plan(
    admin: &Admin,
    scenario: Scenario<'_>,
    group: &str,
    places: &Partitions,
    committed: impl Future<Output = Result<Plan, Ended>>,
) -> Result<Plan, Ended> {
    match scenario {
        Scenario::Offset(offset) => at(admin, places, At::Offset(offset)).await,
        Scenario::Earliest => at(admin, places, At::Earliest).await,
        Scenario::Latest => at(admin, places, At::Latest).await,
        Scenario::Shift(by) => shifted(admin, &committed.await?, places, by).await,
        Scenario::Datetime(text) => at(admin, places, At::Time(when::datetime(text).map_err(Ended::Failed)?)).await,
        Scenario::Duration(text) => {
            let ago = when::duration(text).map_err(Ended::Failed)?;
            at(admin, places, At::Time(when::now_ms().saturating_sub(ago))).await
        }
        Scenario::File { path, is_only_group } => from_file(admin, group, path, is_only_group.then_some(group)).await,
        Scenario::Current => current(admin, &committed.await?, places).await,
    }
}

/// Refuses partitions that do not exist or have no leader.
pub(in crate::groups) async fn check(admin: &Admin, places: &Partitions) -> Result<(), Ended> {
    if places.is_empty() {
        return Ok(());
    }
    let topics: BTreeSet<&str> = places.iter().map(|place| place.topic.as_str()).collect_tree();
    let mut has_leader = BTreeMap::new();
    let described =
        admin.describe(Vec::from_iter(topics.iter().copied().map(Topic::named))).await.map_err(Ended::wrapped)?;
    for (name, topic) in topics.into_iter().zip(described) {
        let topic = topic.map_err(Ended::wrapped)?;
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

/// The offset of each partition at a place.
async fn at(admin: &Admin, places: &Partitions, at: At) -> Result<Plan, Ended> {
    check(admin, places).await?;
    planned(admin, Positions::of(places.iter().map(|place| (place.clone(), at)))).await
}

async fn shifted(admin: &Admin, committed: &Plan, places: &Partitions, by: i64) -> Result<Plan, Ended> {
    let mut wanted = Plan::new();
    for place in places {
        let Some(committed) = committed.get(place) else {
            return Err(Ended::Usage(format!(
                "Cannot shift offset for partition {place} since there is no current committed offset"
            )));
        };
        wanted.insert(place.clone(), committed.saturating_add(by));
    }
    within(admin, wanted).await
}

async fn current(admin: &Admin, committed: &Plan, places: &Partitions) -> Result<Plan, Ended> {
    let (known, unknown): (Partitions, Partitions) =
        places.iter().cloned().partition(|place| committed.contains_key(place));
    let mut plan = at(admin, &unknown, At::Latest).await?;
    plan.extend(known.into_iter().map(|place| {
        let offset = committed[&place];
        (place, offset)
    }));
    Ok(plan)
}

async fn from_file(admin: &Admin, group: &str, file: &str, only: Option<&str>) -> Result<Plan, Ended> {
    let text = text::read(Path::new(file)).map_err(|failure| Ended::Failed(failure.to_string()))?;
    let mut plans = sheet::read(&text, only).map_err(Ended::Failed)?;
    match plans.remove(group) {
        Some(wanted) => within(admin, wanted).await,
        None => {
            print_error(&format!("No reset plan for group {group} found."));
            Ok(Plan::new())
        }
    }
}

/// The offsets wanted, moved into what the logs hold.
async fn within(admin: &Admin, wanted: Plan) -> Result<Plan, Ended> {
    check(admin, &wanted.keys().cloned().collect_tree()).await?;
    planned(admin, Positions::of(wanted.into_iter().map(|(place, offset)| (place, At::Offset(offset))))).await
}

/// Finds the offsets, and warns of each partition that does not have the wanted place.
async fn planned(admin: &Admin, wanted: Positions) -> Result<Plan, Ended> {
    let mut plan = Plan::new();
    for (place, planned) in admin.describe(wanted).await.map_err(Ended::wrapped)? {
        let moved = |offset: i64, side: &str| {
            output::note(format_args!(
                "WARN New offset ({offset}) is {side} offset for topic partition {place}. Value will be set to {}.",
                planned.offset
            ));
        };
        match planned.correction {
            Some(Correction::BehindEnd(offset)) => moved(offset, "higher than latest"),
            Some(Correction::BeforeStart(offset)) => moved(offset, "lower than earliest"),
            Some(Correction::NoRecordThatLate) => output::line(format_args!(
                "\nWarn: Partition {} from topic {} is empty. Falling back to latest known offset.",
                place.partition, place.topic
            )),
            None => {}
        }
        plan.insert(place, planned.offset);
    }
    Ok(plan)
}

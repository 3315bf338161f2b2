//! Copies the offsets of groups, and the start offsets of share groups.

use super::journal::Journal;
use super::round::{Findings, Round, trouble_here};
use crate::inventory::{Group, Part};
use crate::plan::offsets::{self, Ours, Settled};
use crate::plan::points::{Point, Points, Progress, Released};
use crate::query::{self, GroupOffsets};
use crate::status::{Positions, Trouble};
use ottla_client::admin::{At, ByPartition, LogOffsets, ShareOffsets};
use ottla_client::{Admin, Offsets, RequestError, TopicPartition, pipelined};
use ottla_host::CollectTree;
use ottla_metadata::mirror::{MEMBER_ID, State};
use ottla_wire::ErrorCode;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The pauses in which a round waits for the records of its own point. After them, a later round commits its offsets.
const PAUSES_MS: [u64; 4] = [0, 50, 250, 700];
/// The kind of the journal's entries, which are named after their groups.
const KIND: &str = "group";
/// The errors by which a coordinator refuses offsets from outside while the group has members.
const HAS_MEMBERS: [ErrorCode; 4] = [
    ErrorCode::UNKNOWN_MEMBER_ID,
    ErrorCode::NON_EMPTY_GROUP,
    ErrorCode::ILLEGAL_GENERATION,
    ErrorCode::REBALANCE_IN_PROGRESS,
];

/// What earlier rounds have settled for a group, by topic and partition.
type Memory = BTreeMap<String, BTreeMap<i32, Settled>>;

/// The states of the topics that are copies.
type States = BTreeMap<String, State>;

/// What a round knows of this cluster.
struct Here {
    high_watermarks: ByPartition<i64>,
    groups: BTreeMap<String, query::Group>,
}

/// The offsets of one group that are to be settled.
struct Plan {
    due: Group,
    memory: Memory,
    is_ahead: bool,
}

/// Copies the offsets in mirror topics. A failure is an obstacle, and the round goes on.
pub(super) async fn copy(round: &mut Round<'_>, findings: &mut Findings) {
    if let Err(trouble) = try_copy(round, findings).await {
        let cause = format!("The offsets of groups are not copied. {}", trouble.cause);
        findings.obstacles.push(Trouble::new(cause, trouble.remedy).of_mirror());
    }
}

async fn try_copy(round: &mut Round<'_>, findings: &mut Findings) -> Result<(), Trouble> {
    let states: States = round.copies().into_iter().map(|copy| (copy.name, copy.settings.state)).collect_tree();
    if states.is_empty() {
        *round.points = Points::default();
        round.journal.positions = Positions::default();
        return Ok(());
    }
    let before = round.journal.positions.clone();
    let groups = in_copies(round.source.groups.clone(), &states);
    findings.groups = groups.len();
    let ends = round.source.partitions().map(|(place, partition)| (place, partition.end)).collect_tree();
    round.points.push(Point { groups: groups.clone(), ends });
    let released = release(round, &states).await.map_err(|error| trouble_here(&error))?;
    let here = look_here(round, &states).await.map_err(|error| trouble_here(&error))?;
    if let Some(released) = released {
        commit(round, released, &here, &states, findings).await?;
    }
    remove_deleted(round, &here, &states).await;
    note_groups(round, &groups, &here, findings);
    // A source often fails in part before it fails as a whole. What was known of a group then still holds.
    let is_unseen = |name: &String| !round.source.has_seen_of(Part::Offsets, name);
    round.journal.positions.ahead.extend(before.ahead.into_iter().filter(is_unseen));
    round.journal.positions.unplaced.extend(before.unplaced.into_iter().filter(is_unseen));
    Ok(())
}

/// Notes the groups that lack an offset here, and the share groups that would repeat records.
fn note_groups(round: &mut Round<'_>, groups: &BTreeMap<String, Group>, here: &Here, findings: &mut Findings) {
    let copied = copied(round.journal);
    let is_placed = |name: &str, place| {
        copied.get(name).is_some_and(|all| all.contains_key(place)) || matches!(here.offset(name, place), Ours::At(_))
    };
    let unplaced = groups.iter().filter(|(name, group)| !group.offsets.keys().all(|place| is_placed(name, place)));
    round.journal.positions.unplaced = unplaced.map(|(name, _)| name.clone()).collect_tree();
    let unfinished = groups.iter().filter(|(_, group)| group.is_share() && is_behind(group, here));
    let again = "These share groups get every record from their start offset again, also acknowledged ones, unless \
                 `ottla share-groups --reset-offsets` moves it on";
    findings.note_names(again, &unfinished.map(|(name, _)| name.clone()).collect_tree());
}

fn in_copies(mut groups: BTreeMap<String, Group>, states: &States) -> BTreeMap<String, Group> {
    groups.values_mut().for_each(|group| group.offsets.retain(|place, _| states.contains_key(&place.topic)));
    groups.retain(|_, group| !group.offsets.is_empty());
    groups
}

fn places(round: &Round<'_>, states: &States) -> Vec<TopicPartition> {
    round.source.partitions().map(|(place, _)| place).filter(|place| states.contains_key(&place.topic)).collect()
}

/// Returns the newest point whose records are here. A switch does not wait for the topics that stay on the source.
async fn release(round: &mut Round<'_>, states: &States) -> Result<Option<Released>, RequestError> {
    let awaited =
        if states.values().any(|state| *state == State::Draining) { State::Draining } else { State::Mirroring };
    let mut released = None;
    for pause in PAUSES_MS {
        round.site.sleep(Duration::from_millis(pause)).await;
        let mut ours = BTreeMap::new();
        for (place, stable) in
            query::offsets(&round.here, LogOffsets::of(places(round, states), At::Latest).committed()).await?
        {
            let is_awaited = states.get(&place.topic) == Some(&awaited);
            ours.insert(place, Progress { stable: stable.ok(), is_awaited });
        }
        released = round.points.release(round.site.host.clock.monotonic(), &ours).or(released);
        if round.points.is_empty() {
            break;
        }
    }
    Ok(released)
}

async fn commit(
    round: &mut Round<'_>,
    released: Released,
    here: &Here,
    states: &States,
    findings: &mut Findings,
) -> Result<(), Trouble> {
    let mut memories: BTreeMap<String, Memory> = round.journal.all(KIND);
    let mut plans = BTreeMap::new();
    for (name, group) in in_copies(released.groups, states) {
        let plan = plan(&name, &group, here, memories.remove(&name).unwrap_or_default(), findings);
        plans.insert(name, plan);
    }
    let names = |is_meant: fn(&Plan) -> bool| {
        plans.iter().filter(move |(_, plan)| is_meant(plan)).map(|(name, _)| name.clone())
    };
    round.journal.positions.ahead = names(|plan| plan.is_ahead).collect_tree();
    round.journal.expose(names(|plan| !plan.due.offsets.is_empty()).collect(), released.stuck).await?;
    let mut busy = BTreeSet::new();
    let due = plans.iter().map(|(name, plan)| Box::pin(crate::copy::offsets(&round.here, name, &plan.due, MEMBER_ID)));
    let results = pipelined(due).await;
    for ((name, plan), result) in plans.into_iter().zip(results) {
        let drains = plan.due.offsets.keys().any(|place| states.get(&place.topic) == Some(&State::Draining));
        match result {
            Ok(()) => round.journal.remember(KIND, &name, &plan.memory),
            Err(error) if is_busy(&error) && !drains => drop(busy.insert(name)),
            Err(error) => findings.obstacles.push(uncommitted(&name, &error).of_mirror()),
        }
    }
    findings.note_names("These groups have members here, so their offsets are not copied before a switch", &busy);
    Ok(())
}

/// Removes the copied offsets that the source has deleted. After a failure the next round tries again, and the comparison
/// names the group meanwhile.
async fn remove_deleted(round: &mut Round<'_>, here: &Here, states: &States) {
    let mut memories: BTreeMap<String, Memory> = round.journal.all(KIND);
    let mut deleted = copied(round.journal);
    deleted.retain(|name, gone| {
        let theirs = round.source.groups.get(name);
        gone.retain(|place, _| {
            states.contains_key(&place.topic) && theirs.is_none_or(|it| !it.offsets.contains_key(place))
        });
        !gone.is_empty() && round.rules.groups.admits(name) && round.source.has_seen_of(Part::Offsets, name)
    });
    let removals = pipelined(deleted.iter().map(|(name, gone)| Box::pin(remove(round, here, name, gone)))).await;
    for ((name, gone), removal) in deleted.into_iter().zip(removals) {
        if !matches!(removal, Ok(true)) {
            continue;
        }
        let mut memory = memories.remove(&name).unwrap_or_default();
        memory.retain(|topic, partitions| {
            partitions.retain(|number, _| !gone.contains_key(&TopicPartition::new(topic, *number)));
            !partitions.is_empty()
        });
        if memory.is_empty() {
            round.journal.forget(KIND, &name);
        } else {
            round.journal.remember(KIND, &name, &memory);
        }
    }
}

/// Deletes those offsets of `gone` that have not moved here. Returns false if the source still has one of them.
async fn remove(
    round: &Round<'_>,
    here: &Here,
    name: &str,
    gone: &BTreeMap<TopicPartition, i64>,
) -> Result<bool, RequestError> {
    let Some(group) = here.groups.get(name) else { return Ok(true) };
    // A list leaves out the groups of a coordinator that is away, and those that the login may not see. This request fails then.
    let theirs = offsets_at(&round.there, group).await?;
    // A share group loses the offsets of a whole topic at once.
    let is_hit = |place: &TopicPartition| {
        gone.contains_key(place) || (group.is_share() && gone.keys().any(|it| it.topic == place.topic))
    };
    if theirs.keys().any(is_hit) {
        return Ok(false);
    }
    let ours = group.offsets.clone()?.into_iter().filter(|(place, own)| gone.get(place) == Some(&own.offset));
    let unmoved: Vec<TopicPartition> = ours.map(|(place, _)| place).collect();
    if unmoved.is_empty() {
        return Ok(true);
    }
    if group.is_share() {
        let starts =
            unmoved.into_iter().fold(ShareOffsets::of(name), |starts, place| starts.partition(place, At::Latest));
        return Ok(round.here.delete(starts).await?.values().all(Result::is_ok));
    }
    Ok(round.here.delete(Offsets::of(name).partitions(unmoved)).await?.values().all(Result::is_ok))
}

async fn offsets_at(admin: &Admin, group: &query::Group) -> Result<GroupOffsets, RequestError> {
    if group.is_share() {
        return query::share_offsets(admin, &group.name).await;
    }
    query::or_none(admin.describe(Offsets::of(&group.name)).await)
}

fn is_behind(group: &Group, here: &Here) -> bool {
    let mut offsets = group.offsets.iter();
    offsets.any(|(place, start)| matches!(here.high_watermarks.get(place), Some(Ok(end)) if start.offset < *end))
}

fn is_busy(error: &RequestError) -> bool {
    error.code().is_some_and(|code| HAS_MEMBERS.contains(&code))
}

fn uncommitted(group: &str, error: &RequestError) -> Trouble {
    if is_busy(error) {
        let cause = format!("The offsets of group {group} are not copied, because it has members here.");
        return Trouble::new(cause, "Stop them until the switch has ended.");
    }
    let cause = format!("The offsets of group {group} cannot be committed here: {error}.");
    Trouble::new(cause, "Remove that cause, or add the group to the mirror's groups.exclude.")
}

/// Reads our high watermarks and offsets. The watermarks are read after the source's offsets, so that they limit none
/// of those once the copy is whole.
async fn look_here(round: &Round<'_>, states: &States) -> Result<Here, RequestError> {
    let high_watermarks = query::offsets(&round.here, LogOffsets::of(places(round, states), At::Latest)).await?;
    let groups = query::groups(&round.here, &round.rules.groups).await?;
    Ok(Here { high_watermarks, groups: groups.into_iter().map(|group| (group.name.clone(), group)).collect_tree() })
}

impl Here {
    fn offset(&self, group: &str, place: &TopicPartition) -> Ours<'_> {
        match self.groups.get(group).map(|group| &group.offsets) {
            Some(Ok(offsets)) => offsets.get(place).map_or(Ours::Absent, Ours::At),
            Some(Err(_)) => Ours::Unknown,
            None => Ours::Absent,
        }
    }
}

fn plan(name: &str, group: &Group, here: &Here, memory: Memory, findings: &mut Findings) -> Plan {
    let mut plan = Plan { due: Group { kind: group.kind.clone(), ..Group::default() }, memory, is_ahead: false };
    for (place, source) in &group.offsets {
        let high_watermark = match here.high_watermarks.get(place) {
            Some(Ok(offset)) => *offset,
            Some(Err(error)) => {
                let cause = format!("The offsets of groups in {place} are not copied: {error}.");
                findings.obstacles.push(Trouble::new(cause, "Check its leader here.").of_topic(&place.topic));
                continue;
            }
            None => continue,
        };
        let wanted = offsets::limited(source, high_watermark);
        let ours = here.offset(name, place);
        let settled = plan.memory.entry(place.topic.clone()).or_default().insert(place.partition, Settled::of(&wanted));
        if offsets::is_due(&wanted, ours, settled.as_ref(), high_watermark) {
            plan.due.offsets.insert(place.clone(), wanted);
        } else if matches!(ours, Ours::At(ours) if ours.offset > source.offset) {
            plan.is_ahead = true;
        }
    }
    plan
}

/// Returns the offsets that earlier rounds have taken from the source, by group.
pub(super) fn copied(journal: &Journal) -> BTreeMap<String, BTreeMap<TopicPartition, i64>> {
    let mut groups: BTreeMap<String, BTreeMap<TopicPartition, i64>> = BTreeMap::new();
    for (group, memory) in journal.all::<Memory>(KIND) {
        let offsets = groups.entry(group).or_default();
        for (topic, partitions) in memory {
            offsets.extend(partitions.into_iter().map(|(number, it)| (TopicPartition::new(&topic, number), it.offset)));
        }
    }
    groups
}

/// Forgets what was settled in topics that begin to be copied again. Their groups then get the source's offsets.
pub(super) fn forget_topics(journal: &mut Journal, topics: &BTreeSet<&str>) {
    if topics.is_empty() {
        return;
    }
    for (group, mut memory) in journal.all::<Memory>(KIND) {
        memory.retain(|topic, _| !topics.contains(topic.as_str()));
        journal.remember(KIND, &group, &memory);
    }
}

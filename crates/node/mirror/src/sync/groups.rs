//! Copies the offsets of groups, and the start offsets of share groups.

use super::journal::Journal;
use super::round::{Findings, Round, trouble_here};
use crate::plan::offsets::{self, Ours, Settled};
use crate::query::{self, Group, GroupOffsets};
use crate::source::trouble_asking;
use crate::status::Trouble;
use ottla_client::admin::{At, ByPartition, LogOffsets, ShareOffsets};
use ottla_client::{Admin, Offsets, RequestError, Route, TopicPartition, by_topic};
use ottla_host::CollectTree;
use ottla_messages::api::ApiKey;
use ottla_messages::offset_commit::{
    self, OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use ottla_metadata::mirror::{MEMBER_ID, State};
use ottla_wire::{ApiVersion, ErrorCode};
use std::collections::{BTreeMap, BTreeSet};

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

/// What a round knows of this cluster.
struct Here {
    high_watermarks: ByPartition<i64>,
    /// The offsets of the groups. It lacks those that cannot be read.
    offsets: BTreeMap<String, GroupOffsets>,
    draining: BTreeSet<String>,
}

/// The offsets of one group that are to be settled.
#[derive(Default)]
struct Plan {
    due: GroupOffsets,
    memory: Memory,
}

/// Copies the offsets in mirror topics. A failure is an obstacle, and the round goes on.
pub(super) async fn copy(round: &mut Round<'_>, findings: &mut Findings) {
    if let Err(trouble) = try_copy(round, findings).await {
        let cause = format!("The offsets of groups are not copied. {}", trouble.cause);
        findings.obstacles.push(Trouble::new(cause, trouble.remedy).of_mirror());
    }
}

async fn try_copy(round: &mut Round<'_>, findings: &mut Findings) -> Result<(), Trouble> {
    let states: BTreeMap<String, State> =
        round.copies().into_iter().map(|copy| (copy.name, copy.settings.state)).collect_tree();
    if states.is_empty() {
        findings.ahead = Some(BTreeSet::new());
        return Ok(());
    }
    let mut groups = query::groups(&round.there, &round.rules.groups).await.map_err(|error| trouble_asking(&error))?;
    let mut memories: BTreeMap<String, Memory> = round.journal.all(KIND);
    for group in &mut groups {
        match &mut group.offsets {
            Ok(offsets) => offsets.retain(|place, _| states.contains_key(&place.topic)),
            Err(error) => {
                findings.obstacles.push(trouble_asking(error).of_mirror());
                memories.remove(&group.name);
            }
        }
    }
    groups.retain(|group| group.offsets.as_ref().is_ok_and(|offsets| !offsets.is_empty()));
    findings.groups = groups.len();
    let here = look_here(&round.here, &groups, &states).await.map_err(|error| trouble_here(&error))?;
    let mut busy = BTreeSet::new();
    findings.ahead = Some(BTreeSet::new());
    for group in &groups {
        let plan = plan(group, &here, memories.remove(&group.name).unwrap_or_default(), findings);
        match commit(&round.here, group, &plan.due).await {
            Ok(()) => round.journal.remember(KIND, &group.name, &plan.memory),
            Err(error) if is_busy(&error) && !plan.due.keys().any(|place| here.draining.contains(&place.topic)) => {
                busy.insert(group.name.clone());
            }
            Err(error) => findings.obstacles.push(uncommitted(&group.name, &error).of_mirror()),
        }
    }
    let unfinished = groups.iter().filter(|group| group.is_share() && is_behind(group, &here));
    let unfinished: BTreeSet<String> = unfinished.map(|group| group.name.clone()).collect_tree();
    let again = "These share groups get every record from their start offset again, also acknowledged ones, unless \
                 `ottla share-groups --reset-offsets` moves it on";
    findings.note_names(again, &unfinished);
    memories.keys().for_each(|gone| round.journal.forget(KIND, gone));
    findings.note_names("These groups have members here, so their offsets are not copied before a switch", &busy);
    Ok(())
}

fn is_behind(group: &Group, here: &Here) -> bool {
    let mut offsets = group.offsets.iter().flatten();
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
async fn look_here(admin: &Admin, groups: &[Group], states: &BTreeMap<String, State>) -> Result<Here, RequestError> {
    let mut places = BTreeSet::new();
    for offsets in groups.iter().filter_map(|group| group.offsets.as_ref().ok()) {
        places.extend(offsets.keys().cloned());
    }
    let draining = states.iter().filter(|(_, state)| **state == State::Draining).map(|(name, _)| name.clone());
    let draining: BTreeSet<String> = draining.collect_tree();
    let high_watermarks = query::offsets(admin, LogOffsets::of(places, At::Latest)).await?;
    let mut offsets = BTreeMap::new();
    let readable: Vec<&Group> = groups.iter().filter(|group| !group.is_share()).collect();
    let wanted: Vec<Offsets> = readable.iter().map(|group| Offsets::of(&group.name)).collect();
    for (group, found) in readable.into_iter().zip(admin.describe(wanted).await?) {
        offsets.extend(query::or_none(found).ok().map(|found| (group.name.clone(), found)));
    }
    for group in groups {
        if group.is_share()
            && let Ok(found) = query::share_offsets(admin, &group.name).await
        {
            offsets.insert(group.name.clone(), found);
        }
    }
    Ok(Here { high_watermarks, offsets, draining })
}

fn plan(group: &Group, here: &Here, memory: Memory, findings: &mut Findings) -> Plan {
    let mut plan = Plan { due: GroupOffsets::new(), memory };
    for (place, source) in group.offsets.iter().flatten() {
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
        let ours =
            here.offsets.get(&group.name).map_or(Ours::Unknown, |all| all.get(place).map_or(Ours::Absent, Ours::At));
        let settled = plan.memory.entry(place.topic.clone()).or_default().insert(place.partition, Settled::of(&wanted));
        if offsets::is_due(&wanted, ours, settled.as_ref(), high_watermark) {
            plan.due.insert(place.clone(), wanted);
        } else if matches!(ours, Ours::At(ours) if ours.offset > source.offset) {
            findings.ahead.get_or_insert_default().insert(group.name.clone());
        }
    }
    plan
}

async fn commit(admin: &Admin, group: &Group, due: &GroupOffsets) -> Result<(), RequestError> {
    if due.is_empty() {
        return Ok(());
    }
    if group.is_share() {
        let mut starts = ShareOffsets::of(&group.name);
        for (place, start) in due {
            starts = starts.partition(place.clone(), At::Offset(start.offset));
        }
        return admin.alter(starts).await;
    }
    let with_names = Some(ApiVersion(offset_commit::TOPIC_IDS.since - 1));
    let reply = admin.ask_in(with_names, &Route::Group(group.name.clone()), &request(&group.name, due)).await?;
    let unreadable =
        |error| RequestError::Unreadable { peer: "the coordinator".into(), api: ApiKey::OffsetCommit, error };
    for topic in &reply.body().map_err(unreadable)?.topics {
        if let Some(refused) = topic.partitions.iter().find(|partition| partition.error_code != 0) {
            let subject = TopicPartition::new(topic.name.as_ref(), refused.partition_index).to_string();
            return Err(RequestError::Refused {
                subject,
                code: ErrorCode::from_code(refused.error_code),
                message: None,
            });
        }
    }
    Ok(())
}

fn request<'a>(group: &'a str, due: &'a GroupOffsets) -> OffsetCommitRequest<'a> {
    let mut topics = Vec::new();
    for (name, offsets) in by_topic(due) {
        let partitions = offsets.into_iter().map(|(partition_index, committed)| OffsetCommitRequestPartition {
            partition_index,
            committed_offset: committed.offset,
            committed_leader_epoch: committed.leader_epoch.unwrap_or(-1),
            committed_metadata: Some(committed.metadata.as_str().into()),
        });
        let partitions = partitions.collect();
        topics.push(OffsetCommitRequestTopic { name: name.into(), partitions, ..OffsetCommitRequestTopic::default() });
    }
    OffsetCommitRequest {
        group_id: group.into(),
        generation_id_or_member_epoch: -1,
        member_id: MEMBER_ID.into(),
        topics,
        ..OffsetCommitRequest::default()
    }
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

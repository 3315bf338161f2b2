//! OffsetCommit and TxnOffsetCommit: validation and records.

use super::command::{Answer, Commit, CommitPartition, CommitTopic, Outcome};
use crate::group::kind::{GroupKind, Validated};
use crate::group::{Change, Fault, GroupSettings, Record};
use crate::machine::Now;
use ottla_host::planted::{self, Bug};
use ottla_messages::records::group::{OffsetCommitKey, OffsetCommitValue};
use ottla_metadata::Image;
use ottla_metadata::mirror::{MirrorTopic, State};
use ottla_wire::ErrorCode;
use std::borrow::Cow;

/// Decides a commit. `group` is None if the group does not exist.
///
/// # Errors
/// The refusal of the whole request.
pub(in crate::group) fn commit(
    settings: &GroupSettings,
    group: Option<&dyn GroupKind>,
    commit: &Commit,
    now: Now,
) -> Result<(Vec<Change>, Answer), Fault> {
    let told = |fault| match fault {
        // Older requests know no member epochs.
        Fault::StaleEpoch { group, request } if !commit.knows_epochs => Fault::IllegalGeneration { group, request },
        other => other,
    };
    let validated = validate(group, commit).map_err(told)?;
    let mut changes = Vec::new();
    let mut outcomes = Vec::with_capacity(commit.topics.len());
    for topic in &commit.topics {
        let mut of_topic: Vec<Outcome> = Vec::with_capacity(topic.partitions.len());
        for partition in &topic.partitions {
            if is_too_long(&partition.metadata, settings.offsets.metadata_bytes_max) {
                of_topic.push((partition.index, Err(Fault::OffsetMetadataTooLarge)));
                continue;
            }
            // One partition that the member has lost meanwhile refuses the whole request (KIP-1251).
            validated.check(topic, partition.index).map_err(told)?;
            let record = record(commit, topic, partition, now);
            changes.push(match &commit.transaction {
                None => Change::Record(record),
                Some(transaction) => Change::Transactional(transaction.producer_id, transaction.producer_epoch, record),
            });
            of_topic.push((partition.index, Ok(())));
        }
        outcomes.push(of_topic);
    }
    Ok((changes, Answer::Committed(outcomes)))
}

/// Decides a commit of offsets that a mirror has copied from its source.
///
/// A stopped topic refuses them, so that a late commit cannot move a group that has gone on here. Members have their own
/// positions, except while the topic drains: then they still wait for their offsets.
///
/// # Errors
/// The group cannot have offsets.
pub(in crate::group) fn commit_copied(
    settings: &GroupSettings,
    image: &Image,
    group: Option<&dyn GroupKind>,
    copied: &Commit,
    now: Now,
) -> Result<(Vec<Change>, Answer), Fault> {
    let outsider = Commit { group: copied.group.clone(), epoch: -1, knows_epochs: true, ..Commit::default() };
    let has_members = match validate(group, &outsider) {
        Ok(_) => false,
        Err(fault) if fault.code() == ErrorCode::UNKNOWN_MEMBER_ID => true,
        Err(fault) => return Err(fault),
    };
    let mut changes = Vec::new();
    let mut outcomes = Vec::with_capacity(copied.topics.len());
    for topic in &copied.topics {
        let state = MirrorTopic::state_of(image, &topic.name);
        let is_taken = state == State::Draining || (state.is_copy() && !has_members);
        let mut outcome = |partition: &CommitPartition| {
            if !is_taken && !planted::active(Bug::LateMirrorCommit) {
                return Err(Fault::UnknownMember(copied.who.member_id.clone()));
            }
            if is_too_long(&partition.metadata, settings.offsets.metadata_bytes_max) {
                return Err(Fault::OffsetMetadataTooLarge);
            }
            changes.push(Change::Record(record(copied, topic, partition, now)));
            Ok(())
        };
        outcomes.push(topic.partitions.iter().map(|partition| (partition.index, outcome(partition))).collect());
    }
    Ok((changes, Answer::Committed(outcomes)))
}

fn validate(group: Option<&dyn GroupKind>, commit: &Commit) -> Result<Validated, Fault> {
    match group {
        Some(_) if planted::active(Bug::UncheckedCommit) => Ok(Validated::All),
        Some(group) => group.validate_commit(commit),
        // A client that is no member: the record makes a group that has offsets and nothing else.
        None if commit.epoch < 0 => Ok(Validated::All),
        None if commit.knows_epochs => Err(Fault::GroupNotFound(commit.group.clone())),
        None => Err(Fault::IllegalGeneration { group: -1, request: commit.epoch }),
    }
}

/// Kafka counts UTF-16 units.
fn is_too_long(metadata: &str, max: usize) -> bool {
    metadata.len() > max && metadata.encode_utf16().count() > max
}

fn record(commit: &Commit, topic: &CommitTopic, partition: &CommitPartition, now: Now) -> Record<'static> {
    let key = OffsetCommitKey {
        group: Cow::Owned(commit.group.to_string()),
        topic: Cow::Owned(topic.name.to_string()),
        partition: partition.index,
    };
    let value = OffsetCommitValue {
        offset: partition.offset,
        leader_epoch: partition.leader_epoch,
        metadata: Cow::Owned(partition.metadata.clone()),
        commit_timestamp: now.wall.0,
        expire_timestamp: commit.retention_ms.map_or(-1, |retention| now.wall.0.saturating_add(retention)),
        topic_id: topic.id,
    };
    Record::Offset(key, Some(value))
}

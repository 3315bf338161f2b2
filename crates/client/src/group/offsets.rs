//! The offsets that a group keeps: committed and read.

use super::offset_fetch::OffsetFetch;
use super::{GroupMember, Partitions};
use crate::cluster::{Cluster, Metadata, RequestError, Route, Verdict};
use crate::partition::{TopicPartition, by_topic};
use ottla_host::Monotonic;
use ottla_messages::offset_commit::{
    self, OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic, OffsetCommitResponse,
};
use ottla_messages::offset_fetch::{
    self, OffsetFetchRequest, OffsetFetchRequestGroup, OffsetFetchRequestTopics, OffsetFetchResponse,
    OffsetFetchResponseGroup,
};
use ottla_wire::error::ErrorCode;
use ottla_wire::version::Capability;
use ottla_wire::{ApiVersion, Uuid};
use std::collections::BTreeMap;

/// Stands for no leader epoch.
const NO_EPOCH: i32 = -1;

/// An offset as a group keeps it.
#[derive(Clone, PartialEq, Eq, Debug, Default, serde::Serialize, serde::Deserialize)]
pub struct Committed {
    /// The next record to read.
    pub offset: i64,
    /// Leader epoch of the record before it, if it is known.
    pub leader_epoch: Option<i32>,
    /// Text that goes with it, up to 4,096 characters (`offset.metadata.max.bytes`).
    pub metadata: String,
}

/// Commits offsets as a member, or from outside of an empty group. `metadata` has the ids of the topics.
pub(crate) async fn commit(
    cluster: &Cluster,
    metadata: &Metadata,
    member: &GroupMember,
    offsets: &BTreeMap<TopicPartition, Committed>,
    deadline: Monotonic,
) -> Result<(), RequestError> {
    let topics = by_topic(offsets.iter()).into_iter().map(|(name, partitions)| OffsetCommitRequestTopic {
        name: name.into(),
        topic_id: topic_id(metadata, name),
        partitions: partitions.into_iter().map(partition).collect(),
    });
    let request = OffsetCommitRequest {
        group_id: member.group.as_str().into(),
        generation_id_or_member_epoch: member.generation,
        member_id: member.member.as_str().into(),
        group_instance_id: member.instance.as_deref().map(Into::into),
        topics: topics.collect(),
        ..Default::default()
    };
    let at_most = newest(request.topics.iter().map(|topic| topic.topic_id), offset_commit::TOPIC_IDS);
    let judge = |response: OffsetCommitResponse<'_>, _| {
        let codes = response.topics.iter().flat_map(|topic| &topic.partitions).map(|partition| partition.error_code);
        match ErrorCode::from_code(first_error(codes)) {
            // The same offsets get the same answer.
            code if is_deleted(code) => Verdict::Refused(code, None),
            code => Verdict::of(code.code(), None, || ()),
        }
    };
    cluster.ask_at_most(&Route::Group(member.group.clone()), &request, at_most, deadline, judge).await
}

fn partition((partition_index, committed): (i32, &Committed)) -> OffsetCommitRequestPartition<'_> {
    OffsetCommitRequestPartition {
        partition_index,
        committed_offset: committed.offset,
        committed_leader_epoch: committed.leader_epoch.unwrap_or(NO_EPOCH),
        committed_metadata: Some(committed.metadata.as_str().into()),
    }
}

/// How offsets are read.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Reading {
    /// Offsets that a transaction is about to commit are waited for (KIP-447).
    pub(crate) is_stable: bool,
    /// The group checks the epoch of the member (KIP-848).
    pub(crate) has_epoch: bool,
}

/// Returns the offsets that a group has committed. Partitions without one are left out.
pub(crate) async fn committed(
    cluster: &Cluster,
    member: &GroupMember,
    partitions: &Partitions,
    reading: Reading,
    deadline: Monotonic,
) -> Result<BTreeMap<TopicPartition, Committed>, RequestError> {
    let metadata = cluster.metadata();
    let topics = by_topic(partitions.iter().map(|place| (place, ()))).into_iter();
    let topics = topics.map(|(name, partitions)| OffsetFetchRequestTopics {
        name: name.into(),
        topic_id: topic_id(&metadata, name),
        partition_indexes: partitions.into_iter().map(|(partition, ())| partition).collect(),
    });
    let asked = OffsetFetchRequestGroup {
        group_id: member.group.as_str().into(),
        member_id: reading.has_epoch.then(|| member.member.as_str().into()),
        member_epoch: if reading.has_epoch { member.generation } else { NO_EPOCH },
        topics: Some(topics.collect()),
    };
    let at_most = newest(asked.topics.iter().flatten().map(|topic| topic.topic_id), offset_fetch::TOPIC_IDS);
    let request = OffsetFetchRequest { groups: vec![asked], require_stable: reading.is_stable, ..Default::default() };
    let request = OffsetFetch(request);
    let judge = |response: OffsetFetchResponse<'_>, version| {
        let groups = request.groups(response, version);
        let of_groups = groups.iter().map(|group| group.error_code);
        let topics = groups.iter().flat_map(|group| &group.topics);
        let codes = topics.flat_map(|topic| &topic.partitions).map(|partition| partition.error_code);
        Verdict::of(first_error(of_groups.chain(codes)), None, || found(&groups, &metadata))
    };
    cluster.ask_at_most(&Route::Group(member.group.clone()), &request, at_most, deadline, judge).await
}

fn found(groups: &[OffsetFetchResponseGroup<'_>], metadata: &Metadata) -> BTreeMap<TopicPartition, Committed> {
    let mut offsets = BTreeMap::new();
    for topic in groups.iter().flat_map(|group| &group.topics) {
        // Newer versions name topics by their ids alone.
        let known = metadata.topic_of(topic.topic_id).map_or(topic.name.as_ref(), |known| &*known.name);
        for partition in topic.partitions.iter().filter(|partition| partition.committed_offset >= 0) {
            let committed = Committed {
                offset: partition.committed_offset,
                leader_epoch: Some(partition.committed_leader_epoch).filter(|epoch| *epoch >= 0),
                metadata: partition.metadata.as_deref().unwrap_or_default().to_owned(),
            };
            offsets.insert(TopicPartition::new(known, partition.partition_index), committed);
        }
    }
    offsets
}

/// Whether a coordinator says that a topic was deleted.
pub(crate) fn is_deleted(code: ErrorCode) -> bool {
    matches!(code, ErrorCode::UNKNOWN_TOPIC_ID | ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)
}

/// Returns the id of a topic, zero if it is not known.
pub(crate) fn topic_id(metadata: &Metadata, topic: &str) -> Uuid {
    metadata.topic(topic).map_or(Uuid::ZERO, |topic| topic.id)
}

/// Returns the newest version for topics with these ids. Later versions name topics by id alone, and the client may not know
/// the id of each.
fn newest(mut ids: impl Iterator<Item = Uuid>, by_id: Capability) -> Option<ApiVersion> {
    ids.any(|id| id == Uuid::ZERO).then(|| ApiVersion(by_id.since - 1))
}

fn first_error(mut codes: impl Iterator<Item = i16>) -> i16 {
    codes.find(|code| *code != ErrorCode::NONE.code()).unwrap_or(ErrorCode::NONE.code())
}

//! Share groups (KIP-932): their members, their start offsets, and the stored state of their partitions.

use super::offsets::{Offsets, resolve};
use super::{GroupDescription, MemberDescription};
use crate::admin::topics::Topic;
use crate::admin::topics::log_offsets::At;
use crate::admin::{Admin, Alter, Delete, Describe, item, missing, read};
use crate::cluster::{RequestError, Route};
use crate::partition::{TopicPartition, by_topic};
use ottla_host::CollectTree;
use ottla_messages::alter_share_group_offsets::{
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
};
use ottla_messages::delete_share_group_offsets::{DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsRequestTopic};
use ottla_messages::describe_share_group_offsets::{
    DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsRequestGroup,
};
use ottla_messages::read_share_group_state::{PartitionData, ReadShareGroupStateRequest, ReadStateData, StateBatch};
use ottla_messages::read_share_group_state_summary as summary;
use ottla_messages::share_group_describe::{Member, ShareGroupDescribeRequest};
use ottla_wire::{ErrorCode, Uuid};
use std::collections::{BTreeMap, BTreeSet};

/// The type of a share group, and its protocol type.
const SHARE: &str = "share";

/// One share group. It is deleted as a [`Group`](super::Group).
#[derive(Clone, Debug)]
pub struct ShareGroup {
    name: String,
}

/// The start offsets of a share group.
#[derive(Clone, Debug)]
pub struct ShareOffsets {
    offsets: Offsets,
}

/// Where a share group stands in a partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ShareOffset {
    /// The id of the topic.
    pub topic_id: Uuid,
    /// All offsets below this one are finished. None until the first state of the partition is stored.
    pub start: Option<i64>,
    /// The epoch of the leader that last used the state.
    pub leader_epoch: Option<i32>,
    /// Unfinished offsets (KIP-1226). None before Kafka 4.2, and without a start.
    pub lag: Option<i64>,
}

/// The state that the share coordinator stores for a group in one partition. Reading it needs CLUSTER_ACTION.
#[derive(Clone, Debug)]
pub struct ShareState {
    group: String,
    topic_id: Uuid,
    place: TopicPartition,
}

/// Neighbouring records in the same stored state. Records that were never given back or finished are in no range.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ShareRange {
    /// The first offset.
    pub first: i64,
    /// The last offset.
    pub last: i64,
    /// Their state.
    pub state: DeliveryState,
    /// Deliveries of each record that have ended.
    pub delivery_count: i16,
}

/// The stored state of a record. Locks are never stored.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DeliveryState {
    /// It is delivered again, or a member holds it.
    Available,
    /// It was accepted.
    Acknowledged,
    /// It waits for its dead letter to be written.
    Archiving,
    /// It was rejected, or has reached the delivery limit.
    Archived,
}

impl ShareGroup {
    /// The share group with this id.
    pub fn named(name: impl Into<String>) -> ShareGroup {
        ShareGroup { name: name.into() }
    }
}

impl ShareOffsets {
    /// The offsets of this share group.
    pub fn of(group: impl Into<String>) -> ShareOffsets {
        ShareOffsets { offsets: Offsets::of(group) }
    }

    /// Sets the start of all partitions of a topic. If no record is at or after a time, the group begins behind the last.
    #[must_use]
    pub fn topic(self, name: impl Into<String>, at: At) -> ShareOffsets {
        ShareOffsets { offsets: self.offsets.topic(name, at) }
    }

    /// Sets the start of a partition.
    #[must_use]
    pub fn partition(self, place: TopicPartition, at: At) -> ShareOffsets {
        ShareOffsets { offsets: self.offsets.partition(place, at) }
    }

    /// Mentions topics without an offset, to delete the group's state of them.
    #[must_use]
    pub fn topics<T: Into<String>>(self, names: impl IntoIterator<Item = T>) -> ShareOffsets {
        names.into_iter().fold(self, |offsets, name| offsets.topic(name, At::Latest))
    }
}

impl ShareState {
    /// The state of `group` in a partition of the topic with this id.
    pub fn of(group: impl Into<String>, topic_id: Uuid, place: TopicPartition) -> ShareState {
        ShareState { group: group.into(), topic_id, place }
    }

    async fn leader_epoch(&self, admin: &Admin, route: &Route) -> Result<i32, RequestError> {
        let partitions = vec![summary::PartitionData { partition: self.place.partition, leader_epoch: 0 }];
        let topics = vec![summary::ReadStateSummaryData { topic_id: self.topic_id, partitions }];
        let request = summary::ReadShareGroupStateSummaryRequest { group_id: self.group.as_str().into(), topics };
        let reply = admin.ask(route, &request).await?;
        let response = read(&reply)?;
        let found =
            response.results.first().and_then(|topic| topic.partitions.first()).ok_or_else(|| missing(route))?;
        item(route, found.error_code, found.error_message.as_deref())?;
        Ok(found.leader_epoch.max(0))
    }

    async fn read(&self, admin: &Admin, route: &Route, leader_epoch: i32) -> Result<Vec<ShareRange>, RequestError> {
        let partitions = vec![PartitionData { partition: self.place.partition, leader_epoch }];
        let topics = vec![ReadStateData { topic_id: self.topic_id, partitions }];
        let request = ReadShareGroupStateRequest { group_id: self.group.as_str().into(), topics };
        let reply = admin.ask(route, &request).await?;
        let response = read(&reply)?;
        let found =
            response.results.first().and_then(|topic| topic.partitions.first()).ok_or_else(|| missing(route))?;
        item(route, found.error_code, found.error_message.as_deref())?;
        let mut ranges: Vec<ShareRange> = found.state_batches.iter().map(range).collect();
        ranges.sort_by_key(|range| range.first);
        Ok(ranges)
    }
}

impl Describe for ShareGroup {
    type Description = GroupDescription;

    async fn describe(self, admin: &Admin) -> Result<GroupDescription, RequestError> {
        let subject = format!("group {}", self.name);
        let request = ShareGroupDescribeRequest { group_ids: vec![self.name.as_str().into()], ..Default::default() };
        let reply = admin.ask(&Route::Group(self.name.clone()), &request).await?;
        let response = read(&reply)?;
        let found = response.groups.first().ok_or_else(|| missing(&subject))?;
        item(subject, found.error_code, found.error_message.as_deref())?;
        Ok(GroupDescription {
            name: self.name.clone(),
            kind: SHARE,
            protocol: SHARE.to_owned(),
            state: found.group_state.to_string(),
            assignor: found.assignor_name.to_string(),
            epochs: Some((found.group_epoch, found.assignment_epoch)),
            members: found.members.iter().map(member).collect(),
        })
    }
}

fn member(member: &Member<'_>) -> MemberDescription {
    let topics = member.assignment.topic_partitions.iter();
    let assigned = topics.flat_map(|topic| {
        topic.partitions.iter().map(|partition| TopicPartition::new(topic.topic_name.as_ref(), *partition))
    });
    MemberDescription {
        id: member.member_id.to_string(),
        instance: None,
        client: member.client_id.to_string(),
        host: member.client_host.to_string(),
        assigned: assigned.collect_tree(),
        target: None,
        epoch: Some(member.member_epoch),
        is_modern: None,
    }
}

impl Describe for ShareOffsets {
    type Description = BTreeMap<TopicPartition, ShareOffset>;

    /// Returns all partitions of the group, whatever is mentioned.
    async fn describe(self, admin: &Admin) -> Result<Self::Description, RequestError> {
        let group = &self.offsets.group;
        let asked = DescribeShareGroupOffsetsRequestGroup { group_id: group.as_str().into(), topics: None };
        let request = DescribeShareGroupOffsetsRequest { groups: vec![asked] };
        let reply = admin.ask(&Route::Group(group.clone()), &request).await?;
        let response = read(&reply)?;
        let found = response.groups.first().ok_or_else(|| missing(format_args!("group {group}")))?;
        item(format_args!("group {group}"), found.error_code, found.error_message.as_deref())?;
        let mut offsets = BTreeMap::new();
        for topic in &found.topics {
            for found in &topic.partitions {
                let place = TopicPartition::new(topic.topic_name.as_ref(), found.partition_index);
                item(
                    format_args!("offset of {place} in group {group}"),
                    found.error_code,
                    found.error_message.as_deref(),
                )?;
                let start = Some(found.start_offset).filter(|start| *start >= 0);
                let leader_epoch = start.and(Some(found.leader_epoch)).filter(|epoch| *epoch >= 0);
                let lag = start.and(Some(found.lag)).filter(|lag| *lag >= 0);
                offsets.insert(place, ShareOffset { topic_id: topic.topic_id, start, leader_epoch, lag });
            }
        }
        Ok(offsets)
    }
}

impl Alter for ShareOffsets {
    type Altered = ();

    /// Fails with the first partition that is refused. The group has to be empty, and is created if it does not exist.
    async fn alter(self, admin: &Admin) -> Result<(), RequestError> {
        let group = &self.offsets.group;
        let offsets = resolve(admin, self.offsets.mentioned(admin).await?).await?;
        let partition =
            |(partition_index, start_offset)| AlterShareGroupOffsetsRequestPartition { partition_index, start_offset };
        let topics = by_topic(offsets.iter().map(|(place, offset)| (place, *offset)));
        let topics = topics.into_iter().map(|(name, partitions)| AlterShareGroupOffsetsRequestTopic {
            topic_name: name.into(),
            partitions: partitions.into_iter().map(partition).collect(),
        });
        let request = AlterShareGroupOffsetsRequest { group_id: group.as_str().into(), topics: topics.collect() };
        let reply = admin.ask(&Route::Group(group.clone()), &request).await?;
        let response = read(&reply)?;
        item(format_args!("group {group}"), response.error_code, response.error_message.as_deref())?;
        for topic in &response.responses {
            for result in &topic.partitions {
                let subject = format!("offset of {}-{} in group {group}", topic.topic_name, result.partition_index);
                item(subject, result.error_code, result.error_message.as_deref())?;
            }
        }
        Ok(())
    }
}

impl Delete for ShareOffsets {
    /// A result for each topic.
    type Deleted = BTreeMap<String, Result<(), RequestError>>;

    /// Deletes the state of the topics that are mentioned, always with all their partitions. The group has to be empty.
    async fn delete(self, admin: &Admin) -> Result<Self::Deleted, RequestError> {
        let Offsets { group, topics, partitions } = &self.offsets;
        let of_partitions = partitions.iter().map(|(place, _)| &place.topic);
        let names: BTreeSet<&String> = topics.iter().map(|(name, _)| name).chain(of_partitions).collect_tree();
        let topics =
            names.into_iter().map(|name| DeleteShareGroupOffsetsRequestTopic { topic_name: name.as_str().into() });
        let request = DeleteShareGroupOffsetsRequest { group_id: group.as_str().into(), topics: topics.collect() };
        let reply = admin.ask(&Route::Group(group.clone()), &request).await?;
        let response = read(&reply)?;
        item(format_args!("group {group}"), response.error_code, response.error_message.as_deref())?;
        let results = response.responses.iter().map(|topic| {
            let subject = format!("offsets of {} in group {group}", topic.topic_name);
            (topic.topic_name.to_string(), item(subject, topic.error_code, topic.error_message.as_deref()))
        });
        Ok(results.collect_tree())
    }
}

impl Describe for ShareState {
    /// By ascending offset.
    type Description = Vec<ShareRange>;

    /// Reads with the leader epoch that is stored, so the coordinator stores nothing and fences no leader.
    async fn describe(self, admin: &Admin) -> Result<Vec<ShareRange>, RequestError> {
        let route = Route::Share(format!("{}:{}:{}", self.group, self.topic_id, self.place.partition));
        match self.read(admin, &route, self.leader_epoch(admin, &route).await?).await {
            // After a reset of the offsets, the summary has the epoch 0 although a higher one fences. The current epoch of the
            // partition fences only leaders that are deposed.
            Err(error) if error.code() == Some(ErrorCode::FENCED_LEADER_EPOCH) => {
                let topic = admin.describe(Topic::named(&self.place.topic)).await?;
                let current = topic.partitions.iter().find(|found| found.partition == self.place.partition);
                self.read(admin, &route, current.ok_or(error)?.leader_epoch.0).await
            }
            read => read,
        }
    }
}

fn range(batch: &StateBatch) -> ShareRange {
    let state = match batch.delivery_state {
        2 => DeliveryState::Acknowledged,
        3 => DeliveryState::Archiving,
        4 => DeliveryState::Archived,
        _ => DeliveryState::Available,
    };
    ShareRange { first: batch.first_offset, last: batch.last_offset, state, delivery_count: batch.delivery_count }
}

//! Writes and replays the records of share groups (keys 10 to 15 of `__consumer_offsets`).

use super::state::{Member, ShareGroup, Stateful};
use crate::group::client::Client;
use crate::group::consumer::{Partitions, Standing};
use crate::group::{ChangeList, Record};
use ottla_host::CollectTree;
use ottla_messages::records::group as schema;
use ottla_messages::records::group::share_group_current_member_assignment::TopicPartitions;
use ottla_messages::records::group::share_group_state_partition_metadata::{TopicInfo, TopicPartitionsInfo};
use ottla_messages::records::group::share_group_target_assignment_member::TopicPartition;
use ottla_metadata::Image;
use ottla_wire::Uuid;
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The only state that members of share groups have.
const STABLE: i8 = 0;

fn text(text: &str) -> Cow<'static, str> {
    Cow::Owned(text.to_owned())
}

impl ChangeList<ShareGroup> {
    /// Writes the group epoch and the hash of the topics.
    pub(super) fn epoch(&mut self, epoch: i32, metadata_hash: i64) {
        let key = schema::ShareGroupMetadataKey { group_id: text(self.group()) };
        self.record(Record::Share(key, Some(schema::ShareGroupMetadataValue { epoch, metadata_hash })));
    }

    /// Writes a member's subscription.
    pub(super) fn member(&mut self, member: &Member) {
        let key = schema::ShareGroupMemberMetadataKey { group_id: text(self.group()), member_id: text(&member.id) };
        let value = schema::ShareGroupMemberMetadataValue {
            rack_id: member.rack.as_deref().map(text),
            client_id: text(&member.client.id),
            client_host: text(&member.client.host),
            subscribed_topic_names: member.topics.iter().map(|name| text(name)).collect(),
        };
        self.record(Record::ShareMember(key, Some(value)));
    }

    /// Writes a member's current assignment.
    pub(super) fn current(&mut self, member: &Member) {
        let (group_id, member_id) = (text(self.group()), text(&member.id));
        let listed = |(topic, list): (&Uuid, &[i32])| TopicPartitions { topic_id: *topic, partitions: list.to_vec() };
        let value = schema::ShareGroupCurrentMemberAssignmentValue {
            member_epoch: member.epoch,
            previous_member_epoch: member.previous_epoch,
            state: STABLE,
            assigned_partitions: member.assigned.iter().map(listed).collect(),
        };
        self.record(Record::ShareCurrent(
            schema::ShareGroupCurrentMemberAssignmentKey { group_id, member_id },
            Some(value),
        ));
    }

    /// Writes a member's target assignment.
    pub(super) fn target(&mut self, member: &str, partitions: &Partitions) {
        let key = schema::ShareGroupTargetAssignmentMemberKey { group_id: text(self.group()), member_id: text(member) };
        let listed = |(topic, list): (&Uuid, &[i32])| TopicPartition { topic_id: *topic, partitions: list.to_vec() };
        let topic_partitions = partitions.iter().map(listed).collect();
        self.record(Record::ShareMemberTarget(
            key,
            Some(schema::ShareGroupTargetAssignmentMemberValue { topic_partitions }),
        ));
    }

    /// Writes the epoch and the timestamp of the target assignment.
    pub(super) fn target_epoch(&mut self, assignment_epoch: i32, assignment_timestamp: i64) {
        let key = schema::ShareGroupTargetAssignmentMetadataKey { group_id: text(self.group()) };
        let value = schema::ShareGroupTargetAssignmentMetadataValue { assignment_epoch, assignment_timestamp };
        self.record(Record::ShareTarget(key, Some(value)));
    }

    /// Writes which partitions have state. Deleted topics are left out: share coordinators delete their state anyway.
    pub(super) fn stateful(&mut self, stateful: &Stateful, image: &Image) {
        let name = |topic: &Uuid| Some(text(&image.topic_by_id(topic)?.name));
        let listed = |(topic, list): (&Uuid, &[i32])| {
            Some(TopicPartitionsInfo { topic_id: *topic, topic_name: name(topic)?, partitions: list.to_vec() })
        };
        let named = |topic: &Uuid| Some(TopicInfo { topic_id: *topic, topic_name: name(topic)? });
        let value = schema::ShareGroupStatePartitionMetadataValue {
            initializing_topics: stateful.initializing.iter().filter_map(listed).collect(),
            initialized_topics: stateful.initialized.iter().filter_map(listed).collect(),
            deleting_topics: stateful.deleting.iter().filter_map(named).collect(),
        };
        let key = schema::ShareGroupStatePartitionMetadataKey { group_id: text(self.group()) };
        self.record(Record::ShareStateful(key, Some(value)));
    }

    /// Writes the tombstones of a member, in the order that Kafka demands when it replays them.
    pub(super) fn no_member(&mut self, member: &str) {
        let ids = |list: &Self| (text(list.group()), text(member));
        let (group_id, member_id) = ids(self);
        self.record(Record::ShareCurrent(schema::ShareGroupCurrentMemberAssignmentKey { group_id, member_id }, None));
        let (group_id, member_id) = ids(self);
        self.record(Record::ShareMemberTarget(
            schema::ShareGroupTargetAssignmentMemberKey { group_id, member_id },
            None,
        ));
        let (group_id, member_id) = ids(self);
        self.record(Record::ShareMember(schema::ShareGroupMemberMetadataKey { group_id, member_id }, None));
    }

    /// Writes the tombstones of a group without members, in the order that Kafka demands.
    pub(super) fn no_group(&mut self) {
        let id = text(self.group());
        self.record(Record::ShareTarget(schema::ShareGroupTargetAssignmentMetadataKey { group_id: id.clone() }, None));
        self.record(Record::ShareStateful(schema::ShareGroupStatePartitionMetadataKey { group_id: id.clone() }, None));
        self.record(Record::Share(schema::ShareGroupMetadataKey { group_id: id }, None));
    }
}

/// Returns the group id of a share group's record and whether the record has a value. Returns None for other records.
#[must_use]
pub fn group_of<'r>(record: &'r Record<'_>) -> Option<(&'r str, bool)> {
    Some(match record {
        Record::Share(key, value) => (&key.group_id, value.is_some()),
        Record::ShareMember(key, value) => (&key.group_id, value.is_some()),
        Record::ShareTarget(key, value) => (&key.group_id, value.is_some()),
        Record::ShareMemberTarget(key, value) => (&key.group_id, value.is_some()),
        Record::ShareCurrent(key, value) => (&key.group_id, value.is_some()),
        Record::ShareStateful(key, value) => (&key.group_id, value.is_some()),
        _ => return None,
    })
}

impl ShareGroup {
    /// Applies a record of this group. After compaction the records come in any order, so each stands for itself.
    pub fn replay(&mut self, record: &Record<'_>) -> Standing {
        self.is_settled &=
            matches!(record, Record::ShareCurrent(key, Some(_)) if self.members.contains_key(&*key.member_id));
        match record {
            Record::Share(_, Some(value)) => (self.epoch, self.metadata_hash) = (value.epoch, value.metadata_hash),
            Record::Share(_, None) => return Standing::Gone,
            Record::ShareMember(key, Some(value)) => self.replay_member(&key.member_id, value),
            Record::ShareMember(key, None) => {
                self.resubscribe(&key.member_id, &BTreeSet::new());
                self.members.remove(&*key.member_id);
            }
            Record::ShareTarget(_, value) => {
                let stated = value.as_ref().map(|value| (value.assignment_epoch, value.assignment_timestamp));
                (self.target_epoch, self.target_at) = stated.unwrap_or((-1, 0));
            }
            Record::ShareMemberTarget(key, Some(value)) => {
                let listed = value.topic_partitions.iter().map(|topic| (topic.topic_id, topic.partitions.clone()));
                self.target.insert((*key.member_id).into(), Arc::new(listed.collect()));
            }
            Record::ShareMemberTarget(key, None) => drop(self.target.remove(&*key.member_id)),
            Record::ShareCurrent(key, Some(value)) => self.replay_current(&key.member_id, value),
            Record::ShareStateful(_, value) => self.stateful = value.as_ref().map(stateful).unwrap_or_default(),
            // The tombstone of a current assignment is followed by that of its member. Other kinds belong to other groups.
            _ => {}
        }
        Standing::There
    }

    fn member_mut(&mut self, id: &str) -> &mut Member {
        let id: Arc<str> = id.into();
        Arc::make_mut(self.members.entry(id.clone()).or_insert_with(|| Arc::new(Member::new(id))))
    }

    fn replay_member(&mut self, id: &str, value: &schema::ShareGroupMemberMetadataValue<'_>) {
        let topics = value.subscribed_topic_names.iter().map(|name| Arc::from(&**name)).collect_tree();
        self.resubscribe(id, &topics);
        let member = self.member_mut(id);
        member.rack = value.rack_id.as_deref().map(Arc::from);
        member.client = Client { id: (*value.client_id).into(), host: (*value.client_host).into() };
        member.topics = Arc::new(topics);
    }

    fn replay_current(&mut self, id: &str, value: &schema::ShareGroupCurrentMemberAssignmentValue) {
        let member = self.member_mut(id);
        let listed = value.assigned_partitions.iter().map(|topic| (topic.topic_id, topic.partitions.clone()));
        (member.epoch, member.previous_epoch) = (value.member_epoch, value.previous_member_epoch);
        member.assigned = Arc::new(listed.collect());
    }
}

fn stateful(value: &schema::ShareGroupStatePartitionMetadataValue<'_>) -> Stateful {
    let listed = |topic: &TopicPartitionsInfo<'_>| (topic.topic_id, topic.partitions.clone());
    Stateful {
        initializing: value.initializing_topics.iter().map(listed).collect(),
        initialized: value.initialized_topics.iter().map(listed).collect(),
        deleting: value.deleting_topics.iter().map(|topic| topic.topic_id).collect_tree(),
    }
}

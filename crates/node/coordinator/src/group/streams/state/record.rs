//! Writes the records of a streams group, in Kafka's order.

use super::{Member, StreamsGroup};
use crate::group::streams::tasks::{Role, TaskId, Tasks, by_subtopology};
use crate::group::streams::topology::Topology;
use crate::group::{ChangeList, Record};
use ottla_messages::records::group as schema;
use ottla_messages::records::group::streams_group_current_member_assignment::TaskIds as CurrentTasks;
use ottla_messages::records::group::streams_group_target_assignment_member::TaskIds as TargetTasks;
use std::borrow::Cow;
use std::sync::Arc;

fn text(text: &str) -> Cow<'static, str> {
    Cow::Owned(text.to_owned())
}

impl ChangeList<StreamsGroup> {
    /// Writes the group epoch, or its tombstone.
    pub(in crate::group::streams) fn head(&mut self, head: Option<schema::StreamsGroupMetadataValue<'static>>) {
        self.record(Record::Streams(schema::StreamsGroupMetadataKey { group_id: text(self.group()) }, head));
    }

    /// Writes the topology, or its tombstone.
    pub(in crate::group::streams) fn topology(&mut self, topology: Option<&Topology>) {
        let key = schema::StreamsGroupTopologyKey { group_id: text(self.group()) };
        self.record(Record::StreamsTopology(key, topology.map(Topology::value)));
    }

    /// Writes what a member says about itself.
    pub(in crate::group::streams) fn member(&mut self, member: &Member) {
        let tag = |(key, value): (&Arc<str>, &Arc<str>)| schema::KeyValue { key: text(key), value: text(value) };
        let value = schema::StreamsGroupMemberMetadataValue {
            instance_id: member.instance.as_deref().map(text),
            rack_id: member.rack.as_deref().map(text),
            client_id: text(&member.client.id),
            client_host: text(&member.client.host),
            rebalance_timeout_ms: member.rebalance_ms,
            topology_epoch: member.topology_epoch,
            process_id: text(&member.process),
            user_endpoint: member
                .endpoint
                .as_ref()
                .map(|one| schema::Endpoint { host: text(&one.host), port: one.port }),
            client_tags: member.tags.iter().map(tag).collect(),
        };
        self.record(Record::StreamsMember(self.member_key(&member.id), Some(value)));
    }

    /// Writes a member's epoch and tasks.
    pub(in crate::group::streams) fn current(&mut self, member: &Member) {
        let value = schema::StreamsGroupCurrentMemberAssignmentValue {
            member_epoch: member.epoch,
            previous_member_epoch: member.previous_epoch,
            state: member.state as i8,
            active_tasks: current(member, &member.assigned, Role::Active),
            standby_tasks: current(member, &member.assigned, Role::Standby),
            warmup_tasks: current(member, &member.assigned, Role::Warmup),
            active_tasks_pending_revocation: current(member, &member.revoking, Role::Active),
            standby_tasks_pending_revocation: current(member, &member.revoking, Role::Standby),
            warmup_tasks_pending_revocation: current(member, &member.revoking, Role::Warmup),
        };
        self.record(Record::StreamsMemberCurrent(self.current_key(&member.id), Some(value)));
    }

    /// Writes a member's target assignment.
    pub(in crate::group::streams) fn target(&mut self, member: &str, tasks: &Tasks) {
        let [active_tasks, standby_tasks, warmup_tasks] = Role::ALL.map(|role| {
            let lists = by_subtopology(tasks.of(role)).into_iter();
            lists.map(|(id, partitions)| TargetTasks { subtopology_id: text(id), partitions }).collect()
        });
        let value = schema::StreamsGroupTargetAssignmentMemberValue { active_tasks, standby_tasks, warmup_tasks };
        self.record(Record::StreamsMemberTarget(self.target_key(member), Some(value)));
    }

    /// Writes the epoch of the target assignment, and when it was computed.
    pub(in crate::group::streams) fn target_epoch(&mut self, assignment_epoch: i32, assignment_timestamp: i64) {
        let key = schema::StreamsGroupTargetAssignmentMetadataKey { group_id: text(self.group()) };
        let value = schema::StreamsGroupTargetAssignmentMetadataValue { assignment_epoch, assignment_timestamp };
        self.record(Record::StreamsTarget(key, Some(value)));
    }

    /// Writes tombstones for all records of a member.
    pub(in crate::group::streams) fn no_member(&mut self, member: &str) {
        self.record(Record::StreamsMemberCurrent(self.current_key(member), None));
        self.record(Record::StreamsMemberTarget(self.target_key(member), None));
        self.record(Record::StreamsMember(self.member_key(member), None));
    }

    /// Writes tombstones for a group without members.
    pub(in crate::group::streams) fn no_group(&mut self) {
        let key = schema::StreamsGroupTargetAssignmentMetadataKey { group_id: text(self.group()) };
        self.record(Record::StreamsTarget(key, None));
        self.head(None);
        self.topology(None);
    }

    fn member_key(&self, member: &str) -> schema::StreamsGroupMemberMetadataKey<'static> {
        schema::StreamsGroupMemberMetadataKey { group_id: text(self.group()), member_id: text(member) }
    }

    fn current_key(&self, member: &str) -> schema::StreamsGroupCurrentMemberAssignmentKey<'static> {
        schema::StreamsGroupCurrentMemberAssignmentKey { group_id: text(self.group()), member_id: text(member) }
    }

    fn target_key(&self, member: &str) -> schema::StreamsGroupTargetAssignmentMemberKey<'static> {
        schema::StreamsGroupTargetAssignmentMemberKey { group_id: text(self.group()), member_id: text(member) }
    }
}

/// Lists the tasks of one role. Only active tasks have assignment epochs.
fn current(member: &Member, tasks: &Tasks, role: Role) -> Vec<CurrentTasks<'static>> {
    let list = |(id, partitions): (&Arc<str>, Vec<i32>)| {
        let task = |partition: &i32| TaskId { subtopology: Arc::clone(id), partition: *partition };
        let epochs = partitions.iter().map(|partition| member.since.get(&task(partition)).copied().unwrap_or(0));
        let assignment_epochs =
            if role == Role::Active { Some(epochs.collect()) } else { CurrentTasks::default().assignment_epochs };
        CurrentTasks { subtopology_id: text(id), assignment_epochs, partitions }
    };
    by_subtopology(tasks.of(role)).into_iter().map(list).collect()
}

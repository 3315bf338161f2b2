//! Replays records. After compaction they come in any order, so each one stands for itself.

use super::{Endpoint, LEAVE_EPOCH, Member, MemberState, StreamsGroup};
use crate::group::Record;
use crate::group::client::Client;
use crate::group::streams::tasks::{Role, TaskId, Tasks};
use crate::group::streams::topology::Topology;
use ottla_host::CollectTree;
use ottla_messages::records::group as schema;
use ottla_messages::records::group::streams_group_current_member_assignment::TaskIds;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Returns the group id of a record of a streams group and whether the record has a value, or None for other records.
#[must_use]
pub fn group_of<'r>(record: &'r Record<'_>) -> Option<(&'r str, bool)> {
    Some(match record {
        Record::Streams(key, value) => (&key.group_id, value.is_some()),
        Record::StreamsTopology(key, value) => (&key.group_id, value.is_some()),
        Record::StreamsMember(key, value) => (&key.group_id, value.is_some()),
        Record::StreamsTarget(key, value) => (&key.group_id, value.is_some()),
        Record::StreamsMemberTarget(key, value) => (&key.group_id, value.is_some()),
        Record::StreamsMemberCurrent(key, value) => (&key.group_id, value.is_some()),
        _ => return None,
    })
}

impl StreamsGroup {
    /// Applies a record of this group, other than the tombstone of the group itself.
    pub fn replay(&mut self, record: &Record<'_>) {
        match record {
            Record::Streams(_, Some(value)) => self.head = value.clone().into_owned(),
            Record::StreamsTopology(_, value) => {
                self.topology = value.clone().map(|value| Arc::new(Topology::load(value.into_owned())));
                self.volatile.layout = None;
            }
            Record::StreamsMember(key, Some(value)) => self.replay_member(&key.member_id, value),
            Record::StreamsMember(key, None) => self.replay_departure(&key.member_id),
            Record::StreamsTarget(_, value) => {
                let stated = value.as_ref().map(|value| (value.assignment_epoch, value.assignment_timestamp));
                (self.target_epoch, self.target_at) = stated.unwrap_or((-1, 0));
            }
            Record::StreamsMemberTarget(key, Some(value)) => {
                self.target.insert(Arc::from(&*key.member_id), target(value));
            }
            Record::StreamsMemberTarget(key, None) => drop(self.target.remove(&*key.member_id)),
            Record::StreamsMemberCurrent(key, Some(value)) => self.replay_current(&key.member_id, value),
            Record::StreamsMemberCurrent(key, None) if self.members.contains_key(&*key.member_id) => {
                let nothing = schema::StreamsGroupCurrentMemberAssignmentValue {
                    member_epoch: LEAVE_EPOCH,
                    previous_member_epoch: LEAVE_EPOCH,
                    state: MemberState::Stable as i8,
                    ..Default::default()
                };
                self.replay_current(&key.member_id, &nothing);
            }
            // The other records belong to other kinds of groups.
            _ => {}
        }
    }

    fn member_or_new(&self, id: &str) -> Member {
        self.members.get(id).map_or_else(|| Member::new(id.into()), |member| Member::clone(member))
    }

    fn replay_member(&mut self, id: &str, value: &schema::StreamsGroupMemberMetadataValue<'_>) {
        self.put_member(Member {
            instance: value.instance_id.as_deref().map(Arc::from),
            rack: value.rack_id.as_deref().map(Arc::from),
            client: Client { id: Arc::from(&*value.client_id), host: Arc::from(&*value.client_host) },
            rebalance_ms: value.rebalance_timeout_ms,
            topology_epoch: value.topology_epoch,
            process: Arc::from(&*value.process_id),
            endpoint: value.user_endpoint.as_ref().map(|one| Endpoint { host: Arc::from(&*one.host), port: one.port }),
            tags: value.client_tags.iter().map(|tag| (Arc::from(&*tag.key), Arc::from(&*tag.value))).collect_tree(),
            ..self.member_or_new(id)
        });
    }

    fn replay_departure(&mut self, id: &str) {
        self.take_member(id);
        self.volatile.progress.remove(id);
        if self.members.is_empty() {
            self.volatile.shutdown_by = None;
        }
    }

    fn replay_current(&mut self, id: &str, value: &schema::StreamsGroupCurrentMemberAssignmentValue<'_>) {
        let active = value.active_tasks.iter().chain(&value.active_tasks_pending_revocation);
        self.put_member(Member {
            epoch: value.member_epoch,
            previous_epoch: value.previous_member_epoch,
            state: MemberState::of_number(value.state),
            assigned: current([&value.active_tasks, &value.standby_tasks, &value.warmup_tasks]),
            revoking: current([
                &value.active_tasks_pending_revocation,
                &value.standby_tasks_pending_revocation,
                &value.warmup_tasks_pending_revocation,
            ]),
            since: active.flat_map(|list| since(list, value.member_epoch)).collect_tree(),
            ..self.member_or_new(id)
        });
    }
}

fn target(value: &schema::StreamsGroupTargetAssignmentMemberValue<'_>) -> Tasks {
    let mut tasks = Tasks::default();
    for (role, lists) in Role::ALL.into_iter().zip([&value.active_tasks, &value.standby_tasks, &value.warmup_tasks]) {
        lists.iter().for_each(|list| tasks.insert_all(role, &list.subtopology_id, &list.partitions));
    }
    tasks
}

fn current(by_role: [&[TaskIds<'_>]; 3]) -> Tasks {
    let mut tasks = Tasks::default();
    for (role, lists) in Role::ALL.into_iter().zip(by_role) {
        lists.iter().for_each(|list| tasks.insert_all(role, &list.subtopology_id, &list.partitions));
    }
    tasks
}

/// Reads assignment epochs. Records of Kafka 4.1 have none, so the member epoch is used.
fn since(list: &TaskIds<'_>, member_epoch: i32) -> BTreeMap<TaskId, i32> {
    let subtopology: Arc<str> = Arc::from(&*list.subtopology_id);
    let epochs = list.assignment_epochs.as_deref().filter(|epochs| epochs.len() == list.partitions.len());
    let dated = |(at, partition): (usize, &i32)| {
        let epoch = epochs.and_then(|epochs| epochs.get(at)).copied().unwrap_or(member_epoch.max(0));
        (TaskId { subtopology: Arc::clone(&subtopology), partition: *partition }, epoch)
    };
    list.partitions.iter().enumerate().map(dated).collect_tree()
}

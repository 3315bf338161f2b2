//! The state of a streams group: the content of its records, and the volatile part.

mod member;
mod record;
mod replay;

pub use member::{Endpoint, Member, MemberState};
pub(super) use member::{JOIN_EPOCH, LEAVE_EPOCH, STATIC_LEAVE_EPOCH};
pub use replay::group_of;

use super::layout::Layout;
use super::request::{Description, MemberDescription, VolatileChange};
use super::tasks::{Progress, Role, TaskId, Tasks};
use super::topology::Topology;
use crate::group::Fault;
use ottla_messages::records::group::StreamsGroupMetadataValue;
use ottla_metadata::Image;
use std::collections::BTreeMap;
use std::sync::Arc;

/// A streams group.
#[derive(Clone, PartialEq, Debug)]
pub struct StreamsGroup {
    /// The group epoch, and the topics and settings that it was raised for.
    pub(super) head: StreamsGroupMetadataValue<'static>,
    pub(super) topology: Option<Arc<Topology>>,
    pub(super) members: BTreeMap<Arc<str>, Arc<Member>>,
    /// Member id by instance id.
    statics: BTreeMap<Arc<str>, Arc<str>>,
    /// The tasks that each member has in the end, without warm-ups.
    pub(super) target: BTreeMap<Arc<str>, Tasks>,
    /// -1 after its tombstone.
    pub(super) target_epoch: i32,
    /// When the target was computed, in milliseconds since 1970; 0 for never.
    pub(super) target_at: i64,
    /// The members that have each task or may still run it, sorted.
    holders: BTreeMap<TaskId, Vec<(Arc<str>, Role)>>,
    pub(super) volatile: Volatile,
}

/// What a group loses when another broker becomes its coordinator.
#[derive(Clone, PartialEq, Debug, Default)]
pub(super) struct Volatile {
    /// None if the topology or one of its topics has changed since the last heartbeat.
    pub layout: Option<Arc<Layout>>,
    /// An entry for each member that has sent a heartbeat to this coordinator.
    pub progress: BTreeMap<Arc<str>, Progress>,
    /// Whether the first members wait for others.
    pub is_delayed: bool,
    /// The first member that asked all to shut down. The request ends when the group is empty.
    pub shutdown_by: Option<Arc<str>>,
    /// The version of the endpoint information.
    pub endpoint_epoch: i32,
}

impl Default for StreamsGroup {
    fn default() -> StreamsGroup {
        StreamsGroup {
            head: StreamsGroupMetadataValue { epoch: 1, ..StreamsGroupMetadataValue::default() },
            topology: None,
            members: BTreeMap::new(),
            statics: BTreeMap::new(),
            target: BTreeMap::new(),
            target_epoch: 1,
            target_at: 0,
            holders: BTreeMap::new(),
            volatile: Volatile::default(),
        }
    }
}

impl StreamsGroup {
    /// Returns the state as Kafka names it.
    pub(super) fn state(&self) -> &'static str {
        if self.members.is_empty() {
            "Empty"
        } else if self.topology.as_ref().is_none_or(|one| one.epoch != self.head.validated_topology_epoch) {
            "NotReady"
        } else if self.head.epoch > self.target_epoch {
            "Assigning"
        } else if self.members.values().any(|member| !member.is_reconciled_to(self.target_epoch)) {
            "Reconciling"
        } else {
            "Stable"
        }
    }

    /// Returns whether a heartbeat of this member without news needs no record.
    #[must_use]
    pub fn is_at_rest(&self, member: &str) -> bool {
        let has_target = |member: &Arc<Member>| self.target.get(&member.id) == Some(&member.assigned);
        let member = self.members.get(member).filter(|member| member.is_reconciled_to(self.target_epoch));
        self.head.epoch == self.target_epoch && self.volatile.layout.is_some() && member.is_some_and(has_target)
    }

    /// Returns a member of `group`, which is this group's id.
    pub(super) fn member(&self, group: &Arc<str>, id: &str) -> Result<&Arc<Member>, Fault> {
        self.members.get(id).ok_or_else(|| Fault::NotAMember { member: id.into(), group: Arc::clone(group) })
    }

    /// Returns the member that holds an instance id.
    pub(super) fn static_member(&self, instance: &str) -> Option<&Arc<Member>> {
        self.members.get(self.statics.get(instance)?)
    }

    /// Returns the members that have a task or may still run it, with their roles.
    pub(super) fn holders(&self, task: &TaskId) -> impl Iterator<Item = (&Member, Role)> + use<'_> {
        let holders = self.holders.get(task).into_iter().flatten();
        holders.filter_map(|(id, role)| Some((&**self.members.get(id)?, *role)))
    }

    /// Returns the layout of the group's topology in `image`.
    pub(super) fn layout(&self, image: &Image) -> Result<Arc<Layout>, Fault> {
        match (&self.volatile.layout, &self.topology) {
            (Some(layout), _) => Ok(Arc::clone(layout)),
            (None, Some(topology)) => Layout::of(topology, image).map(Arc::new),
            (None, None) => Ok(Arc::default()),
        }
    }

    /// StreamsGroupDescribe.
    #[must_use]
    pub fn describe(&self, image: &Image) -> Description {
        let describe = |member: &Arc<Member>| MemberDescription {
            member: Arc::clone(member),
            target: self.target.get(&member.id).cloned().unwrap_or_default(),
            progress: self.volatile.progress.get(&member.id).cloned().unwrap_or_default(),
        };
        Description {
            state: self.state(),
            epoch: self.head.epoch,
            target_epoch: self.target_epoch,
            topology: self.topology.clone(),
            layout: self.layout(image).unwrap_or_default(),
            members: self.members.values().map(describe).collect(),
        }
    }

    /// Applies a volatile change.
    pub fn note(&mut self, change: VolatileChange) {
        let volatile = &mut self.volatile;
        match change {
            VolatileChange::Layout(layout) => volatile.layout = Some(layout),
            VolatileChange::Progress(member, progress) => drop(volatile.progress.insert(member, progress)),
            VolatileChange::Delayed(is_delayed) => volatile.is_delayed = is_delayed,
            VolatileChange::Shutdown(member) => volatile.shutdown_by = volatile.shutdown_by.take().or(Some(member)),
            VolatileChange::EndpointEpoch(epoch) => volatile.endpoint_epoch = epoch,
        }
    }

    /// Inserts a member, or replaces the member with the same id.
    fn put_member(&mut self, member: Member) {
        self.take_member(&member.id);
        if let Some(instance) = &member.instance {
            self.statics.insert(Arc::clone(instance), Arc::clone(&member.id));
        }
        for (role, task) in member.assigned.iter().chain(member.revoking.iter()) {
            let holders = self.holders.entry(task.clone()).or_default();
            holders.push((Arc::clone(&member.id), role));
            holders.sort_unstable();
        }
        self.members.insert(Arc::clone(&member.id), Arc::new(member));
    }

    fn take_member(&mut self, id: &str) {
        let Some(member) = self.members.remove(id) else { return };
        // The instance id may have gone over to another member.
        if let Some(instance) = member.instance.as_ref().filter(|one| self.statics.get(*one) == Some(&member.id)) {
            self.statics.remove(instance);
        }
        for (_, task) in member.assigned.iter().chain(member.revoking.iter()) {
            let Some(holders) = self.holders.get_mut(task) else { continue };
            holders.retain(|(holder, _)| *holder != member.id);
            if holders.is_empty() {
                self.holders.remove(task);
            }
        }
    }

    /// Returns the group without its volatile state.
    #[cfg(test)]
    pub(super) fn written(&self) -> StreamsGroup {
        StreamsGroup { volatile: Volatile::default(), ..self.clone() }
    }
}

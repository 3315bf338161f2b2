//! The state of a share group.

use super::request::{Description, JOIN_EPOCH, LEAVE_EPOCH};
use crate::group::client::Client;
use crate::group::consumer::Partitions;
use ottla_host::{CollectTree, Monotonic};
use ottla_metadata::Image;
use ottla_wire::Uuid;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The group epoch and the target epoch of a group before its first record.
const FIRST_EPOCH: i32 = 1;

/// A member of a share group.
#[derive(Clone, PartialEq, Debug)]
pub struct Member {
    /// The member id.
    pub id: Arc<str>,
    /// The member's rack, which the assignor ignores.
    pub rack: Option<Arc<str>>,
    /// The sender of the last heartbeat.
    pub client: Client,
    /// The subscribed topics.
    pub topics: Arc<BTreeSet<Arc<str>>>,
    /// The epoch of the target assignment that the member has.
    pub epoch: i32,
    /// The epoch before it. A heartbeat may still carry it if a response was lost.
    pub previous_epoch: i32,
    /// The member's partitions.
    pub assigned: Arc<Partitions>,
}

impl Member {
    pub(super) fn new(id: Arc<str>) -> Member {
        let (client, topics, assigned) = (Client::default(), Arc::default(), Arc::default());
        Member { id, rack: None, client, topics, epoch: JOIN_EPOCH, previous_epoch: LEAVE_EPOCH, assigned }
    }

    /// Returns whether the member subscribes to the topic with this id.
    pub(super) fn subscribes_to(&self, topic: &Uuid, image: &Image) -> bool {
        image.topic_by_id(topic).is_some_and(|topic| self.topics.contains(&topic.name))
    }
}

/// The partitions that have, or may have, state in the share coordinator: ShareGroupStatePartitionMetadata.
///
/// A topic is named here before its state is written, and until its state is deleted. So no state outlives its group.
#[derive(Clone, PartialEq, Debug, Default)]
pub(super) struct Stateful {
    /// An initialization has begun. An initialized partition is also here while its start offset is altered.
    pub(super) initializing: Partitions,
    /// Only these partitions are assigned.
    pub(super) initialized: Partitions,
    /// The deletion of these topics' state has begun.
    pub(super) deleting: BTreeSet<Uuid>,
}

impl Stateful {
    pub(super) fn topics(&self) -> BTreeSet<Uuid> {
        let with_partitions = self.initializing.iter().chain(self.initialized.iter());
        with_partitions.map(|(topic, _)| *topic).chain(self.deleting.iter().copied()).collect_tree()
    }

    /// Moves partitions from `initializing` to `initialized`.
    pub(super) fn complete(&mut self, topic: Uuid, partitions: impl Iterator<Item = i32>) {
        self.initialized.add(topic, partitions);
        let initialized = self.initialized.of(&topic);
        let rest = self.initializing.of(&topic).iter().filter(|one| initialized.binary_search(one).is_err());
        let rest: Vec<i32> = rest.copied().collect();
        self.initializing.remove_topic(&topic);
        self.initializing.add(topic, rest);
    }

    pub(super) fn forget(&mut self, topic: &Uuid) {
        self.initializing.remove_topic(topic);
        self.initialized.remove_topic(topic);
        self.deleting.remove(topic);
    }
}

/// A share group.
#[derive(Clone, PartialEq, Debug)]
pub struct ShareGroup {
    /// Rises whenever the assignment must be computed again, and when existing offsets are altered.
    pub(super) epoch: i32,
    pub(super) metadata_hash: i64,
    pub(super) members: BTreeMap<Arc<str>, Arc<Member>>,
    /// The number of members that subscribe to each topic. No count is 0.
    pub(super) subscribers: BTreeMap<Arc<str>, usize>,
    pub(super) target: BTreeMap<Arc<str>, Arc<Partitions>>,
    /// `target_epoch ≤ epoch`.
    pub(super) target_epoch: i32,
    /// When the target was computed, in ms since 1970; 0 if the next one need not wait.
    pub(super) target_at: i64,
    pub(super) stateful: Stateful,
    /// Volatile: the deadline of the plan that runs for each topic.
    pub(super) running: BTreeMap<Uuid, Monotonic>,
    /// Volatile: all subscribed partitions are initialized and assigned, so heartbeats need not look at the topics.
    pub(super) is_settled: bool,
}

impl Default for ShareGroup {
    fn default() -> ShareGroup {
        ShareGroup {
            epoch: FIRST_EPOCH,
            metadata_hash: 0,
            members: BTreeMap::new(),
            subscribers: BTreeMap::new(),
            target: BTreeMap::new(),
            target_epoch: FIRST_EPOCH,
            target_at: 0,
            stateful: Stateful::default(),
            running: BTreeMap::new(),
            is_settled: false,
        }
    }
}

/// A change of a share group that is not written to the log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum VolatileChange {
    /// A plan for a topic begins with this deadline, or ends.
    Running(Uuid, Option<Monotonic>),
    /// See `ShareGroup::is_settled`. A change of a subscribed topic ends it, and so does every record
    /// except a member's current assignment.
    Settled,
}

impl ShareGroup {
    /// Applies a volatile change.
    pub fn note(&mut self, change: VolatileChange) {
        match change {
            VolatileChange::Running(topic, Some(deadline)) => drop(self.running.insert(topic, deadline)),
            VolatileChange::Running(topic, None) => drop(self.running.remove(&topic)),
            VolatileChange::Settled => self.is_settled = true,
        }
    }

    /// Returns the group as ShareGroupDescribe shows it.
    #[must_use]
    pub fn describe(&self) -> Description {
        let members = self.members.values().cloned().collect();
        Description { state: self.state(), epoch: self.epoch, target_epoch: self.target_epoch, members }
    }

    /// Returns the partitions that have state.
    #[must_use]
    pub fn initialized(&self) -> &Partitions {
        &self.stateful.initialized
    }

    /// Returns whether share coordinators may hold state of the group.
    #[must_use]
    pub fn has_state(&self) -> bool {
        self.stateful != Stateful::default()
    }

    /// Returns whether a heartbeat of `member` most likely writes no record.
    #[must_use]
    pub fn is_steady(&self, member: &str) -> bool {
        self.is_settled && self.members.get(member).is_some_and(|member| member.epoch == self.epoch)
    }

    pub(super) fn state(&self) -> &'static str {
        if self.members.is_empty() { "Empty" } else { "Stable" }
    }

    /// Returns whether a plan for `topic` may still be running.
    pub(super) fn is_busy(&self, topic: &Uuid, now: Monotonic) -> bool {
        self.running.get(topic).is_some_and(|deadline| now < *deadline)
    }

    /// Returns the members except `id`.
    pub(super) fn others<'a>(&'a self, id: &'a str) -> impl Iterator<Item = &'a Member> {
        self.members.values().map(Arc::as_ref).filter(move |member| *member.id != *id)
    }

    /// Returns the topics that any member except `id` subscribes to.
    pub(super) fn topics_of_others(&self, id: &str) -> BTreeSet<&Arc<str>> {
        let own = |topic: &str| usize::from(self.members.get(id).is_some_and(|member| member.topics.contains(topic)));
        self.subscribers.iter().filter(|(topic, count)| **count > own(topic)).map(|(topic, _)| topic).collect_tree()
    }

    /// Counts a member's subscription out, and its next subscription in.
    pub(super) fn resubscribe(&mut self, id: &str, topics: &BTreeSet<Arc<str>>) {
        for topic in self.members.get(id).into_iter().flat_map(|member| member.topics.iter()) {
            match self.subscribers.get_mut(topic) {
                Some(count) if *count > 1 => *count -= 1,
                Some(_) | None => drop(self.subscribers.remove(topic)),
            }
        }
        for topic in topics {
            *self.subscribers.entry(topic.clone()).or_default() += 1;
        }
    }
}

//! The committed offsets, and the pending offsets of open transactions.

use super::names::{Names, TopicNumber};
use super::pending::Pending;
use crate::machine::Origin;
use crate::memory::{Footprint, OFFSET_BYTES};
use ottla_host::CollectTree;
use ottla_messages::records::group::{OffsetCommitKey, OffsetCommitValue};
use ottla_wire::Uuid;
use ottla_wire::ids::ProducerId;
use std::collections::BTreeMap;
use std::sync::Arc;

/// A committed offset.
#[derive(Clone, PartialEq, Debug)]
pub struct Committed {
    /// Next offset to be read.
    pub offset: i64,
    /// Leader epoch of the last consumed record; -1 if unknown.
    pub leader_epoch: i32,
    /// The client's metadata string.
    pub metadata: Box<str>,
    /// When it was committed, ms since 1970.
    pub commit_timestamp: i64,
    /// Expiry time in ms since 1970, if an old client has set one; else -1.
    pub expire_timestamp: i64,
    /// Id of its topic; zero in records of old releases.
    pub topic_id: Uuid,
    /// Whether a transaction has committed it.
    pub is_transactional: bool,
}

impl Committed {
    fn of(value: &OffsetCommitValue<'_>, origin: Origin) -> Committed {
        Committed {
            offset: value.offset,
            leader_epoch: value.leader_epoch,
            metadata: (&*value.metadata).into(),
            commit_timestamp: value.commit_timestamp,
            expire_timestamp: value.expire_timestamp,
            topic_id: value.topic_id,
            is_transactional: origin != Origin::Plain,
        }
    }

    /// Returns whether the offset belongs to the topic `id`. An offset without an id matches every topic.
    #[must_use]
    pub fn is_of(&self, id: Uuid) -> bool {
        self.topic_id.is_zero() || id.is_zero() || self.topic_id == id
    }
}

/// A partition of a topic that has a number.
pub(super) type Place = (TopicNumber, i32);

/// Every offset that the groups of a partition of `__consumer_offsets` have committed.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Offsets {
    names: Names,
    groups: BTreeMap<Arc<str>, BTreeMap<Place, Committed>>,
    pending: Pending,
    count: usize,
    /// The length of the metadata of all committed offsets.
    metadata_bytes: usize,
}

impl Footprint for Offsets {
    fn memory_bytes(&self) -> usize {
        self.count * OFFSET_BYTES + self.metadata_bytes + self.pending.memory_bytes()
    }
}

impl Offsets {
    /// How many there are.
    #[must_use]
    pub fn count(&self) -> usize {
        self.count
    }

    /// Returns the committed offset of `group` for a partition.
    #[must_use]
    pub fn get(&self, group: &str, topic: &str, partition: i32) -> Option<&Committed> {
        self.groups.get(group)?.get(&(self.names.number(topic)?, partition))
    }

    /// Returns all committed offsets of `group`, grouped by topic. Topics are not sorted by name.
    pub fn of_group(&self, group: &str) -> impl Iterator<Item = (&Arc<str>, i32, &Committed)> {
        let places = self.groups.get(group).into_iter().flatten();
        places.map(|((topic, partition), committed)| (self.names.name(*topic), *partition, committed))
    }

    /// Returns the partitions whose offsets are unstable because of an open transaction (KIP-447).
    pub fn open_of_group(&self, group: &str) -> impl Iterator<Item = (&Arc<str>, i32)> {
        self.pending.of_group(group).map(|(topic, partition)| (self.names.name(topic), partition))
    }

    /// Whether a transaction that is not ended would commit an offset for the partition.
    #[must_use]
    pub fn is_open(&self, group: &str, topic: &str, partition: i32) -> bool {
        self.names.number(topic).is_some_and(|topic| self.pending.is_open(group, (topic, partition)))
    }

    /// Returns whether a transaction has committed one of the group's offsets, or is about to.
    #[must_use]
    pub fn has_transactional(&self, group: &str) -> bool {
        self.pending.of_group(group).next().is_some() || self.of_group(group).any(|(.., one)| one.is_transactional)
    }

    /// Whether a group has offsets, or would get some from a transaction.
    #[must_use]
    pub fn has_some(&self, group: &str) -> bool {
        self.groups.contains_key(group) || self.pending.of_group(group).next().is_some()
    }

    /// Returns whether any group has an offset in a topic of this name, or would get one from a transaction.
    #[must_use]
    pub fn has_topic(&self, topic: &str) -> bool {
        self.names.number(topic).is_some()
    }

    /// Returns the places of offsets whose topic was deleted or recreated. `current` returns the id of a name.
    pub fn outdated(&self, current: impl Fn(&str) -> Option<Uuid>) -> Vec<(&Arc<str>, &Arc<str>, i32)> {
        let topics: BTreeMap<_, _> = self.names.outdated(current).into_iter().collect_tree();
        if topics.is_empty() {
            return Vec::new();
        }
        let is_outdated = |topic: TopicNumber, committed: Option<&Committed>| {
            topics.get(&topic).is_some_and(|id| id.is_none_or(|id| committed.is_some_and(|it| !it.is_of(id))))
        };
        // One pass serves all topics, because a deletion can name thousands.
        let mut found = Vec::new();
        for (group, places) in &self.groups {
            let outdated = places.iter().filter(|((topic, _), committed)| is_outdated(*topic, Some(committed)));
            found.extend(outdated.map(|((topic, partition), _)| (group, self.names.name(*topic), *partition)));
        }
        let pending = self.pending.outdated(is_outdated);
        let pending = pending.map(|(group, (topic, partition))| (group, self.names.name(topic), partition));
        found.extend(pending.filter(|(group, name, partition)| self.get(group, name, *partition).is_none()));
        found.sort_by_key(|(_, name, _)| *name);
        found
    }

    /// Applies a record about an offset of `group`.
    pub fn replay(
        &mut self,
        group: &Arc<str>,
        key: &OffsetCommitKey<'_>,
        value: Option<&OffsetCommitValue<'_>>,
        origin: Origin,
    ) {
        match (value, origin) {
            (Some(value), Origin::Plain) => {
                let topic = self.put(group, (&key.topic, key.partition), Committed::of(value, origin));
                self.pending.supersede(group, (topic, key.partition));
            }
            (Some(value), Origin::Transaction(producer, _)) => {
                let topic = self.names.take(&key.topic, value.topic_id);
                let place = (topic, key.partition);
                if self.pending.put(producer, group, place, Committed::of(value, origin)) {
                    self.names.give_back(topic);
                }
            }
            (None, _) => self.take_back(group, &key.topic, key.partition),
        }
        self.check();
    }

    fn put(&mut self, group: &Arc<str>, (name, partition): (&str, i32), committed: Committed) -> TopicNumber {
        let topic = self.names.take(name, committed.topic_id);
        let places = match self.groups.get_mut(&**group) {
            Some(places) => places,
            None => self.groups.entry(group.clone()).or_default(),
        };
        self.metadata_bytes += committed.metadata.len();
        if let Some(former) = places.insert((topic, partition), committed) {
            self.metadata_bytes -= former.metadata.len();
            self.names.give_back(topic);
        } else {
            self.count += 1;
        }
        topic
    }

    fn take_back(&mut self, group: &str, topic: &str, partition: i32) {
        let Some(topic) = self.names.number(topic) else { return };
        let place = (topic, partition);
        let mut uses = self.pending.clear(group, place);
        if let Some(places) = self.groups.get_mut(group) {
            if let Some(former) = places.remove(&place) {
                self.metadata_bytes -= former.metadata.len();
                self.count -= 1;
                uses += 1;
            }
            if places.is_empty() {
                self.groups.remove(group);
            }
        }
        for _ in 0..uses {
            self.names.give_back(topic);
        }
    }

    /// Applies a marker: commits or discards the pending offsets of `producer`.
    pub fn end_transaction(&mut self, producer: ProducerId, committed: bool) {
        for ((group, (topic, partition)), offset) in self.pending.end(producer, committed) {
            let name = self.names.name(topic).clone();
            if let Some(offset) = offset {
                self.put(&group, (&name, partition), offset);
            }
            self.names.give_back(topic);
        }
        self.check();
    }

    /// Asserts the invariants, on a sample if the state is large.
    fn check(&self) {
        if cfg!(debug_assertions) && self.count < 64 {
            let counted: usize = self.groups.values().map(BTreeMap::len).sum();
            assert_eq!(counted, self.count, "the count is that of the offsets");
            assert!(self.groups.values().all(|places| !places.is_empty()), "a group without offsets is not kept");
            self.pending.check();
        }
    }
}

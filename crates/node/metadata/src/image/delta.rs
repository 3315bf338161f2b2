//! What a batch of records changed, for those who must act on it.

use ottla_host::CollectTree;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ottla_wire::Uuid;
use ottla_wire::ids::{BrokerId, PartitionIndex};

use super::{ConfigResource, Image, Topic};
use crate::shared_map::SharedMap;

/// What changed. Look the new state up in the image.
#[derive(Clone, Default, Debug, PartialEq)]
pub struct Delta {
    /// Partitions that are new or changed and still exist.
    pub partitions: BTreeSet<(Uuid, PartitionIndex)>,
    /// Topics that existed before and were deleted, as they were.
    pub deleted: BTreeMap<Uuid, Arc<Topic>>,
    /// Topics that were created and still exist.
    pub created: BTreeSet<Uuid>,
    /// Settings that changed.
    pub configs: BTreeSet<ConfigResource>,
    /// Whether a broker has changed one of its [`crate::tier_notes`].
    pub tier_notes: bool,
    /// Brokers that registered, changed or left.
    pub brokers: BTreeSet<BrokerId>,
    /// A feature level changed.
    pub features: bool,
    /// ACLs, credentials, delegation tokens or quotas changed.
    pub security: bool,
}

/// The topic of one name in two images. The two differ, and at least one exists.
#[derive(Clone, Copy, Debug)]
pub struct TopicChange<'a> {
    /// The topic in the former image.
    pub before: Option<&'a Topic>,
    /// The topic in the later image.
    pub after: Option<&'a Topic>,
}

impl<'a> TopicChange<'a> {
    /// Returns the name of the topic.
    #[must_use]
    pub fn name(&self) -> &'a Arc<str> {
        &self.after.or(self.before).expect("a change has at least one topic").name
    }

    /// Returns the topic that was deleted, also if another one has its name now.
    #[must_use]
    pub fn deleted(&self) -> Option<&'a Topic> {
        self.before.filter(|before| self.after.is_none_or(|after| after.id != before.id))
    }

    /// Returns the topic that was created.
    #[must_use]
    pub fn created(&self) -> Option<&'a Topic> {
        self.after.filter(|after| self.before.is_none_or(|before| before.id != after.id))
    }
}

impl Image {
    /// Returns the topics that differ in `former`. Images share their unchanged parts, which this skips. So a reader that
    /// misses some images needs no deltas, and still pays only for what has changed.
    #[must_use]
    pub fn topic_changes<'a>(&'a self, former: &'a Image) -> Vec<TopicChange<'a>> {
        let changed = changed_entries(&self.topics, &former.topics);
        changed.map(|(_, before, after)| TopicChange { before, after }).collect()
    }

    /// Returns the resources whose settings differ in `former`, at the same cost as [`Image::topic_changes`].
    #[must_use]
    pub fn config_changes<'a>(&'a self, former: &'a Image) -> Vec<&'a ConfigResource> {
        changed_entries(&self.configs, &former.configs).map(|(resource, ..)| resource).collect()
    }
}

/// Returns the keys whose values have been replaced, each with the former and the present value.
fn changed_entries<'a, K: Ord, V>(
    map: &'a SharedMap<K, Arc<V>>,
    former: &'a SharedMap<K, Arc<V>>,
) -> impl Iterator<Item = (&'a K, Option<&'a V>, Option<&'a V>)> {
    let entries = map.unshared(former).into_iter();
    let changed = entries.filter(|(_, before, after)| before.map(Arc::as_ptr) != after.map(Arc::as_ptr));
    changed.map(|(key, before, after)| (key, before.map(Arc::as_ref), after.map(Arc::as_ref)))
}

impl Delta {
    /// What is different in `later`, however it came to that: a snapshot replaces an image without saying what has changed.
    #[must_use]
    pub fn between(former: &Image, later: &Image) -> Delta {
        let mut delta = Delta {
            features: former.features != later.features,
            security: former.acls != later.acls || former.kept != later.kept,
            ..Delta::default()
        };
        for topic in former.topics().filter(|topic| later.topic_by_id(&topic.id).is_none()) {
            delta.deleted.insert(topic.id, topic.clone());
        }
        for topic in later.topics() {
            let before = former.topic_by_id(&topic.id);
            if before.is_none() {
                delta.created.insert(topic.id);
            }
            let is_other = |index, partition| before.and_then(|one| one.partitions.get(index)) != Some(partition);
            let changed = topic.partitions.iter().filter(|(index, partition)| is_other(index, partition));
            delta.partitions.extend(changed.map(|(index, _)| (topic.id, *index)));
        }
        let (old, new) = (former.all_configs(), later.all_configs());
        delta.configs.extend(old.filter(|(one, _)| later.configs(one).is_none()).map(|(one, _)| one.clone()));
        let is_other =
            |one: &ConfigResource, configs: &_| former.configs(one).map(|configs| &**configs) != Some(configs);
        delta.configs.extend(new.filter(|(one, configs)| is_other(one, configs)).map(|(one, _)| one.clone()));
        let all = former.brokers().chain(later.brokers()).map(|broker| broker.id);
        delta.brokers = all.filter(|id| former.broker(*id) != later.broker(*id)).collect_tree();
        delta
    }

    /// Whether nothing changed that anybody acts on.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        *self == Delta::default()
    }

    /// Removes the partitions of a deleted topic.
    pub(super) fn forget_partitions(&mut self, topic: Uuid) {
        let all = (topic, PartitionIndex(i32::MIN))..=(topic, PartitionIndex(i32::MAX));
        self.partitions.extract_if(all, |_| true).for_each(drop);
    }

    /// Adds what a later batch changed.
    pub fn merge(&mut self, later: Delta) {
        later.deleted.keys().for_each(|topic| self.forget_partitions(*topic));
        self.partitions.extend(later.partitions);
        self.tier_notes |= later.tier_notes;
        for (id, topic) in later.deleted {
            if !self.created.remove(&id) {
                self.deleted.insert(id, topic);
            }
        }
        self.created.extend(later.created);
        self.configs.extend(later.configs);
        self.brokers.extend(later.brokers);
        self.features |= later.features;
        self.security |= later.security;
    }
}

//! What every kind of group provides to the code that serves all kinds: lists, offsets, expiry and deletion.

use super::classic::Expiry;
use super::command::Listing;
use super::offsets::{Commit, CommitTopic};
use super::{Change, DecisionContext, Fault, consumer, streams};
use crate::memory::Footprint;
use ottla_host::CollectTree;
use ottla_metadata::Image;
use ottla_metadata::image::TopicChange;
use ottla_wire::ids::BrokerId;
use std::any::Any;
use std::collections::BTreeSet;
use std::fmt::Debug;
use std::sync::Arc;

/// A group of any protocol.
pub trait GroupKind: Any + Debug + Footprint + Send + Sync {
    /// Returns the group's entry in ListGroups.
    fn listing(&self, id: &Arc<str>) -> Listing;

    /// Returns the number of members.
    fn member_count(&self) -> usize;

    /// Returns the topics to which its members subscribe, or None if their subscriptions cannot be read.
    fn subscriptions(&self) -> Option<Vec<Arc<str>>>;

    /// Returns whether the group knows this member id.
    fn has_member(&self, id: &str) -> bool;

    /// Returns whether the group has no members.
    fn is_empty(&self) -> bool {
        self.member_count() == 0
    }

    /// Returns whether the group may end without DeleteGroups: by expiry, or because a classic member takes its id.
    fn is_disposable(&self) -> bool {
        self.is_empty()
    }

    /// Returns whether a member subscribes to `topic`.
    fn is_subscribed(&self, topic: &str) -> bool;

    /// Returns when the retention time of the group's offsets starts.
    fn expiry(&self) -> Expiry {
        Expiry::SinceCommit
    }

    /// Checks that a commit may go on.
    ///
    /// # Errors
    /// Kafka's refusals of the whole request, by the group's protocol.
    fn validate_commit(&self, commit: &Commit) -> Result<Validated, Fault>;

    /// Checks that offsets may be fetched. A client outside the group passes a negative epoch.
    ///
    /// # Errors
    /// UNKNOWN_MEMBER_ID, STALE_MEMBER_EPOCH, ILLEGAL_GENERATION.
    fn validate_fetch(&self, _id: &Arc<str>, _member: Option<&str>, _epoch: i32) -> Result<(), Fault> {
        Ok(())
    }

    /// Checks that offsets may be deleted one by one.
    ///
    /// # Errors
    /// NON_EMPTY_GROUP for members whose subscription cannot be known.
    fn validate_offset_delete(&self, _id: &Arc<str>) -> Result<(), Fault> {
        Ok(())
    }

    /// Returns the changes that restart sessions and timers after the group was loaded.
    fn begin(&self, context: DecisionContext<'_>) -> Vec<Change>;

    /// Returns the tombstones of a group without members, but not those of its offsets.
    fn end(&self, id: &Arc<str>) -> Vec<Change>;

    /// Notes that the cluster's metadata has changed.
    fn on_topics(&mut self, _changes: &TopicChanges<'_>) {}
}

/// What a group id refers to, for a request to a group of kind `K`.
#[derive(Debug)]
pub enum Found<'a, K> {
    /// No group.
    Nothing,
    /// A group of another kind.
    OtherKind,
    /// A group of this kind.
    Group(&'a K),
}

// A derived implementation would require `K: Copy`.
impl<K> Clone for Found<'_, K> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<K> Copy for Found<'_, K> {}

/// A commit that has passed the checks of the whole request.
#[derive(Clone, PartialEq, Debug)]
pub enum Validated {
    /// All partitions may be committed.
    All,
    /// The member of a KIP-848 group has an older epoch, so each partition needs a check of its own (KIP-1251).
    OlderConsumer(consumer::OlderCommit),
    /// The same for the member of a streams group.
    OlderStreams(streams::OlderCommit),
}

impl Validated {
    /// Checks that the partition may be committed.
    ///
    /// # Errors
    /// STALE_MEMBER_EPOCH, ILLEGAL_GENERATION: the member has lost it meanwhile.
    pub fn check(&self, topic: &CommitTopic, partition: i32) -> Result<(), Fault> {
        match self {
            Validated::All => Ok(()),
            Validated::OlderConsumer(commit) => commit.check(&topic.id, partition),
            Validated::OlderStreams(commit) => commit.check(&topic.name, partition),
        }
    }
}

/// The difference between the topics of two images, as far as assignments depend on it. Leaders and ISRs do not count.
pub struct TopicChanges<'a> {
    /// Topics that were created or deleted, or have other partitions or replicas.
    reshaped: BTreeSet<&'a str>,
    has_new: bool,
    /// A broker's rack has changed, which may concern any topic.
    has_other_racks: bool,
}

impl<'a> TopicChanges<'a> {
    /// Compares two images. The cost follows the number of changed topics.
    #[must_use]
    pub fn between(before: &'a Image, after: &'a Image) -> TopicChanges<'a> {
        let changes = after.topic_changes(before);
        let reshaped = changes.iter().filter(|change| is_reshaped(change));
        TopicChanges {
            reshaped: reshaped.filter_map(|change| Some(&*change.before.or(change.after)?.name)).collect_tree(),
            has_new: changes.iter().any(|change| change.created().is_some()),
            has_other_racks: racks(before).ne(racks(after)),
        }
    }

    /// Returns whether no group can be affected.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.reshaped.is_empty() && !self.has_other_racks
    }

    /// Returns whether a topic was created, changed or deleted.
    #[must_use]
    pub fn is_changed(&self, topic: &str) -> bool {
        self.has_other_racks || self.reshaped.contains(topic)
    }

    /// Returns whether any topic was created.
    #[must_use]
    pub fn has_new(&self) -> bool {
        self.has_new
    }
}

fn is_reshaped(change: &TopicChange<'_>) -> bool {
    let (Some(before), Some(after)) = (change.before, change.after) else { return true };
    let replicas = before.partitions.values().map(|partition| partition.replicas.as_slice());
    before.id != after.id || replicas.ne(after.partitions.values().map(|partition| partition.replicas.as_slice()))
}

fn racks(image: &Image) -> impl Iterator<Item = (BrokerId, &str)> {
    image.brokers().filter_map(|broker| Some((broker.id, broker.rack.as_deref()?)))
}

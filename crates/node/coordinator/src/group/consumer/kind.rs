//! A KIP-848 group among the other kinds of groups.

use super::{ConsumerGroup, Timer, VolatileChange};
use crate::group::classic::CONSUMER;
use crate::group::command::Listing;
use crate::group::offsets::Commit;
use crate::group::{self, Change, ChangeList, Changeable, DecisionContext, Fault, GroupKind, TopicChanges, Validated};
use crate::memory::{ENTRY_BYTES, Footprint, MEMBER_BYTES, texts_bytes};
use std::sync::Arc;

impl Footprint for ConsumerGroup {
    fn memory_bytes(&self) -> usize {
        let mut bytes = texts_bytes(self.topics.keys().chain(self.resolved.values().flat_map(|it| &it.topics)));
        for member in self.members.values() {
            let texts = [&member.id, &member.client.id, &member.pattern].into_iter().chain(&member.instance);
            bytes += MEMBER_BYTES + texts_bytes(texts.chain(&member.rack).chain(&*member.names));
            bytes += member.assigned.iter().map(|(_, partitions)| partitions.len() * ENTRY_BYTES).sum::<usize>();
            let protocols = member.classic.iter().flat_map(|classic| &classic.protocols);
            bytes += protocols.map(|(name, metadata)| ENTRY_BYTES + name.len() + metadata.len()).sum::<usize>();
        }
        bytes
    }
}

impl GroupKind for ConsumerGroup {
    fn listing(&self, id: &Arc<str>) -> Listing {
        Listing { group: Arc::clone(id), protocol_type: CONSUMER.into(), state: self.state(), kind: "consumer" }
    }

    fn has_member(&self, id: &str) -> bool {
        self.members.contains_key(id)
    }

    fn member_count(&self) -> usize {
        self.members.len()
    }

    fn subscriptions(&self) -> Option<Vec<Arc<str>>> {
        Some(self.topics.keys().cloned().collect())
    }

    /// A subscription is by name or by a pattern.
    fn is_subscribed(&self, topic: &str) -> bool {
        self.topics.contains_key(topic)
    }

    fn validate_commit(&self, commit: &Commit) -> Result<Validated, Fault> {
        self.validate_committer(commit)
    }

    fn validate_fetch(&self, id: &Arc<str>, member: Option<&str>, epoch: i32) -> Result<(), Fault> {
        self.validate_fetcher(id, member, epoch)
    }

    fn begin(&self, context: DecisionContext<'_>) -> Vec<Change> {
        super::decide::begin(context, self)
    }

    fn end(&self, id: &Arc<str>) -> Vec<Change> {
        let mut out = ChangeList::<ConsumerGroup>::new(id);
        out.no_group(self, None);
        out.changes
    }

    fn on_topics(&mut self, changes: &TopicChanges<'_>) {
        if self.looked_at.is_some() && self.topics.keys().any(|topic| changes.is_changed(topic)) {
            self.looked_at = None;
        }
        self.is_dated |= !self.patterns.is_empty() && changes.has_new();
    }
}

impl Changeable for ConsumerGroup {
    type Timer = Timer;
    type VolatileChange = VolatileChange;

    fn timer(group: Arc<str>, timer: Timer) -> group::Timer {
        group::Timer::Consumer(group, timer)
    }

    fn volatile(group: Arc<str>, change: VolatileChange) -> Change {
        Change::Consumer(group, change)
    }
}

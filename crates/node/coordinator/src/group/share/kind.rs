//! A share group among the other kinds of groups. It has no committed offsets, and only DeleteGroups ends it.

use super::request::Timer;
use super::state::{ShareGroup, VolatileChange};
use super::{heartbeat, plans};
use crate::group::command::Listing;
use crate::group::offsets::Commit;
use crate::group::{self, Change, ChangeList, Changeable, DecisionContext, Fault, GroupKind, TopicChanges, Validated};
use crate::memory::{Footprint, MEMBER_BYTES, texts_bytes};
use std::sync::Arc;

impl Footprint for ShareGroup {
    fn memory_bytes(&self) -> usize {
        let mut bytes = texts_bytes(self.subscribers.keys());
        for member in self.members.values() {
            bytes += MEMBER_BYTES + texts_bytes(member.topics.iter().chain([&member.client.id]).chain(&member.rack));
        }
        bytes
    }
}

impl GroupKind for ShareGroup {
    fn listing(&self, id: &Arc<str>) -> Listing {
        Listing { group: Arc::clone(id), protocol_type: "share".into(), state: self.state(), kind: "share" }
    }

    fn has_member(&self, id: &str) -> bool {
        self.members.contains_key(id)
    }

    fn member_count(&self) -> usize {
        self.members.len()
    }

    fn is_disposable(&self) -> bool {
        false
    }

    fn subscriptions(&self) -> Option<Vec<Arc<str>>> {
        Some(self.subscribers.keys().cloned().collect())
    }

    fn is_subscribed(&self, topic: &str) -> bool {
        self.subscribers.contains_key(topic)
    }

    fn validate_commit(&self, commit: &Commit) -> Result<Validated, Fault> {
        Err(Fault::NotConsumerGroup(commit.group.clone()))
    }

    fn validate_offset_delete(&self, id: &Arc<str>) -> Result<(), Fault> {
        Err(Fault::NotConsumerGroup(id.clone()))
    }

    fn begin(&self, context: DecisionContext<'_>) -> Vec<Change> {
        let mut out = ChangeList::<ShareGroup>::new(context.group);
        let session_end = context.now.monotonic + heartbeat::settings(context).session;
        for member in self.members.keys() {
            out.set_timer(Timer::Session(member.clone()), session_end);
        }
        // The former coordinator may still be deleting. Its initializations are harmless: they are repeated or fenced.
        for topic in &self.stateful.deleting {
            out.note(VolatileChange::Running(*topic, Some(plans::deadline(context))));
        }
        out.changes
    }

    fn end(&self, id: &Arc<str>) -> Vec<Change> {
        let mut out = ChangeList::<ShareGroup>::new(id);
        out.no_group();
        out.changes
    }

    fn on_topics(&mut self, changes: &TopicChanges<'_>) {
        self.is_settled = self.is_settled && !self.subscribers.keys().any(|topic| changes.is_changed(topic));
    }
}

impl Changeable for ShareGroup {
    type Timer = Timer;
    type VolatileChange = VolatileChange;

    fn timer(group: Arc<str>, timer: Timer) -> group::Timer {
        group::Timer::Share(group, timer)
    }

    fn volatile(group: Arc<str>, change: VolatileChange) -> Change {
        Change::Share(group, change)
    }
}

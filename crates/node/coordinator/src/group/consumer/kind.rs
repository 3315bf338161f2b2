//! A KIP-848 group among the other kinds of groups.

use super::{ConsumerGroup, Timer, VolatileChange};
use crate::group::classic::CONSUMER;
use crate::group::command::Listing;
use crate::group::offsets::Commit;
use crate::group::{self, Change, ChangeList, Changeable, DecisionContext, Fault, GroupKind, TopicChanges, Validated};
use std::sync::Arc;

impl GroupKind for ConsumerGroup {
    fn listing(&self, id: &Arc<str>) -> Listing {
        Listing { group: Arc::clone(id), protocol_type: CONSUMER.into(), state: self.state(), kind: "consumer" }
    }

    fn member_count(&self) -> usize {
        self.members.len()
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

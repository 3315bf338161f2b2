//! A classic group among the other kinds of groups.

use super::{ClassicGroup, Expiry, Timer, VolatileChange};
use crate::group::command::Listing;
use crate::group::offsets::Commit;
use crate::group::{self, Change, Changeable, DecisionContext, Fault, GroupKind, Validated};
use crate::memory::{ENTRY_BYTES, Footprint, MEMBER_BYTES, texts_bytes};
use std::sync::Arc;

impl Footprint for ClassicGroup {
    fn memory_bytes(&self) -> usize {
        let subscribed = self.head.subscribed.iter().flat_map(|topics| topics.iter());
        let mut bytes = self.pending.len() * MEMBER_BYTES
            + texts_bytes(subscribed.chain(&self.pending).chain(self.protocol_type()));
        for member in self.members.values() {
            bytes += MEMBER_BYTES + member.assignment.len();
            bytes += texts_bytes([&member.id, &member.client.id].into_iter().chain(&member.instance_id));
            bytes += member.protocols.iter().map(|it| ENTRY_BYTES + it.name.len() + it.metadata.len()).sum::<usize>();
        }
        bytes
    }
}

impl GroupKind for ClassicGroup {
    fn listing(&self, id: &Arc<str>) -> Listing {
        let protocol_type = self.protocol_type().cloned().unwrap_or_default();
        Listing { group: Arc::clone(id), protocol_type, state: self.state().name(), kind: "classic" }
    }

    fn has_member(&self, id: &str) -> bool {
        self.members.contains_key(id) || self.pending.contains(id)
    }

    fn member_count(&self) -> usize {
        self.members.len()
    }

    fn subscriptions(&self) -> Option<Vec<Arc<str>>> {
        Some(self.head.subscribed.as_ref()?.iter().cloned().collect())
    }

    fn is_empty(&self) -> bool {
        ClassicGroup::is_empty(self)
    }

    fn is_subscribed(&self, topic: &str) -> bool {
        ClassicGroup::is_subscribed(self, topic)
    }

    fn expiry(&self) -> Expiry {
        ClassicGroup::expiry(self)
    }

    fn validate_commit(&self, commit: &Commit) -> Result<Validated, Fault> {
        self.validate_committer(&commit.who, commit.epoch, commit.transaction.is_some())?;
        Ok(Validated::All)
    }

    /// A group of consumers allows it only for topics without a subscriber.
    fn validate_offset_delete(&self, id: &Arc<str>) -> Result<(), Fault> {
        if self.is_empty() || self.is_consumers() { Ok(()) } else { Err(Fault::NonEmptyGroup(Arc::clone(id))) }
    }

    fn begin(&self, context: DecisionContext<'_>) -> Vec<Change> {
        super::decide::begin(context, self).changes
    }

    fn end(&self, id: &Arc<str>) -> Vec<Change> {
        super::end(id, self).changes
    }
}

impl Changeable for ClassicGroup {
    type Timer = Timer;
    type VolatileChange = VolatileChange;

    fn timer(group: Arc<str>, timer: Timer) -> group::Timer {
        group::Timer::Classic(group, timer)
    }

    fn volatile(group: Arc<str>, change: VolatileChange) -> Change {
        Change::Classic(group, change)
    }
}

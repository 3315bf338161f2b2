//! Where a consumer stands in its partitions and in its group.

use super::{Consumer, MemberHandle};
use crate::consume::Position;
use crate::consume::consumer::event::Event;
use crate::consume::positions::Ends;
use crate::group::GroupMember;
use crate::partition::TopicPartition;
use ottla_wire::Uuid;

impl Consumer {
    /// Returns the next offset to be handed out, None while it is being looked for.
    #[must_use]
    pub fn position(&self, place: &TopicPartition) -> Option<Position> {
        self.shared.state.lock().positions.position(place)
    }

    /// Returns the id of a topic that the consumer reads, None if brokers do not know the topic. It changes when the topic is
    /// deleted and created again, and positions are those of the new topic from then on.
    #[must_use]
    pub fn topic_id(&self, topic: &str) -> Option<Uuid> {
        let metadata = self.shared.cluster.metadata();
        self.shared.state.lock().identify(&metadata);
        metadata.topic(topic).map(|topic| topic.id)
    }

    /// Returns the ends of a partition's log as the last answer had them, and when that was.
    #[must_use]
    pub fn ends(&self, place: &TopicPartition) -> Option<Ends> {
        self.shared.state.lock().positions.ends(place)
    }

    /// Returns how many offsets a partition has behind the position, as of the last answer. With `read_committed`, open
    /// transactions do not count.
    #[must_use]
    pub fn lag(&self, place: &TopicPartition) -> Option<i64> {
        let (position, ends) = (self.position(place)?, self.ends(place)?);
        let end = if self.shared.options.is_committed { ends.last_stable } else { ends.high_watermark };
        Some((end - position.offset).max(0))
    }

    /// Says that the work on the records in hand makes progress, so that `max.poll.interval.ms` begins anew.
    pub fn progress(&self) {
        if let Some(desk) = &self.shared.desk {
            desk.progress(Some(self.shared.cluster.now()));
        }
    }

    /// Joins the group again, because what the assignor knows of this member has changed.
    pub fn rejoin(&self, reason: &str) {
        if let Some(desk) = &self.shared.desk {
            desk.rejoin(reason);
        }
    }

    /// Returns a handle that says which member this is; None without a group.
    #[must_use]
    pub fn member(&self) -> Option<MemberHandle> {
        self.shared.desk.clone().map(MemberHandle)
    }

    /// Returns the member in whose name a transaction may commit what the application has read, None if it may not. That is so
    /// while the member is outside of its group, and while an [`Event::Lost`] waits: others may read the same records then.
    #[must_use]
    pub fn committer(&self) -> Option<GroupMember> {
        let desk = self.shared.desk.as_ref()?;
        // The identity comes first. If partitions are lost after it was read, the coordinator refuses it.
        let member = desk.identity_in_group()?;
        let losses = desk.losses();
        let state = self.shared.state.lock();
        let is_lost = |event: &Event| matches!(event, Event::Lost(_));
        (state.losses == losses && !state.events.iter().flatten().any(is_lost)).then_some(member)
    }
}

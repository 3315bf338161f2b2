//! Where a consumer stands in its partitions and in its group.

use super::{Consumer, MemberHandle};
use crate::consume::positions::Ends;
use crate::consume::shared::leader_epoch;
use crate::consume::{DataLoss, Position};
use crate::group::GroupMember;
use crate::partition::TopicPartition;
use ottla_wire::Uuid;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;

/// How far a consumer has handed out the partitions of its only topic.
#[derive(Default)]
pub(crate) struct TopicProgress {
    /// Offset before which all records are handed out, by partition.
    pub(crate) reached: BTreeMap<i32, i64>,
    /// The partitions whose leaders continue those records, in the metadata of `version`.
    pub(crate) settled: BTreeSet<i32>,
    pub(crate) version: u64,
}

impl Consumer {
    /// Returns the next offset to be handed out, None while it is being looked for.
    #[must_use]
    pub fn position(&self, place: &TopicPartition) -> Option<Position> {
        self.shared.state.lock().positions.position(place)
    }

    /// Returns an offset with the leader epoch of the record before it, for a commit. The epoch is None unless this consumer
    /// has read that record since the last seek.
    #[must_use]
    pub fn position_at(&self, place: &TopicPartition, offset: i64) -> Position {
        self.shared.state.lock().positions.position_at(place, offset)
    }

    /// Like [`Consumer::seek`], but the leader has to confirm the epoch of the position. So a truncation is noticed also if it
    /// has happened before this consumer began.
    pub fn seek_to(&mut self, place: &TopicPartition, position: Position) -> bool {
        self.is_changed = true;
        let is_read = self.shared.state.lock().positions.seek_to(place, position);
        self.shared.work.notify_one();
        is_read
    }

    /// Returns the partitions that were truncated, created again or skipped since the last call. Call it after each request for
    /// records: the records that this has returned follow the losses.
    pub fn take_losses(&mut self) -> Vec<DataLoss> {
        self.shared.state.lock().positions.losses.take()
    }

    pub(crate) fn loss_count(&self) -> u64 {
        self.shared.state.lock().positions.losses.count
    }

    pub(crate) fn topic_progress(&self) -> TopicProgress {
        let metadata = self.shared.cluster.metadata();
        let mut state = self.shared.state.lock();
        state.identify(&metadata);
        let mut progress = TopicProgress { version: metadata.version, ..TopicProgress::default() };
        for place in state.positions.assigned() {
            progress.reached.extend(state.positions.position(&place).map(|next| (place.partition, next.offset)));
            if state.positions.is_settled(&place, leader_epoch(&metadata, &place)) {
                progress.settled.insert(place.partition);
            }
        }
        progress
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

    /// Fetches about so many bytes ahead at most, and decompresses about as many at a time. One record batch always passes.
    #[doc(hidden)]
    pub fn limit_memory(&self, bytes: usize) {
        self.shared.memory_bytes.store(bytes.max(1), Ordering::Relaxed);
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
    /// while the member is outside of its group, and while an [`Event::Lost`](crate::Event::Lost) waits: others may read
    /// the same records then. A consumer without events sees such a loss when it next asks for records.
    #[must_use]
    pub fn committer(&self) -> Option<GroupMember> {
        let desk = self.shared.desk.as_ref()?;
        let state = self.shared.state.lock();
        desk.identity_since(state.losses).filter(|_| state.unseen_losses().next().is_none())
    }
}

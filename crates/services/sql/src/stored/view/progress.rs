//! The last record of each transaction in a view's changelog, and what its group's offsets repeat of it. Both are stored formats.

use crate::view::{FailedRows, ViewClock};
use ottla_client::{Committed, Position, TopicPartition};
use ottla_connector::{Done, Fault};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

#[derive(Clone, PartialEq, Default, Debug, Serialize, Deserialize)]
pub(super) struct ViewProgress {
    pub(super) status: ViewStatus,
    /// That of the plan which the state fits.
    pub(super) signature: String,
    pub(super) clock: ViewClock,
    /// When the view had last read all records of its sources.
    pub(super) caught_up_ms: i64,
    pub(super) inputs: BTreeMap<String, InputProgress>,
    /// The ids of all topics change in a restore and in a failover.
    pub(super) changelog_id: String,
    pub(super) result_id: String,
    /// For each partition of the result, the offset behind the last record that the state accounts for.
    pub(super) result_ends: Vec<i64>,
    /// How often the view has gone back to an earlier commit. The commits that it has undone have a lower number.
    pub(super) rollbacks: u32,
}

#[derive(Clone, PartialEq, Default, Debug, Serialize, Deserialize)]
pub(super) struct InputProgress {
    pub(super) topic_id: String,
    pub(super) partitions: Vec<PartitionProgress>,
}

/// The next offset, the leader epoch before it, and the largest timestamp so far.
#[derive(Clone, Copy, PartialEq, Default, Debug, Serialize, Deserialize)]
pub(super) struct PartitionProgress(pub(super) i64, pub(super) Option<i32>, pub(super) i64);

/// What the readers of a view have to know about its rows.
#[derive(Clone, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
pub(crate) struct ViewStatus {
    /// It is 0 while the state of an earlier computation is deleted.
    pub(crate) computation: i64,
    /// Whether the topic has the rows of this computation.
    pub(crate) is_published: bool,
    pub(crate) failed: FailedRows,
    /// The records that could not be read, or were deleted before they were read.
    pub(crate) skipped: u64,
    /// The rows lack no record that the view knew of at this time. An idle view does not renew it.
    #[serde(default)]
    pub(crate) current_ms: i64,
    /// When the clock alone changes the rows next.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) due_ms: Option<i64>,
}

impl PartitionProgress {
    pub(super) fn position(self) -> Position {
        Position { offset: self.0, leader_epoch: self.1 }
    }

    pub(super) fn move_to(&mut self, position: Position) {
        *self = PartitionProgress(position.offset, position.leader_epoch, self.2);
    }

    /// Takes the timestamp of the next record, and returns its stamp.
    pub(super) fn stamp(&mut self, timestamp: i64) -> i64 {
        self.2 = self.2.max(timestamp);
        self.2
    }
}

impl ViewProgress {
    pub(super) fn read(bytes: &[u8]) -> Done<ViewProgress> {
        serde_json::from_slice(bytes).map_err(|why| {
            Fault::stuck(format!(
                "its record of progress cannot be read: {why}. Delete the changelog of the view, and REFRESH it"
            ))
        })
    }

    pub(super) fn partitions(&self) -> impl Iterator<Item = (TopicPartition, PartitionProgress)> {
        let numbered =
            self.inputs.iter().flat_map(|(topic, input)| (0..).zip(&input.partitions).map(move |own| (topic, own)));
        numbered.map(|(topic, (number, partition))| (TopicPartition::new(topic, number), *partition))
    }

    pub(super) fn partition(&mut self, place: &TopicPartition) -> Option<&mut PartitionProgress> {
        self.inputs.get_mut(&place.topic)?.partitions.get_mut(usize::try_from(place.partition).ok()?)
    }

    /// Notes that a partition is read up to a position.
    pub(super) fn note(&mut self, place: &TopicPartition, mut partition: PartitionProgress, position: Position) {
        partition.move_to(position);
        self.partition(place).into_iter().for_each(|known| *known = partition);
    }

    /// Returns the offsets for the group. The first one has the status.
    pub(super) fn group_offsets(&self) -> BTreeMap<TopicPartition, Committed> {
        let mut status = serde_json::to_string(&self.status).unwrap_or_default();
        let committed = |(place, partition): (TopicPartition, PartitionProgress)| {
            (place, Committed { offset: partition.0, leader_epoch: partition.1, metadata: std::mem::take(&mut status) })
        };
        self.partitions().map(committed).collect()
    }
}

impl ViewStatus {
    /// Returns None if the view has not committed yet, or if its offsets have expired.
    pub(crate) fn of_offsets(offsets: &BTreeMap<TopicPartition, Committed>) -> Option<ViewStatus> {
        let all = offsets.values().filter_map(|offset| serde_json::from_str::<ViewStatus>(&offset.metadata).ok());
        all.max_by_key(|status| status.computation)
    }
}

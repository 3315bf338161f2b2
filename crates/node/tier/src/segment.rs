//! The metadata of a remote segment, as Kafka's `RemoteLogSegmentMetadata` holds it.

use ottla_host::WallClock;
use ottla_log::epochs::EpochStart;
use ottla_wire::Uuid;
use ottla_wire::ids::{BrokerId, LeaderEpoch, Offset, PartitionIndex};
use std::fmt;
use std::sync::Arc;

/// A partition as the tier names it (Kafka's `TopicIdPartition`).
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct TierPartition {
    /// Name of the topic.
    pub topic: Arc<str>,
    /// Id of the topic.
    pub topic_id: Uuid,
    /// Index in the topic.
    pub index: PartitionIndex,
}

impl fmt::Display for TierPartition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.topic, self.index)
    }
}

/// The state of a remote segment, with Kafka's number.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum SegmentState {
    /// COPY_SEGMENT_STARTED: some of its objects may exist.
    CopyStarted = 0,
    /// COPY_SEGMENT_FINISHED: it can be read.
    CopyFinished = 1,
    /// DELETE_SEGMENT_STARTED: some of its objects may be gone.
    DeleteStarted = 2,
    /// DELETE_SEGMENT_FINISHED: its objects are gone.
    DeleteFinished = 3,
}

impl SegmentState {
    /// Returns Kafka's name of the state.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            SegmentState::CopyStarted => "COPY_SEGMENT_STARTED",
            SegmentState::CopyFinished => "COPY_SEGMENT_FINISHED",
            SegmentState::DeleteStarted => "DELETE_SEGMENT_STARTED",
            SegmentState::DeleteFinished => "DELETE_SEGMENT_FINISHED",
        }
    }

    /// Returns whether an update may change this state to `next`. An update may be repeated.
    #[must_use]
    pub fn may_become(self, next: SegmentState) -> bool {
        match next {
            SegmentState::CopyStarted => false,
            SegmentState::CopyFinished | SegmentState::DeleteStarted => self <= next,
            SegmentState::DeleteFinished => self >= SegmentState::DeleteStarted,
        }
    }
}

/// One copy of a segment.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RemoteSegment {
    /// Id of this copy. Another copy of the same records has another id.
    pub id: Uuid,
    /// Base offset of the segment.
    pub start: Offset,
    /// Offset after the last record, above `start`. Kafka's records and manifests hold [`RemoteSegment::last`].
    pub end: Offset,
    /// Largest timestamp of its records, or the time of the file if they have none.
    pub max_timestamp: i64,
    /// The broker that made the copy.
    pub broker: BrokerId,
    /// When the copy finished, or when it started if it never did.
    pub event_time: WallClock,
    /// The leader epochs of its records in order; never empty. Kafka also lists epochs without records.
    pub epochs: Box<[EpochStart]>,
    /// Bytes of the segment's file.
    pub size: u32,
    /// What the storage plug-in returned for the copy, byte for byte.
    pub custom: Option<Box<[u8]>>,
    /// The latest state.
    pub state: SegmentState,
    /// True if it is known that no aborted transaction ends in the segment.
    pub txn_index_empty: bool,
}

impl RemoteSegment {
    /// Returns the offset of the last record, which Kafka calls the end offset.
    #[must_use]
    pub fn last(&self) -> Offset {
        self.end.plus(-1)
    }

    /// Returns whether the segment can be read.
    #[must_use]
    pub fn is_finished(&self) -> bool {
        self.state == SegmentState::CopyFinished
    }

    /// Returns the first offset with a known leader epoch. It is above `start` if the log started within the segment.
    #[must_use]
    pub fn first(&self) -> Offset {
        self.epochs.first().map_or(self.start, |entry| entry.start.max(self.start))
    }

    /// Returns the leader epoch of the record at `offset`, or None if the segment does not hold it.
    #[must_use]
    pub fn epoch_of(&self, offset: Offset) -> Option<LeaderEpoch> {
        let entry = self.epochs.iter().rev().find(|entry| entry.start <= offset)?;
        (self.start..self.end).contains(&offset).then_some(entry.epoch)
    }

    /// Returns the leader epoch of the last record.
    #[must_use]
    pub fn last_epoch(&self) -> LeaderEpoch {
        self.epoch_of(self.last()).unwrap_or(LeaderEpoch::UNKNOWN)
    }
}

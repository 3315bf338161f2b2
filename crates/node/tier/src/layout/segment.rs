//! What the layouts know of a segment.

use bytes::Bytes;
use ottla_wire::ids::{LeaderEpoch, Offset, Uuid};
use std::fmt;
use std::sync::Arc;

/// Names the objects of a remote segment, and bounds what they may contain.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SegmentRef {
    /// Name of the topic.
    pub topic: Arc<str>,
    /// Id of the topic.
    pub topic_id: Uuid,
    /// Index of the partition.
    pub partition: i32,
    /// Id of this copy of the segment.
    pub id: Uuid,
    /// Base offset.
    pub start_offset: Offset,
    /// The last offset, as in Kafka's metadata record.
    pub end_offset: Offset,
    /// Bytes of the segment's batches.
    pub size: u32,
    /// What the upload returned.
    pub custom_metadata: Option<Bytes>,
}

/// The rest of a segment's metadata record, which the manifest repeats.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SegmentFacts {
    /// Largest timestamp of its records, ms since 1970.
    pub max_timestamp: i64,
    /// The broker that copies it.
    pub broker_id: i32,
    /// When the copy began, ms since 1970.
    pub event_timestamp: i64,
    /// Its leader epochs with their first offsets.
    pub leader_epochs: Vec<(LeaderEpoch, Offset)>,
}

/// Bytes that do not have the expected form. The text says what is wrong.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{0}")]
pub struct Malformed(pub String);

impl From<&str> for Malformed {
    fn from(what: &str) -> Malformed {
        Malformed(what.to_owned())
    }
}

impl From<ottla_objects::cipher::CipherError> for Malformed {
    fn from(error: ottla_objects::cipher::CipherError) -> Malformed {
        Malformed(error.to_string())
    }
}

impl fmt::Display for SegmentRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "segment {:020}-{} of {}-{}", self.start_offset.0, self.id, self.topic, self.partition)
    }
}

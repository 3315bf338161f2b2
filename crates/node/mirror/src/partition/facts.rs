//! What the driver tells a mirror partition: its settings, its log, and the source's responses.

use crate::status::Trouble;
use ottla_wire::Uuid;
use ottla_wire::batch::HEADER_SIZE;
use ottla_wire::ids::{BrokerId, LeaderEpoch, Offset};
use std::time::Duration;

/// What the settings say about a partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Rules {
    /// Our leader epoch. Batches of a higher one wait.
    pub epoch: LeaderEpoch,
    /// The id that the source's topic must have.
    pub topic_id: Option<Uuid>,
    /// The operator has asked for a recovery in this epoch.
    pub recovers: bool,
    /// `mirror.unclean.leader.election.enable`.
    pub always_truncates: bool,
    /// Whether the log start follows the source's.
    pub follows_start: bool,
    /// `delete.retention.ms` of a compacted topic.
    pub tombstone_time: Option<Duration>,
}

/// Where the source has a partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Route {
    /// Its leader.
    pub leader: BrokerId,
    /// The epoch of that leader; negative if the source has none.
    pub epoch: LeaderEpoch,
    /// The id of its topic; zero if the source has none.
    pub topic_id: Uuid,
}

/// What the source's metadata says about a partition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Sighting {
    /// It has a leader.
    Led(Route),
    /// It does not exist.
    Missing,
    /// The metadata is that of the cluster with this id.
    OtherCluster(String),
    /// It has no leader, or there is no metadata.
    Unknown(Trouble),
}

/// Our log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Log {
    /// Its start.
    pub start: Offset,
    /// Its last stable offset.
    pub stable: Offset,
    /// Its high watermark.
    pub watermark: Offset,
    /// Its end.
    pub end: Offset,
    /// Its newest leader epoch.
    pub last_epoch: Option<LeaderEpoch>,
}

/// The last batch of our log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LastBatch {
    /// Its first bytes.
    pub header: [u8; HEADER_SIZE],
    /// The time since it was written here.
    pub age: Duration,
}

/// The source's response to OffsetForLeaderEpoch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Parting {
    /// The source's highest epoch that is not above the requested one.
    pub epoch: LeaderEpoch,
    /// The end of that epoch in the log where it ends first.
    pub common_end: Offset,
    /// The end of that epoch in the source's log.
    pub source_end: Offset,
}

/// The source's log, as a fetch response has it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SourceLog {
    /// Its start.
    pub start: Offset,
    /// Its last stable offset; negative if the source does not send it.
    pub stable: Offset,
    /// Its high watermark.
    pub watermark: Offset,
}

/// A fetch response for one partition.
#[derive(Clone, Copy, Debug)]
pub struct Fetched<'a> {
    /// The source's log.
    pub source: SourceLog,
    /// The batches. The last may be incomplete.
    pub batches: &'a [u8],
    /// No earlier partition of the response has batches, so the first one here is not subject to a size limit (KIP-74).
    pub is_first: bool,
}

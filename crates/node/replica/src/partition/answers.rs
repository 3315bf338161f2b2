//! What a partition is asked, and what it answers.

use ottla_log::{Appended, ReadError, Refusal};
use ottla_wire::ids::{LeaderEpoch, Offset};
use tokio::sync::oneshot;

/// Why a partition does not serve.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Unavailable {
    /// NOT_LEADER_OR_FOLLOWER: another broker leads, or leads in a later term.
    #[error("this broker does not lead the partition")]
    NotLeader,
    /// UNKNOWN_TOPIC_OR_PARTITION: its topic was deleted.
    #[error("the topic was deleted")]
    Deleted,
    /// KAFKA_STORAGE_ERROR: its log directory has failed.
    #[error("the log directory of the partition is offline")]
    Offline,
}

/// Why a batch was not appended.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum AppendError {
    /// The partition does not serve.
    #[error(transparent)]
    Unavailable(#[from] Unavailable),
    /// NOT_ENOUGH_REPLICAS.
    #[error("fewer replicas are in sync than min.insync.replicas")]
    NotEnoughReplicas,
    /// POLICY_VIOLATION.
    #[error("the topic is a read-only mirror of a topic in another cluster: write there, or stop the mirror")]
    Mirrored,
    /// NOT_ENOUGH_REPLICAS, after which producers retry.
    #[error("the topic is a mirror that is being stopped, and takes records soon")]
    Switching,
    /// NOT_ENOUGH_REPLICAS, after which producers retry.
    #[error("an earlier batch of the producer may have been refused, and has to be written first")]
    Overtaking,
    /// The log refuses it.
    #[error(transparent)]
    Refused(#[from] Refusal),
}

/// Why a broker that fetches as a follower is not answered as one.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum NotFollower {
    /// UNKNOWN_LEADER_EPOCH: the leader knows of no such replica in this epoch. It may learn of it soon.
    #[error("the broker has no replica of the partition that this leader knows of")]
    Unassigned,
    /// NOT_LEADER_OR_FOLLOWER: the broker has registered again since.
    #[error("the broker has fetched with the epoch of a former registration")]
    Outdated,
}

/// Why a follower could not do what it learnt from its leader.
#[derive(Debug, thiserror::Error)]
pub enum CopyError {
    /// The partition does not serve.
    #[error(transparent)]
    Unavailable(#[from] Unavailable),
    /// It follows in another leader epoch by now, leads, or its log ends elsewhere.
    #[error("the partition has changed since the leader was asked")]
    Changed,
    /// The records cannot be appended. Those before the first faulty batch are in the log.
    #[error(transparent)]
    Append(#[from] ottla_log::log::FollowError),
    /// The log could not be truncated. Either it is unchanged after a shortage, or its directory is offline.
    #[error("truncate the log: {0}")]
    Truncate(#[from] std::io::Error),
    /// The log is not truncated, and has to be copied anew. Either compaction has removed values for the sake of records that the
    /// partition has lost, or the leader's log may only seem to part from this one because it is compacted.
    #[error("the compacted log seems to part from the leader's at offset {}, and has to be copied anew", .0.at)]
    Compacted(super::removed::PartingPoint),
    /// The replica has to be copied anew, and other work has its files.
    #[error("the new copy of the replica waits for a compaction, a repair or a move between disks")]
    Busy,
    /// A copy could not be written. The records of the log are unchanged.
    #[error("copy compacted records: {0}")]
    NewCopy(std::io::Error),
    /// The replica has to be copied anew, and the disk has no room for both copies. The log is unchanged.
    #[error(
        "the replica stays out of sync until its disk has room for a second copy of {bytes} bytes; free some space"
    )]
    NoRoom {
        /// The expected size of the copy.
        bytes: u64,
    },
    /// The log cannot start behind this remote segment, and is unchanged.
    #[error(transparent)]
    Behind(ottla_log::BehindError),
}

/// Why a slice was not read.
#[derive(Debug, thiserror::Error)]
pub enum FetchError {
    /// The partition does not serve.
    #[error(transparent)]
    Unavailable(#[from] Unavailable),
    /// The log refuses.
    #[error(transparent)]
    Read(#[from] ReadError),
}

/// A batch that is in the log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Written {
    /// Offset of its first record.
    pub base_offset: Offset,
    /// Offset after its last record; committed once the watermark is here.
    pub next_offset: Offset,
    /// The broker's clock, where the topic has LogAppendTime; ms since 1970, else -1.
    pub append_time: i64,
    /// The term in which it was written.
    pub leader_epoch: LeaderEpoch,
}

/// Waits for a batch to be written.
pub type Ticket = oneshot::Receiver<Result<Written, AppendError>>;

/// Bounds on how many replicas must be in sync before a batch of a client is taken.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RequiredAcks {
    /// The append is not acknowledged: acks=0, or the writer waits for the high watermark by itself.
    Nothing,
    /// acks=1: the leader alone.
    Leader,
    /// acks=all: at least so many (`min.insync.replicas`).
    InSync(usize),
}

/// What a reader asks for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ReadOptions {
    /// First offset wanted.
    pub from: Offset,
    /// Most bytes.
    pub max_bytes: u32,
    /// The first batch even if it is larger (KIP-74).
    pub at_least_one: bool,
    /// Where reading ends.
    pub upto: ReadLimit,
}

/// Where reading ends.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ReadLimit {
    /// At the high watermark (read_uncommitted).
    Watermark,
    /// At the last stable offset (read_committed).
    Stable,
    /// At the log's end (followers).
    End,
}

pub(super) fn outcome(appended: Appended, leader_epoch: LeaderEpoch) -> Result<Written, AppendError> {
    match appended {
        Appended::Written { base_offset, last_offset, append_time } => Ok(Written {
            base_offset,
            next_offset: last_offset.plus(1),
            append_time: append_time.unwrap_or(-1),
            leader_epoch,
        }),
        Appended::Duplicate { base_offset, last_offset, timestamp } => {
            Ok(Written { base_offset, next_offset: last_offset.plus(1), append_time: timestamp, leader_epoch })
        }
        Appended::Refused(refusal) => Err(refusal.into()),
    }
}

//! What can go wrong when topics are read. Each text names the thing and the remedy.

use super::positions::Fault;
use crate::cluster::RequestError;
use crate::config::SettingError;
use crate::group::MemberError;
use crate::partition::TopicPartition;
use ottla_wire::ErrorCode;
use ottla_wire::batch::BatchError;

/// Why a consumer cannot start.
#[derive(thiserror::Error)]
pub enum StartError {
    /// A setting has a value that it cannot have.
    #[error(transparent)]
    Setting(#[from] SettingError),
    /// Two settings contradict each other, or one names something that is not there.
    #[error("{0}")]
    Conflict(String),
}

/// Why no record comes.
#[derive(Clone, thiserror::Error)]
pub enum ConsumeError {
    /// The group has no offset, and `auto.offset.reset` is `none`.
    #[error(
        "the group has no offset of {0}, and auto.offset.reset=none asks for none to be made up: commit one, or seek"
    )]
    NoOffset(TopicPartition),
    /// The log does not have the offset, and `auto.offset.reset` is `none`.
    #[error("{place} has no offset {offset} any more, and auto.offset.reset=none asks for none to be made up: seek")]
    OutOfRange {
        /// The partition.
        place: TopicPartition,
        /// The offset that was to be read.
        offset: i64,
    },
    /// Records cannot be read. All records before them were delivered.
    #[error("{place} cannot be read at offset {offset}: {error}. Seek behind it to go on")]
    Corrupt {
        /// The partition.
        place: TopicPartition,
        /// Where the broken batch begins.
        offset: i64,
        /// What is wrong with it.
        error: BatchError,
    },
    /// A broker refuses to send records.
    #[error("{place}: {} ({code})", code.text())]
    Refused {
        /// The partition.
        place: TopicPartition,
        /// Its reason.
        code: ErrorCode,
    },
    /// A topic that is subscribed to cannot be read.
    #[error("topic {topic}: {} ({code})", code.text())]
    Topic {
        /// The topic.
        topic: String,
        /// The reason.
        code: ErrorCode,
    },
    /// The membership in the group is over, or a broker refuses the login or the certificate. A reader without a group gets
    /// such a refusal here too, as [`MemberError::Request`].
    #[error(transparent)]
    Group(#[from] MemberError),
    /// Records were dropped before they were finished. Reading on would never commit them.
    #[error(
        "records of {0} were dropped unfinished: call done() when their work is done, or start the consumer again to read them once more"
    )]
    Unfinished(TopicPartition),
    /// The consumer or its client was closed.
    #[error("the consumer is closed")]
    Closed,
}

impl ConsumeError {
    pub(super) fn of(place: &TopicPartition, fault: Fault) -> ConsumeError {
        let place = place.clone();
        match fault {
            Fault::NoOffset => ConsumeError::NoOffset(place),
            Fault::OutOfRange(offset) => ConsumeError::OutOfRange { place, offset },
        }
    }
}

/// Why offsets were not committed.
#[derive(Clone, thiserror::Error)]
pub enum CommitError {
    /// The group has given the partitions to another member, which reads from the last committed offsets.
    #[error("the group has moved on: these records are read again from its last commit, by this member or another")]
    Moved,
    /// The consumer reads without a group.
    #[error("a reader without a group has nobody to commit to: use client.consumer(group)")]
    NoGroup,
    /// The coordinator refuses, or cannot be asked.
    #[error(transparent)]
    Failed(#[from] RequestError),
}

impl CommitError {
    pub(super) fn of(error: RequestError) -> CommitError {
        match error.code() {
            Some(
                ErrorCode::UNKNOWN_MEMBER_ID
                | ErrorCode::ILLEGAL_GENERATION
                | ErrorCode::FENCED_MEMBER_EPOCH
                | ErrorCode::FENCED_INSTANCE_ID,
            ) => CommitError::Moved,
            _ => CommitError::Failed(error),
        }
    }
}

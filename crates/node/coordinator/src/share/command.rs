//! Commands to the share coordinator, their answers and their errors.

use crate::machine::Refused;
use ottla_metadata::Image;
use ottla_wire::{ErrorCode, Uuid};
use std::borrow::Cow;
use std::fmt;
use std::sync::Arc;

/// The start offset of a share partition until its first leader applies `share.auto.offset.reset`.
pub(super) const UNRESOLVED: i64 = -1;

/// A share partition: one group on one partition.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct ShareKey {
    /// The group id.
    pub group: Arc<str>,
    /// The topic id.
    pub topic: Uuid,
    /// The partition index.
    pub partition: i32,
}

impl ShareKey {
    /// Parses `group:topicId:partition`, the key in FindCoordinator. The group id may contain colons.
    #[must_use]
    pub fn parse(text: &str) -> Option<ShareKey> {
        let mut parts = text.rsplitn(3, ':');
        let partition = parts.next()?.parse().ok()?;
        let topic = Uuid::parse(parts.next()?)?;
        let group = parts.next().filter(|group| !group.trim().is_empty())?;
        Some(ShareKey { group: group.into(), topic, partition })
    }
}

/// The text whose hash selects the partition of `__share_group_state`.
impl fmt::Display for ShareKey {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}:{}:{}", self.group, self.topic, self.partition)
    }
}

/// Neighbouring records with the same state and delivery count.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct StateBatch {
    /// The first offset.
    pub first: i64,
    /// The last offset, inclusive.
    pub last: i64,
    /// 0 is available, 2 acknowledged, 3 archiving, 4 archived.
    pub state: i8,
    /// The delivery count.
    pub deliveries: i16,
}

/// The state that a new partition leader starts from.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StoredState {
    /// Rises when the group's offsets are altered. Writes must carry it.
    pub state_epoch: i32,
    /// All records below it are finished. It is -1 until the first leader has resolved it.
    pub start: i64,
    /// Sorted and disjoint. The records in a hole between two batches are unfinished.
    pub batches: Vec<StateBatch>,
}

/// The changes that a partition leader stores.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StateWrite {
    /// The state epoch that the leader has read.
    pub state_epoch: i32,
    /// The leader epoch of the partition.
    pub leader_epoch: i32,
    /// The start offset. A value below the stored one leaves the stored one.
    pub start: i64,
    /// Acknowledged and archived records from `start` on (KIP-1226); -1 if unknown.
    pub complete_count: i32,
    /// The changed records.
    pub batches: Vec<StateBatch>,
}

/// The state of a share partition without its batches.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Summary {
    /// See [`StoredState::state_epoch`].
    pub state_epoch: i32,
    /// The leader epoch of the last leader that has read the state; 0 before the first.
    pub leader_epoch: i32,
    /// See [`StoredState::start`].
    pub start: i64,
    /// See [`StateWrite::complete_count`].
    pub complete_count: i32,
}

impl Summary {
    /// The summary of a share partition without state.
    pub const ABSENT: Summary = Summary { state_epoch: 0, leader_epoch: 0, start: UNRESOLVED, complete_count: -1 };
}

/// An operation on the state of one share partition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Operation {
    /// Replaces the state with an empty one.
    Initialize {
        /// Fences the leaders that have read an older state.
        state_epoch: i32,
        /// The start offset, or -1.
        start: i64,
    },
    /// Returns the state, and fences older leaders.
    Read {
        /// The leader epoch of the reader.
        leader_epoch: i32,
    },
    /// Combines changes with the state.
    Write(StateWrite),
    /// Deletes the state.
    Delete,
    /// Returns the summary.
    Summarize,
}

/// An input of the share coordinator.
#[derive(Clone, Debug)]
pub enum Command {
    /// A request from a partition leader or a group coordinator.
    Apply(ShareKey, Operation),
    /// Writes snapshots for the next page of share partitions, after this key or from the first.
    Checkpoint(Option<ShareKey>),
    /// The cluster's metadata has changed.
    Image(Arc<Image>),
    /// Deletes the state of deleted topics. A timer sends it.
    Sweep,
}

/// The result of a command.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Answer {
    /// The command has succeeded.
    Done,
    /// The result of [`Operation::Read`].
    State(StoredState),
    /// The result of [`Operation::Summarize`].
    Summary(Summary),
    /// A page of snapshots is committed. The next page begins after this key; None if no share partition is left.
    Checkpointed(Option<ShareKey>),
}

/// The error of one share partition, as responses carry it.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{message}")]
pub struct StateError {
    /// Kafka's error code.
    pub code: ErrorCode,
    /// Kafka's text.
    pub message: Cow<'static, str>,
}

impl From<ErrorCode> for StateError {
    fn from(code: ErrorCode) -> StateError {
        StateError { code, message: code.text().into() }
    }
}

impl From<Refused> for StateError {
    fn from(refused: Refused) -> StateError {
        let code = match refused {
            Refused::NotCoordinator => ErrorCode::NOT_COORDINATOR,
            Refused::Loading => ErrorCode::COORDINATOR_LOAD_IN_PROGRESS,
            Refused::Unavailable => ErrorCode::COORDINATOR_NOT_AVAILABLE,
            Refused::TooLarge | Refused::ProducerFenced | Refused::CoordinatorFenced => {
                return StateError { code: ErrorCode::UNKNOWN_SERVER_ERROR, message: refused.to_string().into() };
            }
        };
        code.into()
    }
}

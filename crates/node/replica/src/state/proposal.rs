//! An ISR that a leader asks the controller for, and what may come of it (AlterPartition, KIP-497, KIP-903).

use ottla_wire::ErrorCode;
use ottla_wire::ids::{BrokerId, LeaderEpoch};
use std::collections::BTreeSet;

/// An ISR that a leader proposes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Proposal {
    /// Counts the proposals of a leader in its epoch; the answer names it.
    pub number: u64,
    /// Epoch of the leader.
    pub leader_epoch: LeaderEpoch,
    /// Epoch of the partition that the proposal changes.
    pub partition_epoch: i32,
    /// The members with the broker epochs that they fetched with; -1 where none is known.
    pub isr: Vec<(BrokerId, i64)>,
}

/// What came of a proposal.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum IsrOutcome {
    /// The controller has answered with the partition's state.
    Accepted {
        /// Epoch of the leader.
        leader_epoch: LeaderEpoch,
        /// Epoch of the partition; the same as before if nothing had to be changed.
        partition_epoch: i32,
        /// The ISR.
        isr: BTreeSet<BrokerId>,
    },
    /// The controller says that neither this nor an earlier proposal for the same partition epoch was applied.
    Refused,
    /// The controller may have applied it, or knows a newer state: metadata will tell.
    Overtaken,
    /// Nothing is known: the proposal is sent again.
    Failed,
}

impl IsrOutcome {
    /// What an error for one partition means; errors of a whole request and lost answers are [`IsrOutcome::Failed`].
    ///
    /// INELIGIBLE_REPLICA and OPERATION_NOT_ATTEMPTED are given only after the controller has found the partition epoch to
    /// be the current one. No earlier attempt can have been applied then, since that would have raised it.
    #[must_use]
    pub fn of_error(code: ErrorCode) -> IsrOutcome {
        match code {
            ErrorCode::INELIGIBLE_REPLICA | ErrorCode::OPERATION_NOT_ATTEMPTED => IsrOutcome::Refused,
            ErrorCode::UNKNOWN_TOPIC_OR_PARTITION
            | ErrorCode::UNKNOWN_TOPIC_ID
            | ErrorCode::FENCED_LEADER_EPOCH
            | ErrorCode::INVALID_UPDATE_VERSION
            | ErrorCode::INVALID_REQUEST
            | ErrorCode::NEW_LEADER_ELECTED => IsrOutcome::Overtaken,
            _ => IsrOutcome::Failed,
        }
    }
}

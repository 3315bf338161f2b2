//! Converts between raft's types and the Kafka messages that quorum replicas exchange. Each API has one file;
//! [`network`] transports the messages.

pub(crate) mod begin_quorum_epoch;
pub(crate) mod end_quorum_epoch;
pub(crate) mod fetch;
pub(crate) mod fetch_snapshot;
mod network;
pub(crate) mod update_raft_voter;
pub(crate) mod vote;

pub use network::ABSENCE_LOGGER;
pub(crate) use network::Network;
pub(crate) use ottla_raft::state::event::Request;
use ottla_raft::state::event::{Answer, Body, Refusal};
use ottla_raft::state::ids::{Endpoint, ReplicaKey};
pub(crate) use ottla_raft::{Description, ReplicaStatus, Reply};
use ottla_wire::ids::{BrokerId, LeaderEpoch, Uuid};
use ottla_wire::{DecodeError, ErrorCode};

/// Topic of the metadata log; its partition is 0.
pub(crate) const TOPIC: &str = "__cluster_metadata";

/// Values written into outgoing messages and checked in incoming ones.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Edge {
    /// Id of the cluster.
    pub(crate) cluster_id: String,
    /// The listener by which controllers reach each other: the first of `controller.listener.names`.
    pub(crate) listener: String,
}

impl Edge {
    fn endpoint(&self, host: &str, port: u16) -> Endpoint {
        Endpoint { listener: self.listener.clone(), host: host.to_owned(), port }
    }
}

/// Why a response from another replica is unusable.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub(crate) enum Unheard {
    /// It cannot be decoded.
    #[error("an answer that cannot be read: {0}")]
    Decode(#[from] DecodeError),
    /// The replica rejected the request.
    #[error("{0}")]
    Code(ErrorCode),
    /// It is about something else than the metadata log.
    #[error("an answer without the metadata log")]
    NoPartition,
}

/// Leader and epoch as every response has them.
#[derive(Clone, Copy)]
struct Lead {
    code: i16,
    leader: i32,
    epoch: i32,
}

impl Lead {
    fn of(answer: &Answer) -> Lead {
        Lead { code: code_of(answer.refusal).code(), leader: node_number(answer.leader), epoch: answer.epoch.0 }
    }

    /// Builds a replica's answer. `endpoint` is the leader's address according to that replica.
    fn answer(self, endpoint: Option<Endpoint>, body: Body) -> Result<Answer, Unheard> {
        Ok(Answer {
            refusal: refusal_of(self.code)?,
            epoch: LeaderEpoch(self.epoch),
            leader: Some(BrokerId(self.leader)).filter(|leader| leader.0 >= 0),
            endpoints: endpoint.into_iter().collect(),
            body,
        })
    }
}

fn node_number(node: Option<BrokerId>) -> i32 {
    node.map_or(-1, |node| node.0)
}

fn directory(key: ReplicaKey) -> Uuid {
    key.directory.unwrap_or(Uuid::ZERO)
}

/// Returns the leader's id, host and port on `listener`, if the response version has these fields.
fn leader_address<'a>(answer: &'a Answer, listener: &str, has_room: bool) -> Option<(i32, &'a str, u16)> {
    let leader = answer.leader.filter(|_| has_room)?;
    let endpoint = answer.endpoints.iter().find(|endpoint| endpoint.listener == listener)?;
    Some((leader.0, &endpoint.host, endpoint.port))
}

fn code_of(refusal: Option<Refusal>) -> ErrorCode {
    match refusal {
        None => ErrorCode::NONE,
        Some(Refusal::FencedEpoch) => ErrorCode::FENCED_LEADER_EPOCH,
        Some(Refusal::UnknownEpoch) => ErrorCode::UNKNOWN_LEADER_EPOCH,
        Some(Refusal::NotLeader) => ErrorCode::NOT_LEADER_OR_FOLLOWER,
        Some(Refusal::InvalidRequest) => ErrorCode::INVALID_REQUEST,
        Some(Refusal::InvalidVoterKey) => ErrorCode::INVALID_VOTER_KEY,
        Some(Refusal::NotAvailable) => ErrorCode::BROKER_NOT_AVAILABLE,
        Some(Refusal::SnapshotNotFound) => ErrorCode::SNAPSHOT_NOT_FOUND,
        Some(Refusal::PositionOutOfRange) => ErrorCode::POSITION_OUT_OF_RANGE,
        Some(Refusal::Busy) => ErrorCode::REQUEST_TIMED_OUT,
        Some(Refusal::UnknownVoter) => ErrorCode::VOTER_NOT_FOUND,
        Some(Refusal::UnsupportedVersion) => ErrorCode::UNSUPPORTED_VERSION,
    }
}

fn refusal_of(code: i16) -> Result<Option<Refusal>, Unheard> {
    let refusal = match ErrorCode::from_code(code) {
        ErrorCode::NONE => return Ok(None),
        ErrorCode::FENCED_LEADER_EPOCH => Refusal::FencedEpoch,
        ErrorCode::UNKNOWN_LEADER_EPOCH => Refusal::UnknownEpoch,
        ErrorCode::NOT_LEADER_OR_FOLLOWER => Refusal::NotLeader,
        ErrorCode::INVALID_REQUEST => Refusal::InvalidRequest,
        ErrorCode::INVALID_VOTER_KEY => Refusal::InvalidVoterKey,
        ErrorCode::BROKER_NOT_AVAILABLE => Refusal::NotAvailable,
        ErrorCode::SNAPSHOT_NOT_FOUND => Refusal::SnapshotNotFound,
        ErrorCode::POSITION_OUT_OF_RANGE => Refusal::PositionOutOfRange,
        ErrorCode::REQUEST_TIMED_OUT => Refusal::Busy,
        ErrorCode::VOTER_NOT_FOUND => Refusal::UnknownVoter,
        ErrorCode::UNSUPPORTED_VERSION => Refusal::UnsupportedVersion,
        other => return Err(Unheard::Code(other)),
    };
    Ok(Some(refusal))
}

/// Checks the top-level error code.
fn no_error(code: i16) -> Result<(), Unheard> {
    if code == ErrorCode::NONE.code() { Ok(()) } else { Err(Unheard::Code(ErrorCode::from_code(code))) }
}

/// Returns the one element of a list with one element.
fn only<T>(list: &[T]) -> Option<&T> {
    if let [one] = list { Some(one) } else { None }
}

#[cfg(test)]
mod tests;

//! Why a worker does not do what it was asked to.

use crate::Fault;
use std::fmt::Display;

/// The texts are those of Kafka where it has one, because scripts match them.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub(crate) enum Refusal {
    #[error("{0}")]
    Invalid(String),
    #[error("HTTP 415 Unsupported Media Type")]
    NoJson,
    /// The text may quote a password, so it is not logged.
    #[error("Cannot deserialize the JSON: {0}")]
    Malformed(String),
    #[error("{0}")]
    Forbidden(&'static str),
    #[error("The brokers cannot be asked for the user's rights: {0}")]
    UnknownRights(String),
    #[error("{0}")]
    NotFound(String),
    #[error("Connector {0} already exists")]
    Exists(String),
    #[error("Cannot complete request momentarily due to no known leader URL, likely because a rebalance was underway.")]
    NoLeader,
    #[error(
        "Cannot complete request momentarily due to stale configuration (typically caused by a concurrent config change)"
    )]
    Stale,
    /// The worker at this URL is responsible.
    #[error("Cannot complete request because of a conflicting operation (e.g. worker rebalance)")]
    Elsewhere(String),
    /// The same records would be refused again.
    #[error("{0}")]
    TooLarge(String),
    /// The coordinator has forgotten the producer, so nothing was written.
    #[error("Cannot complete request momentarily because the transactional id of the leader has expired")]
    ExpiredProducer,
    #[error("{0}")]
    Failed(String),
}

pub(crate) type Outcome<T = ()> = Result<T, Refusal>;

impl Refusal {
    pub(crate) fn no_connector(name: &str) -> Refusal {
        Refusal::NotFound(format!("Connector {name} not found"))
    }
}

impl From<Fault> for Refusal {
    fn from(fault: Fault) -> Refusal {
        Refusal::Failed(fault.to_string())
    }
}

/// Puts a verb before an error.
pub(crate) trait Failing<T> {
    fn failed_to(self, verb: impl Display) -> Outcome<T>;
}

impl<T, E: Display> Failing<T> for Result<T, E> {
    fn failed_to(self, verb: impl Display) -> Outcome<T> {
        self.map_err(|error| Refusal::Failed(format!("Failed to {verb}: {error}")))
    }
}

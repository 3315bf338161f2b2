//! What ends a transactional producer, and how a transaction ends.

use crate::cluster::RequestError;
use crate::produce::SendError;
use ottla_wire::ErrorCode;
use std::sync::Arc;

/// Why a transactional producer cannot go on. An aborted transaction is no error but an [`Outcome`].
#[derive(Clone, thiserror::Error)]
pub enum TransactionError {
    /// Another producer with the same transactional id has started.
    #[error("another producer has started with the transactional id {id}, so that this one writes nothing any more")]
    Fenced {
        /// `transactional.id`.
        id: Arc<str>,
    },
    /// The coordinator has ended the transaction, but it is not known how. The next `begin` asks again.
    #[error("it is not known how the transaction has ended: {0}. Begin again to ask once more")]
    Unsettled(RequestError),
    /// The coordinator refuses the producer.
    #[error("the transactional producer cannot go on: {0}")]
    Refused(RequestError),
    /// A call does not fit to the state of the transaction.
    #[error("{0}")]
    State(&'static str),
}

impl TransactionError {
    /// Whether the transactional id was unused for `transactional.id.expiration.ms`. A new producer with that id can go on.
    #[must_use]
    pub fn is_expired(&self) -> bool {
        matches!(self, TransactionError::Refused(why) if why.code() == Some(ErrorCode::INVALID_PRODUCER_ID_MAPPING))
    }
}

/// How a transaction has ended.
#[derive(Clone, Debug)]
#[must_use = "an aborted transaction has written nothing"]
pub enum Outcome {
    /// Readers of `read_committed` see all of its records, and its offsets are committed.
    Committed,
    /// Nobody sees its records, and its offsets are not committed. The work may be done again.
    Aborted(SendError),
}

impl Outcome {
    /// Whether the transaction was committed.
    #[must_use]
    pub fn is_committed(&self) -> bool {
        match self {
            Outcome::Committed => true,
            Outcome::Aborted(_) => false,
        }
    }
}

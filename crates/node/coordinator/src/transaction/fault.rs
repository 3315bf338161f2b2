//! Why a request to the transaction coordinator is refused, and the Kafka code of each reason.

use crate::machine::Refused;
use ottla_wire::ErrorCode;

/// Why a request to the transaction coordinator is refused.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Fault {
    /// The runtime cannot serve it.
    #[error(transparent)]
    Refused(#[from] Refused),
    /// The transactional id is empty, or fields contradict each other.
    #[error("the transactional id is empty or the request contradicts itself")]
    InvalidRequest,
    /// The transaction timeout exceeds `transaction.max.timeout.ms`, or is not positive.
    #[error("the transaction timeout exceeds transaction.max.timeout.ms")]
    InvalidTimeout,
    /// The transactional id is unknown, or belongs to another producer id.
    #[error("the producer id does not belong to the transactional id")]
    InvalidProducerIdMapping,
    /// A newer producer has the transactional id.
    #[error("a newer producer with the same transactional id has fenced this one")]
    ProducerFenced,
    /// The transaction is being ended; the client has to try again.
    #[error("the previous transaction of this transactional id is still being completed")]
    ConcurrentTransactions,
    /// The state of the transaction does not allow the request.
    #[error("the transaction is in a state that does not allow the request")]
    InvalidTxnState,
    /// The partition is not in the transaction: the client has to abort (KIP-890).
    #[error("the partition does not belong to the ongoing transaction")]
    Abortable,
    /// There is no such transactional id.
    #[error("the transactional id is not found")]
    TransactionalIdNotFound,
}

impl Fault {
    /// The code for clients of the newest versions. Handlers replace PRODUCER_FENCED for versions that do not know it.
    #[must_use]
    pub fn code(&self) -> ErrorCode {
        match self {
            Fault::Refused(Refused::NotCoordinator) => ErrorCode::NOT_COORDINATOR,
            Fault::Refused(Refused::Loading) => ErrorCode::COORDINATOR_LOAD_IN_PROGRESS,
            Fault::Refused(Refused::Unavailable) => ErrorCode::COORDINATOR_NOT_AVAILABLE,
            Fault::Refused(Refused::TooLarge) => ErrorCode::RECORD_LIST_TOO_LARGE,
            Fault::Refused(Refused::ProducerFenced) => ErrorCode::INVALID_PRODUCER_EPOCH,
            Fault::Refused(Refused::CoordinatorFenced) => ErrorCode::TRANSACTION_COORDINATOR_FENCED,
            Fault::InvalidRequest => ErrorCode::INVALID_REQUEST,
            Fault::InvalidTimeout => ErrorCode::INVALID_TRANSACTION_TIMEOUT,
            Fault::InvalidProducerIdMapping => ErrorCode::INVALID_PRODUCER_ID_MAPPING,
            Fault::ProducerFenced => ErrorCode::PRODUCER_FENCED,
            Fault::ConcurrentTransactions => ErrorCode::CONCURRENT_TRANSACTIONS,
            Fault::InvalidTxnState => ErrorCode::INVALID_TXN_STATE,
            Fault::Abortable => ErrorCode::TRANSACTION_ABORTABLE,
            Fault::TransactionalIdNotFound => ErrorCode::TRANSACTIONAL_ID_NOT_FOUND,
        }
    }

    /// Returns whether the producer cannot go on. Older producers get `Abortable` as INVALID_TXN_STATE.
    pub(super) fn ends_producer(&self) -> bool {
        matches!(
            self,
            Fault::ProducerFenced | Fault::InvalidProducerIdMapping | Fault::InvalidTxnState | Fault::Abortable
        )
    }

    /// Returns the fault for a code from a coordinator on another broker. An unexpected code becomes a retriable fault.
    #[must_use]
    pub fn of_code(code: ErrorCode) -> Fault {
        const ALL: [Fault; 14] = [
            Fault::Refused(Refused::NotCoordinator),
            Fault::Refused(Refused::Loading),
            Fault::Refused(Refused::Unavailable),
            Fault::Refused(Refused::TooLarge),
            Fault::Refused(Refused::ProducerFenced),
            Fault::Refused(Refused::CoordinatorFenced),
            Fault::InvalidRequest,
            Fault::InvalidTimeout,
            Fault::InvalidProducerIdMapping,
            Fault::ProducerFenced,
            Fault::ConcurrentTransactions,
            Fault::InvalidTxnState,
            Fault::Abortable,
            Fault::TransactionalIdNotFound,
        ];
        ALL.into_iter().find(|fault| fault.code() == code).unwrap_or(Fault::Refused(Refused::Unavailable))
    }
}

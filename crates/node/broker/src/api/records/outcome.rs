//! The only mapping from partition errors to Kafka's error codes.

use crate::api::context::{AppendError, FetchError, ReadError, Refusal, Unavailable};
use ottla_wire::ErrorCode;
use ottla_wire::batch::BatchError;
use std::borrow::Cow;

/// Why a partition's batch does not get to the log.
pub(super) enum Rejected {
    Code(ErrorCode),
    Text(ErrorCode, Cow<'static, str>),
    Batch(BatchError),
    /// These records of the batch are invalid for one reason.
    Records {
        indexes: Vec<i32>,
        reason: String,
    },
    Refused(AppendError),
}

/// Returns the code of a partition that does not serve.
pub(crate) fn unavailable(why: Unavailable) -> ErrorCode {
    match why {
        Unavailable::NotLeader => ErrorCode::NOT_LEADER_OR_FOLLOWER,
        Unavailable::Deleted => ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
        Unavailable::Offline => ErrorCode::KAFKA_STORAGE_ERROR,
    }
}

/// Returns the code of a batch that was not appended.
pub(crate) fn append(error: AppendError) -> ErrorCode {
    match error {
        AppendError::Unavailable(why) => unavailable(why),
        AppendError::NotEnoughReplicas | AppendError::Switching | AppendError::Overtaking => {
            ErrorCode::NOT_ENOUGH_REPLICAS
        }
        AppendError::Mirrored => ErrorCode::POLICY_VIOLATION,
        AppendError::Refused(refusal) => refused(refusal),
    }
}

fn refused(refusal: Refusal) -> ErrorCode {
    match refusal {
        Refusal::MessageTooLarge => ErrorCode::MESSAGE_TOO_LARGE,
        Refusal::LargerThanSegment => ErrorCode::RECORD_LIST_TOO_LARGE,
        Refusal::OutOfOrderSequence { .. } => ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER,
        Refusal::InvalidProducerEpoch { .. } => ErrorCode::INVALID_PRODUCER_EPOCH,
        Refusal::Unverified | Refusal::InvalidTransactionState => ErrorCode::INVALID_TXN_STATE,
        Refusal::CoordinatorFenced { .. } => ErrorCode::TRANSACTION_COORDINATOR_FENCED,
        Refusal::OffsetOutOfOrder => ErrorCode::UNKNOWN_SERVER_ERROR,
        Refusal::TooManyProducers => ErrorCode::NOT_ENOUGH_REPLICAS,
        Refusal::Damaged => ErrorCode::CORRUPT_MESSAGE,
        Refusal::DiskFull | Refusal::Offline => ErrorCode::KAFKA_STORAGE_ERROR,
    }
}

/// Returns the code of a slice that was not read.
pub(crate) fn fetch(error: &FetchError) -> ErrorCode {
    match error {
        FetchError::Unavailable(why) => unavailable(*why),
        FetchError::Read(error) => read(error),
    }
}

/// Returns the code of a read that the log refuses.
pub(crate) fn read(error: &ReadError) -> ErrorCode {
    match error {
        ReadError::OutOfRange { .. } => ErrorCode::OFFSET_OUT_OF_RANGE,
        // Fetches read remote records themselves. The code is retriable, so a consumer does not reset its position.
        ReadError::Tiered { .. } | ReadError::Damaged { .. } | ReadError::Io(_) => ErrorCode::KAFKA_STORAGE_ERROR,
    }
}

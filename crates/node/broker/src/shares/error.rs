//! The error of one share partition in a response, and the only mapping of the core's errors to Kafka's codes.

use ottla_coordinator::share::StateError;
use ottla_replica::Unavailable;
use ottla_share::AcknowledgeError;
use ottla_wire::ErrorCode;
use std::borrow::Cow;

/// Why a share partition was not read, or its acknowledgements were not stored.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct ShareError {
    pub(crate) code: ErrorCode,
    /// The text in the response, if Kafka sends one.
    pub(crate) message: Option<Cow<'static, str>>,
}

impl ShareError {
    /// Returns an error without a text.
    pub(crate) fn bare(code: ErrorCode) -> ShareError {
        ShareError { code, message: None }
    }
}

impl From<ErrorCode> for ShareError {
    fn from(code: ErrorCode) -> ShareError {
        ShareError { code, message: Some(code.text().into()) }
    }
}

impl From<Unavailable> for ShareError {
    fn from(why: Unavailable) -> ShareError {
        ShareError::from(match why {
            Unavailable::NotLeader => ErrorCode::NOT_LEADER_OR_FOLLOWER,
            Unavailable::Deleted => ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
            Unavailable::Offline => ErrorCode::KAFKA_STORAGE_ERROR,
        })
    }
}

impl From<AcknowledgeError> for ShareError {
    fn from(error: AcknowledgeError) -> ShareError {
        let code = match error {
            AcknowledgeError::FirstNotFetched | AcknowledgeError::LastNotFetched => ErrorCode::INVALID_REQUEST,
            AcknowledgeError::NothingInFlight
            | AcknowledgeError::NotAcquired
            | AcknowledgeError::OtherHolder
            | AcknowledgeError::Repeated
            | AcknowledgeError::RenewalForbidden => ErrorCode::INVALID_RECORD_STATE,
            AcknowledgeError::NotStored => ErrorCode::COORDINATOR_NOT_AVAILABLE,
        };
        ShareError { code, message: Some(error.to_string().into()) }
    }
}

impl From<StateError> for ShareError {
    fn from(error: StateError) -> ShareError {
        let code = match error.code {
            ErrorCode::NOT_COORDINATOR
            | ErrorCode::COORDINATOR_NOT_AVAILABLE
            | ErrorCode::COORDINATOR_LOAD_IN_PROGRESS => ErrorCode::COORDINATOR_NOT_AVAILABLE,
            ErrorCode::FENCED_LEADER_EPOCH | ErrorCode::FENCED_STATE_EPOCH => ErrorCode::NOT_LEADER_OR_FOLLOWER,
            code @ (ErrorCode::GROUP_ID_NOT_FOUND | ErrorCode::UNKNOWN_TOPIC_OR_PARTITION) => code,
            _ => ErrorCode::UNKNOWN_SERVER_ERROR,
        };
        ShareError { code, message: Some(error.message) }
    }
}

/// Returns whether the stored state is no longer the one that was loaded, so that no later write can succeed.
pub(super) fn is_final(error: &StateError) -> bool {
    [
        ErrorCode::FENCED_LEADER_EPOCH,
        ErrorCode::FENCED_STATE_EPOCH,
        ErrorCode::GROUP_ID_NOT_FOUND,
        ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
        ErrorCode::INVALID_REQUEST,
    ]
    .contains(&error.code)
}

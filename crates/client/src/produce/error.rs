//! Why a record was not written.

use crate::cluster::RequestError;
use crate::data::DataError;
use crate::partition::TopicPartition;
use ottla_wire::ErrorCode;
use std::sync::Arc;

/// Refusals that another try does not change.
const FINAL: [ErrorCode; 11] = [
    ErrorCode::MESSAGE_TOO_LARGE,
    ErrorCode::RECORD_LIST_TOO_LARGE,
    ErrorCode::OFFSET_METADATA_TOO_LARGE,
    ErrorCode::INVALID_RECORD,
    ErrorCode::INVALID_TIMESTAMP,
    ErrorCode::INVALID_TOPIC_EXCEPTION,
    ErrorCode::POLICY_VIOLATION,
    ErrorCode::CLUSTER_AUTHORIZATION_FAILED,
    ErrorCode::GROUP_AUTHORIZATION_FAILED,
    ErrorCode::TOPIC_AUTHORIZATION_FAILED,
    ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
];

/// Why a record was not written. Each variant is one decision for the caller.
#[derive(Clone, thiserror::Error)]
pub enum SendError {
    /// The key or the value cannot be encoded.
    #[error(transparent)]
    Data(#[from] DataError),
    /// No broker takes a record of this size.
    #[error("a record of {size} bytes for topic {topic} is too large: {setting} allows {max}")]
    TooLarge {
        /// Topic of the record.
        topic: Arc<str>,
        /// Bytes of the record.
        size: usize,
        /// Bytes allowed.
        max: usize,
        /// Setting with the limit.
        setting: &'static str,
    },
    /// The topic cannot be found.
    #[error("{0}")]
    Topic(RequestError),
    /// The topic has fewer partitions.
    #[error("there is no partition {place}: the topic has {count}")]
    NoPartition {
        /// The partition that was named.
        place: TopicPartition,
        /// Partitions of the topic.
        count: usize,
    },
    /// Records that wait for their acknowledgement take all of `buffer.memory`, and none ended within `max.block.ms`.
    #[error("{memory} bytes of records wait for their acknowledgement: send less, or set buffer.memory higher")]
    Full {
        /// `buffer.memory`.
        memory: usize,
    },
    /// There was no acknowledgement within `delivery.timeout.ms`.
    #[error("no acknowledgement for {place} within delivery.timeout.ms{}{}", may_be_written_text(*.may_be_written), reason_text(.reason.as_ref()))]
    TimedOut {
        /// The partition.
        place: TopicPartition,
        /// Whether the record may be in the log all the same.
        may_be_written: bool,
        /// What went wrong last.
        reason: Option<Arc<str>>,
    },
    /// The broker refuses the record.
    #[error("{place} refuses the record: {} ({code})", message.as_deref().filter(|text| !text.is_empty()).unwrap_or(code.text()))]
    Refused {
        /// The partition.
        place: TopicPartition,
        /// Kafka's error code.
        code: ErrorCode,
        /// What the broker adds to it.
        message: Option<Arc<str>>,
    },
    /// The coordinator refuses the transaction.
    #[error("{0}")]
    Transaction(RequestError),
    /// The transaction that the record belongs to was aborted.
    #[error("the transaction was aborted before the record was written")]
    Aborted,
    /// The producer was closed.
    #[error("the producer is closed")]
    Closed,
}

fn may_be_written_text(may_be_written: bool) -> &'static str {
    if may_be_written { "; the record may have been written" } else { "; the record was not written" }
}

fn reason_text(reason: Option<&Arc<str>>) -> String {
    reason.map(|reason| format!(". The last error was: {reason}")).unwrap_or_default()
}

impl SendError {
    /// Returns whether writing the same records again would fail in the same way.
    #[must_use]
    pub fn is_final(&self) -> bool {
        match self {
            SendError::Data(_)
            | SendError::TooLarge { .. }
            | SendError::NoPartition { .. }
            | SendError::Topic(_)
            | SendError::Closed => true,
            SendError::Refused { .. } | SendError::Transaction(_) => {
                self.code().is_some_and(|code| FINAL.contains(&code))
            }
            SendError::Full { .. } | SendError::TimedOut { .. } | SendError::Aborted => false,
        }
    }

    /// Returns Kafka's error code if a broker has refused.
    #[must_use]
    pub fn code(&self) -> Option<ErrorCode> {
        match self {
            SendError::Refused { code, .. } => Some(*code),
            SendError::Topic(error) | SendError::Transaction(error) => error.code(),
            SendError::Data(_)
            | SendError::TooLarge { .. }
            | SendError::NoPartition { .. }
            | SendError::Full { .. }
            | SendError::TimedOut { .. }
            | SendError::Aborted
            | SendError::Closed => None,
        }
    }
}

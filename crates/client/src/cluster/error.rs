//! Why brokers did not do what they were asked to.

use crate::connection::{CallError, OpenError};
use ottla_messages::api::ApiKey;
use ottla_wire::{DecodeError, ErrorCode};
use std::io;
use std::sync::Arc;

/// Why a request has failed. Each text names the broker or the thing that was asked for.
#[derive(Clone, thiserror::Error)]
pub enum RequestError {
    /// No broker can be reached.
    #[error("{0}")]
    Unreachable(Arc<OpenError>),
    /// The broker gave no answer.
    #[error("{0}")]
    NoAnswer(#[from] CallError),
    /// The broker refused.
    #[error("{subject}: {} ({code})", message.as_deref().filter(|text| !text.is_empty()).unwrap_or(code.text()))]
    Refused {
        /// What the request was about.
        subject: String,
        /// Kafka's error code.
        code: ErrorCode,
        /// What the broker adds to it.
        message: Option<String>,
    },
    /// The answer cannot be read.
    #[error("{peer} does not answer {api} as a Kafka broker does: {error}")]
    Unreadable {
        /// Host and port.
        peer: Arc<str>,
        /// API of the request.
        api: ApiKey,
        /// What does not fit.
        error: DecodeError,
    },
    /// The client was closed.
    #[error("the client is closed")]
    Closed,
}

impl RequestError {
    /// Returns Kafka's error code if the broker has refused.
    #[must_use]
    pub fn code(&self) -> Option<ErrorCode> {
        match self {
            RequestError::Refused { code, .. } => Some(*code),
            RequestError::Unreachable(_)
            | RequestError::NoAnswer(_)
            | RequestError::Unreadable { .. }
            | RequestError::Closed => None,
        }
    }

    /// Whether a broker was reached and has refused the login.
    #[must_use]
    pub fn is_login_refused(&self) -> bool {
        matches!(self, RequestError::Unreachable(error) if matches!(**error, OpenError::Login { .. }))
    }

    /// Whether a broker was reached, but the login, a certificate or the protocol was refused.
    pub(crate) fn is_refused_connection(&self) -> bool {
        matches!(self, RequestError::Unreachable(_)) && !self.may_pass()
    }

    /// Whether the same request may succeed a moment later.
    #[must_use]
    pub fn may_pass(&self) -> bool {
        match self {
            RequestError::Unreachable(error) => match error.as_ref() {
                OpenError::Connect { .. } | OpenError::TimedOut { .. } => true,
                OpenError::Broken { broken, .. } => broken.may_pass(),
                // A certificate or a protocol does not become right by itself.
                OpenError::Encrypt { error, .. } => error.kind() != io::ErrorKind::InvalidData,
                OpenError::Refused { .. } | OpenError::Unreadable { .. } | OpenError::Login { .. } => false,
            },
            RequestError::NoAnswer(error) => match error {
                CallError::TimedOut { .. } | CallError::Full { .. } => true,
                CallError::Broken { broken, .. } => broken.may_pass(),
                CallError::Unsupported { .. } | CallError::Encode(_) => false,
            },
            RequestError::Refused { code, .. } => code.retriable(),
            RequestError::Unreadable { .. } | RequestError::Closed => false,
        }
    }
}

//! Why a connection cannot be opened, why it breaks, and why a request gets no answer.

use super::inflight::REQUESTS_MAX;
use ottla_messages::api::ApiKey;
use ottla_net::tls::refusal;
use ottla_wire::frame::FrameError;
use ottla_wire::{DecodeError, EncodeError, ErrorCode};
use std::io;
use std::sync::Arc;

/// Why a connection is of no use any more.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Broken {
    /// The peer closed it.
    #[error("closed the connection")]
    Closed,
    /// We closed it, because an answer did not come in time.
    #[error("did not answer in time")]
    Silent,
    /// The system reports an error.
    #[error("cannot be reached any more: {0}")]
    Io(io::ErrorKind),
    /// The peer answers in TLS.
    #[error("speaks TLS, but this connection is plain text: set security.protocol to SSL or SASL_SSL")]
    Tls,
    /// The peer has refused the encrypted connection by an alert.
    #[error("refuses the encrypted connection ({0}): it may demand a certificate, see ssl.keystore.location")]
    Alert(&'static str),
    /// The peer answers in HTTP.
    #[error("speaks HTTP: the port is not one of a Kafka listener")]
    Http,
    /// An answer has an impossible length.
    #[error("does not answer as a Kafka broker does: {0}")]
    Frame(FrameError),
    /// An answer is too short for its correlation id.
    #[error("sent an answer of {size} bytes, which is too short")]
    Short {
        /// Bytes of the answer.
        size: usize,
    },
    /// An answer does not belong to the oldest request.
    #[error("sent the answer to request {got} where the one to {expected:?} is next")]
    Order {
        /// Correlation id of the answer.
        got: i32,
        /// Correlation id of the oldest request without an answer.
        expected: Option<i32>,
    },
}

impl Broken {
    /// Whether a new connection to the same peer may do better.
    pub(crate) fn may_pass(self) -> bool {
        match self {
            Broken::Closed | Broken::Silent | Broken::Io(_) => true,
            Broken::Tls
            | Broken::Alert(_)
            | Broken::Http
            | Broken::Frame(_)
            | Broken::Short { .. }
            | Broken::Order { .. } => false,
        }
    }

    /// Returns how a failed read breaks the connection.
    pub(super) fn io(error: &io::Error) -> Broken {
        refusal(error).map_or(Broken::Io(error.kind()), Broken::Alert)
    }

    /// Names the protocol of a peer whose first bytes are no frame.
    pub(super) fn foreign(received: &[u8], error: FrameError) -> Broken {
        match received {
            // A TLS record: an alert or a handshake message of any version.
            [0x15 | 0x16, 3, ..] => Broken::Tls,
            [b'H', b'T', b'T', b'P', ..] => Broken::Http,
            _ => Broken::Frame(error),
        }
    }
}

/// Why a connection cannot be opened. Each text names the address.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// Nobody accepts the connection.
    #[error("cannot connect to {peer}: {error}{}", hint(.error))]
    Connect {
        /// Host and port.
        peer: Arc<str>,
        /// What the system reports.
        error: io::Error,
    },
    /// The connection cannot be encrypted, or the peer cannot prove who it is.
    #[error("no encrypted connection to {peer}: {error}")]
    Encrypt {
        /// Host and port.
        peer: Arc<str>,
        /// What is wrong.
        error: io::Error,
    },
    /// The deadline passed.
    #[error("no answer from {peer}")]
    TimedOut {
        /// Host and port.
        peer: Arc<str>,
    },
    /// The connection broke before the peer had said which versions it serves.
    #[error("{peer} {broken}")]
    Broken {
        /// Host and port.
        peer: Arc<str>,
        /// How it broke.
        broken: Broken,
    },
    /// The peer does not let this client in, or cannot prove who it is.
    #[error("login to {peer} by {mechanism} has failed: {reason}")]
    Login {
        /// Host and port.
        peer: Arc<str>,
        /// SASL mechanism.
        mechanism: &'static str,
        /// In the words of the peer, if it gives a reason.
        reason: String,
    },
    /// The peer refuses to say which versions it serves.
    #[error("{peer} refuses ApiVersions: {code}")]
    Refused {
        /// Host and port.
        peer: Arc<str>,
        /// Its reason.
        code: ErrorCode,
    },
    /// The list of versions cannot be read.
    #[error("the versions that {peer} serves cannot be read: {error}")]
    Unreadable {
        /// Host and port.
        peer: Arc<str>,
        /// What does not fit.
        error: DecodeError,
    },
}

/// Returns the question for an error of the system. Errors of the kind `Other` are ours, and name their own cause.
fn hint(error: &io::Error) -> &'static str {
    if error.kind() == io::ErrorKind::Other { "" } else { ". Is a broker running there?" }
}

/// Why a request got no answer. Each text names the address.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum CallError {
    /// There is no version of the API that both sides know. Nothing was sent.
    #[error("{peer} does not serve {api} in a version known here")]
    Unsupported {
        /// Host and port.
        peer: Arc<str>,
        /// API of the request.
        api: ApiKey,
    },
    /// The request cannot be expressed in the version. Nothing was sent.
    #[error("a request cannot be written: {0}")]
    Encode(#[from] EncodeError),
    /// Too many requests wait for an answer. Nothing was sent.
    #[error("{peer} has not answered the last {REQUESTS_MAX} requests")]
    Full {
        /// Host and port.
        peer: Arc<str>,
    },
    /// The deadline passed. The peer may have carried out the request.
    #[error("{peer} did not answer {api} in time")]
    TimedOut {
        /// Host and port.
        peer: Arc<str>,
        /// API of the request.
        api: ApiKey,
    },
    /// The connection broke. The peer may have carried out the request.
    #[error("{peer} {broken}")]
    Broken {
        /// Host and port.
        peer: Arc<str>,
        /// How it broke.
        broken: Broken,
    },
}

//! Why connections end, and how that is logged.

use crate::net::inbox::FrameError;
use crate::security::authentication::Login;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;

/// Why a connection ends.
#[derive(Debug, thiserror::Error)]
pub(crate) enum End {
    #[error("the other end closed it")]
    Closed,
    #[error("it was silent for longer than connections.max.idle.ms")]
    Idle,
    #[error("the client has stalled within a request or a response, whose memory others need")]
    Stalled,
    #[error("the process has too many connections")]
    Crowded,
    #[error("the broker stops")]
    Stopping,
    #[error(transparent)]
    Frame(#[from] FrameError),
    #[error(transparent)]
    Socket(#[from] io::Error),
    #[error("{0}")]
    Request(String),
    #[error("failed authentication: {reason}")]
    Unauthenticated {
        /// The user whom the client has claimed to be, or an empty text.
        user: String,
        reason: String,
    },
    #[error("TLS handshake failed: {0}")]
    Handshake(io::Error),
    #[error("the client has not proven who it is within {0:?}")]
    Slow(Duration),
}

impl End {
    /// Returns the end of a connection whose TLS handshake failed. A probe that only connects is no failure.
    pub(super) fn of_handshake(error: io::Error) -> End {
        match error.kind() {
            io::ErrorKind::InvalidData => End::Handshake(error),
            io::ErrorKind::UnexpectedEof => End::Closed,
            _ => End::Socket(error),
        }
    }

    /// Returns the end of a connection whose login has failed.
    pub(super) fn of_login(login: Option<&Login>, reason: String) -> End {
        End::Unauthenticated { user: login.map(Login::claimed_user).unwrap_or_default(), reason }
    }

    /// Returns the refusal of an OAuth token instead of this end, if the client has left because of one.
    pub(super) fn or_refused_token(self, login: Option<&Login>) -> End {
        login.and_then(Login::refused_token).map_or(self, |error| End::of_login(login, error.to_string()))
    }

    /// Returns whether the client was rejected. Any client that reaches the port can cause this at will.
    pub(crate) fn is_refusal(&self) -> bool {
        match self {
            End::Closed | End::Idle | End::Stalled | End::Crowded | End::Stopping | End::Socket(_) => false,
            End::Frame(_) | End::Request(_) | End::Unauthenticated { .. } | End::Handshake(_) | End::Slow(_) => true,
        }
    }

    /// Logs that the connection to `peer` ends. [`Server::log_end`] keeps the number of lines small.
    pub(super) fn log(&self, peer: SocketAddr) {
        match self {
            End::Closed | End::Crowded | End::Stopping => tracing::debug!(%peer, reason = %self, "connection ends"),
            End::Idle | End::Stalled | End::Socket(_) => tracing::info!(%peer, reason = %self, "connection ends"),
            End::Unauthenticated { .. } | End::Slow(_) => {
                tracing::info!(%peer, reason = %self, "connection closed by us")
            }
            End::Frame(_) | End::Request(_) | End::Handshake(_) => {
                tracing::warn!(%peer, reason = %self, "connection closed by us")
            }
        }
    }
}

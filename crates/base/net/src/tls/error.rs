//! Why certificates and keys cannot be used, and why the other end refuses an encrypted connection.

use super::policy::{SUPPORTED_KEYS, Untrusted};
use rustls::CertificateError;
use std::io;

/// Why `ssl.*` settings cannot be used. No text has a password or key in it.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum TlsError {
    /// A value that is not among those that a setting takes.
    #[error("Invalid value {value} for configuration {name}: {expected}")]
    Value {
        /// Name of the setting.
        name: &'static str,
        /// As the user wrote it.
        value: String,
        /// What the setting takes.
        expected: &'static str,
    },
    /// A setting without which there is no connection.
    #[error("{name} is missing: {reason}")]
    Missing {
        /// Name of the setting.
        name: &'static str,
        /// What it is needed for.
        reason: &'static str,
    },
    /// A store cannot be read or opened.
    #[error("{name}{place} cannot be used: {reason}")]
    Store {
        /// Name of the setting.
        name: &'static str,
        /// Path of the file, behind a space; empty for a value of the settings.
        place: String,
        /// What is wrong.
        reason: String,
    },
    /// No version or cipher is left.
    #[error("TLS cannot be set up: {0}")]
    Setup(String),
}

impl From<rustls::Error> for TlsError {
    fn from(error: rustls::Error) -> TlsError {
        TlsError::Setup(error.to_string())
    }
}

/// Why the other end of a handshake is not accepted.
#[derive(Debug, thiserror::Error)]
enum PeerRefused {
    #[error(transparent)]
    Certificate(Untrusted),
    #[error(
        "the client has sent no certificate; it needs one from an authority of the truststore, with {SUPPORTED_KEYS}"
    )]
    NoCertificate,
}

/// Returns the error of a handshake with the words of the certificate policy, which rustls would print as a data structure.
#[must_use]
pub fn explained(error: io::Error) -> io::Error {
    let refused = match error.get_ref().and_then(|cause| cause.downcast_ref()) {
        Some(rustls::Error::InvalidCertificate(CertificateError::Other(cause))) => {
            cause.0.downcast_ref().cloned().map(PeerRefused::Certificate)
        }
        Some(rustls::Error::NoCertificatesPresented) => Some(PeerRefused::NoCertificate),
        _ => None,
    };
    refused.map_or(error, |refused| io::Error::new(io::ErrorKind::InvalidData, refused))
}

/// Returns whether a handshake has failed because the certificate of the other end is not accepted.
#[must_use]
pub fn is_untrusted(error: &io::Error) -> bool {
    let Some(cause) = error.get_ref() else { return false };
    cause.is::<PeerRefused>() || matches!(cause.downcast_ref(), Some(rustls::Error::InvalidCertificate(_)))
}

/// Returns whether a handshake has failed because a certificate of the other end has expired.
#[must_use]
pub fn is_expired(error: &io::Error) -> bool {
    let cause = error.get_ref().and_then(|cause| cause.downcast_ref());
    matches!(cause, Some(PeerRefused::Certificate(untrusted)) if untrusted.is_expired())
}

/// Returns the name of the alert by which the other end has refused an encrypted connection; None for other errors.
#[must_use]
pub fn refusal(error: &io::Error) -> Option<&'static str> {
    match error.get_ref()?.downcast_ref::<rustls::Error>()? {
        rustls::Error::AlertReceived(alert) => Some(alert.as_str().unwrap_or("unknown alert")),
        _ => None,
    }
}

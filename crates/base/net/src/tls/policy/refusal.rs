//! Why a certificate is refused, in words.

use super::SUPPORTED_KEYS;
use rustls::{CertificateError, OtherError};
use std::sync::Arc;

/// The most characters of a name that an error repeats. The peer has chosen it.
const NAME_CHARS_MAX: usize = 200;

/// A certificate that is refused, with the reason and the remedy.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("invalid peer certificate: {subject:?} {reason}")]
pub struct Untrusted {
    subject: String,
    reason: Reason,
}

#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub(super) enum Reason {
    #[error("is malformed in its {0}; have it issued again")]
    Malformed(&'static str),
    #[error("has expired on {0}; renew it")]
    Expired(String),
    #[error("is not valid before {0}; check the clocks")]
    Early(String),
    #[error("has a key that is not accepted ({0}); make one with {SUPPORTED_KEYS}")]
    Key(String),
    #[error("has a signature algorithm that is not accepted ({0}); have it signed with SHA-256, SHA-384 or SHA-512")]
    Algorithm(String),
    #[error("is issued by {0:?}, which is not trusted; add that authority to the truststore, or send the whole chain")]
    UnknownIssuer(String),
    #[error("is signed by another key than that of the known {0:?}; add the right authority to the truststore")]
    Signature(String),
    #[error("names another key id or serial number of its issuer than the truststore has; have it issued again")]
    IssuerId,
    #[error("has signed another certificate, but is no authority: that needs CA:TRUE, and keyCertSign in a key usage")]
    NoAuthority,
    #[error("has more authorities below it than its path length allows")]
    PathLength,
    #[error("comes with too many other certificates; send only its chain")]
    LongChain,
    #[error("has the critical extension {0}, which is not understood; have it issued without that mark")]
    Critical(String),
    #[error("is not made for this use: it lacks {0}; have it issued with that")]
    Usage(&'static str),
    #[error("has a name that the name constraints of {0:?} forbid")]
    Constrained(String),
    #[error("demands a certificate policy, but no single one is in all certificates of the chain")]
    Policy,
    #[error(
        "is not valid for name {host:?}, but only for {names:?}; connect by such a name, or add the host to its subject \
         alternative names"
    )]
    Host { host: String, names: String },
    #[error("cannot name {0:?}, because a host name has no underscore; connect by another name or by an address")]
    Underscore(String),
    #[error("was sent without a valid proof that the peer has its key")]
    Proof,
}

impl Untrusted {
    pub(in crate::tls) fn is_expired(&self) -> bool {
        matches!(self.reason, Reason::Expired(_))
    }

    pub(super) fn new(subject: &str, reason: Reason) -> Untrusted {
        Untrusted { subject: shortened(subject), reason }
    }
}

impl From<Untrusted> for rustls::Error {
    fn from(untrusted: Untrusted) -> rustls::Error {
        CertificateError::Other(OtherError(Arc::new(untrusted))).into()
    }
}

pub(super) fn shortened(name: &str) -> String {
    name.chars().take(NAME_CHARS_MAX).collect()
}

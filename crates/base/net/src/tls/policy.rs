//! Which certificates are trusted, for every server, client and connector. The rules are those of Java, and so of Kafka.
//!
//! The verifier of rustls has the rules of browsers. It lets every entry of a truststore issue certificates, ignores key usage,
//! and refuses much that the authorities of companies sign. `tests/data/edges` has Kafka's verdict on each rule.

mod certificate;
mod constraints;
mod host;
mod path;
mod refusal;
#[cfg(test)]
mod tests;

pub(super) use certificate::{Certificate, Role, SUPPORTED_KEYS};
pub use host::check_database_host;
pub(super) use host::{address, check_host};
pub use refusal::Untrusted;

use refusal::Reason;
use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls::pki_types::CertificateDer;

/// The most certificates that a peer may send, as in Java.
const CHAIN_MAX: usize = 10;

/// The content of a truststore.
#[derive(Debug)]
pub(super) struct Trusted {
    entries: Vec<Entry>,
    pub(super) algorithms: WebPkiSupportedAlgorithms,
}

#[derive(Debug)]
struct Entry {
    der: CertificateDer<'static>,
    subject: super::name::Canonical,
}

impl Trusted {
    pub(super) fn new(certificates: Vec<CertificateDer<'static>>, algorithms: WebPkiSupportedAlgorithms) -> Trusted {
        let mut entries = Vec::new();
        for der in certificates {
            match Certificate::parse(&der).map(|parsed| parsed.subject) {
                Ok(subject) => entries.push(Entry { der, subject }),
                Err(error) => tracing::warn!(%error, "an entry of the truststore is left out, and admits no peer"),
            }
        }
        Trusted { entries, algorithms }
    }

    /// Returns the encoded subjects, by which a client chooses among its keys.
    pub(super) fn subjects(&self) -> impl Iterator<Item = Vec<u8>> {
        self.entries
            .iter()
            .filter_map(|entry| Some(Certificate::parse(&entry.der).ok()?.x509.subject().as_raw().to_vec()))
    }

    /// Checks the certificate of a peer, which has also sent `issuers` in any order.
    pub(super) fn check(
        &self,
        peer: &Certificate<'_>,
        issuers: &[CertificateDer<'_>],
        role: Role,
        now_s: i64,
    ) -> Result<(), Untrusted> {
        peer.check_key()?;
        peer.check_time(now_s)?;
        // A certificate in the truststore admits its owner, whatever its extensions are.
        if self.entries.iter().any(|entry| *entry.der == *peer.der) {
            return Ok(());
        }
        peer.require(issuers.len() < CHAIN_MAX, Reason::LongChain)?;
        peer.check_critical_extensions()?;
        peer.check_role(role)?;
        let issuers = issuers.iter().map(|der| Certificate::parse(der)).collect::<Result<Vec<_>, _>>()?;
        path::find(self, peer, &issuers, now_s)
    }
}

/// Returns a client's verdict on the chain of `host`, for the fuzz target.
pub fn judge_chain(
    chain: &[CertificateDer<'_>],
    trusted: CertificateDer<'static>,
    algorithms: WebPkiSupportedAlgorithms,
    host: &str,
    now_s: i64,
) -> Result<(), Untrusted> {
    let (own, issuers) = chain.split_first().ok_or_else(|| Untrusted::new("", Reason::Malformed("encoding")))?;
    let peer = Certificate::parse(own)?;
    Trusted::new(vec![trusted], algorithms).check(&peer, issuers, Role::Server, now_s)?;
    check_host(&peer, host)
}

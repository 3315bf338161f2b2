//! Whether nodes with the same stores accept each other. Open connections hide a wrong certificate until a node restarts.

use super::keyring::Keyring;
use super::policy::{Certificate, Role, Trusted, Untrusted, check_host};
use super::settings::NodeChecks;
use rustls::pki_types::CertificateDer;
use std::sync::Arc;

/// The content of the stores of one end.
pub(super) struct OpenStores {
    pub(super) keys: Arc<Keyring>,
    pub(super) trusted: Arc<Trusted>,
}

/// Why a node with the same truststore refuses an end: as a server, as a client, and for its host.
#[derive(Default)]
pub(super) struct Refusals([Option<Untrusted>; 3]);

impl OpenStores {
    pub(super) fn refusals(&self, checks: &NodeChecks, now_s: i64) -> Refusals {
        let in_role = |role| self.refusal(|own, issuers| self.trusted.check(own, issuers, role, now_s));
        Refusals([
            in_role(Role::Server),
            checks.is_client.then_some(Role::Client).and_then(in_role),
            checks.host.as_ref().and_then(|host| self.refusal(|own, _| check_host(own, host))),
        ])
    }

    /// Returns None if any key passes.
    fn refusal(
        &self,
        check: impl Fn(&Certificate<'_>, &[CertificateDer<'_>]) -> Result<(), Untrusted>,
    ) -> Option<Untrusted> {
        let chains = self.keys.0.iter().filter_map(|key| key.cert.split_first());
        chains.map(|(own, issuers)| check(&Certificate::parse(own)?, issuers)).reduce(Result::or)?.err()
    }
}

impl Refusals {
    /// Returns a refusal by a check that `former` has passed. The other checks prove nothing, because a single node needs no
    /// trust in itself, and the truststores of nodes may differ.
    pub(super) fn beyond(&self, former: &Refusals) -> Option<&Untrusted> {
        self.0.iter().zip(&former.0).find_map(|(own, former)| own.as_ref().filter(|_| former.is_none()))
    }
}

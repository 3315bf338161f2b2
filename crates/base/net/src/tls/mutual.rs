//! Whether nodes with the same stores accept each other. Open connections hide a wrong certificate until a node restarts.

use super::policy::{Certificate, Role, Trusted, Untrusted};
use super::settings::ClientAuth;
use super::{TlsError, TlsSettings};
use ottla_host::Host;
use rustls::crypto::aws_lc_rs;
use rustls::sign::CertifiedKey;

/// A lookup has a value for this name if nodes connect to each other with its settings. Users do not set it.
pub const BETWEEN_NODES: &str = "between nodes";

impl TlsSettings {
    /// Checks a key of the keystore against the truststore, if these settings are used between nodes. Blocks.
    ///
    /// # Errors
    /// A store cannot be read, or a node with this truststore would refuse every key.
    pub fn check_between_nodes(&self, host: &Host) -> Result<(), TlsError> {
        let Some(store) = self.keystore.as_ref().filter(|_| self.is_between_nodes) else { return Ok(()) };
        let provider = aws_lc_rs::default_provider();
        let trusted = Trusted::new(self.trusted(&*host.disk)?, provider.signature_verification_algorithms);
        let keys = store.keys(&*host.disk, &provider)?;
        let now_s = host.clock.wall().0 / 1000;
        let as_client = (self.client_auth != ClientAuth::None).then_some(Role::Client);
        for role in [Role::Server].into_iter().chain(as_client) {
            let verdicts = keys.0.iter().map(|key| check_key(&trusted, key, role, now_s));
            if let Some(Err(refusal)) = verdicts.reduce(Result::or) {
                return Err(store.error(format!("nodes with this truststore refuse its certificate: {refusal}")));
            }
        }
        Ok(())
    }
}

fn check_key(trusted: &Trusted, key: &CertifiedKey, role: Role, now_s: i64) -> Result<(), Untrusted> {
    let (own, issuers) = key.cert.split_first().expect("a key without a certificate is not loaded");
    trusted.check(&Certificate::parse(own)?, issuers, role, now_s)
}

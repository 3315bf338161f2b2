//! The keys of a keystore, and the choice among them for each connection.

use super::name::{Canonical, printed};
use super::policy::Certificate;
use rustls::SignatureScheme;
use rustls::client::ResolvesClientCert;
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use std::sync::Arc;
use x509_parser::prelude::{FromDer, X509Name};

#[derive(Default, Debug)]
pub(super) struct Keyring(pub(super) Vec<Arc<CertifiedKey>>);

impl Keyring {
    /// Returns the certificate of each key.
    pub(super) fn certificates(&self) -> impl Iterator<Item = Certificate<'_>> {
        self.0.iter().filter_map(|key| Certificate::parse(key.cert.first()?).ok())
    }

    /// Returns whether it has the subject of each certificate of `former`. Principals differ also by their letter case.
    pub(super) fn keeps_subjects_of(&self, former: &Keyring) -> bool {
        let subject = |own: Certificate<'_>| printed(own.x509.subject());
        former.certificates().map(subject).all(|old| self.certificates().any(|new| subject(new) == old))
    }

    fn signing_by(&self, schemes: &[SignatureScheme]) -> impl Iterator<Item = &Arc<CertifiedKey>> {
        self.0.iter().filter(move |own| own.key.choose_scheme(schemes).is_some())
    }
}

impl ResolvesServerCert for Keyring {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        self.signing_by(hello.signature_schemes()).next().or(self.0.first()).cloned()
    }
}

impl ResolvesClientCert for Keyring {
    /// Returns the key of an authority that the server names. Without such a key it returns the first one, so that the server can
    /// log why it refuses that.
    fn resolve(&self, authorities: &[&[u8]], schemes: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        let named: Vec<Canonical> =
            authorities.iter().filter_map(|der| Some(Canonical::of(&X509Name::from_der(der).ok()?.1))).collect();
        let is_named = |own: &&Arc<CertifiedKey>| {
            own.cert.iter().any(|der| Certificate::parse(der).is_ok_and(|one| named.contains(&one.issuer)))
        };
        self.signing_by(schemes).find(is_named).or_else(|| self.signing_by(schemes).next()).cloned()
    }

    fn has_certs(&self) -> bool {
        !self.0.is_empty()
    }
}

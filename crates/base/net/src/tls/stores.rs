//! Opens key stores: PEM, PKCS12 and JKS.

mod jks;
mod key;

use super::TlsError;
use super::encoding::{Section, sections};
use super::keyring::Keyring;
use super::policy::Certificate;
use super::settings::{Place, Store, TlsSettings};
use ottla_host::disk::Disk;
use ottla_host::text;
use p12_keystore::{KeyStore, KeyStoreEntry, Pkcs12ImportPolicy};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::CertificateDer;
use std::sync::Arc;

/// Largest store that is read.
const BYTES_MAX: u64 = 16 << 20;
/// The first byte of a PKCS12 store.
const SEQUENCE: u8 = 0x30;

/// A private key in DER, or the reason why it cannot be decrypted.
type Key = Result<Vec<u8>, String>;

/// The certificates and the key of a client, in DER, for a library that sets up TLS by itself.
pub struct Credentials {
    /// The certificates of the truststore, or else those of the system.
    pub trusted: Vec<CertificateDer<'static>>,
    /// The certificate chain and the first key of the keystore.
    pub own: Option<(Vec<CertificateDer<'static>>, Vec<u8>)>,
}

/// What a store holds.
#[derive(Default)]
struct Content {
    /// The keys, each with its certificate chain.
    own: Vec<(Vec<CertificateDer<'static>>, Key)>,
    /// Certificates that are trusted.
    trusted: Vec<CertificateDer<'static>>,
}

impl TlsSettings {
    /// Opens the stores that the settings name. Blocks.
    ///
    /// # Errors
    /// A store that cannot be used.
    pub fn credentials(&self, disk: &dyn Disk) -> Result<Credentials, TlsError> {
        let mut own = None;
        if let Some(store) = &self.keystore
            && let Some((chain, key)) = store.open(disk)?.own.into_iter().next()
        {
            own = Some((chain, key.map_err(|reason| store.error(reason))?));
        }
        let trusted = match &self.truststore {
            Some(store) => store.roots(disk)?,
            None => self.trusted(disk)?,
        };
        Ok(Credentials { trusted, own })
    }

    /// Returns the certificates that a client trusts. Blocks.
    pub(super) fn trusted(&self, disk: &dyn Disk) -> Result<Vec<CertificateDer<'static>>, TlsError> {
        match &self.truststore {
            Some(store) => store.trusted(disk),
            None => Ok(rustls_native_certs::load_native_certs().certs),
        }
    }
}

impl Store {
    /// Returns the trusted certificates. As in Java, the password of a key in the same store is not needed. Blocks.
    pub(super) fn trusted(&self, disk: &dyn Disk) -> Result<Vec<CertificateDer<'static>>, TlsError> {
        Ok(self.open(disk)?.trusted)
    }

    /// Returns the trusted certificates for a library that lets each of them issue others. A server's own certificate is of use
    /// to such a library only if it is self-signed. Blocks.
    fn roots(&self, disk: &dyn Disk) -> Result<Vec<CertificateDer<'static>>, TlsError> {
        let mut roots = self.trusted(disk)?;
        roots.retain(|der| Certificate::parse(der).is_ok_and(|one| one.is_root() || one.is_self_issued()));
        if roots.is_empty() {
            return Err(self.error("it has no certificate of an authority".to_owned()));
        }
        Ok(roots)
    }

    /// Returns the usable keys with their certificates. Fails if the store has only unusable ones. Blocks.
    pub(super) fn keys(&self, disk: &dyn Disk, provider: &CryptoProvider) -> Result<Keyring, TlsError> {
        let mut keys = Vec::new();
        let mut errors = Vec::new();
        for (chain, key) in self.open(disk)?.own {
            match key.and_then(|key| key::certified(chain, key, provider)) {
                Ok(key) => keys.push(Arc::new(key)),
                Err(reason) => errors.push(self.error(reason)),
            }
        }
        for error in errors {
            if keys.is_empty() {
                return Err(error);
            }
            tracing::warn!(%error, "one key of the keystore is left out, and the others are used");
        }
        Ok(Keyring(keys))
    }

    /// Returns an error that names the setting and the file.
    pub(super) fn error(&self, reason: String) -> TlsError {
        TlsError::Store { name: self.name, place: self.shown_path(), reason }
    }

    /// Returns the path behind a space, or nothing for a store in the settings.
    pub(super) fn shown_path(&self) -> String {
        match &self.place {
            Place::File { path, .. } => format!(" {}", path.display()),
            Place::Inline(_) => String::new(),
        }
    }

    fn open(&self, disk: &dyn Disk) -> Result<Content, TlsError> {
        let key_password = self.key_password.as_deref();
        let opened = match &self.place {
            Place::Inline(text) => read_pem(text, key_password),
            Place::File { path, password } => match disk.read(path, BYTES_MAX) {
                Ok(Some(bytes)) => read_file(&bytes, password.as_deref(), key_password),
                Ok(None) => Err("there is no such file".to_owned()),
                Err(error) => Err(error.to_string()),
            },
        };
        opened.map_err(|reason| self.error(reason))
    }
}

fn read_file(bytes: &[u8], password: Option<&str>, key_password: Option<&str>) -> Result<Content, String> {
    if bytes.starts_with(&jks::MAGIC) {
        return jks::read(bytes, password, key_password);
    }
    match bytes.first() {
        Some(&SEQUENCE) => read_pkcs12(bytes, password),
        Some(_) | None => {
            let text = text::decode(bytes).map_err(|_| "it is no JKS, PKCS12 or PEM store")?;
            read_pem(&text, key_password)
        }
    }
}

fn read_pem(text: &str, key_password: Option<&str>) -> Result<Content, String> {
    let mut chain = Vec::new();
    let mut key = None;
    for Section { label, der } in sections(text)? {
        match label {
            "CERTIFICATE" => chain.push(CertificateDer::from(der)),
            "PRIVATE KEY" | "RSA PRIVATE KEY" | "EC PRIVATE KEY" | "DSA PRIVATE KEY" => key = Some(Ok(der)),
            "ENCRYPTED PRIVATE KEY" => key = Some(key::decrypted(&der, key_password)),
            _ => {}
        }
    }
    if chain.is_empty() {
        return Err("it has no certificate in PEM".to_owned());
    }
    let trusted = chain.clone();
    Ok(Content { own: Vec::from_iter(key.map(|key| (chain, key))), trusted })
}

fn read_pkcs12(bytes: &[u8], password: Option<&str>) -> Result<Content, String> {
    let open = |policy| {
        let store = KeyStore::from_pkcs12(bytes, password.unwrap_or_default(), policy);
        store.map_err(|error| format!("it is no PKCS12 store, or its password is wrong ({error})"))
    };
    let mut found = Content::default();
    for (_, entry) in open(Pkcs12ImportPolicy::Strict)?.entries() {
        match entry {
            KeyStoreEntry::PrivateKeyChain(entry) => {
                let chain: Vec<_> =
                    entry.certs().iter().map(|one| CertificateDer::from(one.as_der().to_vec())).collect();
                found.trusted.extend(chain.first().cloned());
                found.own.push((chain, Ok(entry.key().as_der().to_vec())));
            }
            KeyStoreEntry::Certificate(one) => found.trusted.push(CertificateDer::from(one.as_der().to_vec())),
            KeyStoreEntry::Secret(_) => {}
        }
    }
    if found.trusted.is_empty() {
        // OpenSSL does not mark certificates as trusted: those of a store that has nothing else are meant to be.
        for (_, entry) in open(Pkcs12ImportPolicy::Raw)?.entries() {
            if let KeyStoreEntry::Certificate(one) = entry {
                found.trusted.push(CertificateDer::from(one.as_der().to_vec()));
            }
        }
    }
    Ok(found)
}

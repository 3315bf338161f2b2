//! Private keys: decrypts them, and pairs them with their certificates.

use crate::tls::policy::{Certificate, SUPPORTED_KEYS};
use p12_keystore::Pkcs12Archive;
use p12_keystore::error::Error;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;
use x509_parser::asn1_rs::{Any, Class, Header, Length, Tag, ToDer};

/// The encoded version of PKCS12.
const VERSION: [u8; 3] = [2, 1, 3];
/// The content type `data` of PKCS7.
const DATA: [u8; 11] = [6, 9, 0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 1, 7, 1];
/// The bag type `pkcs8ShroudedKeyBag` of PKCS12.
const SHROUDED_KEY: [u8; 13] = [6, 11, 0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 1, 12, 10, 1, 2];

/// Loads a key in PKCS8, PKCS1 or SEC1, and checks that it belongs to the first certificate of `chain`.
pub(super) fn certified(
    chain: Vec<CertificateDer<'static>>,
    key: Vec<u8>,
    provider: &CryptoProvider,
) -> Result<CertifiedKey, String> {
    let leaf = chain.first().ok_or("its key has no certificate")?;
    let parsed = Certificate::parse(leaf).map_err(|_| "its first certificate is malformed")?;
    let kind = parsed.key_kind();
    let key = PrivateKeyDer::try_from(key).ok();
    let key = key.and_then(|key| provider.key_provider.load_private_key(key).ok());
    let key =
        key.ok_or_else(|| format!("its key ({kind}) is not supported or is damaged: make one with {SUPPORTED_KEYS}"))?;
    // rustls makes this comparison only for certificates of version 3.
    if key.public_key().is_some_and(|public| public.as_ref() != parsed.x509.public_key().raw) {
        return Err(format!("its key does not belong to its first certificate ({}, {kind})", parsed.x509.subject()));
    }
    Ok(CertifiedKey::new(chain, key))
}

/// Decrypts a key in PKCS8.
///
/// Kafka's users encrypt keys by PBE-SHA1-3DES, a scheme of PKCS12, because Java reads little else. So the key is opened as
/// the only entry of a PKCS12 store. That library knows PBES2 as well, and bounds the iterations.
pub(super) fn decrypted(der: &[u8], password: Option<&str>) -> Result<Vec<u8>, String> {
    const CONVERT: &str = "convert it by openssl pkcs8 -topk8 -v2 aes-256-cbc";
    let password = password.ok_or("its key is encrypted, and ssl.key.password is missing")?;
    let sequence = |parts: &[&[u8]]| wrapped(Class::Universal, Tag::Sequence, &parts.concat());
    let typed = |kind: &[u8], content: &[u8]| sequence(&[kind, &wrapped(Class::ContextSpecific, Tag(0), content)]);
    let listed = |item: &[u8]| typed(&DATA, &wrapped(Class::Universal, Tag::OctetString, &sequence(&[item])));
    let store = sequence(&[&VERSION, &listed(&listed(&typed(&SHROUDED_KEY, der)))]);
    match Pkcs12Archive::from_pkcs12(&store, password).map(|mut store| store.keys.pop()) {
        Ok(Some(bag)) => Ok(bag.key.as_der().to_vec()),
        Err(Error::UnsupportedEncryptionScheme) => Err(format!("its key has an unsupported encryption: {CONVERT}")),
        Ok(None) | Err(_) => {
            Err(format!("its key cannot be decrypted by ssl.key.password; if that password is right, {CONVERT}"))
        }
    }
}

fn wrapped(class: Class, tag: Tag, content: &[u8]) -> Vec<u8> {
    let header = Header::new(class, tag != Tag::OctetString, tag, Length::Definite(content.len()));
    Any::new(header, content).to_der_vec().expect("a vector takes all bytes")
}

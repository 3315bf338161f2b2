//! Private keys: decrypts them, and pairs them with their certificates.

use crate::tls::encoding::{SEQUENCE, element, wrapped};
use crate::tls::name;
use p12_keystore::Pkcs12Archive;
use p12_keystore::error::Error;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;
use x509_parser::prelude::{FromDer, X509Certificate};
use x509_parser::public_key::PublicKey;
use x509_parser::x509::SubjectPublicKeyInfo;

/// Tags of DER elements.
const INTEGER: u8 = 2;
const BIT_STRING: u8 = 3;
const OCTET_STRING: u8 = 4;
const EXPLICIT: u8 = 0xa0;
/// Tag of the public key in a private one.
const PUBLIC_KEY: u8 = 0xa1;
/// The algorithm `id-ecPublicKey`.
const ELLIPTIC: [u8; 9] = [6, 7, 0x2a, 0x86, 0x48, 0xce, 0x3d, 2, 1];
/// The content type `data` of PKCS7.
const DATA: [u8; 11] = [6, 9, 0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 1, 7, 1];
/// The bag type `pkcs8ShroudedKeyBag` of PKCS12.
const SHROUDED_KEY: [u8; 13] = [6, 11, 0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 1, 12, 10, 1, 2];

/// Kinds of keys by the object identifier of their curve or algorithm.
const KINDS: [(&str, &str); 8] = [
    ("1.2.840.10045.3.1.7", "ECDSA on P-256"),
    ("1.3.132.0.34", "ECDSA on P-384"),
    ("1.3.132.0.35", "ECDSA on P-521"),
    ("1.3.132.0.10", "ECDSA on secp256k1"),
    ("1.2.840.10040.4.1", "DSA"),
    ("1.2.840.113549.1.1.10", "RSASSA-PSS"),
    ("1.3.101.112", "Ed25519"),
    ("1.3.101.113", "Ed448"),
];
const SUPPORTED: &str = "RSA of 2048, 3072 or 4096 bits, ECDSA on P-256, P-384 or P-521, or Ed25519";

/// Loads a key in PKCS8, PKCS1 or SEC1, and checks that it belongs to the first certificate of `chain`.
pub(super) fn certified(
    chain: Vec<CertificateDer<'static>>,
    key: Vec<u8>,
    provider: &CryptoProvider,
) -> Result<CertifiedKey, String> {
    let leaf = chain.first().ok_or("its key has no certificate")?;
    let (_, parsed) = X509Certificate::from_der(leaf).map_err(|_| "its first certificate is damaged")?;
    let kind = kind(parsed.public_key());
    let key = PrivateKeyDer::try_from(with_public_key(&key, leaf).unwrap_or(key)).ok();
    let key = key.and_then(|key| provider.key_provider.load_private_key(key).ok());
    let key =
        key.ok_or_else(|| format!("its key ({kind}) is not supported or is damaged: make one with {SUPPORTED}"))?;
    // rustls makes this comparison only for certificates of version 3.
    if key.public_key().is_some_and(|public| public.as_ref() != parsed.public_key().raw) {
        return Err(format!("its key does not belong to its first certificate ({}, {kind})", parsed.subject()));
    }
    Ok(CertifiedKey::new(chain, key))
}

fn kind(public: &SubjectPublicKeyInfo<'_>) -> String {
    if let Ok(PublicKey::RSA(key)) = public.parsed() {
        return format!("RSA of {} bits", key.key_size());
    }
    let curve = public.algorithm.parameters.as_ref().and_then(|parameters| parameters.as_oid().ok());
    let id = curve.as_ref().unwrap_or(&public.algorithm.algorithm).to_id_string();
    let known = KINDS.iter().find(|(known, _)| *known == id);
    known.map_or_else(|| format!("algorithm {id}"), |(_, kind)| (*kind).to_owned())
}

/// Decrypts a key in PKCS8.
///
/// Kafka's users encrypt keys by PBE-SHA1-3DES, a scheme of PKCS12, because Java reads little else. So the key is opened as
/// the only entry of a PKCS12 store. That library knows PBES2 as well, and bounds the iterations.
pub(super) fn decrypted(der: &[u8], password: Option<&str>) -> Result<Vec<u8>, String> {
    const CONVERT: &str = "convert it by openssl pkcs8 -topk8 -v2 aes-256-cbc";
    let password = password.ok_or("its key is encrypted, and ssl.key.password is missing")?;
    let typed = |kind: &[u8], content: &[u8]| wrapped(SEQUENCE, &[kind, &wrapped(EXPLICIT, content)].concat());
    let listed = |item: &[u8]| typed(&DATA, &wrapped(OCTET_STRING, &wrapped(SEQUENCE, item)));
    let store = wrapped(SEQUENCE, &[wrapped(INTEGER, &[3]), listed(&listed(&typed(&SHROUDED_KEY, der)))].concat());
    match Pkcs12Archive::from_pkcs12(&store, password).map(|mut store| store.keys.pop()) {
        Ok(Some(bag)) => Ok(bag.key.as_der().to_vec()),
        Err(Error::UnsupportedEncryptionScheme) => Err(format!("its key has an unsupported encryption: {CONVERT}")),
        Ok(None) | Err(_) => {
            Err(format!("its key cannot be decrypted by ssl.key.password; if that password is right, {CONVERT}"))
        }
    }
}

/// Adds the public key to a private key on an elliptic curve. Java leaves it out, and ring demands it. None if the key is
/// another or has it.
fn with_public_key(key: &[u8], certificate: &[u8]) -> Option<Vec<u8>> {
    let (_, info, _) = element(key)?;
    let (_, _version, after_version) = element(info)?;
    let (_, algorithm, after_algorithm) = element(after_version)?;
    let (_, private, _) = element(after_algorithm)?;
    let (_, parts, _) = element(private)?;
    let (_, _version, after) = element(parts)?;
    let (_, _number, mut optional) = element(after)?;
    while let Some((tag, _, rest)) = element(optional) {
        if tag == PUBLIC_KEY {
            return None;
        }
        optional = rest;
    }
    if !algorithm.starts_with(&ELLIPTIC) {
        return None;
    }
    let public = [&[0], &*name::public_key(certificate)?].concat();
    let private = wrapped(SEQUENCE, &[parts, &wrapped(PUBLIC_KEY, &wrapped(BIT_STRING, &public))].concat());
    let head = &info[..info.len() - after_algorithm.len()];
    Some(wrapped(SEQUENCE, &[head, &wrapped(OCTET_STRING, &private)].concat()))
}

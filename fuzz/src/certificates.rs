//! Key stores, and the chains that peers send.

use crate::IS_ACCEPTED;
use data_encoding::BASE64;
use ottla_host::real::RealDisk;
use ottla_net::tls::{ServerTls, TlsSettings, judge_chain};
use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls::pki_types::{
    AlgorithmIdentifier, CertificateDer, InvalidSignature, SignatureVerificationAlgorithm, alg_id,
};
use std::io::Write;

/// A key and its certificate for localhost. The seeds of `key_store` have the same.
pub(crate) const NODE: &str = include_str!("../seeds/key_store/plain.pem");
/// A day in 2100.
const NOW_S: i64 = 4_102_444_800;
const SEPARATOR: &[u8] = b"\n--\n";

/// Takes every signature, so that a changed certificate reaches the rules behind that check.
#[derive(Debug)]
struct AnySignature;

impl SignatureVerificationAlgorithm for AnySignature {
    fn verify_signature(&self, _: &[u8], _: &[u8], _: &[u8]) -> Result<(), InvalidSignature> {
        Ok(())
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        alg_id::ECDSA_P256
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        alg_id::ECDSA_SHA256
    }
}

/// A peer's chain and then the trusted certificate, in DER between lines of two dashes.
pub fn certificate_path(mut data: &[u8]) {
    let mut chain = Vec::new();
    while let Some(end) = data.windows(SEPARATOR.len()).position(|bytes| bytes == SEPARATOR) {
        chain.push(CertificateDer::from(&data[..end]));
        data = &data[end + SEPARATOR.len()..];
    }
    let algorithms = WebPkiSupportedAlgorithms { all: &[&AnySignature], mapping: &[] };
    match judge_chain(&chain, data.to_vec().into(), algorithms, "localhost", NOW_S) {
        Ok(()) => IS_ACCEPTED.set(true),
        Err(refusal) => assert!(!refusal.to_string().contains(char::is_control), "a peer writes lines of the log"),
    }
}

/// A file that is keystore and truststore. The DER behind a first `K` or `E` becomes a plain or an encrypted key in PEM.
pub fn key_store(data: &[u8]) {
    let pem = |label, der| format!("{NODE}-----BEGIN {label}-----\n{}\n-----END {label}-----", BASE64.encode(der));
    let content = match data {
        [b'K', der @ ..] => pem("PRIVATE KEY", der).into_bytes(),
        [b'E', der @ ..] => pem("ENCRYPTED PRIVATE KEY", der).into_bytes(),
        _ => data.to_vec(),
    };
    let mut file = tempfile::NamedTempFile::new().expect("there is a temporary directory");
    file.write_all(&content).expect("the temporary directory has room");
    let settings = TlsSettings::read(&|name| match name {
        "ssl.keystore.location" | "ssl.truststore.location" => Some(file.path().display().to_string()),
        // With its password, a changed JKS store would not get past its digest.
        "ssl.keystore.password" | "ssl.truststore.password" if data.starts_with(&[0xfe]) => None,
        "ssl.client.auth" => Some("required".to_owned()),
        _ => name.ends_with(".password").then(|| "secret".to_owned()),
    });
    if let Ok(server) = ServerTls::open(&RealDisk::new(), &settings.expect("the settings are valid")) {
        IS_ACCEPTED.set(true);
        assert!(server.expires().is_some());
    }
}

//! ECDSA on the curve P-521, which Java has and ring lacks: for keys, certificates and tokens.

use super::encoding::element;
use p521::ecdsa::signature::{Signer as _, Verifier};
use p521::ecdsa::{self, Signature, VerifyingKey};
use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls::pki_types::{AlgorithmIdentifier, InvalidSignature, SignatureVerificationAlgorithm};
use rustls::pki_types::{PrivateKeyDer, SubjectPublicKeyInfoDer, alg_id};
use rustls::sign::{Signer, SigningKey, public_key_to_spki};
use rustls::{Error, SignatureAlgorithm, SignatureScheme};
use std::sync::{Arc, OnceLock};

const SCHEME: SignatureScheme = SignatureScheme::ECDSA_NISTP521_SHA512;
const ALGORITHMS: &[&dyn SignatureVerificationAlgorithm] = &[&WithSha512];

#[derive(Debug)]
struct WithSha512;

#[derive(Clone, Debug)]
struct Key(ecdsa::SigningKey);

/// Returns whether the key with this uncompressed point has signed `message` by ES512 (RFC 7518).
#[must_use]
pub fn is_signed_by_es512(point: &[u8], message: &[u8], signature: &[u8]) -> bool {
    Signature::from_slice(signature).and_then(|signature| verify(point, message, &signature)).is_ok()
}

fn verify(point: &[u8], message: &[u8], signature: &Signature) -> Result<(), ecdsa::Error> {
    VerifyingKey::from_sec1_bytes(point)?.verify(message, signature)
}

/// Returns ring's algorithms with this one. The tables are built once, because rustls demands static ones.
pub(super) fn added_to(ring: WebPkiSupportedAlgorithms) -> WebPkiSupportedAlgorithms {
    static BOTH: OnceLock<WebPkiSupportedAlgorithms> = OnceLock::new();
    *BOTH.get_or_init(|| WebPkiSupportedAlgorithms {
        all: [ring.all, ALGORITHMS].concat().leak(),
        mapping: [ring.mapping, &[(SCHEME, ALGORITHMS)]].concat().leak(),
    })
}

/// Loads a private key whose certificate is on this curve; None if the key is malformed.
pub(super) fn load(key: &PrivateKeyDer<'_>) -> Option<Arc<dyn SigningKey>> {
    let sec1 = if matches!(key, PrivateKeyDer::Pkcs8(_)) { field(key.secret_der(), 2)? } else { key.secret_der() };
    Some(Arc::new(Key(ecdsa::SigningKey::from_slice(field(sec1, 1)?).ok()?)))
}

/// Returns the content of an element of a DER sequence.
fn field(sequence: &[u8], index: usize) -> Option<&[u8]> {
    let (_, mut rest, _) = element(sequence)?;
    for _ in 0..index {
        rest = element(rest)?.2;
    }
    Some(element(rest)?.1)
}

impl SignatureVerificationAlgorithm for WithSha512 {
    fn verify_signature(&self, point: &[u8], message: &[u8], signature: &[u8]) -> Result<(), InvalidSignature> {
        Signature::from_der(signature)
            .and_then(|signature| verify(point, message, &signature))
            .or(Err(InvalidSignature))
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        alg_id::ECDSA_P521
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        alg_id::ECDSA_SHA512
    }
}

impl SigningKey for Key {
    fn choose_scheme(&self, offered: &[SignatureScheme]) -> Option<Box<dyn Signer>> {
        if offered.contains(&SCHEME) { Some(Box::new(self.clone())) } else { None }
    }

    fn public_key(&self) -> Option<SubjectPublicKeyInfoDer<'_>> {
        Some(public_key_to_spki(&alg_id::ECDSA_P521, self.0.verifying_key().to_sec1_point(false)))
    }

    fn algorithm(&self) -> SignatureAlgorithm {
        SignatureAlgorithm::ECDSA
    }
}

impl Signer for Key {
    fn sign(&self, message: &[u8]) -> Result<Vec<u8>, Error> {
        let signature: Signature = self.0.try_sign(message).map_err(|error| Error::General(error.to_string()))?;
        Ok(signature.to_der().as_bytes().to_vec())
    }

    fn scheme(&self) -> SignatureScheme {
        SCHEME
    }
}

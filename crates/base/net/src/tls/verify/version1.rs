//! Certificates of X.509 version 1, which `openssl x509 -req` makes in Kafka's manual and rustls does not parse.
//!
//! Such a certificate has no extensions, so it names no host and restricts no use. It is accepted only if its direct issuer is
//! in the truststore: longer paths need the checks of constraints that rustls has.

use crate::tls::encoding::element;
use rustls::client::danger::HandshakeSignatureValid;
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls13_signature_with_raw_key};
use rustls::pki_types::{SignatureVerificationAlgorithm, TrustAnchor};
use rustls::{CertificateError, DigitallySignedStruct, Error, OtherError};
use std::sync::Arc;
use x509_parser::prelude::{FromDer, X509Certificate, X509Version};

/// The remedy for every limit of version 1.
pub(in crate::tls) const SIGN_ANEW: &str = "sign it anew: openssl x509 -req -in node.csr -CA ca.pem -CAkey ca.key -days 365 \
     -extfile <(echo subjectAltName=DNS:HOST)";

/// A certificate of version 1.
pub(in crate::tls) struct Version1<'a>(X509Certificate<'a>);

impl<'a> Version1<'a> {
    /// Returns None for other versions and for malformed certificates, which are left to rustls.
    pub(in crate::tls) fn parse(der: &'a [u8]) -> Option<Version1<'a>> {
        let (rest, parsed) = X509Certificate::from_der(der).ok()?;
        let is_version_1 = parsed.version() == X509Version::V1 && parsed.extensions().is_empty();
        let is_whole = rest.is_empty() && parsed.signature_algorithm == parsed.tbs_certificate.signature;
        (is_version_1 && is_whole).then_some(Version1(parsed))
    }

    /// Checks that one of `roots` has signed the certificate.
    pub(super) fn check_issuer(
        &self,
        roots: &[TrustAnchor<'_>],
        algorithms: &WebPkiSupportedAlgorithms,
    ) -> Result<(), Error> {
        let (_, issuer, _) = element(self.0.issuer().as_raw()).ok_or(CertificateError::BadEncoding)?;
        let named = self.algorithm().ok_or(CertificateError::BadEncoding)?;
        let algorithms: Vec<_> =
            algorithms.all.iter().copied().filter(|one| one.signature_alg_id().as_ref() == named).collect();
        if algorithms.is_empty() {
            return Err(self.refusal("is signed by an algorithm that is not accepted, such as SHA-1"));
        }
        let (signed, signature) = (self.0.tbs_certificate.as_ref(), &self.0.signature_value.data);
        let mut issuers =
            roots.iter().filter(|root| root.subject.as_ref() == issuer && root.name_constraints.is_none());
        if issuers.any(|root| has_signed(&root.subject_public_key_info, &algorithms, signed, signature)) {
            return Ok(());
        }
        Err(self.refusal("is not signed directly by an authority of the truststore that has no name constraints"))
    }

    /// Checks the peer's proof in TLS 1.2 that it has the key of the certificate.
    pub(super) fn verify_tls12(
        &self,
        message: &[u8],
        proof: &DigitallySignedStruct,
        algorithms: &WebPkiSupportedAlgorithms,
    ) -> Result<HandshakeSignatureValid, Error> {
        let (_, key, _) = element(self.0.public_key().raw).ok_or(CertificateError::BadEncoding)?;
        match algorithms.mapping.iter().find(|(scheme, _)| *scheme == proof.scheme) {
            Some((_, algorithms)) if has_signed(key, algorithms, message, proof.signature()) => {
                Ok(HandshakeSignatureValid::assertion())
            }
            Some(_) | None => Err(CertificateError::BadSignature.into()),
        }
    }

    /// Checks the same proof in TLS 1.3.
    pub(super) fn verify_tls13(
        &self,
        message: &[u8],
        proof: &DigitallySignedStruct,
        algorithms: &WebPkiSupportedAlgorithms,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature_with_raw_key(message, &self.0.public_key().raw.into(), proof, algorithms)
    }

    /// Returns an error that names the certificate, its version and the remedy.
    pub(super) fn refusal(&self, reason: &str) -> Error {
        let subject: String = self.0.subject().to_string().chars().take(200).collect();
        let text = format!("the certificate {subject:?} has X.509 version 1 and {reason}; {SIGN_ANEW}");
        Error::Other(OtherError(Arc::new(std::io::Error::other(text))))
    }

    /// Returns the encoded algorithm of the issuer's signature.
    fn algorithm(&self) -> Option<&[u8]> {
        let (_, fields, _) = element(self.0.as_raw())?;
        let (_, _signed, rest) = element(fields)?;
        Some(element(rest)?.1)
    }
}

/// Returns whether a key, given as the content of a SubjectPublicKeyInfo, has made the signature by one of `algorithms`.
fn has_signed(
    key: &[u8],
    algorithms: &[&dyn SignatureVerificationAlgorithm],
    message: &[u8],
    signature: &[u8],
) -> bool {
    let Some((_, kind, rest)) = element(key) else { return false };
    let Some((_, [0, key @ ..], _)) = element(rest) else { return false };
    let mut fitting = algorithms.iter().filter(|algorithm| algorithm.public_key_alg_id().as_ref() == kind);
    fitting.any(|algorithm| algorithm.verify_signature(key, message, signature).is_ok())
}

#[cfg(test)]
mod tests {
    use super::Version1;
    use crate::tls::encoding::sections;
    use rustls::crypto::aws_lc_rs;
    use rustls::internal::msgs::codec::Codec;
    use rustls::pki_types::PrivateKeyDer;
    use rustls::{DigitallySignedStruct, SignatureScheme};

    #[test]
    #[expect(deprecated, reason = "it is the provider that connections use")]
    fn peer_needs_the_key_of_its_certificate() {
        let provider = aws_lc_rs::default_provider();
        let own = sections(include_str!("../../../tests/data/version-1.pem")).unwrap();
        let other = sections(include_str!("../../../tests/data/ca.pem")).unwrap();
        let (certificate, scheme) = (Version1::parse(&own[1].der).unwrap(), SignatureScheme::RSA_PSS_SHA256);
        for (key, is_own) in [(&own[0], true), (&other[0], false)] {
            let key = provider.key_provider.load_private_key(PrivateKeyDer::Pkcs8(key.der.clone().into())).unwrap();
            let signature = key.choose_scheme(&[scheme]).unwrap().sign(b"hello").unwrap();
            let proof = [&scheme.to_array()[..], &256_u16.to_be_bytes(), &signature].concat();
            let proof = DigitallySignedStruct::read_bytes(&proof).unwrap();
            let algorithms = &provider.signature_verification_algorithms;
            assert_eq!(certificate.verify_tls12(b"hello", &proof, algorithms).is_ok(), is_own);
            assert_eq!(certificate.verify_tls13(b"hello", &proof, algorithms).is_ok(), is_own);
        }
    }
}

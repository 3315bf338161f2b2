//! The hash that binds a login to a server's certificate.

use sha2::{Digest, Sha256, Sha384, Sha512};
use x509_parser::prelude::{FromDer, X509Certificate};
use x509_parser::signature_algorithm::SignatureAlgorithm;

#[derive(PartialEq, Eq, Debug, thiserror::Error)]
pub(super) enum CertificateError {
    #[error("the server's certificate is malformed")]
    Malformed,
    #[error("the signature of the server's certificate has no hash for channelBinding=require")]
    NoHash,
}

/// Returns the data of the channel binding `tls-server-end-point` (RFC 5929), in which SHA-256 replaces weaker hashes.
pub(super) fn end_point_hash(der: &[u8]) -> Result<Vec<u8>, CertificateError> {
    let certificate = parse(der)?;
    let algorithm = match SignatureAlgorithm::try_from(&certificate.signature_algorithm) {
        Ok(SignatureAlgorithm::RSASSA_PSS(parameters)) => parameters.hash_algorithm_oid().to_id_string(),
        _ => certificate.signature_algorithm.algorithm.to_id_string(),
    };
    // Each line has the OIDs of RSA and of ECDSA with a hash, and that of the hash alone.
    Ok(match algorithm.as_str() {
        "1.2.840.113549.1.1.5" | "1.2.840.10045.4.1" | "1.3.14.3.2.26" => Sha256::digest(der).to_vec(),
        "1.2.840.113549.1.1.11" | "1.2.840.10045.4.3.2" | "2.16.840.1.101.3.4.2.1" => Sha256::digest(der).to_vec(),
        "1.2.840.113549.1.1.12" | "1.2.840.10045.4.3.3" | "2.16.840.1.101.3.4.2.2" => Sha384::digest(der).to_vec(),
        "1.2.840.113549.1.1.13" | "1.2.840.10045.4.3.4" | "2.16.840.1.101.3.4.2.3" => Sha512::digest(der).to_vec(),
        _ => return Err(CertificateError::NoHash),
    })
}

fn parse(der: &[u8]) -> Result<X509Certificate<'_>, CertificateError> {
    X509Certificate::from_der(der).map(|(_, certificate)| certificate).map_err(|_| CertificateError::Malformed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn binding_is_the_hash_that_the_signature_uses() {
        let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        let der = rcgen::CertificateParams::default().self_signed(&key).unwrap().der().to_vec();
        assert_eq!(end_point_hash(&der).unwrap(), Sha256::digest(&der).to_vec());
        assert_eq!(end_point_hash(&der[1..]), Err(CertificateError::Malformed));
    }
}

//! What the clients of databases read in a server's certificate: its hosts, and the hash that binds a login to it.

use sha2::{Digest, Sha256, Sha384, Sha512};
use std::net::IpAddr;
use x509_parser::prelude::{FromDer, GeneralName, X509Certificate};
use x509_parser::signature_algorithm::SignatureAlgorithm;

/// The most names that an error lists.
const SHOWN_MAX: usize = 10;

#[derive(PartialEq, Eq, Debug, thiserror::Error)]
pub(super) enum CertificateError {
    #[error("the server's certificate is malformed")]
    Malformed,
    #[error("the server's certificate is not valid for name {host:?}, but only for {names:?}")]
    OtherHost { host: String, names: Vec<String> },
    #[error("the signature of the server's certificate has no hash for channelBinding=require")]
    NoHash,
}

/// Checks that a certificate names a host, by the rules of libpq.
///
/// The common name counts unless the certificate has an alternative name of the host's kind: an address or a DNS name.
pub(super) fn check_host(der: &[u8], host: &str) -> Result<(), CertificateError> {
    let certificate = parse(der)?;
    let alternatives = certificate.subject_alternative_name().map_err(|_| CertificateError::Malformed)?;
    let is_address = host.parse::<IpAddr>().is_ok();
    let mut names = Vec::new();
    let mut has_own_kind = false;
    for name in alternatives.iter().flat_map(|extension| &extension.value.general_names) {
        match name {
            GeneralName::DNSName(name) => {
                has_own_kind |= !is_address;
                names.push((*name).to_owned());
            }
            GeneralName::IPAddress(bytes) => {
                has_own_kind |= is_address;
                names.push(address(bytes).ok_or(CertificateError::Malformed)?.to_string());
            }
            GeneralName::Invalid(..) => return Err(CertificateError::Malformed),
            _ => {}
        }
    }
    let common = certificate.subject().iter_common_name().next().filter(|_| !has_own_kind);
    names.extend(common.and_then(|name| name.as_str().ok()).map(str::to_owned));
    if names.iter().any(|name| covers(name, host)) {
        return Ok(());
    }
    names.truncate(SHOWN_MAX);
    Err(CertificateError::OtherHost { host: host.to_owned(), names })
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

fn address(bytes: &[u8]) -> Option<IpAddr> {
    <[u8; 4]>::try_from(bytes).map(IpAddr::from).or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from)).ok()
}

/// A leading `*` stands for exactly one label of a DNS name.
fn covers(name: &str, host: &str) -> bool {
    if let Ok(address) = host.parse::<IpAddr>() {
        return name.parse() == Ok(address);
    }
    match name.strip_prefix("*.").zip(host.split_once('.')) {
        Some((domain, (label, rest))) => !label.is_empty() && !domain.is_empty() && domain.eq_ignore_ascii_case(rest),
        None => name.eq_ignore_ascii_case(host),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rcgen::{CertificateParams, DnType, KeyPair, PKCS_ECDSA_P256_SHA256};

    fn certificate(common: &str, alternatives: &str) -> Vec<u8> {
        let alternatives: Vec<String> = alternatives.split_whitespace().map(str::to_owned).collect();
        let mut parameters = CertificateParams::new(alternatives).unwrap();
        parameters.distinguished_name.push(DnType::CommonName, common);
        parameters.self_signed(&KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256).unwrap()).unwrap().der().to_vec()
    }

    #[test]
    fn common_name_counts_without_an_alternative_name_of_the_same_kind() {
        for (common, alternatives, host, is_named) in [
            ("DB.example", "", "db.example", true),
            ("db.example", "", "db.example.org", false),
            ("db.example", "other.example", "db.example", false),
            ("db.example", "192.0.2.1", "db.example", true),
            ("192.0.2.1", "db.example", "192.0.2.1", true),
            ("192.0.2.1", "192.0.2.2", "192.0.2.1", false),
            ("x", "a.example db.example", "db.example", true),
            ("x", "::1", "0:0::1", true),
        ] {
            let checked = check_host(&certificate(common, alternatives), host);
            assert_eq!(checked.is_ok(), is_named, "{common} [{alternatives}] {host}");
        }
    }

    #[test]
    fn star_stands_for_one_label_and_never_for_a_part_of_an_address() {
        let hosts = ["db.example", "a.db.example", "example", ".example"];
        assert_eq!(hosts.map(|host| covers("*.example", host)), [true, false, false, false]);
        assert!(!covers("*.0.2.1", "192.0.2.1") && !covers("*", "db") && !covers("d*.example", "db.example"));
    }

    #[test]
    fn binding_is_the_hash_that_the_signature_uses() {
        let der = certificate("db", "");
        assert_eq!(end_point_hash(&der).unwrap(), Sha256::digest(&der).to_vec());
        assert_eq!(check_host(&der[1..], "db"), Err(CertificateError::Malformed));
    }
}

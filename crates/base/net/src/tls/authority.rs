//! An authority that signs certificates, for clusters that have none.

use super::TlsError;
use super::policy::address;
use ottla_host::clock::WallClock;
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair, KeyUsagePurpose};
use x509_parser::extensions::GeneralName;
use x509_parser::pem::Pem;
use x509_parser::time::ASN1Time;

const DAY_SECONDS: i64 = 24 * 60 * 60;
/// Days for which the authority itself is valid.
const AUTHORITY_DAYS: i64 = 3650;

/// A certificate and its key, both as PEM.
pub struct Certified {
    /// The certificate.
    pub certificate: String,
    /// The key, which is a secret.
    pub key: String,
}

/// An authority and its key.
pub struct Authority {
    issuer: Issuer<'static, KeyPair>,
    /// The certificate by which others trust it, as PEM.
    pub certificate: String,
}

impl Authority {
    /// Makes an authority with a fresh key. It is valid for ten years.
    ///
    /// # Errors
    /// The name cannot be part of a certificate.
    pub fn new(name: &str, now: WallClock) -> Result<Authority, TlsError> {
        let params = authority_params(name, now)?;
        let key = KeyPair::generate().map_err(|error| failed(&error))?;
        let certificate = params.self_signed(&key).map_err(|error| failed(&error))?.pem();
        Ok(Authority { issuer: Issuer::new(params, key), certificate })
    }

    /// Reads the certificate and the key of an authority that [`Authority::new`] has made, to sign for `days` from `now`.
    ///
    /// # Errors
    /// Either is damaged, they do not belong together, or the authority ends before those days are over.
    pub fn open(certificate: &str, key: &str, now: WallClock, days: i64) -> Result<Authority, TlsError> {
        let pem = first_certificate(certificate)?;
        let parsed = pem.parse_x509().map_err(|error| failed(&error))?;
        let key =
            KeyPair::from_pem(key).map_err(|_| failed(&"the key of the authority is not a private key in PEM"))?;
        if *parsed.public_key().subject_public_key.data != *key.public_key_raw() {
            return Err(failed(&"the key does not belong to the certificate of the authority"));
        }
        let subject = parsed.subject().to_string();
        let name = subject.strip_prefix("CN=").filter(|name| !name.contains('='));
        let name = name.ok_or_else(|| failed(&format_args!("the authority {subject} was made by another program")))?;
        let end = parsed.validity().not_after;
        if end.timestamp() < now.0 / 1000 + days * DAY_SECONDS {
            return Err(failed(&format_args!("the authority ends on {end}, before the certificate would")));
        }
        Ok(Authority { issuer: Issuer::new(authority_params(name, now)?, key), certificate: certificate.to_owned() })
    }

    /// Returns the key, which signs further certificates, as PEM.
    #[must_use]
    pub fn key(&self) -> String {
        self.issuer.key().serialize_pem()
    }

    /// Signs a certificate with the subject `CN=name` for a machine that is reached at `hosts`, names or addresses. A client
    /// has none.
    ///
    /// # Errors
    /// A name cannot be part of a certificate.
    pub fn sign(&self, name: &str, hosts: &[String], now: WallClock, days: i64) -> Result<Certified, TlsError> {
        if let Some(host) = hosts.iter().find(|host| host.contains('_')) {
            return Err(failed(&format_args!("clients refuse the host {host} for its underscore; use another name")));
        }
        let mut params = params(name, hosts, now, days)?;
        params.use_authority_key_identifier_extension = true;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        let key = KeyPair::generate().map_err(|error| failed(&error))?;
        let certificate = params.signed_by(&key, &self.issuer).map_err(|error| failed(&error))?;
        Ok(Certified { certificate: certificate.pem(), key: key.serialize_pem() })
    }
}

/// Returns the names and addresses for which the first certificate of a PEM text is valid.
///
/// # Errors
/// The text has no certificate.
pub fn certified_hosts(text: &str) -> Result<Vec<String>, TlsError> {
    let pem = first_certificate(text)?;
    let parsed = pem.parse_x509().map_err(|error| failed(&error))?;
    let names = parsed.subject_alternative_name().map_err(|error| failed(&error))?;
    let host = |name: &GeneralName<'_>| match name {
        GeneralName::DNSName(name) => Some((*name).to_owned()),
        other => Some(address(other)?.to_string()),
    };
    Ok(names.iter().flat_map(|names| &names.value.general_names).filter_map(host).collect())
}

fn first_certificate(text: &str) -> Result<Pem, TlsError> {
    let mut blocks = Pem::iter_from_buffer(text.trim_start_matches('\u{feff}').as_bytes()).map_while(Result::ok);
    blocks.find(|block| block.label == "CERTIFICATE").ok_or_else(|| failed(&"the file has no certificate in PEM"))
}

fn authority_params(name: &str, now: WallClock) -> Result<CertificateParams, TlsError> {
    let mut params = params(name, &[], now, AUTHORITY_DAYS)?;
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    Ok(params)
}

fn params(name: &str, hosts: &[String], now: WallClock, days: i64) -> Result<CertificateParams, TlsError> {
    let mut params = CertificateParams::new(hosts.to_vec()).map_err(|error| failed(&error))?;
    params.distinguished_name = rcgen::DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, name);
    let now = now.0 / 1000;
    let time =
        |seconds| ASN1Time::from_timestamp(seconds).map(|time| time.to_datetime()).map_err(|error| failed(&error));
    // Clocks of other machines may be behind.
    params.not_before = time(now - DAY_SECONDS)?;
    params.not_after = time(now + days * DAY_SECONDS)?;
    Ok(params)
}

fn failed(error: &dyn std::fmt::Display) -> TlsError {
    TlsError::Setup(format!("a certificate cannot be made: {error}"))
}

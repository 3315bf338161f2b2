//! Hands key stores to the driver, which takes only the paths of PEM files.

use base64::prelude::{BASE64_STANDARD, Engine};
use mongodb::options::TlsOptions;
use ottla_connector::{Done, Fault, Properties, host};
use ottla_net::tls::TlsSettings;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use std::io::Write;
use tempfile::NamedTempFile;

/// Kafka's name of each setting, and the original's. A name that begins with another one comes first.
const NAMES: [(&str, &str); 4] = [
    ("ssl.truststore.password", "connection.ssl.truststorePassword"),
    ("ssl.truststore.location", "connection.ssl.truststore"),
    ("ssl.keystore.password", "connection.ssl.keystorePassword"),
    ("ssl.keystore.location", "connection.ssl.keystore"),
];

/// Fills in the files that the URI does not name. Only the worker's user can read them, and dropping deletes them.
pub(super) fn export(given: &Properties, options: &mut TlsOptions) -> Done<Vec<NamedTempFile>> {
    let find = |name: &str| given.get(NAMES.iter().find(|(kafka, _)| *kafka == name)?.1).cloned();
    let credentials =
        TlsSettings::read(&find).and_then(|settings| settings.credentials(&*host().disk)).map_err(|error| {
            Fault::Stuck(NAMES.iter().fold(error.to_string(), |text, (kafka, own)| text.replace(kafka, own)))
        })?;
    let mut files = Vec::new();
    if options.ca_file_path.is_none() && !credentials.trusted.is_empty() {
        files.push(file(&certificates(&credentials.trusted))?);
        options.ca_file_path = files.last().map(|file| file.path().to_owned());
    }
    if let Some((chain, key)) = credentials.own.filter(|_| options.cert_key_file_path.is_none()) {
        let label = match PrivateKeyDer::try_from(key.as_slice()) {
            Ok(PrivateKeyDer::Pkcs1(_)) => "RSA PRIVATE KEY",
            Ok(PrivateKeyDer::Sec1(_)) => "EC PRIVATE KEY",
            _ => "PRIVATE KEY",
        };
        files.push(file(&(certificates(&chain) + &section(label, &key)))?);
        options.cert_key_file_path = files.last().map(|file| file.path().to_owned());
    }
    Ok(files)
}

fn certificates(all: &[CertificateDer<'_>]) -> String {
    all.iter().map(|certificate| section("CERTIFICATE", certificate)).collect()
}

fn section(label: &str, der: &[u8]) -> String {
    format!("-----BEGIN {label}-----\n{}\n-----END {label}-----\n", BASE64_STANDARD.encode(der))
}

fn file(text: &str) -> Done<NamedTempFile> {
    let written = NamedTempFile::new().and_then(|mut file| file.write_all(text.as_bytes()).map(|()| file));
    written.map_err(|error| {
        Fault::Stuck(format!("TLS to MongoDB needs a temporary file: {error}. Set TMPDIR to a writable directory"))
    })
}

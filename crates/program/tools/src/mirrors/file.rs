//! The properties file of a mirror, as the brokers get it.

use crate::clients::CONNECT_PREFIX;
use crate::connection::Properties;
use crate::failure::Failure;
use crate::{output, properties};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use ottla_host::real::RealDisk;
use ottla_metadata::mirror::BOOTSTRAP_SERVERS;
use ottla_mirror::settings::{self, Rules};
use ottla_net::tls::TlsSettings;
use std::path::Path;

/// The longest value of a setting in the metadata.
const VALUE_BYTES_MAX: usize = 32_000;
/// The characters in a line of PEM.
const PEM_LINE: usize = 64;
const LOCATION: &str = "ssl.truststore.location";
/// librdkafka's name of that setting.
const CA_LOCATION: &str = "ssl.ca.location";

/// Reads and checks the file. Unknown keys are named and left out.
pub(super) fn read(file: &str) -> Result<Properties, Failure> {
    let mut given = properties::read(Path::new(file))?;
    // The file may be that of a profile.
    given.retain(|key, _| !key.starts_with(CONNECT_PREFIX));
    given.retain(|key, _| {
        settings::unknown(key).map(|sentence| output::note(format_args!("WARN {sentence}"))).is_none()
    });
    if let Some(servers) = given.remove("metadata.broker.list") {
        given.entry(BOOTSTRAP_SERVERS.to_owned()).or_insert(servers);
    }
    Rules::read(&given).map_err(|fault| Failure::new(format!("{file}: {fault}")))?;
    Ok(given)
}

/// Replaces a truststore on this machine by its certificates, so that the brokers need no file. A store that is not here,
/// or that is too large, has to be on every broker.
pub(super) fn for_brokers(mut given: Properties) -> Properties {
    let Some(pem) = trusted(&given).filter(|pem| !pem.is_empty() && pem.len() <= VALUE_BYTES_MAX) else { return given };
    given.retain(|key, _| !key.starts_with("ssl.truststore.") && key != CA_LOCATION);
    given.insert("ssl.truststore.certificates".to_owned(), pem);
    given.insert("ssl.truststore.type".to_owned(), "PEM".to_owned());
    given
}

fn trusted(given: &Properties) -> Option<String> {
    let location = given.get(LOCATION).or_else(|| given.get(CA_LOCATION)).filter(|path| !path.trim().is_empty())?;
    let find = |name: &str| match name {
        LOCATION => Some(location.clone()),
        _ => given.get(name).filter(|_| name.starts_with("ssl.truststore.")).cloned(),
    };
    let credentials = TlsSettings::read(&find).ok()?.credentials(&RealDisk::default()).ok()?;
    Some(credentials.trusted.iter().map(|certificate| pem(certificate)).collect())
}

fn pem(certificate: &[u8]) -> String {
    let text = BASE64_STANDARD.encode(certificate);
    let lines: Vec<_> = text.as_bytes().chunks(PEM_LINE).map(String::from_utf8_lossy).collect();
    format!("-----BEGIN CERTIFICATE-----\n{}\n-----END CERTIFICATE-----\n", lines.join("\n"))
}

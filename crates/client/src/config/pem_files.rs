//! Certificates and keys in files as librdkafka has them. Kafka's settings have one file for both, and no directories.

use super::settings::{Given, SettingError};
use ottla_host::{Disk, text};
use std::path::Path;

/// Larger files are no certificates.
const FILE_BYTES_MAX: u64 = 16 << 20;
/// librdkafka's setting with the path, and Kafka's with the text.
const FILES: [(&str, &str); 2] =
    [("ssl.certificate.location", "ssl.keystore.certificate.chain"), ("ssl.key.location", "ssl.keystore.key")];
/// Has the value of librdkafka's `ssl.ca.location`, which may be a directory.
const TRUSTSTORE: &str = "ssl.truststore.location";

/// Returns the settings with the texts of these files. As in librdkafka, the files are read once, and only for TLS.
pub(crate) fn with_pem_files(mut given: Given, disk: &dyn Disk) -> Result<Given, SettingError> {
    if !given.text("security.protocol").is_some_and(|protocol| protocol.to_ascii_uppercase().contains("SSL")) {
        return Ok(given);
    }
    for (location, inline) in FILES {
        let Some(path) = path(&given, location) else { continue };
        let unreadable =
            |reason| SettingError::Conflict(format!("{location} {} cannot be read: {reason}", path.display()));
        let text = read(disk, path).map_err(unreadable)?;
        given.set(inline, text);
    }
    if let Some(certificates) = path(&given, TRUSTSTORE).and_then(|path| certificates_in(disk, path)) {
        given.set(TRUSTSTORE, "");
        given.set("ssl.truststore.certificates", certificates);
    }
    Ok(given)
}

fn path<'g>(given: &'g Given, name: &str) -> Option<&'g Path> {
    given.text(name).map(str::trim).filter(|path| !path.is_empty()).map(Path::new)
}

/// Returns the certificates that OpenSSL trusts in a directory: those under a name from `openssl rehash`, such as `5ed36f99.0`.
fn certificates_in(disk: &dyn Disk, directory: &Path) -> Option<String> {
    let is_hashed = |name: &str| {
        name.split_once('.')
            .is_some_and(|(hash, number)| u32::from_str_radix(hash, 16).is_ok() && number.parse::<u8>().is_ok())
    };
    let entries = disk.list(directory).ok()?.into_iter().filter(|entry| is_hashed(&entry.name));
    let texts: Vec<String> = entries.filter_map(|entry| read(disk, &directory.join(entry.name)).ok()).collect();
    // An empty text would select the authorities of the system.
    Some(texts.join("\n")).filter(|text| !text.trim().is_empty())
}

fn read(disk: &dyn Disk, path: &Path) -> Result<String, String> {
    let bytes = disk.read(path, FILE_BYTES_MAX).map_err(|error| error.to_string())?;
    text::decode(&bytes.ok_or("there is no such file")?).map_err(|error| error.to_string())
}

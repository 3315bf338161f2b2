//! What a certificate says: its end, its key, and its subject as Java prints it (RFC 2253), for which ACLs and mapping
//! rules are written.

use super::encoding::wrapped;
use data_encoding::HEXLOWER;
use ottla_host::clock::WallClock;
use x509_parser::prelude::{FromDer, X509Certificate};
use x509_parser::x509::AttributeTypeAndValue;

/// Returns when a certificate expires.
pub(super) fn expires(certificate: &[u8]) -> Option<WallClock> {
    let (_, certificate) = X509Certificate::from_der(certificate).ok()?;
    Some(WallClock(certificate.validity().not_after.timestamp().saturating_mul(1000)))
}

/// Returns the public key of a certificate.
pub(super) fn public_key(certificate: &[u8]) -> Option<Vec<u8>> {
    let (_, certificate) = X509Certificate::from_der(certificate).ok()?;
    Some(certificate.public_key().subject_public_key.data.to_vec())
}

/// Attributes that have a name, all others are written by their numbers.
const NAMES: [(&str, &str); 9] = [
    ("2.5.4.3", "CN"),
    ("2.5.4.6", "C"),
    ("2.5.4.7", "L"),
    ("2.5.4.8", "ST"),
    ("2.5.4.9", "STREET"),
    ("2.5.4.10", "O"),
    ("2.5.4.11", "OU"),
    ("0.9.2342.19200300.100.1.25", "DC"),
    ("0.9.2342.19200300.100.1.1", "UID"),
];

/// Returns the subject, last part first, such as `CN=alice,OU=shop,C=DE`.
pub(super) fn subject(certificate: &[u8]) -> Option<String> {
    let (_, certificate) = X509Certificate::from_der(certificate).ok()?;
    let parts: Vec<String> =
        certificate.subject().iter().map(|part| part.iter().map(attribute).collect::<Vec<_>>().join("+")).collect();
    Some(parts.into_iter().rev().collect::<Vec<_>>().join(","))
}

fn attribute(attribute: &AttributeTypeAndValue<'_>) -> String {
    let number = attribute.attr_type().to_id_string();
    let name = NAMES.iter().find(|(known, _)| *known == number).map(|(_, name)| *name);
    match (name, attribute.as_str()) {
        (Some(name), Ok(text)) => format!("{name}={}", escaped(text)),
        (name, _) => {
            let value = attribute.attr_value();
            let bytes = wrapped(u8::try_from(value.tag().0).unwrap_or_default(), value.as_bytes());
            format!("{}=#{}", name.unwrap_or(&number), HEXLOWER.encode(&bytes))
        }
    }
}

/// Puts a backslash before signs that have a meaning, and before spaces at both ends.
fn escaped(text: &str) -> String {
    let inner = text.trim_matches(' ');
    let before = text.len() - text.trim_start_matches(' ').len();
    let after = text.len() - before - inner.len();
    let mut out = "\\ ".repeat(before);
    for char in inner.chars() {
        if ",=+<>#;\"\\".contains(char) {
            out.push('\\');
        }
        out.push(char);
    }
    out + &"\\ ".repeat(after)
}

//! How certificates and keys are encoded: in DER, or as text around that (PEM). In settings, such a text may be one long line.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use x509_parser::asn1_rs::{Any, FromDer};

const BEGIN: &str = "-----BEGIN ";
const END: &str = "-----END ";
const DASHES: &str = "-----";

/// A part between `BEGIN` and `END`.
#[derive(PartialEq, Eq, Debug)]
pub(super) struct Section<'a> {
    /// What it is, such as `CERTIFICATE`.
    pub(super) label: &'a str,
    pub(super) der: Vec<u8>,
}

/// Reads all sections. Text around them is left out.
///
/// # Errors
/// A section that does not end, or is no base64.
pub(super) fn sections(mut text: &str) -> Result<Vec<Section<'_>>, String> {
    let mut found = Vec::new();
    while let Some((_, rest)) = text.split_once(BEGIN) {
        let (label, rest) = rest.split_once(DASHES).ok_or("a line that begins a PEM section is damaged")?;
        let (body, rest) = rest.split_once(END).ok_or_else(|| format!("the PEM section {label} has no end"))?;
        if body.contains(':') {
            return Err(format!(
                "the PEM section {label} is encrypted in OpenSSL's own way: convert it by openssl pkcs8"
            ));
        }
        let digits: String = body.split_whitespace().collect();
        let der = STANDARD.decode(digits).map_err(|error| format!("the PEM section {label} is damaged: {error}"))?;
        found.push(Section { label, der });
        text = rest;
    }
    Ok(found)
}

/// Returns the DER elements that fill `content`.
pub(super) fn elements(mut content: &[u8]) -> Option<Vec<Any<'_>>> {
    let mut found = Vec::new();
    while !content.is_empty() {
        let (rest, element) = Any::from_der(content).ok()?;
        found.push(element);
        content = rest;
    }
    Some(found)
}

/// Returns the fields of a sequence.
pub(super) fn fields(der: &[u8]) -> Option<Vec<Any<'_>>> {
    elements(Any::from_der(der).ok()?.1.data)
}

#[cfg(test)]
mod tests {
    use super::{Section, sections};

    #[test]
    fn sections_are_found_in_lines_and_in_one_line() {
        let expected =
            [Section { label: "CERTIFICATE", der: b"abc".to_vec() }, Section { label: "KEY", der: Vec::new() }];
        for text in [
            "Bag\n-----BEGIN CERTIFICATE-----\nYW\r\nJj\n-----END CERTIFICATE-----\n-----BEGIN KEY-----\n-----END KEY-----",
            "-----BEGIN CERTIFICATE----- YWJj -----END CERTIFICATE----- -----BEGIN KEY----- -----END KEY-----",
        ] {
            assert_eq!(sections(text).as_deref(), Ok(&expected[..]));
        }
    }

    #[test]
    fn damaged_sections_are_refused() {
        for text in ["-----BEGIN KEY", "-----BEGIN KEY-----YWJj", "-----BEGIN KEY-----*-----END KEY-----"] {
            assert!(sections(text).is_err(), "{text}");
        }
        let old = "-----BEGIN RSA PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\n\nYWJj\n-----END RSA PRIVATE KEY-----";
        assert!(sections(old).unwrap_err().contains("openssl pkcs8"));
    }
}

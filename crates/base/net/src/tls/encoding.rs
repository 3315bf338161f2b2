//! How certificates and keys are encoded: in DER, or as text around that (PEM). In settings, such a text may be one long line.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

/// Tag of a DER sequence.
pub(super) const SEQUENCE: u8 = 0x30;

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

/// Returns tag and content of the DER element at the front, and what follows it.
pub(super) fn element(der: &[u8]) -> Option<(u8, &[u8], &[u8])> {
    let (&[tag, short], rest) = der.split_first_chunk::<2>()?;
    let (length, rest) = if short < 0x80 {
        (usize::from(short), rest)
    } else {
        let (digits, rest) =
            rest.split_at_checked(usize::from(short & 0x7f)).filter(|(digits, _)| digits.len() <= 4)?;
        (digits.iter().fold(0, |length, digit| (length << 8) | usize::from(*digit)), rest)
    };
    let (content, rest) = rest.split_at_checked(length)?;
    Some((tag, content, rest))
}

/// Returns a DER element.
pub(super) fn wrapped(tag: u8, content: &[u8]) -> Vec<u8> {
    let length = content.len().to_be_bytes();
    let digits = &length[length.iter().take_while(|digit| **digit == 0).count()..];
    let mut element = vec![tag];
    match digits {
        [] => element.push(0),
        [short @ 0..0x80] => element.push(*short),
        _ => {
            element.push(0x80 | digits.len() as u8);
            element.extend(digits);
        }
    }
    element.extend(content);
    element
}

#[cfg(test)]
mod tests {
    use super::{Section, element, sections, wrapped};

    #[test]
    fn element_is_read_as_it_is_written() {
        for length in [0, 1, 127, 128, 255, 256, 70_000] {
            let content = vec![7; length];
            let der = [wrapped(4, &content), vec![1, 2]].concat();
            assert_eq!(element(&der), Some((4, &content[..], &[1, 2][..])));
            assert_eq!(element(&der[..length]), None);
        }
    }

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

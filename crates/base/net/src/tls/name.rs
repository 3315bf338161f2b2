//! Distinguished names: how Java compares them, and how it prints them (RFC 2253) for ACLs and mapping rules.

use super::encoding::{elements, fields};
use data_encoding::HEXLOWER;
use x509_parser::asn1_rs::{Class, Tag, ToDer};
use x509_parser::prelude::{FromDer, X509Certificate, X509Name};
use x509_parser::x509::AttributeTypeAndValue;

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

/// The parts of a name without differences in letter case, in spaces, and between the two usual string types.
#[derive(PartialEq, Eq, Debug)]
pub(super) struct Canonical(Vec<Vec<String>>);

impl Canonical {
    pub(super) fn of(name: &X509Name<'_>) -> Canonical {
        let mut parts: Vec<Vec<String>> = name.iter().map(|part| part.iter().map(canonical).collect()).collect();
        parts.iter_mut().for_each(|part| part.sort_unstable());
        Canonical(parts)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn starts_with(&self, base: &Canonical) -> bool {
        self.0.starts_with(&base.0)
    }
}

/// Returns whether the parser has read all of a name. It stops without an error at a part that it cannot read, and the
/// parts before that could be another principal.
pub(super) fn is_whole(name: &X509Name<'_>) -> bool {
    let Some(parts) = fields(name.as_raw()) else { return false };
    let encoded = parts.iter().map(|part| Some(elements(part.data)?.len()));
    encoded.eq(name.iter().map(|part| Some(part.iter().count())))
}

/// Returns the printed subject of a certificate.
pub(super) fn subject(certificate: &[u8]) -> Option<String> {
    Some(printed(X509Certificate::from_der(certificate).ok()?.1.subject()))
}

/// Returns a name with its last part first, such as `CN=alice,OU=shop,C=DE`.
pub(super) fn printed(name: &X509Name<'_>) -> String {
    let parts = name.iter().map(|part| part.iter().map(|one| assignment(one, text(one))).collect::<Vec<_>>().join("+"));
    let mut parts: Vec<String> = parts.collect();
    parts.reverse();
    parts.join(",")
}

/// Returns None for a value that is no text. No character is replaced, because two subjects would then be one principal.
pub(super) fn text(attribute: &AttributeTypeAndValue<'_>) -> Option<String> {
    let bytes = attribute.as_slice();
    let header = &attribute.attr_value().header;
    match header.tag() {
        _ if header.class() != Class::Universal || header.is_constructed() => None,
        Tag::Utf8String => String::from_utf8(bytes.to_vec()).ok(),
        Tag::PrintableString | Tag::T61String | Tag::Ia5String | Tag::GeneralString => {
            Some(bytes.iter().copied().map(char::from).collect())
        }
        Tag::BmpString => {
            let (units, []) = bytes.as_chunks::<2>() else { return None };
            char::decode_utf16(units.iter().copied().map(u16::from_be_bytes)).map(Result::ok).collect()
        }
        _ => None,
    }
}

fn canonical(attribute: &AttributeTypeAndValue<'_>) -> String {
    let is_usual = matches!(attribute.attr_value().tag(), Tag::Utf8String | Tag::PrintableString);
    let plain =
        |text: String| text.split(' ').filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ").to_lowercase();
    assignment(attribute, text(attribute).filter(|_| is_usual).map(plain))
}

/// Returns `NAME=text`, or the encoded value if the attribute has no name or no text.
fn assignment(attribute: &AttributeTypeAndValue<'_>, text: Option<String>) -> String {
    let number = attribute.attr_type().to_id_string();
    let name = NAMES.iter().find(|(known, _)| *known == number).map(|(_, name)| *name);
    if let Some((name, text)) = name.zip(text) {
        return format!("{name}={}", escaped(&text));
    }
    let bytes = attribute.attr_value().to_der_vec().unwrap_or_default();
    format!("{}=#{}", name.unwrap_or(&number), HEXLOWER.encode(&bytes))
}

/// Puts a backslash before signs that have a meaning, and before spaces at both ends.
fn escaped(text: &str) -> String {
    const SPACES: [char; 2] = [' ', '\r'];
    let inner = text.len() - text.trim_start_matches(SPACES).len()..text.trim_end_matches(SPACES).len();
    let mut out = String::new();
    for (at, char) in text.char_indices() {
        if ",=+<>#;\"\\".contains(char) || !inner.contains(&at) {
            out.push('\\');
        }
        out.push(char);
    }
    out.replace('\0', "\\00")
}

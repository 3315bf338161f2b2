//! The name of a user or a service: `kafka/broker1.example.com@EXAMPLE.COM`.

use super::der::{self, Element};
use std::fmt::{self, Write};

/// The first part of the name of a KDC's own service.
const TICKET_GRANTING: &str = "krbtgt";
/// Limits on a name in a message, which may end up in the log before it is authenticated.
const PARTS_MAX: usize = 8;
const TEXT_BYTES_MAX: usize = 255;

/// A Kerberos principal.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Principal {
    /// The parts between the slashes.
    pub parts: Vec<String>,
    /// The realm; empty if a text has named none.
    pub realm: String,
}

impl Principal {
    /// Reads a name with or without a realm. A backslash escapes the next character.
    #[must_use]
    pub fn parse(text: &str) -> Principal {
        let mut parts = Vec::new();
        let mut part = String::new();
        let mut chars = text.chars();
        while let Some(char) = chars.next() {
            match char {
                '\\' => part.extend(chars.next()),
                '/' => parts.push(std::mem::take(&mut part)),
                '@' => break,
                _ => part.push(char),
            }
        }
        parts.push(part);
        Principal { parts, realm: chars.collect() }
    }

    /// Returns the service that issues the tickets of the realm `target`, as the realm `issuer` knows it.
    #[must_use]
    pub fn ticket_granting(target: &str, issuer: &str) -> Principal {
        Principal { parts: vec![TICKET_GRANTING.to_owned(), target.to_owned()], realm: issuer.to_owned() }
    }

    /// Returns the realm whose tickets this service issues; None for other principals.
    #[must_use]
    pub fn granted_realm(&self) -> Option<&str> {
        match &self.parts[..] {
            [service, realm] if service == TICKET_GRANTING => Some(realm),
            _ => None,
        }
    }

    /// Returns whether both differ at most in case, which Active Directory ignores. This finds keys; it never identifies a user.
    #[must_use]
    pub fn resembles(&self, other: &Principal) -> bool {
        let mut pairs = self.parts.iter().zip(&other.parts).chain([(&self.realm, &other.realm)]);
        self.parts.len() == other.parts.len() && pairs.all(|(one, other)| one.eq_ignore_ascii_case(other))
    }

    /// Reads the realm in the field `number` of a sequence, and the name in the next field.
    pub(super) fn read(sequence: Element<'_>, number: u8) -> Option<Principal> {
        let short = |text: Element<'_>| text.text().filter(|text| text.len() <= TEXT_BYTES_MAX).map(str::to_owned);
        let parts = sequence.field(number + 1)?.field(1)?.items()?.take(PARTS_MAX + 1);
        let parts = parts.map(short).collect::<Option<Vec<_>>>()?;
        let realm = short(sequence.field(number)?)?;
        (1..=PARTS_MAX).contains(&parts.len()).then_some(Principal { parts, realm })
    }

    /// Encodes the name without the realm, with the type of a user or of a service instance.
    pub(super) fn encoded_name(&self) -> Vec<u8> {
        let kind = if self.granted_realm().is_some() { 2 } else { 1 };
        der::fields(&[(0, der::integer(kind)), (1, der::sequence(self.parts.iter().map(|part| der::text(part))))])
    }
}

impl fmt::Display for Principal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, part) in self.parts.iter().enumerate() {
            if index > 0 {
                f.write_char('/')?;
            }
            write_escaped(f, part)?;
        }
        if !self.realm.is_empty() {
            f.write_char('@')?;
        }
        write_escaped(f, &self.realm)
    }
}

fn write_escaped(f: &mut fmt::Formatter<'_>, text: &str) -> fmt::Result {
    text.chars().try_for_each(|char| match char {
        '/' | '@' | '\\' => write!(f, "\\{char}"),
        _ if char.is_control() => write!(f, "{}", char.escape_default()),
        _ => f.write_char(char),
    })
}

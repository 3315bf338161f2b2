//! Whom a connection speaks for.

use std::borrow::Cow;
use std::fmt;

/// Whom a connection speaks for, written as Kafka does: `User:name`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Hash)]
pub struct Principal {
    text: Cow<'static, str>,
    /// Length of the kind, which a colon follows.
    kind: usize,
}

impl Principal {
    /// A connection without authentication (KafkaPrincipal.ANONYMOUS).
    pub const ANONYMOUS: Principal = Principal { text: Cow::Borrowed("User:ANONYMOUS"), kind: 4 };

    /// The user `name`.
    #[must_use]
    pub fn user(name: &str) -> Principal {
        Principal::new("User", name)
    }

    /// A principal of another kind than `User` comes from a mapping of the operator.
    #[must_use]
    pub fn new(kind: &str, name: &str) -> Principal {
        Principal { text: format!("{kind}:{name}").into(), kind: kind.len() }
    }

    /// Reads a principal as Kafka writes it, None without a colon.
    #[must_use]
    pub fn parse(text: &str) -> Option<Principal> {
        let (kind, name) = text.split_once(':')?;
        Some(Principal::new(kind, name))
    }

    /// Returns the kind, usually `User`.
    #[must_use]
    pub fn kind(&self) -> &str {
        &self.text[..self.kind]
    }

    /// Returns the name within the kind.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.text[self.kind + 1..]
    }

    /// Returns kind and name, as ACLs have them.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.text
    }
}

impl fmt::Display for Principal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

//! Keys of records. Compaction compares their bytes, so the order of their fields matters.

use super::{subject, to_json};
use serde::de::Error;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;

/// The only tenant of a self-hosted registry.
pub(super) const TENANT: &str = "default";

/// The meaning of a key. A scope is a subject, a context (`:.name:`), or empty for the default context.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Key {
    Schema(String, i32),
    Config(String),
    Mode(String),
    /// Soft-deletes the versions of a subject up to the one in the value.
    DeleteSubject(String),
    /// Removes the soft-deleted versions of a scope.
    ClearSubject(String),
    Context(String),
    /// The highest id of a context, which must outlive its schema. It has the type NOOP, which Confluent's nodes skip.
    MaxId(String),
    Noop,
}

#[derive(Serialize, Deserialize, Default)]
struct Fields<'a> {
    #[serde(borrow)]
    keytype: Cow<'a, str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    subject: Option<Cow<'a, str>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    version: Option<i32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    tenant: Option<Cow<'a, str>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    context: Option<Cow<'a, str>>,
    #[serde(default)]
    magic: i32,
}

impl Key {
    /// Reads a key in any spelling. Returns None for a type that does not change the store.
    pub(crate) fn decode(bytes: &[u8]) -> serde_json::Result<Option<Key>> {
        let fields: Fields<'_> = serde_json::from_slice(bytes)?;
        let scope = subject::normalize(&fields.subject.unwrap_or_default());
        let context = fields.context.map(Cow::into_owned);
        Ok(match &*fields.keytype {
            "SCHEMA" if !(0..=1).contains(&fields.magic) => return Err(Error::custom("its magic number is unknown")),
            "SCHEMA" => Some(Key::Schema(scope, fields.version.ok_or_else(|| Error::missing_field("version"))?)),
            "CONFIG" => Some(Key::Config(scope)),
            "MODE" => Some(Key::Mode(scope)),
            "DELETE_SUBJECT" => Some(Key::DeleteSubject(scope)),
            "CLEAR_SUBJECT" => Some(Key::ClearSubject(scope)),
            "CONTEXT" => context.map(Key::Context),
            "NOOP" => Some(context.map_or(Key::Noop, Key::MaxId)),
            _ => None,
        })
    }

    /// Returns the spelling of Confluent's release 8.
    pub(crate) fn encode(&self) -> Vec<u8> {
        to_json(&match self {
            Key::Schema(subject, number) => {
                Fields { version: Some(*number), magic: 1, ..Fields::of("SCHEMA", subject) }
            }
            Key::Config(scope) => Fields::of("CONFIG", scope),
            Key::Mode(scope) => Fields::of("MODE", scope),
            Key::DeleteSubject(subject) => Fields::of("DELETE_SUBJECT", subject),
            Key::ClearSubject(scope) => Fields::of("CLEAR_SUBJECT", scope),
            Key::Context(name) => {
                Fields { tenant: Some(TENANT.into()), context: Some(name.into()), ..Fields::of("CONTEXT", "") }
            }
            Key::MaxId(name) => Fields { context: Some(name.into()), ..Fields::of("NOOP", "") },
            Key::Noop => Fields::of("NOOP", ""),
        })
    }
}

impl<'a> Fields<'a> {
    fn of(keytype: &'a str, scope: &'a str) -> Fields<'a> {
        Fields { keytype: keytype.into(), subject: (!scope.is_empty()).then(|| scope.into()), ..Fields::default() }
    }
}

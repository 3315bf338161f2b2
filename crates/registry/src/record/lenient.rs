//! Readers for the looser JSON that Java's parser accepts and clients therefore send.

use serde::de::Error;
use serde::{Deserialize, Deserializer};
use serde_json::Value;
use std::collections::BTreeMap;

/// Reads `null` as the default.
pub(super) fn nullable<'de, D: Deserializer<'de>, T: Deserialize<'de> + Default>(from: D) -> Result<T, D::Error> {
    Option::deserialize(from).map(Option::unwrap_or_default)
}

/// Reads a map of strings, in which numbers and booleans stand for their text.
pub(super) fn texts<'de, D: Deserializer<'de>>(from: D) -> Result<BTreeMap<String, String>, D::Error> {
    let text = |(name, value)| match value {
        Value::String(text) => Ok((name, text)),
        Value::Bool(_) | Value::Number(_) => Ok((name, value.to_string())),
        Value::Null | Value::Array(_) | Value::Object(_) => Err(D::Error::custom(format!("{name} must be a string"))),
    };
    nullable::<D, BTreeMap<String, Value>>(from)?.into_iter().map(text).collect()
}

/// Reads an integer, also in quotes.
pub(super) fn integer<'de, D: Deserializer<'de>>(from: D) -> Result<i32, D::Error> {
    match Value::deserialize(from)? {
        Value::String(text) => text.parse().map_err(D::Error::custom),
        other => i32::deserialize(other).map_err(D::Error::custom),
    }
}

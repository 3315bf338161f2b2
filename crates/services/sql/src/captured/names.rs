//! The names of the fields that one event has, as opposed to the columns with which it is read.

use crate::formats::text;
use ottla_connector::Schema;
use ottla_connector::data::json::split::members;

pub(super) fn schema_names(schema: &Schema) -> Vec<&str> {
    schema.fields().iter().map(|field| &*field.name).collect()
}

pub(super) fn row_schema(envelope: &Schema) -> Option<&Schema> {
    envelope.fields().iter().find(|field| &*field.name == "after").map(|field| &*field.schema)
}

/// Returns None unless the bytes are a JSON object.
pub(super) fn json_names(object: &[u8]) -> Option<Vec<String>> {
    Some(members(text(object).ok()?.trim_ascii())?.into_iter().map(|(name, _)| name.into_owned()).collect())
}

/// Returns the names in `after` of an event in plain JSON. Only a connector, which adds `source`, is known to write each null.
pub(super) fn json_row_names(envelope: &[u8]) -> Option<Vec<String>> {
    let all = members(text(envelope).ok()?.trim_ascii())?;
    let member = |wanted: &str| all.iter().find(|(name, _)| name == wanted).map(|(_, json)| json.as_bytes());
    member("source").and(member("after")).and_then(json_names)
}

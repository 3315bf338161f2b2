//! Large values that a change lacks because they are unchanged, and the records of a row whose key has changed.
//!
//! A new key is a delete, a tombstone and a create. If the create lacks a value, only the old row has it. So the three
//! records become one move of that row, and a writer keeps a delete at the end of a batch until it sees the next record.

use crate::connection::hex;
use crate::marks::{NEW_KEY, OLD_KEY, UNAVAILABLE, placeholder_uuid};
use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE, Engine};
use ottla_connector::{Data, Record, Value};

/// The setting `unavailable.value.placeholder` in the forms that the types of columns give it.
pub(super) struct Placeholder {
    text: String,
    /// As the JSON of an hstore, and as bytes in each `binary.handling.mode`.
    encoded: [String; 4],
    uuid: String,
}

impl Placeholder {
    pub(super) fn new(text: String) -> Placeholder {
        let json = serde_json::Value::from(text.as_str());
        let encoded = [
            format!("{{{json}:{json}}}"),
            BASE64_STANDARD.encode(&text),
            BASE64_URL_SAFE.encode(&text),
            hex(text.as_bytes()),
        ];
        Placeholder { uuid: placeholder_uuid(text.as_bytes()), encoded, text }
    }

    pub(super) fn is(&self, value: &Value) -> bool {
        match value {
            Value::String(text) => *text == self.text || self.encoded.contains(text),
            Value::Bytes(bytes) => bytes == self.text.as_bytes(),
            Value::Array(items) => match items.as_slice() {
                [only] => self.is(only) || only.as_str() == Some(&self.uuid),
                _ => items.iter().map(Value::as_i64).eq(self.text.bytes().map(|byte| Some(byte.cast_signed().into()))),
            },
            Value::Map(entries) => matches!(entries.as_slice(), [(key, _)] if self.is(key)),
            _ => false,
        }
    }
}

/// Returns the fields that lack their value although they hold no placeholder.
pub(super) fn marked_fields(record: &Record) -> impl Iterator<Item = &str> {
    record.headers.iter().filter_map(|(name, _)| name.strip_prefix(UNAVAILABLE))
}

fn header<'a>(record: &'a Record, name: &str) -> Option<&'a Data> {
    record.headers.iter().find(|(given, _)| given == name).map(|(_, data)| data)
}

/// Returns whether a record is the create of a row that had another key.
pub(super) fn is_arrival(record: &Record) -> bool {
    header(record, OLD_KEY).is_some()
}

/// Returns whether a record is the delete, the tombstone or the create of a row that gets another key.
pub(super) fn is_key_change(record: &Record) -> bool {
    is_arrival(record) || header(record, NEW_KEY).is_some()
}

/// Returns how many records at the end are the delete and the tombstone of one row that gets another key.
pub(super) fn departure_length(records: &[(i64, Record)]) -> usize {
    let Some((_, last)) = records.last() else { return 0 };
    // As JSON, a key with NaN equals itself.
    let departs = |record: &Record| header(record, NEW_KEY).is_some() && json(&record.key) == json(&last.key);
    records.iter().rev().take(2).take_while(|(_, record)| departs(record)).count()
}

/// Returns the offset at which the delete of an arriving row begins, if that delete directly precedes it.
/// In a topic with several partitions, the preceding delete may be that of another row.
pub(super) fn departure(before: &[(i64, Record)], arrival: &Record) -> Option<i64> {
    let (offset, delete) = before.get(before.len() - departure_length(before))?;
    let is_same_change = match (delete.value.field("source"), arrival.value.field("source")) {
        (Some(one), Some(other)) if one.value != Value::Null => one.value == other.value,
        // Headers lose their schemas, so they equal a key only as JSON.
        _ => json(header(arrival, OLD_KEY)?)? == json(&delete.key)?,
    };
    is_same_change.then_some(*offset)
}

fn json(data: &Data) -> Option<serde_json::Value> {
    data.json().ok()?.parse().ok()
}

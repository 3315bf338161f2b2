//! Turns a record's value into the JSON of a document.

use super::options::{Options, Stream};
use crate::json::{Decimals, Json};
use ottla_connector::data::{BadRecord, Logical, Type};
use ottla_connector::{Record, Schema, Value};
use serde_json::{Map, Value as Tree};

const TIMESTAMP: &str = "@timestamp";

/// The originals write decimals as numbers only where they also map them.
pub(super) struct Documents {
    mapped: Json,
    unmapped: Json,
}

impl Documents {
    pub(super) fn new() -> Documents {
        Documents { mapped: Json::new(Decimals::Numeric), unmapped: Json::new(Decimals::Base64) }
    }

    /// Returns JSON on one line.
    pub(super) fn encode(&mut self, options: &Options, record: &Record) -> Result<Vec<u8>, BadRecord> {
        let is_compact = options.has_compact_maps;
        let document = match &record.value.schema {
            _ if options.ignores_schema.has(&record.topic) => self.unmapped.encode(&record.value)?,
            Some(schema) if contains_entries(schema, is_compact) => {
                self.mapped.encode(&with_entries(schema, &record.value.value, is_compact).into())?
            }
            Some(_) | None => self.mapped.encode(&record.value)?,
        };
        match &options.stream {
            Some(stream) if document.starts_with(b"{") => with_time(&document, stream, record.timestamp),
            Some(_) | None => Ok(document),
        }
    }
}

/// Returns whether a map with these keys is written as an array of entries.
pub(super) fn has_entries(keys: &Schema, is_compact: bool) -> bool {
    !is_compact || keys.kind != Type::String
}

pub(super) fn contains_decimals(schema: &Schema) -> bool {
    let mut inner = schema.items().into_iter().chain(schema.fields().iter().map(|field| &field.schema));
    matches!(schema.logical(), Some(Logical::Decimal(_))) || inner.any(|inner| contains_decimals(inner))
}

fn contains_entries(schema: &Schema, is_compact: bool) -> bool {
    if let Type::Map(keys, _) = &schema.kind
        && has_entries(keys, is_compact)
    {
        return true;
    }
    let mut inner = schema.items().into_iter().chain(schema.fields().iter().map(|field| &field.schema));
    inner.any(|inner| contains_entries(inner, is_compact))
}

/// Returns the value without its schema, with the defaults of required fields, and such maps as arrays of entries.
fn with_entries(schema: &Schema, value: &Value, is_compact: bool) -> Value {
    let of = |schema: &Schema, value: &Value| with_entries(schema, value, is_compact);
    let name = |name: &str| Value::String(name.to_owned());
    match (&schema.kind, if *value == Value::Null && !schema.is_optional { &schema.default } else { value }) {
        (Type::Array(item), Value::Array(items)) => Value::Array(items.iter().map(|value| of(item, value)).collect()),
        (Type::Struct(fields), Value::Struct(values)) => Value::Map(
            fields.iter().zip(values).map(|(field, value)| (name(&field.name), of(&field.schema, value))).collect(),
        ),
        (Type::Map(keys, values), Value::Map(entries)) if has_entries(keys, is_compact) => {
            let entry = |(key, value): &(Value, Value)| {
                Value::Map(vec![(name("key"), of(keys, key)), (name("value"), of(values, value))])
            };
            Value::Array(entries.iter().map(entry).collect())
        }
        (Type::Map(_, values), Value::Map(entries)) => {
            Value::Map(entries.iter().map(|(key, value)| (key.clone(), of(values, value))).collect())
        }
        (_, value) => value.clone(),
    }
}

fn with_time(document: &[u8], stream: &Stream, timestamp: Option<i64>) -> Result<Vec<u8>, BadRecord> {
    let mut fields: Map<String, Tree> = serde_json::from_slice(document)?;
    match stream {
        Stream::Elastic { time_fields } if time_fields.is_empty() => {
            drop(fields.insert(TIMESTAMP.into(), timestamp.into()))
        }
        Stream::Elastic { time_fields } => {
            let time = time_fields.iter().find_map(|name| fields.get(name)).cloned();
            fields.extend(time.map(|time| (TIMESTAMP.to_owned(), time)));
        }
        Stream::Open { time_field, .. } => drop(fields.entry(time_field).or_insert_with(|| timestamp.into())),
    }
    Ok(serde_json::to_vec(&fields)?)
}

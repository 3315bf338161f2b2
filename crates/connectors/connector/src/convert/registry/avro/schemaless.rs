//! Data without a schema, for which Confluent's converter has the record `Anything`: one optional field for each type.

use crate::convert::registry::mapping::{Mapped, bad};
use crate::data::Value;
use ottla_schema::avro::{AvroSchema, Kind, write_bytes, write_long};
use ottla_schema::value::avro_walk::{Content, Part, Visitor};
use serde_json::{Value as Json, json};

pub(super) const ANYTHING: &str = "io.confluent.connect.avro.Anything";
const FIELDS: [&str; 9] = ["boolean", "bytes", "double", "float", "int", "long", "string", "array", "map"];

/// Reads the record `Anything`.
#[derive(Clone, Copy)]
pub(super) struct Untyped;

pub(super) fn schema() -> Json {
    let entry = ["key", "value"].map(|name| json!({"name": name, "type": ANYTHING}));
    let field = |name| {
        let of = match name {
            "array" => json!({"type": "array", "items": ANYTHING}),
            "map" => json!({"type": "array", "items": {"type": "record", "name": "MapEntry", "fields": entry}}),
            primitive => Json::from(primitive),
        };
        json!({"name": name, "type": ["null", of], "default": null})
    };
    json!({"type": "record", "name": ANYTHING, "fields": FIELDS.map(field)})
}

/// Returns whether a schema is that of schemaless data.
pub(super) fn is_anything(avro: &AvroSchema) -> bool {
    let root = &avro[avro.root()];
    let Kind::Record { fields, .. } = &root.kind else { return false };
    root.full_name() == ANYTHING && fields.iter().map(|field| &field.name).eq(FIELDS)
}

pub(super) fn write(value: &Value, out: &mut Vec<u8>) -> Mapped<()> {
    let name = match value {
        Value::Null => "",
        Value::Boolean(_) => "boolean",
        Value::Bytes(_) => "bytes",
        Value::Float64(_) => "double",
        Value::Float32(_) => "float",
        Value::Int8(_) | Value::Int16(_) | Value::Int32(_) => "int",
        Value::Int64(_) => "long",
        Value::String(_) => "string",
        Value::Array(_) => "array",
        Value::Map(_) => "map",
        Value::Struct(_) | Value::Decimal(_) | Value::Date(_) | Value::Time(_) | Value::Timestamp(_) => {
            return Err(bad(format!("a {} needs a schema", value.type_name())));
        }
    };
    for field in FIELDS {
        write_long((field == name).into(), out);
        if field == name {
            write_content(value, out)?;
        }
    }
    Ok(())
}

fn write_content(value: &Value, out: &mut Vec<u8>) -> Mapped<()> {
    match value {
        Value::Boolean(flag) => out.push((*flag).into()),
        Value::Bytes(bytes) => write_bytes(bytes, out),
        Value::Float64(number) => out.extend(number.to_le_bytes()),
        Value::Float32(number) => out.extend(number.to_le_bytes()),
        Value::String(text) => write_bytes(text.as_bytes(), out),
        Value::Array(items) => write_block(items.len(), items.iter(), out)?,
        Value::Map(all) => write_block(all.len(), all.iter().flat_map(|(key, value)| [key, value]), out)?,
        number => number.as_i64().into_iter().for_each(|number| write_long(number, out)),
    }
    Ok(())
}

fn write_block<'a>(count: usize, mut values: impl Iterator<Item = &'a Value>, out: &mut Vec<u8>) -> Mapped<()> {
    if count > 0 {
        write_long(count as i64, out);
    }
    values.try_for_each(|value| write(value, out))?;
    write_long(0, out);
    Ok(())
}

impl Visitor for Untyped {
    type Value = Value;

    fn value(self, part: Part<'_>, content: Content<'_, Value>) -> Option<Value> {
        Some(match content {
            Content::Null => Value::Null,
            Content::Boolean(flag) => Value::Boolean(flag),
            Content::Integer(number) if part.of.kind == Kind::Int => Value::Int32(number.try_into().ok()?),
            Content::Integer(number) => Value::Int64(number),
            Content::Float(number) => Value::Float32(number),
            Content::Double(number) => Value::Float64(number),
            Content::Bytes(bytes) => Value::Bytes(bytes.to_vec()),
            Content::String(text) => Value::String(text.into_owned()),
            Content::Record([_, _], entry) => Value::Struct(entry),
            Content::Record(fields, values) => {
                match fields.iter().zip(values).find(|(_, value)| *value != Value::Null) {
                    Some((field, Value::Array(entries))) if field.name == "map" => {
                        super::read::map_of_entries(entries)?
                    }
                    found => found.map(|(_, value)| value).unwrap_or_default(),
                }
            }
            Content::Array(items) => Value::Array(items),
            Content::Map(_) => return None,
            Content::Branch { value, .. } => value,
        })
    }
}

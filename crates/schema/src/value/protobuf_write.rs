//! Makes a Protobuf message from its JSON mapping.

use super::budget::Budget;
use super::protobuf_known::to_plain;
use base64::Engine;
use base64::prelude::BASE64_STANDARD_NO_PAD;
use prost_reflect::{Cardinality, DynamicMessage, FieldDescriptor, Kind, MessageDescriptor, Value as Field};
use serde_json::Value;
use std::str::FromStr;

/// Returns the message for `value`. Fields may have their own names or their JSON names.
pub(super) fn message(of: &MessageDescriptor, value: &Value, budget: &mut Budget) -> Result<DynamicMessage, String> {
    let plain = to_plain(of.full_name(), value);
    budget.spend(plain.as_ref().map_or(0, memory))?;
    let entries = plain.as_ref().unwrap_or(value).as_object();
    let mut message = DynamicMessage::new(of.clone());
    for (name, value) in entries.ok_or_else(|| format!("Expected {}. Got {value}", of.full_name()))? {
        let field = of.get_field_by_json_name(name).or_else(|| of.get_field_by_name(name));
        let field = field.ok_or_else(|| format!("Cannot find field: {name} in message {}", of.full_name()))?;
        let holds_null = field.kind().as_message().is_some_and(|of| of.full_name() == "google.protobuf.Value");
        if value.is_null() && !holds_null {
            continue;
        }
        if let Some(oneof) =
            field.containing_oneof().filter(|oneof| oneof.fields().any(|other| message.has_field(&other)))
        {
            return Err(format!("{name}: another field of the oneof {} is set", oneof.name()));
        }
        let value = whole(&field, value, budget).map_err(|error| format!("{name}: {error}"))?;
        message.try_set_field(&field, value).map_err(|error| error.to_string())?;
    }
    match of.fields().find(|field| field.cardinality() == Cardinality::Required && !message.has_field(field)) {
        Some(field) => Err(format!("Message missing required fields: {}", field.name())),
        None => Ok(message),
    }
}

/// Returns about the bytes that a value takes in memory.
fn memory(value: &Value) -> usize {
    let inner = match value {
        Value::String(text) => text.len(),
        Value::Array(items) => items.iter().map(memory).sum(),
        Value::Object(entries) => entries.iter().map(|(name, value)| name.len() + memory(value)).sum(),
        Value::Null | Value::Bool(_) | Value::Number(_) => 0,
    };
    size_of::<Value>() + inner
}

/// Returns all that a field holds: a map, a list or one value.
fn whole(field: &FieldDescriptor, value: &Value, budget: &mut Budget) -> Result<Field, String> {
    let kind = field.kind();
    if let Some(entry) = kind.as_message().filter(|_| field.is_map()) {
        let (keys, values) = (entry.map_entry_key_field().kind(), entry.map_entry_value_field().kind());
        let mut entries = Vec::new();
        for (key, value) in value.as_object().ok_or_else(|| format!("Expected an object. Got {value}"))? {
            let key = single(&keys, &key.as_str().into(), budget)?.into_map_key().ok_or("the map has no valid key")?;
            entries.push((key, single(&values, value, budget)?));
        }
        Ok(Field::Map(entries.into_iter().collect()))
    } else if field.is_list() {
        let items = value.as_array().ok_or_else(|| format!("Expected an array. Got {value}"))?;
        items.iter().map(|item| single(&kind, item, budget)).collect::<Result<_, _>>().map(Field::List)
    } else {
        single(&kind, value, budget)
    }
}

fn single(kind: &Kind, value: &Value, budget: &mut Budget) -> Result<Field, String> {
    budget.enter()?;
    let field = match kind {
        Kind::Message(of) => Some(Field::Message(message(of, value, budget)?)),
        Kind::Double => parsed(value).map(Field::F64),
        Kind::Float => parsed(value).map(Field::F32),
        Kind::Int32 | Kind::Sint32 | Kind::Sfixed32 => parsed(value).map(Field::I32),
        Kind::Int64 | Kind::Sint64 | Kind::Sfixed64 => parsed(value).map(Field::I64),
        Kind::Uint32 | Kind::Fixed32 => parsed(value).map(Field::U32),
        Kind::Uint64 | Kind::Fixed64 => parsed(value).map(Field::U64),
        Kind::Bool => parsed(value).map(Field::Bool),
        Kind::String => value.as_str().map(|text| Field::String(text.to_owned())),
        Kind::Bytes => value
            .as_str()
            .and_then(|text| {
                BASE64_STANDARD_NO_PAD.decode(text.trim_end_matches('=').replace('-', "+").replace('_', "/")).ok()
            })
            .map(|bytes| Field::Bytes(bytes.into())),
        Kind::Enum(of) => {
            let named = value.as_str().and_then(|name| of.get_value_by_name(name));
            named.map(|symbol| symbol.number()).or_else(|| parsed(value)).map(Field::EnumNumber)
        }
    };
    budget.leave();
    field.ok_or_else(|| format!("Expected {kind:?}. Got {value}"))
}

/// Reads a number or a boolean, which may stand in quotes.
fn parsed<T: FromStr>(value: &Value) -> Option<T> {
    let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    text.strip_suffix(".0").unwrap_or(&text).parse().ok()
}

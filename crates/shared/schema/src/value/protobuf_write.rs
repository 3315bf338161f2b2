//! Makes a Protobuf message from its JSON mapping. `prost-reflect` reads the own forms of the well-known types.

use super::budget::Budget;
use crate::protobuf::{MESSAGE_BYTES, constant_named, field_named};
use prost_reflect::{
    Cardinality, DynamicMessage, FieldDescriptor, Kind, MessageDescriptor, ReflectMessage, Value as Field,
};
use serde_json::Value;
use std::borrow::Cow;
use std::str::FromStr;

/// Returns the message for `value`. Fields may have their own names or their JSON names.
pub(super) fn message(of: &MessageDescriptor, value: &Value, budget: &mut Budget) -> Result<DynamicMessage, String> {
    budget.spend(MESSAGE_BYTES + of.fields().len())?;
    let mut message = DynamicMessage::new(of.clone());
    if let Some(field) = wrapped(of) {
        let set = message.try_set_field(&field, whole(&field, value, budget)?);
        return set.map(|()| message).map_err(|error| error.to_string());
    }
    // A time or a mask may also be given by its fields.
    if has_own_form(of) && (!value.is_object() || matches!(of.name(), "Struct" | "Value")) {
        budget.spend(memory(value))?;
        return DynamicMessage::deserialize(of.clone(), value).map_err(|why| format!("Expected {}: {why}", of.name()));
    }
    for (name, value) in value.as_object().ok_or_else(|| format!("Expected {}. Got {value}", of.full_name()))? {
        let field = of.get_field_by_json_name(name).or_else(|| field_named(of, name));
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

/// Returns the only field of a message such as `google.protobuf.Int32Value`, which JSON shows as that field's value.
pub(super) fn wrapped(of: &MessageDescriptor) -> Option<FieldDescriptor> {
    (of.package_name() == "google.protobuf" && of.name().ends_with("Value")).then(|| of.get_field_by_name("value"))?
}

/// Returns whether a message is one of the other well-known types that JSON does not show as an object of its fields.
pub(super) fn has_own_form(of: &MessageDescriptor) -> bool {
    let name = of.full_name().strip_prefix("google.protobuf.");
    matches!(name, Some("Timestamp" | "Duration" | "FieldMask" | "Struct" | "Value" | "ListValue"))
}

/// Returns about the bytes that a value takes in memory as a `google.protobuf.Value`.
fn memory(value: &Value) -> usize {
    let inner = match value {
        Value::String(text) => text.len(),
        Value::Array(items) => items.iter().map(memory).sum(),
        Value::Object(entries) => entries.iter().map(|(name, value)| name.len() + memory(value)).sum(),
        Value::Null | Value::Bool(_) | Value::Number(_) => 0,
    };
    MESSAGE_BYTES + inner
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
        Kind::Bytes => {
            let wrapper = DynamicMessage::deserialize(Vec::<u8>::new().descriptor(), value).ok();
            wrapper.and_then(|wrapper| wrapper.get_field_by_number(1).map(Cow::into_owned))
        }
        Kind::Enum(of) => {
            let named = value.as_str().and_then(|name| constant_named(of, name));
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

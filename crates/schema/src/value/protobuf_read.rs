//! Shows a Protobuf message in its JSON mapping, with the fields that have their default value.

use super::budget::Budget;
use super::protobuf_known::from_plain;
use super::real::{double, float};
use crate::client::read_message_path;
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use prost_reflect::{DynamicMessage, FileDescriptor, Kind, MapKey, ReflectMessage, Value as Field};
use serde_json::{Map, Value};

/// Returns the message in `bytes`, which begin with its position in `file`.
pub(super) fn read(file: &FileDescriptor, mut bytes: &[u8]) -> Result<Value, String> {
    let path = read_message_path(&mut bytes).map_err(|error| error.to_string())?;
    let outer = file.messages().nth(path.first().copied().unwrap_or(0));
    let of = outer.and_then(|outer| path.iter().skip(1).try_fold(outer, |of, at| of.child_messages().nth(*at)));
    let decoded = DynamicMessage::decode(of.ok_or("the schema lacks the record's message")?, bytes);
    message(&decoded.map_err(|error| error.to_string())?, &mut Budget::default())
}

fn message(message: &DynamicMessage, budget: &mut Budget) -> Result<Value, String> {
    let (of, mut entries) = (message.descriptor(), Map::new());
    for field in of.fields().filter(|field| !field.supports_presence() || message.has_field(field)) {
        budget.spend(field.json_name().len())?;
        entries.insert(field.json_name().to_owned(), value(&field.kind(), &message.get_field(&field), budget)?);
    }
    let mut plain = Value::Object(entries);
    Ok(from_plain(of.full_name(), &mut plain).unwrap_or(plain))
}

fn value(kind: &Kind, field: &Field, budget: &mut Budget) -> Result<Value, String> {
    budget.enter()?;
    let shown = match field {
        Field::Bool(flag) => (*flag).into(),
        Field::I32(number) => (*number).into(),
        Field::U32(number) => (*number).into(),
        Field::I64(number) => number.to_string().into(),
        Field::U64(number) => number.to_string().into(),
        Field::F32(number) => float(*number),
        Field::F64(number) => double(*number),
        Field::String(text) => text.as_str().into(),
        Field::Bytes(bytes) => BASE64_STANDARD.encode(bytes).into(),
        Field::EnumNumber(number) => {
            let symbol = kind.as_enum().and_then(|of| of.get_value(*number));
            symbol.map_or_else(|| (*number).into(), |symbol| symbol.name().into())
        }
        Field::Message(inner) => message(inner, budget)?,
        Field::List(items) => items.iter().map(|item| value(kind, item, budget)).collect::<Result<_, _>>()?,
        Field::Map(entries) => {
            let values = kind.as_message().ok_or("a map has no entries")?.map_entry_value_field().kind();
            let mut shown = Map::new();
            for (key, item) in entries {
                shown.insert(key_text(key), value(&values, item, budget)?);
            }
            shown.sort_keys();
            Value::Object(shown)
        }
    };
    budget.spend(shown.as_str().map_or(0, str::len))?;
    budget.leave();
    Ok(shown)
}

fn key_text(key: &MapKey) -> String {
    match key {
        MapKey::Bool(flag) => flag.to_string(),
        MapKey::I32(number) => number.to_string(),
        MapKey::I64(number) => number.to_string(),
        MapKey::U32(number) => number.to_string(),
        MapKey::U64(number) => number.to_string(),
        MapKey::String(text) => text.clone(),
    }
}

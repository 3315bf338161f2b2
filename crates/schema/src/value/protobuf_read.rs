//! Shows a Protobuf message as JSON, with the fields that have their default value.
//!
//! `prost-reflect` gives the well-known types their own forms. It does not write whole messages, because it puts the
//! entries of a map in random order, and unpacks an `Any` without a limit of depth or fails if its type is unknown.

use super::budget::Budget;
use super::protobuf_write::{has_own_form, wrapped};
use super::real::{double, float};
use crate::frame::read_message_path;
use crate::protobuf::{declared_name, decode_message, message_at};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use prost_reflect::prost::Message as _;
use prost_reflect::{DynamicMessage, FileDescriptor, Kind, MapKey, MessageDescriptor, ReflectMessage, Value as Field};
use serde_json::{Map, Value};

struct Reader {
    /// Whether the result follows Protobuf's JSON mapping, or has the fields as the schema declares them.
    is_mapped: bool,
    budget: Budget,
}

/// Returns the message in `bytes`, which begin with its position in `file`, in Protobuf's JSON mapping.
pub(super) fn read(file: &FileDescriptor, mut bytes: &[u8]) -> Result<Value, String> {
    let path = read_message_path(&mut bytes).map_err(|error| error.to_string())?;
    let of = message_at(file, &path).ok_or("the schema lacks the record's message")?;
    Reader { is_mapped: true, budget: Budget::default() }.whole(of, bytes)
}

/// Returns a message in which each field has its declared name, each integer is a number and each message an object.
pub fn read_protobuf_fields(of: MessageDescriptor, bytes: &[u8]) -> Result<Value, String> {
    Reader { is_mapped: false, budget: Budget::default() }.whole(of, bytes)
}

impl Reader {
    fn whole(mut self, of: MessageDescriptor, bytes: &[u8]) -> Result<Value, String> {
        self.message(&decode_message(of, bytes).map_err(|error| error.to_string())?)
    }

    fn message(&mut self, message: &DynamicMessage) -> Result<Value, String> {
        let of = message.descriptor();
        if let Some(field) = wrapped(&of).filter(|_| self.is_mapped) {
            return self.value(&field.kind(), &message.get_field(&field));
        }
        if self.is_mapped && has_own_form(&of) {
            self.budget.spend(message.encoded_len())?;
            // A value that its own form cannot hold, such as a time after the year 9999, is shown by its fields.
            if let Ok(shown) = serde_json::to_value(message) {
                return Ok(shown);
            }
        }
        self.budget.spend(of.fields().len())?;
        let mut entries = Map::new();
        for field in of.fields().filter(|field| !field.supports_presence() || message.has_field(field)) {
            let name = declared_name(if self.is_mapped { field.json_name() } else { field.name() });
            self.budget.spend(size_of::<(String, Value)>() + name.len())?;
            entries.insert(name.to_owned(), self.value(&field.kind(), &message.get_field(&field))?);
        }
        Ok(entries.into())
    }

    fn value(&mut self, kind: &Kind, field: &Field) -> Result<Value, String> {
        self.budget.enter()?;
        let shown = match field {
            Field::Bool(flag) => (*flag).into(),
            Field::I32(number) => (*number).into(),
            Field::U32(number) => (*number).into(),
            Field::I64(number) if self.is_mapped => number.to_string().into(),
            Field::U64(number) if self.is_mapped => number.to_string().into(),
            Field::I64(number) => (*number).into(),
            Field::U64(number) => (*number).into(),
            Field::F32(number) => float(*number),
            Field::F64(number) => double(*number),
            Field::String(text) => text.as_str().into(),
            Field::Bytes(bytes) => BASE64_STANDARD.encode(bytes).into(),
            Field::EnumNumber(number) => {
                let symbol = kind.as_enum().and_then(|of| of.get_value(*number));
                symbol.map_or_else(|| (*number).into(), |symbol| declared_name(symbol.name()).into())
            }
            Field::Message(inner) => self.message(inner)?,
            Field::List(items) => items.iter().map(|item| self.value(kind, item)).collect::<Result<_, _>>()?,
            Field::Map(entries) => {
                let values = kind.as_message().ok_or("a map has no entries")?.map_entry_value_field().kind();
                let mut shown = Map::new();
                for (key, item) in entries {
                    shown.insert(protobuf_key_text(key), self.value(&values, item)?);
                }
                shown.sort_keys();
                Value::Object(shown)
            }
        };
        self.budget.spend(shown.as_str().map_or(0, str::len))?;
        self.budget.leave();
        Ok(shown)
    }
}

/// Returns the name under which JSON shows the entry of a map.
pub fn protobuf_key_text(key: &MapKey) -> String {
    key.as_str().map_or_else(|| Field::from(key.clone()).to_string(), str::to_owned)
}

//! Shows a Protobuf message as JSON, with the fields that have their default value.
//!
//! `prost-reflect` gives the well-known types their own forms. It does not write whole messages, because it puts the
//! entries of a map in random order, and unpacks an `Any` without a limit of depth or fails if its type is unknown.

use super::budget::Budget;
use super::protobuf_write::{has_own_form, wrapped};
use super::real::{double, float};
use crate::frame::read_message_path;
use crate::protobuf::{declared_name, decode_message, decode_within, message_at};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use ottla_host::CollectTree;
use prost_reflect::prost::Message as _;
use prost_reflect::{DynamicMessage, FileDescriptor, Kind, MapKey, MessageDescriptor, ReflectMessage, Value as Field};
use serde::ser::{Error, Serialize, SerializeMap, Serializer};
use serde_json::Value;
use std::cell::RefCell;
use std::collections::BTreeMap;

/// A decoded message. It becomes a tree or a text, and the text needs no tree.
pub(super) struct Decoded {
    message: DynamicMessage,
    /// Whether the result follows Protobuf's JSON mapping, or has the fields as the schema declares them.
    is_mapped: bool,
    memory_max: usize,
}

struct Reader {
    is_mapped: bool,
    budget: RefCell<Budget>,
}

/// What a field holds, or an item of that.
struct Shown<'a> {
    reader: &'a Reader,
    kind: &'a Kind,
    field: &'a Field,
}

/// Returns the message in `bytes`, which begin with its position in `file`, for Protobuf's JSON mapping.
pub(super) fn read(file: &FileDescriptor, mut bytes: &[u8], memory_max: usize) -> Result<Decoded, String> {
    let path = read_message_path(&mut bytes).map_err(|error| error.to_string())?;
    let of = message_at(file, &path).ok_or("the schema lacks the record's message")?;
    let message = decode_within(of, bytes, memory_max).map_err(|error| error.to_string())?;
    Ok(Decoded { message, is_mapped: true, memory_max })
}

/// Returns a message in which each field has its declared name, each integer is a number and each message an object.
pub fn read_protobuf_fields(of: MessageDescriptor, bytes: &[u8]) -> Result<Value, String> {
    let message = decode_message(of, bytes).map_err(|error| error.to_string())?;
    Decoded { message, is_mapped: false, memory_max: usize::MAX }.tree()
}

impl Decoded {
    pub(super) fn tree(&self) -> Result<Value, String> {
        serde_json::to_value(self).map_err(|error| error.to_string())
    }
}

impl Serialize for Decoded {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        Reader { is_mapped: self.is_mapped, budget: Budget::within(self.memory_max).into() }.message(&self.message, out)
    }
}

impl Reader {
    fn message<S: Serializer>(&self, message: &DynamicMessage, out: S) -> Result<S::Ok, S::Error> {
        let of = message.descriptor();
        if let Some(field) = wrapped(&of).filter(|_| self.is_mapped) {
            return Shown { reader: self, kind: &field.kind(), field: &message.get_field(&field) }.serialize(out);
        }
        if self.is_mapped && has_own_form(&of) {
            self.spend(message.encoded_len())?;
            // A value that its own form cannot hold, such as a time after the year 9999, is shown by its fields.
            if let Ok(shown) = serde_json::to_value(message) {
                return shown.serialize(out);
            }
        }
        self.spend(of.fields().len())?;
        let fields = || of.fields().filter(|field| !field.supports_presence() || message.has_field(field));
        let mut entries = out.serialize_map(Some(fields().count()))?;
        for field in fields() {
            let name = declared_name(if self.is_mapped { field.json_name() } else { field.name() });
            self.spend(size_of::<(String, Value)>() + name.len())?;
            let shown = Shown { reader: self, kind: &field.kind(), field: &message.get_field(&field) };
            entries.serialize_entry(name, &shown)?;
        }
        entries.end()
    }

    fn text<S: Serializer>(&self, text: &str, out: S) -> Result<S::Ok, S::Error> {
        self.spend(text.len())?;
        out.serialize_str(text)
    }

    fn spend<E: Error>(&self, bytes: usize) -> Result<(), E> {
        self.budget.borrow_mut().spend(bytes).map_err(E::custom)
    }
}

impl Serialize for Shown<'_> {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        let Shown { reader, kind, field } = *self;
        reader.budget.borrow_mut().enter().map_err(S::Error::custom)?;
        let shown = match field {
            Field::Bool(flag) => flag.serialize(out),
            Field::I32(number) => number.serialize(out),
            Field::U32(number) => number.serialize(out),
            Field::I64(number) if reader.is_mapped => reader.text(&number.to_string(), out),
            Field::U64(number) if reader.is_mapped => reader.text(&number.to_string(), out),
            Field::I64(number) => number.serialize(out),
            Field::U64(number) => number.serialize(out),
            Field::F32(number) => float(*number).serialize(out),
            Field::F64(number) => double(*number).serialize(out),
            Field::String(text) => reader.text(text, out),
            Field::Bytes(bytes) => reader.text(&BASE64_STANDARD.encode(bytes), out),
            Field::EnumNumber(number) => match kind.as_enum().and_then(|of| of.get_value(*number)) {
                Some(symbol) => reader.text(declared_name(symbol.name()), out),
                None => number.serialize(out),
            },
            Field::Message(inner) => reader.message(inner, out),
            Field::List(items) => out.collect_seq(items.iter().map(|field| Shown { reader, kind, field })),
            Field::Map(entries) => {
                let entry = kind.as_message().ok_or_else(|| S::Error::custom("a map has no entries"))?;
                let kind = &entry.map_entry_value_field().kind();
                reader.spend(entries.len() * size_of::<(String, Value)>())?;
                let named = entries.iter().map(|(key, field)| (protobuf_key_text(key), Shown { reader, kind, field }));
                out.collect_map(named.collect_tree::<BTreeMap<_, _>>())
            }
        };
        reader.budget.borrow_mut().leave();
        shown
    }
}

/// Returns the name under which JSON shows the entry of a map.
pub fn protobuf_key_text(key: &MapKey) -> String {
    key.as_str().map_or_else(|| Field::from(key.clone()).to_string(), str::to_owned)
}

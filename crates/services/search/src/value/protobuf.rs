//! Reads Protobuf, with a schema or without.

use super::Audience;
use super::tree::Tree;
use super::well_known::WellKnown;
use base64::prelude::{BASE64_STANDARD, Engine};
use ottla_schema::protobuf::field_named;
use ottla_schema::value::read_protobuf_fields;
use prost_reflect::prost::encoding::decode_varint;
use prost_reflect::{FieldDescriptor, MessageDescriptor};
use serde_json::{Map, Value};

/// The deepest nesting that is guessed without a schema.
const GUESSED_DEPTH_MAX: usize = 16;

/// Returns None unless the bytes are a message of this type.
pub(crate) fn read(of: &MessageDescriptor, bytes: &[u8], audience: Audience) -> Option<Tree> {
    let mut tree = read_protobuf_fields(of.clone(), bytes).ok()?.into();
    if audience == Audience::People {
        add_meanings(of, &mut tree);
    }
    Some(tree)
}

fn add_meanings(of: &MessageDescriptor, tree: &mut Tree) {
    if let Some(known) = WellKnown::of(of) {
        let meant = known.meant(tree);
        *tree = std::mem::take(tree).meaning(meant);
    } else if let Tree::Object(members) = tree {
        for (name, member) in members {
            if let Some(field) = field_named(of, name) {
                add_meanings_in_field(&field, member);
            }
        }
    }
}

fn add_meanings_in_field(field: &FieldDescriptor, tree: &mut Tree) {
    let kind = field.kind();
    let kind =
        kind.as_message().filter(|_| field.is_map()).map_or(kind.clone(), |entry| entry.map_entry_value_field().kind());
    let Some(of) = kind.as_message() else { return };
    match tree {
        Tree::List(items) => items.iter_mut().for_each(|item| add_meanings(of, item)),
        Tree::Object(entries) if field.is_map() => entries.iter_mut().for_each(|(_, item)| add_meanings(of, item)),
        single => add_meanings(of, single),
    }
}

/// Returns the fields under their numbers, or None unless all bytes are fields.
pub(crate) fn read_without_schema(bytes: &[u8]) -> Option<Tree> {
    guess_message(bytes, 0).map(Tree::from)
}

fn guess_message(mut bytes: &[u8], depth: usize) -> Option<Value> {
    let mut members = Map::new();
    while !bytes.is_empty() {
        let tag = decode_varint(&mut bytes).ok().filter(|tag| (8..1 << 32).contains(tag))?;
        let value: Value = match tag & 7 {
            0 => decode_varint(&mut bytes).ok()?.cast_signed().into(),
            1 => i64::from_le_bytes(bytes.split_off(..8)?.try_into().ok()?).into(),
            2 => {
                let length = usize::try_from(decode_varint(&mut bytes).ok()?).ok()?;
                guess_bytes(bytes.split_off(..length)?, depth)
            }
            5 => i32::from_le_bytes(bytes.split_off(..4)?.try_into().ok()?).into(),
            _ => return None,
        };
        match members.entry((tag >> 3).to_string()).or_insert(Value::Null) {
            first @ Value::Null => *first = value,
            Value::Array(items) => items.push(value),
            single => *single = vec![single.take(), value].into(),
        }
    }
    Some(members.into())
}

fn guess_bytes(bytes: &[u8], depth: usize) -> Value {
    let text = std::str::from_utf8(bytes).ok();
    if let Some(text) = text.filter(|text| !text.contains(char::is_control)) {
        return text.into();
    }
    let message = if depth < GUESSED_DEPTH_MAX { guess_message(bytes, depth + 1) } else { None };
    message.or(text.map(Value::from)).unwrap_or_else(|| BASE64_STANDARD.encode(bytes).into())
}

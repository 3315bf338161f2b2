//! Reads Protobuf without a schema, and replaces one field of a message.

use super::json::unquoted;
use base64::prelude::{BASE64_STANDARD, Engine};
use ottla_schema::protobuf::{constant_named, decode_message, field_named};
use ottla_schema::value::protobuf_key_text;
use prost_reflect::prost::Message;
use prost_reflect::prost::encoding::decode_varint;
use prost_reflect::{Kind, MessageDescriptor, ReflectMessage, Value as Field};
use serde_json::{Map, Value};

/// The deepest nesting that is guessed without a schema.
const GUESSED_DEPTH_MAX: usize = 16;

/// Returns the message with the typed value in the field at `path`. Fields that the schema lacks are kept.
pub(super) fn replaced(
    message: MessageDescriptor,
    bytes: &[u8],
    path: &[&str],
    typed: &str,
) -> Result<Vec<u8>, &'static str> {
    let mut kind = Kind::Message(message.clone());
    let mut root = Field::Message(decode_message(message, bytes).or(Err("its bytes do not follow its schema"))?);
    let mut field = &mut root;
    for step in path {
        field = child(field, &mut kind, step).ok_or("it has no such field")?;
    }
    *field = parse(field, &kind, typed).ok_or("the new value does not fit the type of that field")?;
    Ok(root.as_message().map(Message::encode_to_vec).unwrap_or_default())
}

fn child<'f>(field: &'f mut Field, kind: &mut Kind, step: &str) -> Option<&'f mut Field> {
    match field {
        Field::Message(message) => {
            let inner = field_named(&message.descriptor(), step)?;
            *kind = inner.kind();
            Some(message.get_field_mut(&inner))
        }
        Field::List(items) => items.get_mut(step.parse::<usize>().ok()?),
        Field::Map(entries) => {
            *kind = kind.as_message()?.map_entry_value_field().kind();
            entries.iter_mut().find(|(key, _)| protobuf_key_text(key) == step).map(|(_, item)| item)
        }
        _ => None,
    }
}

fn parse(old: &Field, kind: &Kind, typed: &str) -> Option<Field> {
    let word = typed.trim();
    Some(match old {
        Field::Bool(_) => Field::Bool(word.parse().ok()?),
        Field::I32(_) => Field::I32(word.parse().ok()?),
        Field::I64(_) => Field::I64(word.parse().ok()?),
        Field::U32(_) => Field::U32(word.parse().ok()?),
        Field::U64(_) => Field::U64(word.parse().ok()?),
        Field::F32(_) => Field::F32(word.parse().ok()?),
        Field::F64(_) => Field::F64(word.parse().ok()?),
        Field::String(_) => Field::String(unquoted(typed)),
        Field::Bytes(_) => Field::Bytes(BASE64_STANDARD.decode(unquoted(word)).ok()?.into()),
        Field::EnumNumber(_) => Field::EnumNumber(constant_named(kind.as_enum()?, &unquoted(word))?.number()),
        Field::Message(_) | Field::List(_) | Field::Map(_) => return None,
    })
}

/// Returns the fields under their numbers, or None unless all bytes are fields.
pub(super) fn read_without_schema(bytes: &[u8]) -> Option<Value> {
    guess_message(bytes, 0)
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

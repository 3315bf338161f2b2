//! Replaces one field of a Protobuf message.

use super::misfit::{FLOAT_MAX, real};
use crate::value::json::{readings, unquoted};
use crate::value::well_known::WellKnown;
use base64::prelude::{BASE64_STANDARD, Engine};
use ottla_schema::protobuf::{constant_named, decode_message, field_named};
use ottla_schema::value::protobuf_key_text;
use prost_reflect::prost::Message;
use prost_reflect::{DynamicMessage, Kind, MessageDescriptor, ReflectMessage, Value as Field};

/// Returns the message with the typed value in the field at `path`. Fields that the schema lacks are kept.
pub(crate) fn replaced(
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
    let float = |max| readings(typed).find_map(|tree| real(&tree, max)).map(|_| unquoted(word));
    Some(match old {
        Field::Bool(_) => Field::Bool(word.parse().ok()?),
        Field::I32(_) => Field::I32(word.parse().ok()?),
        Field::I64(_) => Field::I64(word.parse().ok()?),
        Field::U32(_) => Field::U32(word.parse().ok()?),
        Field::U64(_) => Field::U64(word.parse().ok()?),
        Field::F32(_) => Field::F32(float(FLOAT_MAX)?.parse().ok()?),
        Field::F64(_) => Field::F64(float(f64::MAX)?.parse().ok()?),
        Field::String(_) => Field::String(unquoted(typed)),
        Field::Bytes(_) => Field::Bytes(BASE64_STANDARD.decode(unquoted(word)).ok()?.into()),
        Field::EnumNumber(_) => Field::EnumNumber(constant_named(kind.as_enum()?, &unquoted(word))?.number()),
        Field::Message(old) => {
            let known = WellKnown::of(&old.descriptor())?;
            let mapped = readings(typed).find_map(|tree| known.mapped(&tree))?;
            Field::Message(DynamicMessage::deserialize(old.descriptor(), mapped).ok()?)
        }
        Field::List(_) | Field::Map(_) => return None,
    })
}

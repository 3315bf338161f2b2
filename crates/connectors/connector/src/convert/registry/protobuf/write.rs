//! The message for a value of Connect. It follows the registered file, which `use.latest.version` may have chosen.

use super::known;
use super::settings::union_name;
use crate::convert::registry::mapping::{Mapped, bad, position, scrubbed};
use crate::data::json::{Format, in_field};
use crate::data::{BadRecord, Schema, Type, Value};
use ottla_schema::protobuf::{constant_named, declared_name, field_named};
use prost_reflect::{DynamicMessage, FieldDescriptor, Kind, MessageDescriptor, ReflectMessage, Value as Encoded};

/// Returns the message for a value that fits its schema. `nulls` says whether null becomes the default of a field.
pub(super) fn message(nulls: Format, of: &MessageDescriptor, schema: &Schema, value: &Value) -> Mapped<DynamicMessage> {
    let mut message = DynamicMessage::new(of.clone());
    if let Value::Struct(values) = value {
        for (at, field) in of.fields().enumerate() {
            if let Some(at) = position(schema, declared_name(field.name()), at) {
                set(nulls, &mut message, &field, (&schema.fields()[at].schema, &values[at]))?;
            }
        }
        for (own, value) in schema.fields().iter().zip(values) {
            // A registered schema may also have the struct of a oneof as a message.
            if union_name(&own.schema).is_some() && field_named(of, &own.name).is_none() {
                set_oneof(nulls, &mut message, &own.schema, value)?;
            }
        }
    } else if let Some(field) = of.get_field(1).filter(|_| known::is_wrapper(of)) {
        set(nulls, &mut message, &field, (schema, value))?;
    } else {
        let fields = known::logical_of(of, 0).and_then(|logical| known::fields(logical, value));
        for (number, field) in (1..).zip(fields.ok_or_else(|| mismatch(value))?) {
            message.try_set_field_by_number(number, field).map_err(|_| mismatch(value))?;
        }
    }
    Ok(message)
}

/// Sets the first branch of a oneof that has a value.
fn set_oneof(nulls: Format, into: &mut DynamicMessage, union: &Schema, value: &Value) -> Mapped<()> {
    let Value::Struct(values) = nulls.checked(union, value)? else { return Ok(()) };
    let chosen = union.fields().iter().zip(values).find(|(_, value)| **value != Value::Null);
    let Some((branch, value)) = chosen else { return Ok(()) };
    let field = field_named(&into.descriptor(), &scrubbed(&branch.name));
    field.map_or(Ok(()), |field| set(nulls, into, &field, (&branch.schema, value)))
}

fn set(
    nulls: Format,
    into: &mut DynamicMessage,
    field: &FieldDescriptor,
    (schema, value): (&Schema, &Value),
) -> Mapped<()> {
    let encoded = nulls.checked(schema, value).and_then(|value| match (value, &schema.kind) {
        (Value::Null, _) => Ok(None),
        (Value::Map(entries), Type::Map(keys, values)) => map(nulls, field, [keys, values], entries).map(Some),
        _ => encode(nulls, &field.kind(), schema, value).map(Some),
    });
    let set = encoded.and_then(|encoded| {
        encoded.map_or(Ok(()), |encoded| into.try_set_field(field, encoded).map_err(|_| mismatch(value)))
    });
    set.map_err(|error| in_field(declared_name(field.name()), &error))
}

fn map(
    nulls: Format,
    field: &FieldDescriptor,
    [keys, values]: [&Schema; 2],
    entries: &[(Value, Value)],
) -> Mapped<Encoded> {
    let Kind::Message(of) = field.kind() else { return Err(mismatch(&Value::Map(Vec::new()))) };
    let mut messages = Vec::new();
    for (key, value) in entries {
        let entry = messages.push_mut(DynamicMessage::new(of.clone()));
        of.fields().zip([(keys, key), (values, value)]).try_for_each(|(part, data)| set(nulls, entry, &part, data))?;
    }
    if !field.is_map() {
        return Ok(Encoded::List(messages.into_iter().map(Encoded::Message).collect()));
    }
    let pair = |entry: &DynamicMessage| {
        Some((entry.get_field_by_number(1)?.into_owned().into_map_key()?, entry.get_field_by_number(2)?.into_owned()))
    };
    messages.iter().map(pair).collect::<Option<_>>().map(Encoded::Map).ok_or_else(|| mismatch(&Value::Map(Vec::new())))
}

/// Converts a value. Setting the field checks that the result has the field's type.
fn encode(nulls: Format, kind: &Kind, schema: &Schema, value: &Value) -> Mapped<Encoded> {
    Ok(match (value, kind) {
        (Value::Null, _) => return Err(bad("an array of Protobuf cannot hold null")),
        (Value::Array(all), _) => {
            let items = schema.items().ok_or_else(|| mismatch(value))?;
            Encoded::List(
                all.iter()
                    .map(|item| encode(nulls, kind, items, nulls.checked(items, item)?))
                    .collect::<Mapped<_>>()?,
            )
        }
        (_, Kind::Message(of)) => Encoded::Message(message(nulls, of, schema, value)?),
        (Value::String(name), Kind::Enum(constants)) => {
            Encoded::EnumNumber(constant_named(constants, name).ok_or_else(|| mismatch(value))?.number())
        }
        (Value::String(text), _) => Encoded::String(text.clone()),
        (Value::Bytes(bytes), _) => Encoded::Bytes(bytes.clone().into()),
        (Value::Decimal(number), _) => Encoded::Bytes(number.bytes_as(schema.logical())?.into()),
        (Value::Boolean(flag), _) => Encoded::Bool(*flag),
        (Value::Float32(float), _) => Encoded::F32(*float),
        (Value::Float64(float), _) => Encoded::F64(*float),
        _ => value.as_i64().and_then(|number| integer(kind, number)).ok_or_else(|| mismatch(value))?,
    })
}

fn integer(kind: &Kind, number: i64) -> Option<Encoded> {
    Some(match kind {
        Kind::Int32 | Kind::Sint32 | Kind::Sfixed32 => Encoded::I32(number.try_into().ok()?),
        Kind::Uint32 | Kind::Fixed32 => Encoded::U32(number.try_into().ok()?),
        Kind::Uint64 | Kind::Fixed64 => Encoded::U64(number.cast_unsigned()),
        Kind::Enum(_) => Encoded::EnumNumber(number.try_into().ok()?),
        _ => Encoded::I64(number),
    })
}

fn mismatch(value: &Value) -> BadRecord {
    bad(format!("the {} does not fit its type in the registered schema", value.type_name()))
}

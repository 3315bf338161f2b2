//! The value of Connect for a decoded message, whose schema was derived from its descriptor.

use super::known;
use super::settings::union_name;
use crate::convert::registry::exact::{MICRO_INSTANT, MICRO_TIME};
use crate::convert::registry::mapping::{Mapped, bad, integer};
use crate::data::json::in_field;
use crate::data::{Decimal, Field, Schema, Type, Value};
use ottla_host::CollectTree;
use ottla_schema::protobuf::{declared_name, field_named};
use prost_reflect::{DynamicMessage, Kind, ReflectMessage, Value as Decoded};
use std::collections::BTreeMap;

/// The most values of one record. Each struct has all of its fields, also those that take no bytes.
const VALUES_MAX: usize = 2 << 20;

pub(super) fn read(schema: &Schema, from: &DynamicMessage) -> Mapped<Value> {
    let mut values_left = VALUES_MAX;
    message(schema, from, &mut values_left)
}

fn message(schema: &Schema, from: &DynamicMessage, values_left: &mut usize) -> Mapped<Value> {
    let out_of_range = || bad(format!("the {} is out of range", from.descriptor().full_name()));
    if schema.kind == Type::Int64 && matches!(schema.name.as_deref(), Some(MICRO_INSTANT | MICRO_TIME)) {
        return known::time(from, 1_000_000).map(Value::Int64).ok_or_else(out_of_range);
    }
    if let Some(logical) = schema.logical().filter(|_| !known::is_wrapper(&from.descriptor())) {
        return known::value(logical, from).ok_or_else(out_of_range);
    }
    let Type::Struct(fields) = &schema.kind else { return field(schema, from, "value", values_left) };
    let left = values_left.checked_sub(fields.len());
    *values_left = left.ok_or_else(|| bad(format!("the record has more than {VALUES_MAX} values")))?;
    let mut values = Vec::with_capacity(fields.len());
    for own in fields {
        let branches = union_name(&own.schema).map(|_| own.schema.fields());
        let is_set =
            |branch: &Field| field_named(&from.descriptor(), &branch.name).is_some_and(|it| from.has_field(&it));
        values.push(match branches {
            Some(branches) if branches.iter().any(is_set) => message(&own.schema, from, values_left)?,
            Some(branches) => {
                *values_left = values_left.saturating_sub(branches.len());
                Value::Null
            }
            None => field(&own.schema, from, &own.name, values_left).map_err(|error| in_field(&own.name, &error))?,
        });
    }
    Ok(Value::Struct(values))
}

fn field(schema: &Schema, from: &DynamicMessage, name: &str, values_left: &mut usize) -> Mapped<Value> {
    let set = field_named(&from.descriptor(), name).filter(|field| !field.supports_presence() || from.has_field(field));
    set.map_or(Ok(Value::Null), |field| value(schema, &field.kind(), &from.get_field(&field), values_left))
}

fn value(schema: &Schema, kind: &Kind, decoded: &Decoded, values_left: &mut usize) -> Mapped<Value> {
    let number =
        |number| integer(schema, number).ok_or_else(|| bad(format!("the number is no {}", schema.kind.name())));
    let (keys, items) = (schema.keys(), schema.items().map_or(schema, AsRef::as_ref));
    Ok(match (decoded, keys) {
        (Decoded::Bool(flag), _) => Value::Boolean(*flag),
        (Decoded::EnumNumber(constant), _) if schema.kind == Type::String => {
            Value::String(constant_name(kind, *constant))
        }
        (Decoded::I32(small) | Decoded::EnumNumber(small), _) => number((*small).into())?,
        (Decoded::U32(small), _) => number((*small).into())?,
        (Decoded::I64(large), _) => number(*large)?,
        (Decoded::U64(large), _) if schema.logical().is_some() => Decimal::new((*large).into(), 0).into(),
        (Decoded::U64(large), _) => number(large.cast_signed())?,
        (Decoded::F32(float), _) => Value::Float32(*float),
        (Decoded::F64(float), _) => Value::Float64(*float),
        (Decoded::String(text), _) => Value::String(text.clone()),
        (Decoded::Bytes(bytes), _) => Value::Bytes(bytes.to_vec()),
        (Decoded::Message(inner), _) => message(schema, inner, values_left)?,
        (Decoded::List(all), None) => {
            Value::Array(all.iter().map(|item| value(items, kind, item, values_left)).collect::<Mapped<_>>()?)
        }
        (Decoded::List(all), Some(keys)) => {
            let entry =
                |entry| Ok((field(keys, entry, "key", values_left)?, field(items, entry, "value", values_left)?));
            Value::Map(all.iter().filter_map(Decoded::as_message).map(entry).collect::<Mapped<_>>()?)
        }
        (Decoded::Map(all), keys) => {
            let values = kind.as_message().and_then(|entry| entry.get_field(2));
            let (keys, values) = keys.zip(values).ok_or_else(|| bad("the entries of the map have no key and value"))?;
            let sorted = all.iter().collect_tree::<BTreeMap<_, _>>().into_iter();
            let entries = sorted.map(|(key, item)| {
                Ok((
                    value(keys, kind, &key.clone().into(), values_left)?,
                    value(items, &values.kind(), item, values_left)?,
                ))
            });
            Value::Map(entries.collect::<Mapped<_>>()?)
        }
    })
}

/// Returns the name of a constant. An unknown one has the name that Protobuf's Java library gives it.
fn constant_name(kind: &Kind, number: i32) -> String {
    let constants = kind.as_enum();
    let known = constants
        .and_then(|constants| constants.get_value(number))
        .map(|constant| declared_name(constant.name()).to_owned());
    known.unwrap_or_else(|| {
        format!("UNKNOWN_ENUM_VALUE_{}_{number}", constants.map_or("", |constants| constants.name()))
    })
}

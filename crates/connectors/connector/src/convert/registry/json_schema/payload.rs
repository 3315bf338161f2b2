//! The JSON of a value. It differs from that of `JsonConverter` in alternatives, missing properties and map entries.

use super::settings::{ANY_JSON, ONE_OF};
use crate::convert::registry::mapping::{Mapped, bad, chosen, only};
use crate::data::json::{Format, in_field, list, split, string};
use crate::data::{Field, Schema, Type, Value};
use std::borrow::Cow;
use std::collections::BTreeMap;

type Object<'a> = BTreeMap<Cow<'a, str>, &'a str>;

/// Returns whether a map with these keys is an object. Other maps are arrays of `{"key":…,"value":…}`.
pub(super) fn has_names(keys: &Schema) -> bool {
    keys.kind == Type::String && !keys.is_optional
}

pub(super) fn write(format: Format, schema: &Schema, value: &Value, out: &mut Vec<u8>) -> Mapped<()> {
    let member = |(name, schema, value): (&str, &Schema, &Value), out: &mut Vec<u8>| {
        string(name, out);
        out.push(b':');
        write(format, schema, value, out)
    };
    match (&schema.kind, format.checked(schema, value)?) {
        (_, Value::Struct(values)) if schema.name.as_deref() == Some(ONE_OF) => match chosen(schema, values) {
            Some((schema, value)) => write(format, schema, value, out),
            None => format.write(None, &Value::Null, out),
        },
        (Type::Struct(fields), Value::Struct(values)) => {
            list(*b"{}", fields.iter().zip(values), out, |(field, value), out| {
                member((&field.name, &field.schema, value), out).map_err(|error| in_field(&field.name, &error))
            })
        }
        (Type::Array(items), Value::Array(all)) => list(*b"[]", all, out, |item, out| write(format, items, item, out)),
        (Type::Map(keys, values), Value::Map(all)) if has_names(keys) => list(*b"{}", all, out, |(key, value), out| {
            member((format.checked(keys, key)?.as_str().unwrap_or_default(), values, value), out)
        }),
        (Type::Map(keys, values), Value::Map(all)) => list(*b"[]", all, out, |(key, value), out| {
            list(*b"{}", [("key", &**keys, key), ("value", values, value)], out, member)
        }),
        (_, value) => format.write(Some(schema), value, out),
    }
}

pub(super) fn read(format: Format, schema: &Schema, json: &str) -> Mapped<Value> {
    let member = |object: &Object<'_>, name: &str, schema: &Schema| match object.get(name) {
        Some(json) => read(format, schema, json).map_err(|error| in_field(name, &error)),
        None => Ok(schema.default.clone()),
    };
    Ok(match (&schema.kind, schema.name.as_deref()) {
        _ if json == "null" => format.checked(schema, &Value::Null)?.clone(),
        (Type::String, Some(ANY_JSON)) => Value::String(json.to_owned()),
        (Type::Struct(_), Some(ONE_OF)) => alternative(format, schema, json)?,
        (Type::Struct(fields), _) => {
            let object = object(json)?;
            Value::Struct(
                fields.iter().map(|field| member(&object, &field.name, &field.schema)).collect::<Mapped<_>>()?,
            )
        }
        (Type::Array(items), _) => {
            Value::Array(array(json)?.into_iter().map(|item| read(format, items, item)).collect::<Mapped<_>>()?)
        }
        (Type::Map(keys, values), _) if has_names(keys) => {
            let entry = |(key, json)| Ok((Value::String(Cow::<str>::into_owned(key)), read(format, values, json)?));
            Value::Map(object(json)?.into_iter().map(entry).collect::<Mapped<_>>()?)
        }
        (Type::Map(keys, values), _) => {
            let entry = |json| {
                object(json).and_then(|entry| Ok((member(&entry, "key", keys)?, member(&entry, "value", values)?)))
            };
            Value::Map(array(json)?.into_iter().map(entry).collect::<Mapped<_>>()?)
        }
        _ => format.read(Some(schema), json)?,
    })
}

/// Reads a value as the first alternative that takes it. Maps come first, then structs that have more of its properties.
fn alternative(format: Format, union: &Schema, json: &str) -> Mapped<Value> {
    let object = object(json).unwrap_or_default();
    let fit = |branch: &Field| match &branch.schema.kind {
        Type::Map(..) => usize::MAX,
        Type::String => usize::from(json.starts_with('"')),
        _ => shared_properties(&branch.schema, &object),
    };
    let mut branches: Vec<_> = union.fields().iter().enumerate().collect();
    branches.sort_by_cached_key(|(_, branch)| std::cmp::Reverse(fit(branch)));
    let found =
        branches.into_iter().find_map(|(at, branch)| Some(only(at, read(format, &branch.schema, json).ok()?, union)));
    found.ok_or_else(|| bad("the JSON value follows none of the alternatives of its schema"))
}

/// Counts the properties of an object that are fields of a struct, at all levels.
fn shared_properties(schema: &Schema, members: &Object<'_>) -> usize {
    let count = |field: &Field| {
        let json = members.get(&*field.name)?;
        let inner = if field.schema.fields().is_empty() { None } else { object(json).ok() };
        Some(1 + inner.map_or(0, |inner| shared_properties(&field.schema, &inner)))
    };
    schema.fields().iter().filter_map(count).sum()
}

fn object(json: &str) -> Mapped<Object<'_>> {
    split::members(json)
        .map(Object::from_iter)
        .ok_or_else(|| bad("the JSON value is no object, which its schema demands"))
}

fn array(json: &str) -> Mapped<Vec<&str>> {
    split::items(json).ok_or_else(|| bad("the JSON value is no array, which its schema demands"))
}

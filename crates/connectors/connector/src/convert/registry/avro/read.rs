//! Builds the values of Connect from the parts of an Avro value.

use super::settings::UNION;
use crate::convert::registry::exact::RECURSIVE_RECORD;
use crate::convert::registry::mapping::{integer, only};
use crate::data::json::Format;
use crate::data::{Decimal, Logical, Schema, Type, Value};
use ottla_schema::avro::{AvroSchema, Kind, TypeId};
use ottla_schema::value::avro_walk::{Content, Part, Step, Visitor};

/// The schema of Connect for one part. The entries of a map that is an array in Avro have the schema of the map.
#[derive(Clone, Copy)]
pub(super) struct Typed<'a> {
    pub(super) avro: &'a AvroSchema,
    pub(super) schema: &'a Schema,
    /// Whether the field of that schema at a position is not needed.
    pub(super) unused: &'a [bool],
}

impl Visitor for Typed<'_> {
    type Value = Value;

    #[inline]
    fn inner(self, step: Step<'_>) -> Option<Self> {
        let schema = match (step, &self.schema.kind) {
            (_, Type::String) => return Some(self),
            (Step::Field { at, .. }, Type::Map(keys, values)) => [keys, values].get(at)?,
            (Step::Field { at, .. }, _) => &self.schema.fields().get(at)?.schema,
            (Step::Item { .. }, Type::Map(..)) => return Some(self),
            (Step::Item { .. } | Step::Entry { .. }, _) => self.schema.items()?,
            (Step::Branch { at, branches }, _) => match self.field_of_branch(branches, at) {
                Some(field) => &self.schema.fields().get(field)?.schema,
                None => return Some(self),
            },
        };
        Some(Typed { schema, unused: &[], ..self })
    }

    #[inline]
    fn placeholder(self, field: usize) -> Option<Value> {
        (self.unused.get(field) == Some(&true)).then_some(Value::Null)
    }

    #[inline]
    fn memory(self, content: &Content<'_, Value>) -> usize {
        // The struct of a union has a value for each branch.
        let is_union = matches!(content, Content::Branch { .. }) && self.schema.name.as_deref() == Some(UNION);
        if self.is_recursive() {
            // Each level copies the JSON of those within it.
            return if let Content::Record(_, values) = content { values.iter().map(Value::size).sum() } else { 0 };
        }
        if is_union { self.schema.fields().len() * size_of::<Value>() } else { 0 }
    }

    #[inline(always)]
    fn value(self, part: Part<'_>, content: Content<'_, Value>) -> Option<Value> {
        Some(match content {
            _ if self.is_recursive() => as_json(content)?,
            Content::Null => Value::Null,
            Content::Boolean(flag) => Value::Boolean(flag),
            Content::Integer(number) => integer(self.schema, number)?,
            Content::Float(number) => Value::Float32(number),
            Content::Double(number) => Value::Float64(number),
            Content::Bytes(bytes) => binary(self.schema, bytes)?,
            Content::String(text) => Value::String(text.into_owned()),
            Content::Record(_, values) => Value::Struct(values),
            Content::Array(entries) if self.schema.keys().is_some() => map_of_entries(entries)?,
            Content::Array(items) => Value::Array(items),
            Content::Map(all) => Value::Map(all.into_iter().map(|(key, value)| (Value::String(key), value)).collect()),
            Content::Branch { at, value, .. } => {
                let Kind::Union(branches) = &part.of.kind else { return None };
                match self.field_of_branch(branches, at) {
                    Some(field) => only(field, value, self.schema),
                    None => value,
                }
            }
        })
    }
}

impl Typed<'_> {
    #[inline]
    fn is_recursive(self) -> bool {
        self.schema.name.as_deref() == Some(RECURSIVE_RECORD)
    }

    /// Returns the field that holds a branch, or None if the branch is null or the only one with a value.
    #[inline]
    fn field_of_branch(self, branches: &[TypeId], at: usize) -> Option<usize> {
        let has_value = |id: &&TypeId| !matches!(self.avro[**id].kind, Kind::Null);
        let is_field = has_value(&&branches[at]) && branches.iter().filter(has_value).nth(1).is_some();
        is_field.then(|| branches[..at].iter().filter(has_value).count())
    }
}

/// Returns the JSON of a part as a string, from such strings for its inner parts. Null stays null.
fn as_json(content: Content<'_, Value>) -> Option<Value> {
    let plain = |value: Value| {
        let mut json = Vec::new();
        Format::PLAIN.write(None, &value, &mut json).ok().and_then(|()| String::from_utf8(json).ok())
    };
    let inner = |value: &Value| value.as_str().unwrap_or("null").to_owned();
    let member = |name: &str, value| format!("{}:{}", serde_json::Value::from(name), inner(value));
    let object = |members: Vec<String>| format!("{{{}}}", members.join(","));
    Some(Value::String(match content {
        Content::Null => return Some(Value::Null),
        Content::Branch { value, .. } => return Some(value),
        Content::Boolean(flag) => flag.to_string(),
        Content::Integer(number) => number.to_string(),
        Content::Float(number) => plain(Value::Float32(number))?,
        Content::Double(number) => plain(Value::Float64(number))?,
        Content::Bytes(bytes) => plain(Value::Bytes(bytes.to_vec()))?,
        Content::String(text) => serde_json::Value::from(text).to_string(),
        Content::Record(fields, values) => {
            object(fields.iter().zip(&values).map(|(field, it)| member(&field.name, it)).collect())
        }
        Content::Map(entries) => object(entries.iter().map(|(name, value)| member(name, value)).collect()),
        Content::Array(items) => format!("[{}]", Vec::from_iter(items.iter().map(inner)).join(",")),
    }))
}

pub(super) fn map_of_entries(entries: Vec<Value>) -> Option<Value> {
    let pair = |entry| if let Value::Struct(pair) = entry { <[Value; 2]>::try_from(pair).ok() } else { None };
    entries.into_iter().map(|entry| pair(entry).map(Into::into)).collect::<Option<_>>().map(Value::Map)
}

pub(super) fn binary(schema: &Schema, bytes: &[u8]) -> Option<Value> {
    let Some(Logical::Decimal(scale)) = schema.logical() else { return Some(Value::Bytes(bytes.to_vec())) };
    Decimal::from_bytes(bytes, scale).ok().map(Value::from)
}

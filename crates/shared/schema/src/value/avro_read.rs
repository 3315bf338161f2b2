//! Reads Avro's binary encoding into Avro's JSON encoding.

use super::avro_walk::{Content, Part, Step, Visitor};
use super::real::{double, float};
use crate::avro::Kind;
use serde_json::Value;

/// The memory of an object beside its members, and that of a member beside its name and its value.
const OBJECT_BYTES: usize = 80;
const MEMBER_BYTES: usize = 72;

/// Builds Avro's JSON encoding, in which a union names its branch.
#[derive(Clone, Copy)]
pub struct AvroJson {
    /// Whether the part is outside of all records and arrays. Confluent's proxy knows no union there, only its value.
    is_outermost: bool,
}

impl AvroJson {
    /// The visitor of a whole key or value.
    pub const WHOLE: AvroJson = AvroJson { is_outermost: true };
}

impl Visitor for AvroJson {
    type Value = Value;

    fn inner(self, step: Step<'_>) -> Option<AvroJson> {
        Some(AvroJson { is_outermost: self.is_outermost && matches!(step, Step::Branch { .. } | Step::Entry { .. }) })
    }

    fn memory(self, content: &Content<'_, Value>) -> usize {
        match content {
            Content::Record(fields, _) => {
                fields.iter().fold(OBJECT_BYTES, |sum, one| sum + MEMBER_BYTES + one.name.len())
            }
            // The entries exist twice while the object is built.
            Content::Map(entries) => OBJECT_BYTES + entries.len() * 2 * MEMBER_BYTES,
            Content::Branch { of, .. } if !self.is_outermost && of.kind != Kind::Null => {
                OBJECT_BYTES + MEMBER_BYTES + of.name.as_ref().map_or(0, |name| name.space.len() + name.simple.len())
            }
            Content::Bytes(bytes) => bytes.len(),
            _ => 0,
        }
    }

    fn value(self, _: Part<'_>, content: Content<'_, Value>) -> Option<Value> {
        Some(match content {
            Content::Null => Value::Null,
            Content::Boolean(flag) => flag.into(),
            Content::Integer(number) => number.into(),
            Content::Float(number) => float(number),
            Content::Double(number) => double(number),
            Content::Bytes(bytes) => bytes.iter().copied().map(char::from).collect::<String>().into(),
            Content::String(text) => text.into(),
            Content::Record(fields, values) => fields.iter().map(|field| field.name.clone()).zip(values).collect(),
            Content::Array(items) => items.into(),
            Content::Map(entries) => entries.into_iter().collect(),
            Content::Branch { of, value, .. } if self.is_outermost || of.kind == Kind::Null => value,
            Content::Branch { of, value, .. } => Value::from_iter([(of.full_name(), value)]),
        })
    }
}

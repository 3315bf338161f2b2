//! Infers a schema for the JSON text in an outbox row.

use crate::data::json::Format;
use crate::data::{Data, Field, Schema, Type};
use serde_json::Value as Json;
use std::collections::BTreeMap;

pub(super) struct Expansion {
    /// Whether a member that is always null becomes a field of bytes, and is not left out.
    pub(super) keeps_nulls: bool,
}

impl Expansion {
    /// Returns None unless the text is an object or an array, and the items of each array have one type.
    pub(super) fn expand(&self, name: &str, text: &str) -> Option<Data> {
        let json = text.parse::<Json>().ok().filter(|json| json.is_object() || json.is_array())?;
        let schema = self.schema(name, &[&json])?;
        let value = Format::PLAIN.read(Some(&schema), text).ok()?;
        Some(Data::new(schema, value))
    }

    /// Returns the schema for all values in one place. None stands for a field that is left out.
    fn schema(&self, name: &str, values: &[&Json]) -> Option<Schema> {
        let present = || values.iter().filter(|value| !value.is_null());
        let kind = match present().next() {
            None | Some(Json::Null) => self.keeps_nulls.then_some(Type::Bytes)?,
            Some(Json::Bool(_)) => Type::Boolean,
            Some(Json::String(_)) => Type::String,
            Some(Json::Number(_)) if !present().all(|number| number.is_i64()) => Type::Float64,
            Some(Json::Number(_)) if present().filter_map(|it| it.as_i64()).all(|it| i32::try_from(it).is_ok()) => {
                Type::Int32
            }
            Some(Json::Number(_)) => Type::Int64,
            Some(Json::Array(_)) => {
                let items: Vec<&Json> = present().filter_map(|array| array.as_array()).flatten().collect();
                Type::Array(self.schema(name, &items).filter(|_| !items.is_empty())?.into())
            }
            Some(Json::Object(first)) => {
                // Debezium makes a struct required if it is merged from objects with different members.
                let is_merged = present().filter_map(|it| it.as_object()).any(|other| !other.keys().eq(first.keys()));
                let is_optional = !is_merged || present().count() < values.len();
                return Some(Schema { is_optional, ..Schema::of(Type::Struct(self.fields(name, values))).named(name) });
            }
        };
        Some(Schema::of(kind).optional())
    }

    /// Returns the members of all objects, in the order in which they first occur.
    fn fields(&self, parent: &str, objects: &[&Json]) -> Vec<Field> {
        let members = || objects.iter().filter_map(|object| object.as_object()).flatten();
        let mut by_name = BTreeMap::<&String, Vec<&Json>>::new();
        members().for_each(|(name, value)| by_name.entry(name).or_default().push(value));
        members()
            .filter_map(|(name, _)| {
                Some(Field::new(&**name, self.schema(&format!("{parent}.{name}"), &by_name.remove(name)?)?))
            })
            .collect()
    }
}

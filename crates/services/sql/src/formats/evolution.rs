//! Gives an old record the defaults and the present names of a newer schema, as a consumer with that schema sees it.

use super::connect::{field_of, import, in_ms};
use super::encoding::NameCase;
use super::json::read_json;
use crate::types::{Computed, SqlType, bad};
use ottla_connector::convert::PROTOBUF_TAG;
use ottla_connector::data::json::in_field;
use ottla_connector::data::{self, Decimal, Type};
use ottla_connector::{Schema, Value};
use ottla_schema::avro::{AvroSchema, Field, Kind, TypeId};
use serde_json::Value as Json;
use std::sync::Arc;

/// The schema from which the columns were taken.
pub(super) struct ReaderSchema {
    pub(super) avro: AvroSchema,
    /// Names within masked paths. A column must not read such a field under another name.
    pub(super) hidden: Vec<String>,
}

impl ReaderSchema {
    /// Like [`import`], for a value that has the type `id` in this schema.
    pub(super) fn import(&self, value: Value, written: &Schema, id: TypeId, to: &SqlType) -> Computed<Value> {
        match (value, self.present_kind(id), to, written.items()) {
            (Value::Struct(all), Kind::Record { fields, .. }, SqlType::Struct(columns), _) => {
                let column = |(name, to): &(String, SqlType)| {
                    let wanted = field_of(name, fields.iter().map(|field| field.name.as_str())).map(|at| &fields[at]);
                    self.field(&all, written, (name, wanted), to).map_err(|why| in_field(name, &why))
                };
                columns.iter().map(column).collect::<Computed<_>>().map(Value::Struct)
            }
            (Value::Array(all), Kind::Array(id), SqlType::Array(to), Some(items)) => {
                all.into_iter().map(|item| self.import(item, items, *id, to)).collect::<Computed<_>>().map(Value::Array)
            }
            (Value::Map(all), Kind::Map(id), SqlType::Map(keys, to), Some(items)) => {
                let entry = |(key, value)| Ok((import(key, None, keys)?, self.import(value, items, *id, to)?));
                all.into_iter().map(entry).collect::<Computed<_>>().map(Value::Map)
            }
            (value, ..) => import(value, Some(written), to),
        }
    }

    /// Returns whether a field of its record had this name before.
    pub(super) fn has_alias(&self, name: &str) -> bool {
        let Kind::Record { fields, .. } = self.present_kind(self.avro.root()) else { return false };
        fields.iter().flat_map(|field| &field.aliases).any(|alias| alias == name)
    }

    fn field(
        &self,
        all: &[Value],
        written: &Schema,
        (column, wanted): (&str, Option<&Field>),
        to: &SqlType,
    ) -> Computed<Value> {
        let own = written.fields();
        let is_hidden = |name: &str| self.hidden.iter().any(|hidden| hidden.eq_ignore_ascii_case(name));
        let by_alias = || {
            own.iter().position(|it| wanted.is_some_and(|wanted| wanted.aliases.iter().any(|old| **old == *it.name)))
        };
        match (field_of(column, own.iter().map(|field| &*field.name)), by_alias(), wanted) {
            (None, Some(at), _) if is_hidden(&own[at].name) => Ok(Value::Null),
            (Some(at), _, wanted) | (None, Some(at), wanted) => {
                let value = all.get(at).cloned().unwrap_or_default();
                match wanted {
                    Some(wanted) => self.import(value, &own[at].schema, wanted.of, to),
                    None => import(value, Some(&own[at].schema), to),
                }
            }
            (None, None, Some(Field { default: Some(json), of, .. })) => self.default(json, *of, to),
            (None, None, _) => Ok(Value::Null),
        }
    }

    /// Returns the type within a union that only adds null.
    fn present_type(&self, id: TypeId) -> TypeId {
        let Kind::Union(branches) = &self.avro[id].kind else { return id };
        let present: Vec<&TypeId> = branches.iter().filter(|id| self.avro[**id].kind != Kind::Null).collect();
        if let [only] = present[..] { *only } else { id }
    }

    fn present_kind(&self, id: TypeId) -> &Kind {
        &self.avro[self.present_type(id)].kind
    }

    /// Avro writes the bytes of a default as characters, and a time in its own unit.
    fn default(&self, json: &Json, id: TypeId, to: &SqlType) -> Computed<Value> {
        let of = &self.avro[self.present_type(id)];
        let logical = of.properties.get("logicalType").and_then(Json::as_str).unwrap_or_default();
        let value = match (json, &of.kind) {
            (Json::String(text), Kind::Bytes | Kind::Fixed(_)) => {
                let bytes: Vec<u8> = text.chars().map(|letter| letter as u8).collect();
                let scale = of.properties.get("scale").and_then(Json::as_i64).unwrap_or(0).try_into().map_err(bad)?;
                if logical == "decimal" {
                    Decimal::from_bytes(&bytes, scale).map_err(bad)?.into()
                } else {
                    Value::Bytes(bytes)
                }
            }
            (Json::Number(number), Kind::Long) if to.is_temporal() => {
                let per_ms = [("micros", 1000), ("nanos", 1_000_000)]
                    .iter()
                    .find(|(unit, _)| logical.ends_with(unit))
                    .map_or(1, |it| it.1);
                return in_ms(number.as_i64().unwrap_or(0), per_ms, to);
            }
            _ => return read_json(&json.to_string(), to, NameCase::Capitals),
        };
        import(value, None, to)
    }
}

/// Returns a Protobuf message in which each field has the name that another version gives to its number.
///
/// `hidden` has the names within masked paths. A column must not read such a field under another name.
pub(super) fn renamed_by_numbers(written: &Schema, present: &Schema, hidden: &[String]) -> Schema {
    let inner = |own: &Schema, other: &Schema| Arc::new(renamed_by_numbers(own, other, hidden));
    let number = |field: &data::Field| field.schema.parameters.iter().find(|it| it.0 == PROTOBUF_TAG).cloned();
    let named = |all: &[data::Field], name: &str| all.iter().find(|field| *field.name == *name).cloned();
    let kind = match (&written.kind, &present.kind) {
        (Type::Struct(own), Type::Struct(others)) => {
            let field = |field: &data::Field| {
                let is_hidden = hidden.iter().any(|name| name.eq_ignore_ascii_case(&field.name));
                let is_twin = |other: &&data::Field| number(field).is_some() && number(other) == number(field);
                let renamed = others.iter().find(is_twin).filter(|new| !is_hidden && named(own, &new.name).is_none());
                match named(others, &field.name).or(renamed.cloned()) {
                    Some(twin) => data::Field::new(&*twin.name, inner(&field.schema, &twin.schema)),
                    None => field.clone(),
                }
            };
            Type::Struct(own.iter().map(field).collect())
        }
        (Type::Array(own), Type::Array(other)) => Type::Array(inner(own, other)),
        (Type::Map(keys, own), Type::Map(_, other)) => Type::Map(keys.clone(), inner(own, other)),
        (own, _) => own.clone(),
    };
    Schema { kind, ..written.clone() }
}

//! The schema of Connect for an Avro schema.

use super::read::binary;
use super::settings::{Avro, ENUM, FIXED_SIZE, MAP_ENTRY, NAMESPACE, PRECISION_DEFAULT, UNION};
use crate::convert::registry::mapping::{Budget, Mapped, PRECISION, annotate, integer, only};
use crate::data::{Field, Logical, Schema, Type, Value};
use ottla_schema::avro::{self, AvroSchema, Kind, TypeId};
use serde_json::Value as Json;

pub(super) struct Deriver<'a> {
    pub(super) settings: &'a Avro,
    pub(super) avro: &'a AvroSchema,
}

impl Deriver<'_> {
    pub(super) fn schema(&self, id: TypeId, budget: &mut Budget) -> Mapped<Schema> {
        let of = &self.avro[id];
        budget.part(|budget| {
            let kind = match &of.kind {
                Kind::Union(branches) => return self.union(branches, budget),
                Kind::Null => return Ok(Schema::of(Type::String).optional()),
                Kind::Boolean => Type::Boolean,
                Kind::Int => [Type::Int8, Type::Int16]
                    .into_iter()
                    .find(|small| text(of, "connect.type") == Some(small.name()))
                    .unwrap_or(Type::Int32),
                Kind::Long => Type::Int64,
                Kind::Float => Type::Float32,
                Kind::Double => Type::Float64,
                Kind::Bytes | Kind::Fixed(_) => Type::Bytes,
                Kind::String | Kind::Enum { .. } => Type::String,
                Kind::Array(items) => self.array(*items, budget)?,
                Kind::Map(values) => Type::Map(Schema::of(Type::String).into(), self.schema(*values, budget)?.into()),
                Kind::Record { fields, .. } => {
                    Type::Struct(fields.iter().map(|field| self.field(field, budget)).collect::<Mapped<_>>()?)
                }
            };
            Ok(described(kind, of))
        })
    }

    pub(super) fn field(&self, field: &avro::Field, budget: &mut Budget) -> Mapped<Field> {
        let mut schema = self.schema(field.of, budget)?;
        if let Some(json) = &field.default {
            schema.default = default(&schema, json).unwrap_or_default();
        }
        Ok(Field::new(field.name.as_str(), schema))
    }

    fn array(&self, items: TypeId, budget: &mut Budget) -> Mapped<Type> {
        let (of, items) = (&self.avro[items], self.schema(items, budget)?);
        let is_entry = of.full_name() == MAP_ENTRY || text(of, "connect.internal.type") == Some("MapEntry");
        Ok(match items.fields() {
            [key, value] if is_entry => Type::Map(key.schema.clone(), value.schema.clone()),
            _ => Type::Array(items.into()),
        })
    }

    fn union(&self, branches: &[TypeId], budget: &mut Budget) -> Mapped<Schema> {
        let others: Vec<TypeId> = branches.iter().copied().filter(|id| self.avro[*id].kind != Kind::Null).collect();
        let is_optional = others.len() < branches.len();
        if let [one] = others[..] {
            return Ok(Schema { is_optional, ..self.schema(one, budget)? });
        }
        let mut fields = Vec::new();
        for id in others {
            let short = self.avro[id].name.as_ref().filter(|_| !self.settings.is_enhanced);
            let name = short.map_or_else(|| self.avro[id].full_name(), |name| name.simple.clone());
            fields.push(Field::new(name, self.schema(id, budget)?.optional()));
        }
        Ok(Schema { is_optional, ..Schema::of(Type::Struct(fields)).named(UNION) })
    }
}

fn described(kind: Type, of: &avro::Type) -> Schema {
    let name = of.name.as_ref().filter(|name| name.space != NAMESPACE).map(ToString::to_string);
    let name = text(of, "connect.name").or(name.as_deref()).map(Into::into);
    let mut schema = logical(of).map_or_else(|| Schema { name, ..Schema::of(kind) }, Schema::from);
    let precision = of.properties.get("precision").and_then(Json::as_u64).filter(|digits| *digits != PRECISION_DEFAULT);
    schema.parameters.extend(precision.map(|digits| (PRECISION.to_owned(), digits.to_string())));
    if let Kind::Fixed(size) = of.kind {
        schema.parameters.push((FIXED_SIZE.to_owned(), size.to_string()));
    }
    if let Kind::Enum { symbols, .. } = &of.kind {
        schema.parameters.push((ENUM.to_owned(), of.full_name()));
        schema.parameters.extend(symbols.iter().map(|symbol| (format!("{ENUM}.{symbol}"), symbol.clone())));
    }
    schema.doc = text(of, "connect.doc").map(Into::into);
    annotate(&mut schema, &of.properties);
    schema.default = of.properties.get("connect.default").and_then(|json| default(&schema, json)).unwrap_or_default();
    schema
}

pub(super) fn logical(of: &avro::Type) -> Option<Logical> {
    Some(match (text(of, "logicalType")?, &of.kind) {
        ("decimal", Kind::Bytes | Kind::Fixed(_)) => {
            Logical::Decimal(of.properties.get("scale").map_or(Some(0), Json::as_i64)?.try_into().ok()?)
        }
        ("date", Kind::Int) => Logical::Date,
        ("time-millis", Kind::Int) => Logical::Time,
        ("timestamp-millis", Kind::Long) => Logical::Timestamp,
        _ => return None,
    })
}

pub(super) fn text<'a>(of: &'a avro::Type, property: &str) -> Option<&'a str> {
    of.properties.get(property)?.as_str()
}

/// Reads a default value. Returns None if it does not fit, which older registries have not checked.
fn default(schema: &Schema, json: &Json) -> Option<Value> {
    let float = || json.as_f64().or_else(|| json.as_str()?.parse().ok());
    Some(match (&schema.kind, json) {
        (_, Json::Null) => Value::Null,
        (Type::Boolean, _) => Value::Boolean(json.as_bool()?),
        (Type::Int8 | Type::Int16 | Type::Int32 | Type::Int64, _) => integer(schema, json.as_i64()?)?,
        (Type::Float32, _) => Value::Float32(float()? as f32),
        (Type::Float64, _) => Value::Float64(float()?),
        (Type::String, _) => Value::String(json.as_str()?.to_owned()),
        (Type::Bytes, _) => {
            binary(schema, &json.as_str()?.chars().map(|byte| byte.try_into().ok()).collect::<Option<Vec<u8>>>()?)?
        }
        (Type::Array(items), _) => {
            Value::Array(json.as_array()?.iter().map(|item| default(items, item)).collect::<Option<_>>()?)
        }
        (Type::Map(_, values), Json::Object(all)) => Value::Map(
            all.iter()
                .map(|(key, json)| Some((Value::String(key.clone()), default(values, json)?)))
                .collect::<Option<_>>()?,
        ),
        (Type::Map(keys, values), _) => {
            let entry = |entry: &Json| default(keys, &entry["key"]).zip(default(values, &entry["value"]));
            Value::Map(json.as_array()?.iter().map(entry).collect::<Option<_>>()?)
        }
        (Type::Struct(branches), _) if schema.name.as_deref() == Some(UNION) => {
            only(0, default(&branches.first()?.schema, json)?, schema)
        }
        (Type::Struct(fields), _) => Value::Struct(
            fields.iter().map(|field| default(&field.schema, &json[&*field.name])).collect::<Option<_>>()?,
        ),
    })
}

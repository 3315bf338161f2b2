//! The schema of Connect for an Avro schema.

use super::read::binary;
use super::settings::{
    Avro, ENUM, ENUM_DEFAULT, ENUM_DOC, FIELD_DEFAULT, FIELD_DOC, FIXED_SIZE, MAP_ENTRY, PRECISION_DEFAULT, RECORD_DOC,
    SHARED_PREFIX, UNION, UNNAMED,
};
use crate::convert::registry::exact::{FIELD_ALIASES, MICRO_INSTANT, MICRO_TIME, NANO_INSTANT, RECURSIVE_RECORD};
use crate::convert::registry::mapping::{Budget, Mapped, PRECISION, annotate, integer, only};
use crate::data::{Field, Logical, Schema, Type, Value};
use ottla_schema::avro::{self, AvroSchema, Kind, TypeId};
use serde_json::Value as Json;
use std::collections::BTreeSet;

/// The memory of a parameter beside its texts.
const PARAMETER_BYTES: usize = 112;

pub(super) struct Deriver<'a> {
    pub(super) settings: &'a Avro,
    pub(super) avro: &'a AvroSchema,
}

impl Deriver<'_> {
    pub(super) fn schema(&self, id: TypeId, budget: &mut Budget) -> Mapped<Schema> {
        let of = &self.avro[id];
        let build = |budget: &mut Budget| {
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
            Ok(self.described(kind, of, budget))
        };
        if !self.settings.is_exact || !matches!(of.kind, Kind::Record { .. }) {
            return budget.part(build);
        }
        Ok(budget.part_once(of, build)?.unwrap_or_else(|| Schema::of(Type::String).named(RECURSIVE_RECORD)))
    }

    fn field(&self, field: &avro::Field, budget: &mut Budget) -> Mapped<Field> {
        let of = &self.avro[field.of];
        let mut schema = self.schema(field.of, budget)?;
        // Confluent's converter drops the default of an optional field, so a sink does not get it in place of null.
        let is_flattened = matches!(of.kind, Kind::Union(_)) && schema.name.as_deref() != Some(UNION);
        if let Some(json) = field.default.as_ref().filter(|_| !is_flattened) {
            schema.default = default(&schema, json, budget).unwrap_or_default();
            if self.settings.has_metadata && !of.properties.contains_key("connect.default") {
                schema.parameters.push((FIELD_DEFAULT.to_owned(), "true".to_owned()));
            }
        }
        if self.settings.is_exact && !field.aliases.is_empty() {
            let aliases = field.aliases.join(",");
            budget.spend(PARAMETER_BYTES + aliases.len());
            schema.parameters.push((FIELD_ALIASES.to_owned(), aliases));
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
        let mut taken = BTreeSet::new();
        for id in others {
            let short =
                self.avro[id].name.as_ref().filter(|name| !self.settings.is_enhanced && taken.insert(&name.simple));
            let name = short.map_or_else(|| self.avro[id].full_name(), |name| name.simple.clone());
            fields.push(Field::new(name, self.schema(id, budget)?.optional()));
        }
        Ok(Schema { is_optional, ..Schema::of(Type::Struct(fields)).named(UNION) })
    }

    fn described(&self, kind: Type, of: &avro::Type, budget: &mut Budget) -> Schema {
        let name = text(of, "connect.name").map(str::to_owned).or_else(|| of.name.as_ref().map(ToString::to_string));
        let exact = || exact_name(of).filter(|_| self.settings.is_exact).map(str::to_owned);
        let name = name.filter(|name| !name.starts_with(UNNAMED)).or_else(exact).map(Into::into);
        let mut schema = logical(of).map_or_else(|| Schema { name, ..Schema::of(kind) }, Schema::from);
        if self.settings.has_metadata {
            schema.doc = text(of, "connect.doc").map(Into::into);
            schema.parameters.extend(descriptions(of));
        }
        schema.parameters.extend(layout(of));
        annotate(&mut schema, &of.properties);
        let given = of.properties.get("connect.parameters").and_then(Json::as_object);
        for (name, value) in of.properties.iter().filter(|(name, _)| name.starts_with(SHARED_PREFIX)) {
            if !given.is_some_and(|given| given.contains_key(name)) {
                schema.parameters.push((name.clone(), value.as_str().map_or_else(|| value.to_string(), str::to_owned)));
            }
        }
        budget.spend(
            PARAMETER_BYTES * (schema.parameters.len() + given.map_or(0, |all| all.len())) + 8 * of.properties.len(),
        );
        let json = of.properties.get("connect.default");
        schema.default = json.and_then(|json| default(&schema, json, budget)).unwrap_or_default();
        schema
    }
}

/// Returns the parameters for the descriptions of a record or an enum, and for the default of an enum.
fn descriptions(of: &avro::Type) -> Vec<(String, String)> {
    let parameter =
        |start: &str, end: &str, text: &Option<String>| text.clone().map(|text| (format!("{start}{end}"), text));
    match (&of.kind, &of.name) {
        (Kind::Record { fields, .. }, _) => {
            let fields = fields.iter().filter_map(|field| parameter(FIELD_DOC, &field.name, &field.doc));
            parameter(RECORD_DOC, "", &of.doc).into_iter().chain(fields).collect()
        }
        (Kind::Enum { default, .. }, Some(name)) => parameter(ENUM_DOC, &name.simple, &of.doc)
            .into_iter()
            .chain(parameter(ENUM_DEFAULT, &name.simple, default))
            .collect(),
        _ => Vec::new(),
    }
}

/// Returns the parameters for the digits of a decimal, the size of a fixed and the symbols of an enum.
fn layout(of: &avro::Type) -> Vec<(String, String)> {
    let precision = of.properties.get("precision").and_then(Json::as_u64);
    let precision =
        precision.filter(|digits| *digits != PRECISION_DEFAULT && matches!(logical(of), Some(Logical::Decimal(_))));
    let mut parameters = Vec::from_iter(precision.map(|digits| (PRECISION.to_owned(), digits.to_string())));
    if let Kind::Fixed(size) = of.kind {
        parameters.push((FIXED_SIZE.to_owned(), size.to_string()));
    }
    if let Kind::Enum { symbols, .. } = &of.kind {
        parameters.push((ENUM.to_owned(), of.full_name()));
        parameters.extend(symbols.iter().map(|symbol| (format!("{ENUM}.{symbol}"), symbol.clone())));
    }
    parameters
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

/// Returns the name for a logical type that Connect lacks.
fn exact_name(of: &avro::Type) -> Option<&'static str> {
    Some(match (text(of, "logicalType")?, &of.kind) {
        ("timestamp-micros", Kind::Long) => MICRO_INSTANT,
        ("timestamp-nanos", Kind::Long) => NANO_INSTANT,
        ("local-timestamp-millis", Kind::Long) => "io.debezium.time.Timestamp",
        ("local-timestamp-micros", Kind::Long) => "io.debezium.time.MicroTimestamp",
        ("local-timestamp-nanos", Kind::Long) => "io.debezium.time.NanoTimestamp",
        ("time-micros", Kind::Long) => MICRO_TIME,
        ("uuid", Kind::String) => "io.debezium.data.Uuid",
        _ => return None,
    })
}

pub(super) fn text<'a>(of: &'a avro::Type, property: &str) -> Option<&'a str> {
    of.properties.get(property)?.as_str()
}

/// Reads a default value. Returns None if it does not fit, which older registries have not checked.
fn default(schema: &Schema, json: &Json, budget: &mut Budget) -> Option<Value> {
    budget.spend(size_of::<Value>() * (1 + schema.fields().len()) + json.as_str().map_or(0, str::len))?;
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
            Value::Array(json.as_array()?.iter().map(|item| default(items, item, budget)).collect::<Option<_>>()?)
        }
        (Type::Map(_, values), Json::Object(all)) => Value::Map(
            all.iter()
                .map(|(key, json)| {
                    budget.spend(key.len()).map(|()| Value::String(key.clone())).zip(default(values, json, budget))
                })
                .collect::<Option<_>>()?,
        ),
        (Type::Map(keys, values), _) => {
            // Confluent's converter writes an entry as a list of two.
            let entry = |entry: &Json| {
                let key = default(keys, entry.get(0).unwrap_or(&entry["key"]), budget);
                key.zip(default(values, entry.get(1).unwrap_or(&entry["value"]), budget))
            };
            Value::Map(json.as_array()?.iter().map(entry).collect::<Option<_>>()?)
        }
        (Type::Struct(branches), _) if schema.name.as_deref() == Some(UNION) => {
            let mut branches = branches.iter().enumerate();
            branches.find_map(|(at, branch)| Some(only(at, default(&branch.schema, json, budget)?, schema)))?
        }
        (Type::Struct(fields), _) => {
            let given = json.as_object()?;
            let value = |Field { name, schema }: &Field| {
                budget.spend(name.len() + schema.default.size())?;
                given.get(&**name).map_or_else(|| Some(schema.default.clone()), |json| default(schema, json, budget))
            };
            Value::Struct(fields.iter().map(value).collect::<Option<_>>()?)
        }
    })
}

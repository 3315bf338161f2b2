//! The Avro schema for a schema of Connect.
//!
//! Properties have the order of Confluent's converter. Another order would get another id, and since the id is a part
//! of each key, records would change their partition.

use super::schemaless::{self, ANYTHING};
use super::settings::{
    Avro, ENUM, ENUM_DEFAULT, ENUM_DOC, FIELD_DEFAULT, FIELD_DOC, FIXED_SIZE, MAP_ENTRY, NAMESPACE, PRECISION_DEFAULT,
    RECORD_DOC, SHARED_PREFIX, UNION,
};
use crate::convert::registry::mapping::{Mapped, PRECISION, Unnamed, bad, chosen, parameter, scrubbed};
use crate::data::{Field, Logical, Schema, Type, Value};
use ottla_schema::Format;
use ottla_schema::client::Definition;
use serde_json::{Value as Json, json};

struct Definer<'a> {
    settings: &'a Avro,
    unnamed: Unnamed,
    /// The named types so far, each with the name in Avro.
    written: Vec<(String, &'a Schema)>,
}

pub(super) fn define(settings: &Avro, schema: Option<&Schema>) -> Mapped<Definition> {
    let Some(schema) = schema else {
        let text = schemaless::schema().to_string();
        return Ok(Definition { format: Format::Avro, text, name: Some(ANYTHING.to_owned()), ..Definition::default() });
    };
    let mut definer = Definer { settings, unnamed: Unnamed::default(), written: Vec::new() };
    let text = definer.any(schema)?.to_string();
    let name = definer.written.into_iter().next().filter(|(_, first)| *first == schema).map(|(name, _)| name);
    Ok(Definition { format: Format::Avro, text, name, ..Definition::default() })
}

impl<'a> Definer<'a> {
    fn any(&mut self, schema: &'a Schema) -> Mapped<Json> {
        if schema.name.as_deref() == Some(UNION) {
            let null = schema.is_optional.then(|| Ok("null".into()));
            return null
                .into_iter()
                .chain(schema.fields().iter().map(|branch| self.required(&branch.schema)))
                .collect();
        }
        // The branch of the default comes first, unless it is a record.
        let is_null_first = schema.default == Value::Null || matches!(schema.kind, Type::Struct(_));
        Ok(match self.required(schema)? {
            of if !schema.is_optional => of,
            of if is_null_first => json!(["null", of]),
            of => json!([of, "null"]),
        })
    }

    fn required(&mut self, schema: &'a Schema) -> Mapped<Json> {
        let size = self.fixed_size(schema);
        let mut json = match &schema.kind {
            Type::Int8 | Type::Int16 | Type::Int32 => json!({"type": "int"}),
            Type::Int64 => json!({"type": "long"}),
            Type::String if self.settings.is_enhanced && parameter(schema, ENUM).is_some() => {
                self.named(schema, |_| Ok(enumeration(schema)))?
            }
            Type::Bytes if size.is_some() => self.named(schema, |_| Ok(json!({"type": "fixed", "size": size})))?,
            Type::Boolean | Type::Float32 | Type::Float64 | Type::String | Type::Bytes => {
                json!({"type": schema.kind.name()})
            }
            Type::Array(items) => json!({"type": "array", "items": self.any(items)?}),
            Type::Map(keys, values) if self.is_map_key(keys) => json!({"type": "map", "values": self.any(values)?}),
            Type::Map(keys, values) => {
                json!({"type": "array", "items": self.entry(schema, [("key", keys), ("value", values)])?})
            }
            Type::Struct(fields) => self.named(schema, |definer| {
                definer.record(schema, fields.iter().map(|Field { name, schema }| (&**name, &**schema)))
            })?,
        };
        if let Some(object) = json.as_object_mut() {
            object
                .extend(self.properties(schema).into_iter().filter_map(|(key, value)| Some((key.to_owned(), value?))));
            let shared = schema.parameters.iter().filter(|(name, _)| name.starts_with(SHARED_PREFIX));
            object.extend(shared.map(|(name, value)| (name.clone(), value.as_str().into())));
        }
        Ok(json)
    }

    /// Returns the size if the schema is a fixed. All decimals have one name, so only those like the first can be fixed.
    fn fixed_size(&self, schema: &Schema) -> Option<usize> {
        let size = parameter(schema, FIXED_SIZE)?.parse().ok().filter(|_| schema.name.is_some())?;
        let is_other = |(_, other): &(String, &Schema)| other.name == schema.name && !is_same_type(other, schema);
        (schema.logical().is_none() || !self.written.iter().any(is_other)).then_some(size)
    }

    /// Returns the type that `build` makes, or only its name if the schema has it already.
    fn named(&mut self, schema: &'a Schema, build: impl FnOnce(&mut Self) -> Mapped<Json>) -> Mapped<Json> {
        let mut earlier = self.written.iter().filter(|(_, other)| other.name == schema.name).peekable();
        let is_taken = earlier.peek().is_some();
        if let Some((name, _)) = earlier.find(|(_, other)| is_same_type(other, schema)) {
            return Ok(name.as_str().into());
        }
        let is_first_entry = schema.keys().is_some() && self.written.iter().all(|(name, _)| name != MAP_ENTRY);
        let name = match &schema.name {
            Some(name) if is_taken => return Err(bad(format!("two different schemas have the name {name}"))),
            Some(name) => name.split('.').map(|word| self.name(word)).collect::<Vec<_>>().join("."),
            None if is_first_entry => MAP_ENTRY.to_owned(),
            None => format!("{NAMESPACE}.{}", self.unnamed.next()),
        };
        self.written.push((name.clone(), schema));
        let mut json = build(self)?;
        let (space, simple) = name.rsplit_once('.').unwrap_or(("", &name));
        (json["name"], json["namespace"]) = (simple.into(), space.into());
        Ok(json)
    }

    fn entry(&mut self, map: &'a Schema, fields: [(&'a str, &'a Schema); 2]) -> Mapped<Json> {
        let mut entry = self.named(map, |definer| definer.record(map, fields.into_iter()))?;
        if entry.is_object() && (entry["name"] != "MapEntry" || map.name.is_some()) {
            entry["connect.internal.type"] = "MapEntry".into();
        }
        Ok(entry)
    }

    fn record(&mut self, whole: &Schema, fields: impl Iterator<Item = (&'a str, &'a Schema)>) -> Mapped<Json> {
        let mut all = Vec::new();
        for (name, schema) in fields {
            let mut field = json!({"name": self.name(name), "type": self.any(schema)?});
            put(&mut field, "doc", parameter(whole, &format!("{FIELD_DOC}{name}")));
            if schema.is_optional || schema.default != Value::Null {
                field["default"] = self.default(schema, &schema.default);
            }
            all.push(field);
        }
        let mut record = json!({"type": "record", "fields": all});
        put(&mut record, "doc", parameter(whole, RECORD_DOC));
        Ok(record)
    }

    fn properties(&self, schema: &Schema) -> [(&'static str, Option<Json>); 9] {
        let (logical, scale) = match schema.logical() {
            Some(Logical::Decimal(scale)) => (Some("decimal"), Some(scale)),
            Some(Logical::Date) => (Some("date"), None),
            Some(Logical::Time) => (Some("time-millis"), None),
            Some(Logical::Timestamp) => (Some("timestamp-millis"), None),
            None => (None, None),
        };
        let precision =
            parameter(schema, PRECISION).and_then(|digits| digits.parse().ok()).unwrap_or(PRECISION_DEFAULT);
        let parameters = schema.parameters.iter().filter(|(name, _)| name != FIELD_DEFAULT).cloned().collect();
        let default = parameter(schema, FIELD_DEFAULT).is_none().then(|| self.default(schema, &schema.default));
        let metadata = |value: Option<Json>| value.filter(|value| self.settings.has_metadata && !value.is_null());
        [
            ("scale", scale.map(Json::from)),
            ("precision", scale.map(|_| precision.into())),
            ("connect.doc", metadata(schema.doc.as_deref().map(Json::from))),
            ("connect.version", metadata(schema.version.map(Json::from))),
            ("connect.parameters", metadata(Some(parameters).filter(|all| *all != json!({})))),
            ("connect.default", metadata(default)),
            ("connect.name", metadata(schema.name.as_deref().map(Json::from))),
            (
                "connect.type",
                metadata(matches!(schema.kind, Type::Int8 | Type::Int16).then(|| schema.kind.name().into())),
            ),
            ("logicalType", logical.map(Json::from)),
        ]
    }

    fn default(&self, schema: &Schema, value: &Value) -> Json {
        let text = |bytes: &[u8]| Json::String(bytes.iter().copied().map(char::from).collect());
        match (value, &schema.kind) {
            (Value::Boolean(flag), _) => (*flag).into(),
            (Value::Float32(number), _) => float(&number.to_string()),
            (Value::Float64(number), _) => float(&number.to_string()),
            (Value::String(string), _) => string.as_str().into(),
            (Value::Bytes(bytes), _) => text(bytes),
            (Value::Decimal(number), _) => number.bytes_as(schema.logical()).map_or(Json::Null, |bytes| text(&bytes)),
            (Value::Array(all), Type::Array(items)) => all.iter().map(|item| self.default(items, item)).collect(),
            (Value::Map(all), Type::Map(keys, values)) if self.is_map_key(keys) => {
                all.iter().map(|(key, value)| (key.as_str().unwrap_or_default(), self.default(values, value))).collect()
            }
            (Value::Map(all), Type::Map(keys, values)) => all
                .iter()
                .map(|(key, value)| json!({"key": self.default(keys, key), "value": self.default(values, value)}))
                .collect(),
            (Value::Struct(all), _) if schema.name.as_deref() == Some(UNION) => {
                chosen(schema, all).map(|(schema, value)| self.default(schema, value)).into()
            }
            (Value::Struct(all), Type::Struct(fields)) => fields
                .iter()
                .zip(all)
                .map(|(field, value)| (field, if *value == Value::Null { &field.schema.default } else { value }))
                .map(|(field, value)| (self.name(&field.name), self.default(&field.schema, value)))
                .collect(),
            (number, _) => number.as_i64().into(),
        }
    }

    fn is_map_key(&self, keys: &Schema) -> bool {
        keys.kind == Type::String && (!keys.is_optional || self.settings.allows_optional_keys)
    }

    fn name(&self, name: &str) -> String {
        if self.settings.scrubs { scrubbed_name(name) } else { name.to_owned() }
    }
}

/// Returns whether two schemas of one name are one type. Structs without a name must agree in all that is written.
fn is_same_type(one: &Schema, other: &Schema) -> bool {
    let is_unnamed = one.name.is_none() && matches!(one.kind, Type::Struct(_));
    let is_described_alike = || Schema { is_optional: other.is_optional, ..one.clone() } == *other;
    one.kind == other.kind
        && one.logical() == other.logical()
        && parameter(one, FIXED_SIZE) == parameter(other, FIXED_SIZE)
        && (!is_unnamed || is_described_alike())
}

fn enumeration(schema: &Schema) -> Json {
    let symbols = schema.parameters.iter().filter_map(|(name, _)| name.strip_prefix(ENUM)?.strip_prefix('.'));
    let name = schema.name.as_deref().and_then(|name| name.rsplit('.').next()).unwrap_or_default();
    let mut json = json!({"type": "enum", "symbols": symbols.collect::<Json>()});
    put(&mut json, "doc", parameter(schema, &format!("{ENUM_DOC}{name}")));
    put(&mut json, "default", parameter(schema, &format!("{ENUM_DEFAULT}{name}")));
    json
}

fn put(object: &mut Json, key: &str, text: Option<&str>) {
    if let Some(text) = text {
        object[key] = text.into();
    }
}

/// Returns a valid name. Only a digit at the start needs a letter before it, because other signs become underscores.
pub(super) fn scrubbed_name(name: &str) -> String {
    if name.starts_with(|first: char| first.is_ascii_digit()) {
        scrubbed(name)
    } else {
        scrubbed(&format!("_{name}")).split_off(1)
    }
}

/// Returns the number with these digits. JSON has no NaN and no infinity, so Avro has them as strings.
fn float(digits: &str) -> Json {
    digits
        .parse()
        .ok()
        .and_then(serde_json::Number::from_f64)
        .map_or_else(|| digits.replace("inf", "Infinity").into(), Json::Number)
}

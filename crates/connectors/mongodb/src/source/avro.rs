//! Reads the Avro schemas of `output.schema.*`. Their names are free, because they may be paths.

use ottla_connector::data::{Field, Type};
use ottla_connector::{Done, Fault, Schema, Value};
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;

/// The records that were defined so far, by their full names.
type Records = BTreeMap<String, Schema>;

pub(super) fn default_key() -> Json {
    json!({"type": "record", "name": "keySchema", "fields": [{"name": "_id", "type": "string"}]})
}

pub(super) fn default_value() -> Json {
    let required = |name: &str, kind: &str| json!({"name": name, "type": kind});
    let optional = |name: &str, kind: Json| json!({"name": name, "type": [kind, "null"]});
    let text = |name| optional(name, json!("string"));
    let record = |name: &str, fields: &[Json]| json!({"type": "record", "name": name, "fields": fields});
    let nested = |name, fields: &[Json]| optional(name, record(name, fields));
    let list = |name, items: Json| optional(name, json!({"type": "array", "items": items}));
    let namespace = [required("db", "string"), text("coll")];
    let truncated = record("truncatedArray", &[required("field", "string"), required("newSize", "int")]);
    let update = [
        text("updatedFields"),
        list("removedFields", json!("string")),
        list("truncatedArrays", truncated),
        text("disambiguatedPaths"),
    ];
    let fields = [
        required("_id", "string"),
        text("operationType"),
        text("fullDocumentBeforeChange"),
        text("fullDocument"),
        nested("ns", &namespace),
        nested("to", &namespace),
        text("documentKey"),
        nested("updateDescription", &update),
        text("clusterTime"),
        optional("txnNumber", json!("long")),
        nested("lsid", &[required("id", "string"), required("uid", "string")]),
    ];
    record("ChangeStream", &fields)
}

pub(super) fn read(setting: &str, text: &str, default: fn() -> Json) -> Done<Schema> {
    let invalid = |why: &str| Fault::Stuck(format!("{setting} is no usable Avro schema: {why}"));
    let json = if text.is_empty() { default() } else { text.parse().map_err(|error| invalid(&format!("{error}")))? };
    match schema(&json, "", &mut Records::new()).map_err(|why| invalid(&why))? {
        record @ Schema { kind: Type::Struct(_), is_optional: false, .. } => Ok(record),
        _ => Err(invalid("its top must be a record")),
    }
}

fn schema(json: &Json, namespace: &str, records: &mut Records) -> Result<Schema, String> {
    if let Json::Array(union) = json {
        let is_null = |json: &Json| json == "null" || json["type"] == "null";
        return match union.as_slice() {
            [null, other] | [other, null] if is_null(null) => Ok(schema(other, namespace, records)?.optional()),
            _ => Err("a union must consist of null and one other type".to_owned()),
        };
    }
    Ok(Schema::of(match json.as_str().or(json["type"].as_str()).ok_or("a type is missing")? {
        "boolean" => Type::Boolean,
        "int" => Type::Int32,
        "long" => Type::Int64,
        "float" => Type::Float32,
        "double" => Type::Float64,
        "string" => Type::String,
        "bytes" => Type::Bytes,
        "array" => Type::Array(schema(&json["items"], namespace, records)?.into()),
        "map" => Type::Map(Schema::of(Type::String).into(), schema(&json["values"], namespace, records)?.into()),
        "record" => return record(json, namespace, records),
        "enum" => return Err("use string in place of an enum".to_owned()),
        "fixed" => return Err("use bytes in place of fixed".to_owned()),
        name => {
            let known = records.get(&full_name(name, namespace)).or(records.get(name)).cloned();
            return known.ok_or_else(|| format!("the type {name} is unknown or contains itself"));
        }
    }))
}

fn full_name(name: &str, namespace: &str) -> String {
    if name.contains('.') || namespace.is_empty() { name.to_owned() } else { format!("{namespace}.{name}") }
}

fn record(json: &Json, namespace: &str, records: &mut Records) -> Result<Schema, String> {
    let name = full_name(
        json["name"].as_str().ok_or("a record has no name")?,
        json["namespace"].as_str().unwrap_or(namespace),
    );
    let namespace = name.rsplit_once('.').map_or("", |(namespace, _)| namespace);
    let mut fields: Vec<Field> = Vec::new();
    for field in json["fields"].as_array().ok_or("a record has no fields")? {
        let name = field["name"].as_str().ok_or("a field has no name")?;
        let mut schema = schema(&field["type"], namespace, records).map_err(|why| format!("field {name}: {why}"))?;
        // The original ignores the default of a union.
        if let Some(given) = field.get("default").filter(|given| !schema.is_optional && !given.is_null()) {
            schema.default =
                default(&schema, given).ok_or_else(|| format!("the default of {name} has another type"))?;
        }
        if fields.iter().any(|other| &*other.name == name) {
            return Err(format!("the field {name} occurs twice"));
        }
        fields.push(Field::new(name, schema));
    }
    let record = Schema::of(Type::Struct(fields)).named(name.as_str());
    records.insert(name, record.clone());
    Ok(record)
}

fn default(schema: &Schema, json: &Json) -> Option<Value> {
    Some(match &schema.kind {
        _ if json.is_null() => return (schema.is_optional || schema.default != Value::Null).then_some(Value::Null),
        Type::Boolean => Value::Boolean(json.as_bool()?),
        Type::Int8 | Type::Int16 | Type::Int32 => Value::Int32(json.as_i64()?.try_into().ok()?),
        Type::Int64 => Value::Int64(json.as_i64()?),
        Type::Float32 => Value::Float32(json.as_f64()? as f32),
        Type::Float64 => Value::Float64(json.as_f64()?),
        Type::String => Value::String(json.as_str()?.to_owned()),
        Type::Bytes => {
            Value::Bytes(json.as_str()?.chars().map(|letter| letter.try_into().ok()).collect::<Option<_>>()?)
        }
        Type::Array(items) => {
            Value::Array(json.as_array()?.iter().map(|item| default(items, item)).collect::<Option<_>>()?)
        }
        Type::Map(_, values) => {
            let entry = |(key, value): (&String, _)| Some((Value::String(key.clone()), default(values, value)?));
            Value::Map(json.as_object()?.iter().map(entry).collect::<Option<_>>()?)
        }
        Type::Struct(fields) => Value::Struct(
            fields.iter().map(|field| default(&field.schema, &json[&*field.name])).collect::<Option<_>>()?,
        ),
    })
}

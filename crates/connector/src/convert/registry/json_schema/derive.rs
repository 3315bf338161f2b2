//! The schema of Connect for a JSON Schema.

use super::payload::read;
use super::settings::{ANY_JSON, JsonSchema, ONE_OF};
use crate::convert::registry::mapping::{Budget, Mapped, annotate};
use crate::data::{Field, Schema, Type};
use ottla_schema::json::Subschema;
use serde_json::Value as Json;
use std::collections::BTreeSet;

pub(super) fn derive(settings: &JsonSchema, at: Subschema<'_>, budget: &mut Budget) -> Mapped<Schema> {
    let at = at.resolved();
    budget.part(|budget| {
        let mut branches = Vec::new();
        let alternatives = list(at, "oneOf").iter().chain(list(at, "anyOf")).map(|json| at.inner(json).resolved());
        // Beside a type, alternatives only restrict its values, unless they describe the properties of an object.
        if at.json["properties"].is_null() && (at.json["type"].is_null() || at.json["type"] == "object") {
            for branch in alternatives {
                branches.push((branch.json["type"] != "null").then(|| derive(settings, branch, budget)).transpose()?);
            }
        }
        if branches.is_empty() {
            for word in types(at.json) {
                branches.push((word != "null").then(|| typed(settings, word, at, budget)).transpose()?);
            }
        }
        let mut schema = either(branches);
        for json in list(at, "allOf") {
            schema = both(schema, derive(settings, at.inner(json), budget)?);
        }
        if let Some(default) = at.json.get("default") {
            schema.default = read(settings.format(), &schema, &default.to_string()).unwrap_or_default();
        }
        Ok(schema)
    })
}

/// Returns the types that a schema names, or else those that its keywords imply.
fn types(json: &Json) -> Vec<&str> {
    let of_value = |value: &Json| match value {
        Json::Null => "null",
        Json::Bool(_) => "boolean",
        Json::Number(number) => {
            if number.is_f64() {
                "number"
            } else {
                "integer"
            }
        }
        Json::String(_) => "string",
        Json::Array(_) => "array",
        Json::Object(_) => "object",
    };
    match &json["type"] {
        Json::String(word) => vec![word],
        Json::Array(words) => words.iter().filter_map(Json::as_str).collect(),
        _ => {
            let values = json["enum"].as_array().into_iter().flatten().chain(json.get("const")).map(of_value);
            let implied = json.get("properties").map(|_| "object").or(json.get("items").map(|_| "array"));
            values.chain(implied).collect::<BTreeSet<_>>().into_iter().collect()
        }
    }
}

fn typed(settings: &JsonSchema, word: &str, at: Subschema<'_>, budget: &mut Budget) -> Mapped<Schema> {
    let (json, own) = (at.json, at.json["connect.type"].as_str().unwrap_or_default());
    let mut inner = |json| derive(settings, at.inner(json), budget).map(Into::into);
    let kind = match (word, own) {
        (_, "bytes") => Type::Bytes,
        ("boolean", _) => Type::Boolean,
        ("string", _) => Type::String,
        ("integer", _) => Type::primitive(own).unwrap_or(Type::Int64),
        ("number", "float32") => Type::Float32,
        ("number", _) => Type::Float64,
        ("array", "map") => {
            Type::Map(inner(&json["items"]["properties"]["key"])?, inner(&json["items"]["properties"]["value"])?)
        }
        ("array", _) => Type::Array(inner(&json["items"])?),
        ("object", _) if json["properties"].is_object() => Type::Struct(fields(settings, at, budget)?),
        ("object", _) if json["additionalProperties"].is_object() => {
            Type::Map(Schema::of(Type::String).into(), inner(&json["additionalProperties"])?)
        }
        _ => return Ok(any_json()),
    };
    let [name, doc] = ["title", "description"].map(|keyword| json[keyword].as_str().map(Into::into));
    let mut schema = Schema { name, doc, ..Schema::of(kind) };
    json.as_object().into_iter().for_each(|keywords| annotate(&mut schema, keywords));
    Ok(schema)
}

fn fields(settings: &JsonSchema, at: Subschema<'_>, budget: &mut Budget) -> Mapped<Vec<Field>> {
    let required: BTreeSet<&str> = list(at, "required").iter().filter_map(Json::as_str).collect();
    let mut properties: Vec<_> = at.json["properties"].as_object().into_iter().flatten().collect();
    properties.sort_by_key(|(_, json)| json["connect.index"].as_u64().unwrap_or(u64::MAX));
    let mut fields = Vec::new();
    for (name, json) in properties {
        let mut schema = derive(settings, at.inner(json), budget)?;
        schema.is_optional |= settings.unrequired_is_optional && !required.contains(name.as_str());
        fields.push(Field::new(name.as_str(), schema));
    }
    Ok(fields)
}

/// Returns the schema for alternatives, among which None is null.
fn either(branches: Vec<Option<Schema>>) -> Schema {
    let has_null = branches.contains(&None);
    let mut branches: Vec<Schema> = branches.into_iter().flatten().collect();
    let is_optional = has_null || branches.iter().any(|branch| branch.is_optional);
    if branches.len() <= 1 {
        return branches.pop().map_or_else(any_json, |one| Schema { is_optional, ..one });
    }
    let fields = branches
        .into_iter()
        .enumerate()
        .map(|(at, branch)| Field::new(format!("{ONE_OF}.field.{at}"), branch.optional()));
    Schema { is_optional, ..Schema::of(Type::Struct(fields.collect())).named(ONE_OF) }
}

/// Returns the schema for values that follow two: a struct with the fields of both, or the first that has a type.
fn both(mut first: Schema, second: Schema) -> Schema {
    if first.name.as_deref() == Some(ANY_JSON) {
        return second;
    }
    if !second.fields().is_empty() && [&first, &second].iter().any(|schema| schema.name.as_deref() == Some(ONE_OF)) {
        return any_json();
    }
    if let Type::Struct(fields) = &mut first.kind {
        let known: BTreeSet<_> = fields.iter().map(|field| field.name.clone()).collect();
        fields.extend(second.fields().iter().filter(|field| !known.contains(&field.name)).cloned());
    }
    first
}

fn any_json() -> Schema {
    Schema::of(Type::String).named(ANY_JSON).optional()
}

fn list<'a>(at: Subschema<'a>, keyword: &str) -> &'a [Json] {
    at.json[keyword].as_array().map_or(&[], Vec::as_slice)
}

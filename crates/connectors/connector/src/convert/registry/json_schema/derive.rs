//! The schema of Connect for a JSON Schema.

use super::payload::read;
use super::settings::{ANY_JSON, ENUM, JsonSchema, ONE_OF};
use crate::convert::registry::exact::STRING_FORMAT;
use crate::convert::registry::mapping::{Budget, Mapped, annotate};
use crate::data::{Field, Schema, Type};
use ottla_host::CollectTree;
use ottla_java::hash::{DEFAULT_CAPACITY, sort_as_map};
use ottla_schema::json::Subschema;
use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet};

/// The number of values in a list that count as one part of a schema.
const VALUES_PER_PART: usize = 16;

pub(super) fn derive(settings: &JsonSchema, at: Subschema<'_>, budget: &mut Budget) -> Mapped<Schema> {
    let at = at.resolved();
    let build = |budget: &mut Budget| {
        // A definition is read again at each use, so its long lists count as parts, too.
        let listed: usize = ["enum", "required", "type"].map(|keyword| list(at, keyword).len()).iter().sum();
        for _ in 0..listed / VALUES_PER_PART {
            budget.part(|_| Ok(Schema::of(Type::Boolean)))?;
        }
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
        let others = at.base().into_iter().chain(list(at, "allOf").iter().map(|json| at.inner(json)));
        let mut parts = others.map(|other| derive(settings, other, budget)).collect::<Mapped<Vec<_>>>()?;
        parts.push(either(branches, at.json));
        let mut schema = all(parts);
        if let Some(default) = at.json.get("default") {
            schema.default = read(settings.format(), &schema, &default.to_string()).unwrap_or_default();
        }
        Ok(schema)
    };
    if settings.is_exact { Ok(budget.part_once(at.json, build)?.unwrap_or_else(any_json)) } else { budget.part(build) }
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
            values.chain(implied).collect_tree::<BTreeSet<_>>().into_iter().collect()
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
        // Without a sign that it is a struct, an object is kept whole. Confluent's converter drops its properties.
        ("object", "") if json["additionalProperties"] == false || json["connect.index"].is_number() => {
            Type::Struct(Vec::new())
        }
        ("object", _) if json["additionalProperties"].is_object() => {
            Type::Map(Schema::of(Type::String).into(), inner(&json["additionalProperties"])?)
        }
        _ => return Ok(any_json()),
    };
    let mut schema = Schema::of(kind);
    if schema.kind == Type::String && !json["type"].is_array() {
        schema.parameters = symbols(json).unwrap_or_default();
    }
    if let Some(format) = json["format"].as_str().filter(|_| settings.is_exact && word == "string") {
        schema.parameters.push((STRING_FORMAT.to_owned(), format.to_owned()));
    }
    // Confluent's converter reads a list of types, or a type with its values, as several schemas without a name.
    let has_values = json.get("enum").or(json.get("const")).is_some();
    if !own.is_empty() || json["type"].is_null() || (json["type"].is_string() && !has_values) {
        schema.name = json["title"].as_str().map(Into::into);
        describe(&mut schema, json);
    }
    Ok(schema)
}

fn describe(schema: &mut Schema, json: &Json) {
    schema.doc = json["description"].as_str().map(Into::into);
    json.as_object().into_iter().for_each(|keywords| annotate(schema, keywords));
}

/// Returns the parameters for an `enum` of strings, or for a `const` that stands alone.
fn symbols(json: &Json) -> Option<Vec<(String, String)>> {
    let constant = json.get("const").filter(|_| json["type"].is_null()).map(std::slice::from_ref);
    let values = json["enum"].as_array().map(Vec::as_slice).or(constant)?;
    let symbols =
        values.iter().map(|value| value.as_str().map(|symbol| (format!("{ENUM}.{symbol}"), symbol.to_owned())));
    [Some((ENUM.to_owned(), String::new()))].into_iter().chain(symbols).collect()
}

fn fields(settings: &JsonSchema, at: Subschema<'_>, budget: &mut Budget) -> Mapped<Vec<Field>> {
    let required: BTreeSet<&str> = list(at, "required").iter().filter_map(Json::as_str).collect_tree();
    let mut properties: Vec<_> = at.json["properties"].as_object().into_iter().flatten().collect();
    sort_as_map(&mut properties, DEFAULT_CAPACITY, |(name, _)| name);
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
fn either(branches: Vec<Option<Schema>>, json: &Json) -> Schema {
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
    let mut union = Schema { is_optional, ..Schema::of(Type::Struct(fields.collect())).named(ONE_OF) };
    describe(&mut union, json);
    union
}

/// Returns the schema for values that follow several: a struct with the fields of all, or the first that has a type.
fn all(mut parts: Vec<Schema>) -> Schema {
    parts.retain(|part| !is_any(part));
    let structs = parts.iter().filter(|part| matches!(part.kind, Type::Struct(_))).count();
    if structs <= 1 {
        let rank = |part: &Schema| (part.fields().is_empty(), part.items().is_some_and(|items| is_any(items)));
        return parts.into_iter().min_by_key(rank).unwrap_or_else(any_json);
    }
    if parts.iter().any(|part| part.name.as_deref() == Some(ONE_OF)) {
        return any_json();
    }
    let mut fields: Vec<Field> = Vec::new();
    let mut positions = BTreeMap::new();
    for field in parts.iter().flat_map(Schema::fields) {
        let at = *positions.entry(&field.name).or_insert(fields.len());
        match fields.get_mut(at) {
            Some(earlier) if !is_any(&field.schema) => *earlier = field.clone(),
            Some(_) => {}
            None => fields.push(field.clone()),
        }
    }
    Schema { is_optional: parts.iter().all(|part| part.is_optional), ..Schema::of(Type::Struct(fields)) }
}

fn is_any(schema: &Schema) -> bool {
    schema.name.as_deref() == Some(ANY_JSON)
}

fn any_json() -> Schema {
    Schema::of(Type::String).named(ANY_JSON).optional()
}

fn list<'a>(at: Subschema<'a>, keyword: &str) -> &'a [Json] {
    at.json[keyword].as_array().map_or(&[], Vec::as_slice)
}

//! The JSON Schema for a schema of Connect, with the text of Confluent's converter.
//!
//! Another order of keywords or properties would be another schema with another id. Java keeps both in hash maps.

use super::payload::{has_names, write};
use super::settings::{ENUM, JsonSchema, NAMESPACE, ONE_OF};
use crate::convert::registry::mapping::{Mapped, parameter};
use crate::data::json::split;
use crate::data::{Schema, Type, Value};
use ottla_java::hash::{DEFAULT_CAPACITY, sort_as_map};
use serde_json::Value as Json;

/// The symbol that stands for null in the parameters of an enum.
const NULL_SYMBOL: &str = "<NULL>";

/// A name, and the JSON text of its value.
type Member<'a> = (&'a str, String);

/// Returns the text. `index` is the position of a field, because the properties of JSON have no order.
pub(super) fn define(settings: &JsonSchema, schema: &Schema, index: Option<usize>) -> Mapped<String> {
    if !schema.is_optional {
        return required(settings, schema, index);
    }
    let mut branches = vec![r#"{"type":"null"}"#.to_owned()];
    match alternatives(settings, schema)? {
        Some(alternatives) => branches.extend(alternatives),
        None => branches.push(required(settings, schema, None)?),
    }
    Ok(one_of(&branches, index))
}

fn required(settings: &JsonSchema, schema: &Schema, index: Option<usize>) -> Mapped<String> {
    if let Some(alternatives) = alternatives(settings, schema)? {
        return Ok(one_of(&alternatives, index));
    }
    let (word, own) = types(settings, schema);
    let symbols = symbols(schema);
    let is_struct = matches!(schema.kind, Type::Struct(_));
    Ok(object([
        ("type", (symbols.is_none() && schema.kind != Type::Boolean).then(|| quoted(word))),
        ("enum", symbols),
        ("additionalProperties", (is_struct && !settings.is_open).then(|| false.to_string())),
        ("title", schema.name.as_deref().map(quoted)),
        ("description", schema.doc.as_deref().map(quoted)),
        ("default", default(settings, schema)?),
        ("connect.index", index.map(|index| index.to_string())),
        ("connect.version", schema.version.map(|version| version.to_string())),
        ("connect.type", own.map(quoted)),
        ("connect.parameters", parameters(schema)),
        last_keyword(settings, schema)?,
    ]))
}

/// Returns the keyword with the schemas of the members. Java writes the type of a boolean in this place.
fn last_keyword(settings: &JsonSchema, schema: &Schema) -> Mapped<(&'static str, Option<String>)> {
    Ok(match &schema.kind {
        Type::Array(items) => ("items", Some(define(settings, items, None)?)),
        Type::Map(keys, values) if has_names(keys) => ("additionalProperties", Some(define(settings, values, None)?)),
        Type::Map(keys, values) => {
            let entry = properties(settings, [("key", &**keys), ("value", values)].into_iter())?;
            ("items", Some(object([("type", Some(quoted("object"))), ("properties", entry)])))
        }
        Type::Struct(fields) => {
            ("properties", properties(settings, fields.iter().map(|field| (&*field.name, &*field.schema)))?)
        }
        kind => ("type", (*kind == Type::Boolean).then(|| quoted("boolean"))),
    })
}

fn properties<'a>(
    settings: &JsonSchema,
    fields: impl Iterator<Item = (&'a str, &'a Schema)>,
) -> Mapped<Option<String>> {
    let members = fields.enumerate().map(|(at, (name, schema))| Ok((name, define(settings, schema, Some(at))?)));
    let members = members.collect::<Mapped<Vec<_>>>()?;
    Ok((!members.is_empty()).then(|| hash_map(members, DEFAULT_CAPACITY)))
}

/// Returns the branches of a struct that stands for a union.
fn alternatives(settings: &JsonSchema, schema: &Schema) -> Mapped<Option<Vec<String>>> {
    let branches = schema.fields().iter().enumerate().map(|(at, branch)| required(settings, &branch.schema, Some(at)));
    (schema.name.as_deref() == Some(ONE_OF)).then(|| branches.collect()).transpose()
}

fn one_of(branches: &[String], index: Option<usize>) -> String {
    let list = format!("[{}]", branches.join(","));
    object([("connect.index", index.map(|index| index.to_string())), ("oneOf", Some(list))])
}

/// Returns `type` and `connect.type`.
fn types(settings: &JsonSchema, schema: &Schema) -> (&'static str, Option<&'static str>) {
    match &schema.kind {
        Type::Boolean | Type::String | Type::Array(_) => (schema.kind.name(), None),
        Type::Int8 | Type::Int16 | Type::Int32 | Type::Int64 => ("integer", Some(schema.kind.name())),
        Type::Float32 => ("number", Some("float32")),
        Type::Float64 => ("number", Some("float64")),
        Type::Bytes if schema.logical().is_some() && settings.format().has_numeric_decimals => {
            ("number", Some("bytes"))
        }
        Type::Bytes => ("string", Some("bytes")),
        Type::Map(keys, _) => (if has_names(keys) { "object" } else { "array" }, Some("map")),
        Type::Struct(_) => ("object", None),
    }
}

/// Returns the list of an `enum`, if the parameters of a string hold one.
fn symbols(schema: &Schema) -> Option<String> {
    parameter(schema, ENUM).filter(|_| schema.kind == Type::String)?;
    let symbols = schema.parameters.iter().filter_map(|(name, _)| name.strip_prefix(ENUM)?.strip_prefix('.'));
    let mut symbols: Vec<_> = symbols.map(|symbol| (symbol != NULL_SYMBOL).then_some(symbol)).collect();
    sort_as_map(&mut symbols, DEFAULT_CAPACITY, |symbol| symbol.unwrap_or_default());
    Some(Json::from(symbols).to_string())
}

/// Java collects the parameters in one map, and copies that into the smallest map that holds them.
fn parameters(schema: &Schema) -> Option<String> {
    let foreign = schema.parameters.iter().filter(|(name, _)| !name.starts_with(NAMESPACE));
    let mut members: Vec<Member<'_>> = foreign.map(|(name, value)| (name.as_str(), quoted(value))).collect();
    sort_as_map(&mut members, DEFAULT_CAPACITY, |member| member.0);
    (!members.is_empty()).then(|| hash_map(members, 1))
}

fn default(settings: &JsonSchema, schema: &Schema) -> Mapped<Option<String>> {
    if schema.default == Value::Null {
        return Ok(None);
    }
    let mut text = Vec::new();
    write(settings.format(), schema, &schema.default, &mut text)?;
    Ok(Some(as_org_json(&String::from_utf8_lossy(&text))))
}

/// Returns JSON as the library `org.json` writes it: objects are hash maps, and fractions have no last zeros.
fn as_org_json(json: &str) -> String {
    if let Some(members) = split::members(json) {
        return hash_map(members.iter().map(|(name, json)| (&**name, as_org_json(json))).collect(), DEFAULT_CAPACITY);
    }
    if let Some(items) = split::items(json) {
        return format!("[{}]", items.into_iter().map(as_org_json).collect::<Vec<_>>().join(","));
    }
    let is_fraction = json.contains('.') && !json.contains(['"', 'e', 'E']);
    if is_fraction { json.trim_end_matches('0').trim_end_matches('.') } else { json }.to_owned()
}

fn hash_map(mut members: Vec<Member<'_>>, capacity: usize) -> String {
    sort_as_map(&mut members, capacity, |member| member.0);
    object(members.into_iter().map(|(name, json)| (name, Some(json))))
}

/// Leaves out the members without a value.
fn object<'a>(members: impl IntoIterator<Item = (&'a str, Option<String>)>) -> String {
    let members = members.into_iter().filter_map(|(name, json)| json.map(|json| format!("{}:{json}", quoted(name))));
    format!("{{{}}}", members.collect::<Vec<_>>().join(","))
}

fn quoted(text: &str) -> String {
    Json::from(text).to_string()
}

//! The JSON Schema for a schema of Connect.

use super::payload::{has_names, write};
use super::settings::{JsonSchema, ONE_OF};
use crate::convert::registry::mapping::{Mapped, parameters_json};
use crate::data::{Schema, Type, Value};
use serde_json::{Value as Json, json};

/// Returns the schema. `index` is the position of a field, because the properties of JSON have no order.
pub(super) fn define(settings: &JsonSchema, schema: &Schema, index: Option<usize>) -> Mapped<Json> {
    let mut branches = Vec::from_iter(schema.is_optional.then(|| json!({"type": "null"})));
    if schema.name.as_deref() == Some(ONE_OF) {
        for (at, branch) in schema.fields().iter().enumerate() {
            branches.push(required(settings, &branch.schema, Some(at))?);
        }
    } else if schema.is_optional {
        branches.push(required(settings, schema, None)?);
    } else {
        return required(settings, schema, index);
    }
    Ok(present(json!({"connect.index": index, "oneOf": branches})))
}

fn required(settings: &JsonSchema, schema: &Schema, index: Option<usize>) -> Mapped<Json> {
    let (word, own) = types(settings, schema);
    let mut json = json!({
        "type": word, "title": schema.name.as_deref(), "description": schema.doc.as_deref(),
        "default": default(settings, schema)?, "connect.index": index, "connect.version": schema.version,
        "connect.type": own, "connect.parameters": parameters_json(schema),
    });
    match &schema.kind {
        Type::Array(items) => json["items"] = define(settings, items, None)?,
        Type::Map(keys, values) if has_names(keys) => json["additionalProperties"] = define(settings, values, None)?,
        Type::Map(keys, values) => {
            let entry = json!({"key": define(settings, keys, Some(0))?, "value": define(settings, values, Some(1))?});
            json["items"] = json!({"type": "object", "properties": entry});
        }
        Type::Struct(fields) => {
            let properties = fields
                .iter()
                .enumerate()
                .map(|(at, field)| Ok((&*field.name, define(settings, &field.schema, Some(at))?)));
            json["properties"] = properties.collect::<Mapped<_>>()?;
            json["additionalProperties"] = (!settings.is_open).then_some(false).into();
        }
        _ => {}
    }
    Ok(present(json))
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

fn default(settings: &JsonSchema, schema: &Schema) -> Mapped<Json> {
    if schema.default == Value::Null {
        return Ok(Json::Null);
    }
    let mut text = Vec::new();
    write(settings.format(), schema, &schema.default, &mut text)?;
    Ok(serde_json::from_slice(&text)?)
}

/// Removes the keywords without a value.
fn present(mut json: Json) -> Json {
    if let Some(keywords) = json.as_object_mut() {
        keywords.retain(|_, value| !value.is_null());
    }
    json
}

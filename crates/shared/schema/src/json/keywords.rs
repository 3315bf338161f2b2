//! The keywords of JSON Schema: the form of their values, and the type that they restrict.

use serde_json::Value;

/// The values of the keyword `type`.
pub(super) const TYPES: [&str; 7] = ["null", "boolean", "integer", "number", "string", "array", "object"];

/// The version of the specification that a schema follows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Draft {
    Four,
    Six,
    /// Also for a schema that names no draft, as in Confluent's registry.
    Seven,
    /// 2019-09 and 2020-12.
    Modern,
}

impl Draft {
    /// Returns the draft that `$schema` names.
    pub(super) fn of(schema: &Value) -> Option<Draft> {
        match schema["$schema"].as_str()?.trim_end_matches('#').split_once("://json-schema.org/")?.1 {
            "schema" | "draft-04/schema" => Some(Draft::Four),
            "draft-06/schema" => Some(Draft::Six),
            "draft-07/schema" => Some(Draft::Seven),
            "draft/2019-09/schema" | "draft/2020-12/schema" => Some(Draft::Modern),
            _ => None,
        }
    }
}

/// The form of a keyword's value.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Form {
    Schema,
    Schemas,
    SchemaOrSchemas,
    /// An object of schemas. In `dependencies`, a member may also be a list of names.
    NamedSchemas,
    Types,
    Names,
    List,
    Text,
    Number,
    /// A number, or a boolean in draft 4.
    Limit,
    Boolean,
}

/// Returns the form of a keyword's value, and the type that the keyword implies if the schema names none.
pub(super) fn keyword(name: &str) -> Option<(Form, Option<&'static str>)> {
    Some(match name {
        "type" => (Form::Types, None),
        "enum" => (Form::List, None),
        "$ref" | "$id" | "$schema" | "title" | "description" => (Form::Text, None),
        "not" | "if" | "then" | "else" => (Form::Schema, None),
        "allOf" | "anyOf" | "oneOf" => (Form::Schemas, None),
        "definitions" | "$defs" => (Form::NamedSchemas, None),
        "pattern" | "format" => (Form::Text, Some("string")),
        "minLength" | "maxLength" => (Form::Number, Some("string")),
        "minimum" | "maximum" | "multipleOf" => (Form::Number, Some("number")),
        "exclusiveMinimum" | "exclusiveMaximum" => (Form::Limit, Some("number")),
        "items" => (Form::SchemaOrSchemas, Some("array")),
        "prefixItems" => (Form::Schemas, Some("array")),
        "additionalItems" | "unevaluatedItems" | "contains" => (Form::Schema, Some("array")),
        "minItems" | "maxItems" | "minContains" | "maxContains" => (Form::Number, Some("array")),
        "uniqueItems" => (Form::Boolean, Some("array")),
        "properties" | "patternProperties" => (Form::NamedSchemas, Some("object")),
        "dependencies" | "dependentSchemas" | "dependentRequired" => (Form::NamedSchemas, Some("object")),
        "additionalProperties" | "unevaluatedProperties" | "propertyNames" => (Form::Schema, Some("object")),
        "minProperties" | "maxProperties" => (Form::Number, Some("object")),
        "required" => (Form::Names, Some("object")),
        _ => return None,
    })
}

/// Returns whether a keyword other than `$ref` can make a value invalid. From draft 2019-09 on, `format` cannot.
pub(super) fn restricts(name: &str) -> bool {
    match name {
        "$ref" | "$id" | "$schema" | "title" | "description" | "definitions" | "$defs" | "format" => false,
        "const" | "$dynamicRef" | "$recursiveRef" => true,
        _ => keyword(name).is_some(),
    }
}

pub(super) fn is_schema(value: &Value) -> bool {
    value.is_object() || value.is_boolean()
}

impl Form {
    /// Returns what the value has to be, if it has another form.
    pub(super) fn expected(self, value: &Value) -> Option<&'static str> {
        let all = |test: fn(&Value) -> bool| value.as_array().is_some_and(|items| items.iter().all(test));
        let is_type = |value: &Value| value.as_str().is_some_and(|word| TYPES.contains(&word));
        let is_member = |value: &Value| is_schema(value) || value.is_array();
        let (fits, expected) = match self {
            Form::Schema => (is_schema(value), "a schema"),
            Form::Schemas => (all(is_schema), "a list of schemas"),
            Form::SchemaOrSchemas => (is_schema(value) || all(is_schema), "a schema or a list of schemas"),
            Form::NamedSchemas => {
                (value.as_object().is_some_and(|all| all.values().all(is_member)), "an object of schemas")
            }
            Form::Types => (is_type(value) || all(is_type), "null, boolean, integer, number, string, array or object"),
            Form::Names => (all(Value::is_string), "a list of names"),
            Form::List => (value.is_array(), "a list"),
            Form::Text => (value.is_string(), "a string"),
            Form::Number => (value.is_number(), "a number"),
            Form::Limit => (value.is_number() || value.is_boolean(), "a number"),
            Form::Boolean => (value.is_boolean(), "true or false"),
        };
        (!fits).then_some(expected)
    }
}

/// Returns the schemas that stand directly in a schema.
pub(super) fn subschemas(schema: &Value) -> impl Iterator<Item = &Value> {
    schema.as_object().into_iter().flatten().flat_map(|(name, value)| {
        match (keyword(name).map(|(form, _)| form), value) {
            (Some(Form::Schemas | Form::SchemaOrSchemas), Value::Array(all)) => all.iter().collect(),
            (Some(Form::NamedSchemas), Value::Object(all)) => all.values().collect(),
            (Some(Form::Schema | Form::SchemaOrSchemas), _) => vec![value],
            _ => Vec::new(),
        }
    })
}

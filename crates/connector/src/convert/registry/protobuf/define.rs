//! The Protobuf file for a schema of Connect. The registry lays the text out.

use super::known::message_for;
use super::settings::{Protobuf, TAG};
use crate::convert::registry::mapping::{Mapped, PRECISION, Unnamed, bad, parameter, scrubbed};
use crate::data::{Field, Schema, Type};
use ottla_schema::Format;
use ottla_schema::client::Definition;
use prost_reflect::DescriptorPool;
use std::collections::BTreeSet;

struct Definer<'a> {
    settings: &'a Protobuf,
    unnamed: Unnamed,
    imports: Vec<&'static str>,
}

/// The messages that are nested in one: name, Connect's type, and text.
type Nested = Vec<(String, Type, String)>;

pub(super) fn define(settings: &Protobuf, schema: &Schema) -> Mapped<Definition> {
    let Type::Struct(fields) = &schema.kind else {
        let wrapper =
            scalar(&schema.kind).and_then(|(_, wrapper)| DescriptorPool::global().get_message_by_name(wrapper));
        return wrapper
            .as_ref()
            .map(Definition::from)
            .ok_or_else(|| bad("a Protobuf record cannot be an array or a map; use HoistField"));
    };
    let mut definer = Definer { settings, unnamed: Unnamed::default(), imports: Vec::new() };
    let (package, name) = definer.names(schema)?;
    let message = definer.message(&name, fields)?;
    let mut lines = vec!["syntax = \"proto3\";".to_owned()];
    lines.extend(package.as_ref().map(|package| format!("package {package};")));
    lines.extend(definer.imports.iter().map(|path| format!("import \"{path}\";")));
    lines.push(message);
    let name = package.map(|package| format!("{package}.{name}")).or(Some(name));
    Ok(Definition { format: Format::Protobuf, text: lines.join("\n"), name, ..Definition::default() })
}

impl Definer<'_> {
    fn message(&mut self, name: &str, fields: &[Field]) -> Mapped<String> {
        let tag = |field: &Field| parameter(&field.schema, TAG)?.parse::<u32>().ok();
        let taken: BTreeSet<u32> = fields.iter().filter_map(tag).collect();
        let mut free = (1..).filter(|number| !taken.contains(number));
        let (mut text, mut nested) = (format!("message {name} {{\n"), Nested::new());
        for field in fields {
            let (label, schema) = match &field.schema.kind {
                Type::Array(items) if items.items().is_some() => {
                    return Err(bad(format!("field {}: Protobuf has no arrays of arrays or maps", field.name)));
                }
                Type::Array(items) => ("repeated", items),
                Type::Map(..) => ("repeated", &field.schema),
                _ => (
                    if self.settings.has_optionals && field.schema.is_optional { "optional" } else { "" },
                    &field.schema,
                ),
            };
            let (of, number) =
                (self.type_of(schema, fields, &mut nested)?, tag(field).or_else(|| free.next()).unwrap_or(0));
            text += &format!("{label} {of} {} = {number}{};\n", self.word(&field.name)?, options(schema));
        }
        Ok(nested.iter().fold(text, |text, (_, _, message)| text + message) + "}\n")
    }

    fn type_of(&mut self, schema: &Schema, siblings: &[Field], nested: &mut Nested) -> Mapped<String> {
        if let Some((path, name)) = schema.logical().map(message_for) {
            self.import(path);
            return Ok(name.to_owned());
        }
        match scalar(&schema.kind) {
            Some((_, wrapper)) if self.settings.has_wrappers && schema.is_optional => {
                self.import("google/protobuf/wrappers.proto");
                Ok(wrapper.to_owned())
            }
            Some((plain, _)) => Ok(plain.to_owned()),
            None => self.nest(schema, siblings, nested),
        }
    }

    /// Declares the message for a struct or for the entries of a map, and returns its name.
    fn nest(&mut self, schema: &Schema, siblings: &[Field], nested: &mut Nested) -> Mapped<String> {
        let (_, mut name) = self.names(schema)?;
        let (suffix, fields) = match &schema.kind {
            Type::Map(keys, values) => {
                ("Entry", vec![Field::new("key", keys.clone()), Field::new("value", values.clone())])
            }
            _ => ("Message", schema.fields().to_vec()),
        };
        name.extend(schema.keys().map(|_| suffix));
        while siblings.iter().any(|field| *field.name == name)
            || nested.iter().any(|(other, kind, _)| *other == name && *kind != schema.kind)
        {
            name += suffix;
        }
        if nested.iter().all(|(other, ..)| *other != name) {
            nested.push((name.clone(), schema.kind.clone(), self.message(&name, &fields)?));
        }
        Ok(name)
    }

    /// Returns the package and the simple name.
    fn names(&mut self, schema: &Schema) -> Mapped<(Option<String>, String)> {
        let words = schema.name.iter().flat_map(|name| name.split('.'));
        let mut words = words.map(|word| self.word(word)).collect::<Mapped<Vec<_>>>()?;
        let name = words.pop().unwrap_or_else(|| self.unnamed.next());
        Ok(((!words.is_empty()).then(|| words.join(".")), name))
    }

    fn word(&self, name: &str) -> Mapped<String> {
        let clean = Some(scrubbed(name)).filter(|clean| self.settings.scrubs || clean == name);
        clean.ok_or_else(|| bad(format!("Protobuf does not allow the name {name:?}; set scrub.invalid.names=true")))
    }

    fn import(&mut self, path: &'static str) {
        if !self.imports.contains(&path) {
            self.imports.push(path);
        }
    }
}

/// Returns the scalar type and its wrapper.
fn scalar(kind: &Type) -> Option<(&'static str, &'static str)> {
    Some(match kind {
        Type::Boolean => ("bool", "google.protobuf.BoolValue"),
        Type::Int8 | Type::Int16 | Type::Int32 => ("int32", "google.protobuf.Int32Value"),
        Type::Int64 => ("int64", "google.protobuf.Int64Value"),
        Type::Float32 => ("float", "google.protobuf.FloatValue"),
        Type::Float64 => ("double", "google.protobuf.DoubleValue"),
        Type::String => ("string", "google.protobuf.StringValue"),
        Type::Bytes => ("bytes", "google.protobuf.BytesValue"),
        Type::Array(_) | Type::Map(..) | Type::Struct(_) => return None,
    })
}

/// Returns the option with what the type of a field does not tell. As with Confluent's converter, it has no import.
fn options(schema: &Schema) -> String {
    let small = matches!(schema.kind, Type::Int8 | Type::Int16).then(|| schema.kind.name());
    let of_decimal = |name| schema.logical().and_then(|_| parameter(schema, name));
    let all = [("connect.type", small), ("precision", of_decimal(PRECISION)), ("scale", of_decimal("scale"))];
    let all: Vec<_> =
        all.into_iter().filter_map(|(key, value)| Some(format!("{{ key: {key:?}, value: {:?} }}", value?))).collect();
    if all.is_empty() {
        return String::new();
    }
    format!(" [(confluent.field_meta) = {{ params: [{}] }}]", all.join(", "))
}

//! The Protobuf file for a schema of Connect, as Confluent's converter writes it. The registry lays the text out.

use super::known::message_for;
use super::settings::{ENUM, Protobuf, TAG, TYPE, union_name};
use crate::convert::registry::mapping::{Mapped, PRECISION, bad, parameter, scrubbed};
use crate::data::{Field, Schema, Type};
use ottla_host::CollectTree;
use ottla_schema::Format;
use ottla_schema::client::Definition;
use prost_reflect::DescriptorPool;
use std::collections::BTreeSet;

/// The other integer types that the parameter [`TYPE`] may name, each with Connect's type and its wrapper.
const INTEGERS: [(&str, Type, &str); 8] = [
    ("sint32", Type::Int32, "Int32"),
    ("sfixed32", Type::Int32, "Int32"),
    ("uint32", Type::Int64, "UInt32"),
    ("fixed32", Type::Int64, "UInt32"),
    ("uint64", Type::Int64, "UInt64"),
    ("fixed64", Type::Int64, "UInt64"),
    ("sint64", Type::Int64, "Int64"),
    ("sfixed64", Type::Int64, "Int64"),
];

/// The ways to write the same schema.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Spelling {
    Confluent,
    /// That of subjects which earlier releases have begun. The first message without a name has no number, the name of a
    /// map keeps its underscores, and each parameter has its key first.
    Earlier,
}

struct Definer<'a> {
    settings: &'a Protobuf,
    spelling: Spelling,
    /// The number of structs and maps without a name so far.
    unnamed: usize,
    imports: Vec<&'static str>,
    /// The messages that are being written, the outermost first.
    open: Vec<Message>,
}

struct Message {
    name: String,
    fields: Vec<Field>,
    nested: Vec<Nested>,
}

/// A message or an enum within a message.
struct Nested {
    name: String,
    /// The text behind the keyword and the name.
    body: String,
    keyword: &'static str,
}

pub(super) fn define(settings: &Protobuf, schema: &Schema, spelling: Spelling) -> Mapped<Definition> {
    let Type::Struct(fields) = &schema.kind else {
        let name = scalar(&Schema::of(schema.kind.clone())).map(|(_, wrapper)| wrapper);
        let wrapper = name.and_then(|name| DescriptorPool::global().get_message_by_name(&name));
        let missing = || bad("a Protobuf record cannot be an array or a map; use HoistField");
        return wrapper.as_ref().map(Definition::from).ok_or_else(missing);
    };
    let mut definer = Definer { settings, spelling, unnamed: 0, imports: Vec::new(), open: Vec::new() };
    let (package, name) = definer.names(schema)?;
    let body = definer.body(&name, fields)?;
    let mut lines = vec!["syntax = \"proto3\";".to_owned()];
    lines.extend(package.as_ref().map(|package| format!("package {package};")));
    lines.extend(definer.imports.iter().map(|path| format!("import \"{path}\";")));
    lines.push(format!("message {name} {body}"));
    let name = package.map(|package| format!("{package}.{name}")).or(Some(name));
    Ok(Definition { format: Format::Protobuf, text: lines.join("\n"), name, ..Definition::default() })
}

impl Definer<'_> {
    /// Returns the braces of a message with all that is in them.
    fn body(&mut self, name: &str, fields: &[Field]) -> Mapped<String> {
        let tag = |field: &Field| parameter(&field.schema, TAG)?.parse::<u32>().ok();
        let flat: Vec<Field> = fields.iter().flat_map(branches).cloned().collect();
        let taken: BTreeSet<u32> = flat.iter().filter_map(tag).collect_tree();
        let mut free = (1..).filter(|number| !taken.contains(number));
        self.open.push(Message { name: name.to_owned(), fields: flat, nested: Vec::new() });
        let mut text = "{\n".to_owned();
        for field in fields {
            let mut lines = String::new();
            for branch in branches(field) {
                lines += &self.field(branch, tag(branch).or_else(|| free.next()).unwrap_or(0))?;
            }
            text += &match (union_name(&field.schema), &field.schema.kind) {
                (Some(oneof), _) => format!("oneof {} {{\n{lines}}}\n", self.word(oneof)?),
                (None, Type::Array(_) | Type::Map(..)) => format!("repeated {lines}"),
                (None, _) if self.settings.has_optionals && field.schema.is_optional => format!("optional {lines}"),
                (None, _) => lines,
            };
        }
        for Nested { keyword, name, body } in self.open.pop().into_iter().flat_map(|message| message.nested) {
            text += &format!("{keyword} {name} {body}");
        }
        Ok(text + "}\n")
    }

    /// Returns a field without its label.
    fn field(&mut self, field: &Field, number: u32) -> Mapped<String> {
        let schema = match &field.schema.kind {
            Type::Array(items) if items.items().is_some() => {
                return Err(bad(format!("field {}: Protobuf has no arrays of arrays or maps", field.name)));
            }
            Type::Array(items) => items,
            _ => &field.schema,
        };
        Ok(format!(
            "{} {} = {number}{};\n",
            self.type_of(schema)?,
            self.word(&field.name)?,
            options(schema, self.spelling)
        ))
    }

    fn type_of(&mut self, schema: &Schema) -> Mapped<String> {
        if let Some((path, name)) = schema.logical().map(message_for) {
            self.import(path);
            return Ok(name.to_owned());
        }
        if let Some(name) = parameter(schema, ENUM).filter(|_| matches!(schema.kind, Type::String | Type::Int32)) {
            let name = self.word(name)?;
            return Ok(self.nest(Nested { keyword: "enum", name, body: constants(schema)? }, "Enum"));
        }
        match scalar(schema) {
            Some((_, wrapper)) if self.settings.has_wrappers && schema.is_optional => {
                self.import("google/protobuf/wrappers.proto");
                Ok(wrapper)
            }
            Some((plain, _)) => Ok(plain.to_owned()),
            None => self.message(schema),
        }
    }

    /// Declares the message for a struct or for the entries of a map, and returns its name.
    fn message(&mut self, schema: &Schema) -> Mapped<String> {
        let (_, name) = self.names(schema)?;
        if let Type::Map(keys, values) = &schema.kind {
            let name = if self.spelling == Spelling::Earlier { name + "Entry" } else { entry_name(&name) };
            let body = self.body(&name, &[Field::new("key", keys.clone()), Field::new("value", values.clone())])?;
            return Ok(self.nest(Nested { keyword: "message", name, body }, "Entry"));
        }
        // A type that contains itself was read as a tree, which ends in a struct without fields.
        let own: Vec<&str> = schema.fields().iter().flat_map(branches).map(|field| &*field.name).collect();
        let is_same = |outer: &Message| own.is_empty() || outer.fields.iter().map(|field| &*field.name).eq(own.clone());
        if self.open.iter().any(|outer| outer.name == name && is_same(outer)) {
            return Ok(name);
        }
        let body = self.body(&name, schema.fields())?;
        Ok(self.nest(Nested { keyword: "message", name, body }, "Message"))
    }

    /// Adds a type to the innermost message, once. Its name gets `suffix` while a field or another type has that name.
    fn nest(&mut self, mut new: Nested, suffix: &str) -> String {
        let Message { fields, nested, .. } = self.open.last_mut().expect("a field is written within a message");
        while fields.iter().any(|field| *field.name == new.name)
            || nested.iter().any(|other| other.name == new.name && other.body != new.body)
        {
            new.name += suffix;
        }
        let name = new.name.clone();
        if nested.iter().all(|other| other.name != name) {
            nested.push(new);
        }
        name
    }

    /// Returns the package and the simple name.
    fn names(&mut self, schema: &Schema) -> Mapped<(Option<String>, String)> {
        let words = schema.name.iter().filter(|name| !name.is_empty()).flat_map(|name| name.split('.'));
        let mut words = words.map(|word| self.word(word)).collect::<Mapped<Vec<_>>>()?;
        let name = words.pop().unwrap_or_else(|| {
            self.unnamed += 1;
            match (self.spelling, self.unnamed) {
                (Spelling::Earlier, 1) => "ConnectDefault".to_owned(),
                (Spelling::Earlier | Spelling::Confluent, number) => format!("ConnectDefault{number}"),
            }
        });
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

/// Returns the fields of a oneof, or else the field itself.
fn branches(field: &Field) -> &[Field] {
    if union_name(&field.schema).is_some() { field.schema.fields() } else { std::slice::from_ref(field) }
}

/// Returns the name of the message for a map: `FooBarEntry` for `foo_bar`, but `fooEntry` for `foo`.
fn entry_name(map: &str) -> String {
    let capitalized = |word: &str| {
        let (first, rest) = word.split_at(word.len().min(1));
        first.to_ascii_uppercase() + &rest.to_ascii_lowercase()
    };
    let stem: String = if map.contains('_') { map.split('_').map(capitalized).collect() } else { map.to_owned() };
    stem + "Entry"
}

/// Returns the braces of an enum with its constants.
fn constants(schema: &Schema) -> Mapped<String> {
    let mut lines = String::new();
    let mut numbers = BTreeSet::new();
    let mut has_aliases = false;
    for (key, number) in &schema.parameters {
        let Some(name) = key.strip_prefix(ENUM).and_then(|rest| rest.strip_prefix('.')) else { continue };
        let number = number.parse::<i32>().ok().filter(|_| scrubbed(name) == name);
        let number = number.ok_or_else(|| bad(format!("the parameter {key} is no constant of an enum")))?;
        has_aliases |= !numbers.insert(number);
        lines += &format!("{name} = {number};\n");
    }
    // An enum of proto2 may lack the number 0, which proto3 requires.
    let zero = if numbers.contains(&0) { "" } else { "UNSPECIFIED_VALUE = 0;\n" };
    Ok(format!("{{\n{}{zero}{lines}}}\n", if has_aliases { "option allow_alias = true;\n" } else { "" }))
}

/// Returns the scalar type and its wrapper.
fn scalar(schema: &Schema) -> Option<(&'static str, String)> {
    let named = INTEGERS.iter().find(|(name, kind, _)| parameter(schema, TYPE) == Some(name) && *kind == schema.kind);
    let (plain, wrapper) = match (named, &schema.kind) {
        (Some((plain, _, wrapper)), _) => (*plain, *wrapper),
        (_, Type::Boolean) => ("bool", "Bool"),
        (_, Type::Int8 | Type::Int16 | Type::Int32) => ("int32", "Int32"),
        (_, Type::Int64) => ("int64", "Int64"),
        (_, Type::Float32) => ("float", "Float"),
        (_, Type::Float64) => ("double", "Double"),
        (_, Type::String) => ("string", "String"),
        (_, Type::Bytes) => ("bytes", "Bytes"),
        (_, Type::Array(_) | Type::Map(..) | Type::Struct(_)) => return None,
    };
    Some((plain, format!("google.protobuf.{wrapper}Value")))
}

/// Returns the option with what the type of a field does not tell. As with Confluent's converter, it has no import,
/// and the parameters of a decimal have their value before their key.
fn options(schema: &Schema, spelling: Spelling) -> String {
    let mut all = Vec::new();
    if matches!(schema.kind, Type::Int8 | Type::Int16) {
        all.push(format!("{{ key: \"connect.type\", value: {:?} }}", schema.kind.name()));
    }
    for (key, name) in [("precision", PRECISION), ("scale", "scale")] {
        let value = schema.logical().and_then(|_| parameter(schema, name));
        all.extend(value.map(|value| match spelling {
            Spelling::Confluent => format!("{{ value: {value:?}, key: {key:?} }}"),
            Spelling::Earlier => format!("{{ key: {key:?}, value: {value:?} }}"),
        }));
    }
    if all.is_empty() {
        return String::new();
    }
    format!(" [(confluent.field_meta) = {{ params: [{}] }}]", all.join(", "))
}

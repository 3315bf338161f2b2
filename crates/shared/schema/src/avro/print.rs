//! Writes an Avro schema with the order of attributes that Avro's Java library has.

use super::model::{AvroSchema, Field, Kind, Name, Type, TypeId};
use ottla_host::CollectTree;
use serde::Serialize;
use serde_json::ser::{CharEscape, CompactFormatter, Formatter};
use serde_json::{Map, Value};
use std::collections::BTreeSet;
use std::io;

/// Below this depth an imported type is written by its name, because a chain of imported types has no bound.
const DEPTH_MAX: usize = 128;

/// The forms of a schema's text.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Layout {
    /// Imported schemas appear by name.
    Canonical,
    /// Properties and aliases are sorted, too.
    Normalized,
    /// Imported schemas are written out.
    Resolved,
}

type Object = Map<String, Value>;

struct Printer<'a> {
    schema: &'a AvroSchema,
    layout: Layout,
    written: BTreeSet<&'a Name>,
}

/// Writes very large and very small numbers and control characters as Java does: `1.0E10`, `\u001F`.
struct JavaSpelling;

pub(crate) fn print(schema: &AvroSchema, layout: Layout) -> String {
    let imported = schema.imported.iter().filter_map(|id| schema[*id].name.as_ref());
    let written = imported.filter(|_| layout != Layout::Resolved).collect_tree();
    let json = Printer { schema, layout, written }.any(schema.root, "", 0);
    let mut serializer = serde_json::Serializer::with_formatter(Vec::new(), JavaSpelling);
    json.serialize(&mut serializer).expect("the keys of a Value are strings, and writing to a Vec cannot fail");
    String::from_utf8(serializer.into_inner()).expect("the serializer writes only strings and ASCII")
}

impl<'a> Printer<'a> {
    fn any(&mut self, id: TypeId, space: &str, depth: usize) -> Value {
        let of: &'a Type = &self.schema[id];
        if let Some(name) = &of.name {
            let is_first = depth < DEPTH_MAX && self.written.insert(name);
            return if is_first { self.named(of, name, space, depth) } else { name.seen_from(space).into() };
        }
        let mut object = Object::new();
        put(&mut object, "type", Some(of.kind.word()));
        match &of.kind {
            Kind::Union(branches) => return branches.iter().map(|id| self.any(*id, space, depth + 1)).collect(),
            Kind::Array(items) => put(&mut object, "items", Some(self.any(*items, space, depth + 1))),
            Kind::Map(values) => put(&mut object, "values", Some(self.any(*values, space, depth + 1))),
            primitive if of.properties.is_empty() => return primitive.word().into(),
            _ => {}
        }
        object.extend(self.properties(&of.properties, logical_keys(&of.properties)));
        object.into()
    }

    fn named(&mut self, of: &Type, name: &Name, space: &str, depth: usize) -> Value {
        let mut object = Object::new();
        let is_error = matches!(of.kind, Kind::Record { is_error: true, .. });
        put(&mut object, "type", Some(if is_error { "error" } else { of.kind.word() }));
        put(&mut object, "name", Some(name.simple.as_str()));
        put(&mut object, "namespace", (name.space != space).then_some(name.space.as_str()));
        put(&mut object, "doc", of.doc.as_deref().filter(|doc| self.layout != Layout::Normalized || !doc.is_empty()));
        if let Kind::Record { fields, .. } = &of.kind {
            let fields: Value = fields.iter().map(|field| self.field(field, &name.space, depth)).collect();
            put(&mut object, "fields", Some(fields));
        } else if let Kind::Enum { symbols, default } = &of.kind {
            put(&mut object, "symbols", Some(symbols.clone()));
            put(&mut object, "default", default.as_deref());
        } else if let Kind::Fixed(size) = of.kind {
            put(&mut object, "size", Some(size));
        }
        object.extend(self.properties(&of.properties, logical_keys(&of.properties)));
        put(&mut object, "aliases", self.aliases(&of.aliases, |alias| alias.seen_from(&name.space)));
        object.into()
    }

    fn field(&mut self, field: &Field, space: &str, depth: usize) -> Value {
        let mut object = Object::new();
        put(&mut object, "name", Some(field.name.as_str()));
        put(&mut object, "type", Some(self.any(field.of, space, depth + 1)));
        put(&mut object, "doc", field.doc.as_deref());
        put(&mut object, "default", field.default.clone());
        put(&mut object, "order", field.order.as_deref());
        put(&mut object, "aliases", self.aliases(&field.aliases, String::clone));
        object.extend(self.properties(&field.properties, &[]));
        object.into()
    }

    fn aliases<T: ToString>(&self, aliases: &[T], write: impl Fn(&T) -> String) -> Option<Value> {
        let mut aliases: Vec<&T> = aliases.iter().collect();
        if self.layout == Layout::Normalized {
            aliases.sort_by_cached_key(|alias| alias.to_string());
        }
        (!aliases.is_empty()).then(|| aliases.into_iter().map(write).collect())
    }

    fn properties(&self, properties: &Object, first: &[&str]) -> Vec<(String, Value)> {
        let mut properties: Vec<_> = properties.clone().into_iter().collect();
        if self.layout == Layout::Normalized {
            properties.sort_by_cached_key(|(key, _)| (!first.contains(&key.as_str()), key.clone()));
            properties.iter_mut().for_each(|(_, value)| value.sort_all_objects());
        }
        properties
    }
}

/// Returns the properties that a normalized type has before the others.
fn logical_keys(properties: &Object) -> &'static [&'static str] {
    match (properties.get("logicalType").and_then(Value::as_str), properties.get("scale").and_then(Value::as_u64)) {
        (Some("decimal"), Some(1..)) => &["logicalType", "precision", "scale"],
        (Some("decimal"), _) => &["logicalType", "precision"],
        _ => &["logicalType"],
    }
}

fn put(object: &mut Object, key: &str, value: Option<impl Into<Value>>) {
    object.extend(value.map(|value| (key.to_owned(), value.into())));
}

impl Formatter for JavaSpelling {
    fn write_char_escape<W: ?Sized + io::Write>(&mut self, out: &mut W, escape: CharEscape) -> io::Result<()> {
        match escape {
            CharEscape::AsciiControl(byte) => write!(out, "\\u{byte:04X}"),
            other => CompactFormatter.write_char_escape(out, other),
        }
    }

    fn write_f64<W: ?Sized + io::Write>(&mut self, out: &mut W, number: f64) -> io::Result<()> {
        if number == 0.0 || (1e-3..1e7).contains(&number.abs()) {
            return write!(out, "{number:?}");
        }
        let text = format!("{number:E}");
        out.write_all(if text.contains('.') { text } else { text.replace('E', ".0E") }.as_bytes())
    }
}

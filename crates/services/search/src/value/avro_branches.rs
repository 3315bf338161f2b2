//! Finds the branches of unions that the JSON of an Avro value does not show.

use super::Audience;
use super::avro::{Reader, walk};
use super::tree::Tree;
use ottla_schema::avro::{AvroSchema, Kind, Type};
use ottla_schema::value::avro_walk::{Content, Part, Visitor};
use std::collections::BTreeMap;

#[derive(Clone, Copy)]
struct BranchFinder<'s>(&'s AvroSchema);

/// A part, without its inner parts, and the branches at or below it by their paths.
struct Outline {
    shape: Tree,
    branches: Vec<(String, String)>,
}

pub(super) fn branches(schema: &AvroSchema, bytes: &[u8]) -> BTreeMap<String, String> {
    let outline = schema.has_choices().then(|| walk(schema, bytes).read(BranchFinder(schema)).ok()).flatten();
    outline.into_iter().flat_map(|outline| outline.branches).collect()
}

impl Visitor for BranchFinder<'_> {
    type Value = Outline;

    fn value(self, part: Part<'_>, content: Content<'_, Outline>) -> Option<Outline> {
        let object = Tree::Object(Vec::new());
        let leaf = match content {
            Content::Record(fields, values) => {
                return Some(joined(object, values, |at| format!(".{}", fields[at].name)));
            }
            Content::Map(entries) => {
                let (keys, values): (Vec<_>, Vec<_>) = entries.into_iter().unzip();
                return Some(joined(object, values, |at| format!(".{}", keys[at])));
            }
            Content::Array(items) => {
                let count = items.len();
                return Some(joined(Tree::List(Vec::new()), items, |at| format!("[{at}/{count}]")));
            }
            Content::Branch { at, of, mut value } => {
                let Kind::Union(all) = &part.of.kind else { return None };
                if all.iter().enumerate().any(|(other, id)| other != at && may_take(&self.0[*id], &value.shape)) {
                    value.branches.push((String::new(), of.full_name()));
                }
                return Some(value);
            }
            Content::Null => Content::Null,
            Content::Boolean(flag) => Content::Boolean(flag),
            Content::Integer(number) => Content::Integer(number),
            Content::Float(number) => Content::Float(number),
            Content::Double(number) => Content::Double(number),
            Content::Bytes(bytes) => Content::Bytes(bytes),
            Content::String(text) => Content::String(text),
        };
        Some(Outline { shape: Reader(Audience::People).value(part, leaf)?, branches: Vec::new() })
    }
}

fn joined(shape: Tree, parts: Vec<Outline>, step: impl Fn(usize) -> String) -> Outline {
    let below = parts.into_iter().enumerate().flat_map(|(at, part)| part.branches.into_iter().map(move |it| (at, it)));
    Outline { shape, branches: below.map(|(at, (path, name))| (step(at) + &path, name)).collect() }
}

/// Returns whether a type takes some values of the same kind of JSON, so that an edit could lead to it.
fn may_take(of: &Type, shape: &Tree) -> bool {
    let has_meaning = of.properties.contains_key("logicalType");
    match (shape, &of.kind) {
        (Tree::Logical(logical), _) => may_take(of, &logical.meant),
        (Tree::Object(_), Kind::Record { .. } | Kind::Map(_))
        | (Tree::Number(_), Kind::Int | Kind::Long | Kind::Float | Kind::Double)
        | (Tree::Text(_), Kind::String | Kind::Enum { .. } | Kind::Bytes | Kind::Fixed(_)) => true,
        (Tree::Number(_), Kind::Bytes | Kind::Fixed(_)) | (Tree::Text(_), Kind::Int | Kind::Long) => has_meaning,
        // A number that JSON lacks is shown by its name.
        (Tree::Text(name), Kind::Float | Kind::Double) => name.parse::<f64>().is_ok(),
        _ => false,
    }
}

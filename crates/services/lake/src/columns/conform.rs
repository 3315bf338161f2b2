//! Gives plain JSON the maps and unions of its JSON Schema, so that its values fit the columns of that schema.

use super::shaping::Shaping;
use super::tape::{Item, Tape};
use crate::format::fields::Primitive;
use ottla_connector::convert::{ANY_JSON, ONE_OF};
use ottla_connector::data::{Field, Schema, Type};

/// Copies values to the end of their tape.
struct Conformer<'a> {
    tape: &'a mut Tape,
    shaping: &'a Shaping,
}

impl Tape {
    /// Returns the index of a value in which the schema's maps are maps, and its unions are structs with one branch.
    /// The alternatives of a whole value stay its own fields, and so does a field whose type the user has fixed.
    pub(crate) fn conformed(&mut self, root: usize, schema: &Schema, shaping: &Shaping) -> usize {
        if is_union(schema) || !schema.fields().iter().any(|field| differs_from_json(&field.schema)) {
            return root;
        }
        Conformer { tape: self, shaping }.copy(root, Some(schema), "")
    }
}

impl Conformer<'_> {
    /// `path` joins the names of the fields with dots.
    fn copy(&mut self, at: usize, schema: Option<&Schema>, path: &str) -> usize {
        let node = self.tape.nodes[at];
        let schema = schema.filter(|_| !self.shaping.has_type_at(path));
        if let Some(branch) = schema.filter(|it| is_union(it)).and_then(|union| self.branch(at, union)) {
            let holder = self.tape.push(node.name, Item::Struct);
            let inner = self.copy(at, Some(&branch.schema), path);
            self.tape.rename(inner, branch.name.as_bytes());
            self.tape.close(holder);
            return holder;
        }
        let is_map =
            matches!(node.item, Item::Struct) && schema.is_some_and(is_typed_map) && !self.shaping.has_type_below(path);
        let copy = self.tape.push(node.name, if is_map { Item::Map } else { node.item });
        let items = schema.and_then(Schema::items).map(|items| &**items);
        for part in Vec::from_iter(self.tape.parts(at)) {
            if is_map {
                let key = self.tape.nodes[part].name;
                self.tape.add(b"", Item::Bytes(Primitive::String, key));
            }
            if is_map || matches!(node.item, Item::List) {
                self.copy(part, items, path);
            } else {
                let field = schema.and_then(|schema| field_named(schema, self.tape.name(part)));
                let dot = if path.is_empty() { "" } else { "." };
                let path = field.map(|field| format!("{path}{dot}{}", field.name)).unwrap_or_default();
                self.copy(part, field.map(|field| &*field.schema), &path);
            }
        }
        self.tape.close(copy);
        copy
    }

    /// Returns the branch with the type of a value. Among structs, it is the first that declares most of its members.
    fn branch<'s>(&self, at: usize, union: &'s Schema) -> Option<&'s Field> {
        let fit = |branch: &Schema| match (self.tape.item(at), &branch.kind) {
            (Item::Struct, Type::Struct(_)) => {
                Some(self.tape.parts(at).filter(|part| field_named(branch, self.tape.name(*part)).is_some()).count())
            }
            (Item::Integer(_), Type::Int8 | Type::Int16 | Type::Int32 | Type::Int64) => Some(1),
            (Item::Integer(_) | Item::Real(..) | Item::Digits(_), Type::Float32 | Type::Float64)
            | (Item::Digits(_), Type::Int64)
            | (Item::Whole(Primitive::Boolean, _), Type::Boolean)
            | (Item::Bytes(..), Type::String)
            | (Item::List, Type::Array(_))
            | (Item::Struct, Type::Map(..)) => Some(0),
            _ => None,
        };
        let fitting = union.fields().iter().rev().filter_map(|branch| Some((fit(&branch.schema)?, branch)));
        fitting.max_by_key(|(fit, _)| *fit).map(|(_, branch)| branch)
    }
}

fn field_named<'s>(schema: &'s Schema, name: &[u8]) -> Option<&'s Field> {
    schema.fields().iter().find(|field| field.name.as_bytes() == name)
}

fn is_union(schema: &Schema) -> bool {
    schema.name.as_deref() == Some(ONE_OF)
}

/// Returns whether the schema says nothing about the type of a value, which then decides on its column.
pub(super) fn is_open(schema: &Schema) -> bool {
    schema.name.as_deref() == Some(ANY_JSON) || schema.items().is_some_and(|items| is_open(items))
}

fn is_typed_map(schema: &Schema) -> bool {
    matches!(schema.kind, Type::Map(..)) && !is_open(schema)
}

fn differs_from_json(schema: &Schema) -> bool {
    is_union(schema)
        || is_typed_map(schema)
        || schema.items().is_some_and(|items| differs_from_json(items))
        || schema.fields().iter().any(|field| differs_from_json(&field.schema))
}

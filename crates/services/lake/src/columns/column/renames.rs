//! A field that a schema renames, by an alias of Avro or under its number in Protobuf, keeps its column.

use super::{Column, Growth, Members, NAME_BYTES_MAX, Shape};
use crate::columns::names;
use crate::format::fields::{Binding, Type};
use ottla_connector::convert::FIELD_ALIASES;
use ottla_connector::data::{Field, Schema};
use twox_hash::XxHash3_64;

const TAG: &str = "io.confluent.connect.protobuf.Tag";
/// The most names and the most tags of a column.
const KNOWN_MAX: usize = 16;

/// A field of a schema, with all that identifies it across versions.
pub(crate) struct Declared<'a> {
    parent: &'a Schema,
    pub(crate) name: &'a str,
    pub(crate) schema: &'a Schema,
    aliases: Vec<&'a str>,
    /// A hash of the name of its message, `#` and its number.
    pub(crate) tag: Option<String>,
}

impl<'a> Declared<'a> {
    pub(crate) fn all(parent: &'a Schema) -> impl Iterator<Item = Declared<'a>> {
        let message = XxHash3_64::oneshot(parent.name.as_deref().unwrap_or_default().as_bytes()) as u32;
        parent.fields().iter().map(move |Field { name, schema }| {
            let parameter =
                |wanted: &str| schema.parameters.iter().find(|(name, _)| name == wanted).map(|(_, text)| text);
            let aliases = parameter(FIELD_ALIASES).into_iter().flat_map(|text| text.split(','));
            let aliases = aliases.filter(|alias| alias.len() <= NAME_BYTES_MAX).take(KNOWN_MAX).collect();
            Declared {
                parent,
                name,
                schema,
                aliases,
                tag: parameter(TAG).map(|number| format!("{message:08x}#{number}")),
            }
        })
    }

    fn is_neighbour(&self, name: &str) -> bool {
        name != self.name && self.parent.fields().iter().any(|field| &*field.name == name)
    }

    /// Returns whether this is a known field under a new name. It is not if the schema still has the known name.
    pub(crate) fn renames(&self, known: &Binding) -> bool {
        let is_same = self.tag.as_ref().is_some_and(|tag| known.tags.contains(tag))
            || known.names.iter().any(|name| self.aliases.contains(&name.as_str()));
        is_same && known.names.len() < KNOWN_MAX && !known.names.iter().any(|name| self.is_neighbour(name))
    }

    /// Returns whether this is a new field that has a former name of a known one.
    pub(crate) fn reuses_name_of(&self, known: &Binding) -> bool {
        let has_other_number = |tag: &String| {
            !known.tags.contains(tag) && known.tags.iter().any(|other| other.split('#').next() == tag.split('#').next())
        };
        known.names.iter().skip(1).any(|name| name == self.name)
            && (known.names.iter().any(|name| self.is_neighbour(name))
                || self.tag.as_ref().is_some_and(has_other_number))
    }

    /// Returns a binding with the number of this field, and with its aliases that no field has as a name.
    pub(crate) fn added_to(&self, mut binding: Binding, is_known: impl Fn(&str) -> bool) -> Binding {
        let tag = self.tag.clone().filter(|tag| !binding.tags.contains(tag) && binding.tags.len() < KNOWN_MAX);
        binding.tags.extend(tag);
        let free = self.aliases.iter().filter(|alias| !is_known(alias) && !self.is_neighbour(alias));
        binding.names.extend(free.map(|alias| (*alias).to_owned()));
        binding.names.truncate(KNOWN_MAX);
        binding
    }
}

impl Members {
    /// Lets the fields of a struct reach the columns that they have had under other names.
    pub(in crate::columns) fn follow_names(&mut self, schema: &Schema, growth: &mut Growth) {
        for field in Declared::all(schema).filter(|field| field.name.len() <= NAME_BYTES_MAX) {
            if let Some(mut known) = self.binding_of(field.name).filter(|known| field.reuses_name_of(known)) {
                known.names.retain(|name| name != field.name);
                self.bind(field.name, &known, growth);
            }
            if !self.by_source.contains_key(field.name.as_bytes()) {
                self.rename_for(&field, growth);
            }
            let Some(known) = self.binding_of(field.name) else { continue };
            let binding = field.added_to(known, |name| self.by_source.contains_key(name.as_bytes()));
            for index in self.bind(field.name, &binding, growth) {
                self.members[index].column.follow_names(field.schema, growth);
            }
        }
    }

    fn binding_of(&self, name: &str) -> Option<Binding> {
        self.first_of(name.as_bytes()).map(|member| member.column.binding.clone())
    }

    /// Gives the column that a field has had the field's new name.
    fn rename_for(&mut self, field: &Declared<'_>, growth: &mut Growth) {
        let Some(index) = self.members.iter().position(|member| field.renames(&member.column.binding)) else { return };
        let mut binding = self.members[index].column.binding.clone();
        let Some(former) = binding.names.first().cloned() else { return };
        binding.names.insert(0, field.name.to_owned());
        self.bind(&former, &binding, growth);
        self.members[index].column.name.clear();
        let taken: Vec<&str> = self.members.iter().map(|member| member.column.name.as_str()).collect();
        let renamed = names::new_field(field.name.as_bytes(), "", self.place.depth, &taken, Type::Struct(Vec::new()));
        self.members[index].column.name = growth.spelled(&renamed.name);
    }

    /// Sets the names and tags of all members that have a name, and returns these members.
    fn bind(&mut self, name: &str, binding: &Binding, growth: &mut Growth) -> Vec<usize> {
        let siblings = self.by_source.remove(name.as_bytes()).unwrap_or_default();
        self.by_source.extend(binding.names.iter().map(|name| (name.clone().into_bytes(), siblings.clone())));
        for index in &siblings {
            let member = &mut self.members[*index];
            let bound = Binding { formers: member.column.binding.formers.clone(), ..binding.clone() };
            growth.has_changed |= member.column.binding != bound;
            member.source = bound.names.first().map_or(name, String::as_str).into();
            member.column.binding = bound;
        }
        siblings
    }
}

impl Column {
    fn follow_names(&mut self, schema: &Schema, growth: &mut Growth) {
        match (&mut self.shape, schema.items()) {
            (Shape::Struct(members), _) => members.follow_names(schema, growth),
            (Shape::List(inner) | Shape::Map { value: inner, .. }, Some(items)) => inner.follow_names(items, growth),
            (Shape::Leaf(..) | Shape::List(_) | Shape::Map { .. }, _) => {}
        }
    }
}

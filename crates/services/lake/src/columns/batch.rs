//! Rows as the leaves of a schema.

use super::leaf::{Leaf, Rows};
use crate::format::fields::{Field, Former, Primitive, Type};
use foldhash::HashSet;
use std::sync::Arc;

/// A schema with the path of each leaf, in the order of Parquet's columns.
#[derive(PartialEq, Eq, Debug)]
pub(crate) struct Layout {
    pub(crate) fields: Vec<Field>,
    pub(crate) paths: Vec<Path>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Path {
    pub(crate) id: i32,
    /// The names from the top, joined by dots.
    pub(crate) name: String,
    pub(crate) primitive: Primitive,
    /// The definition level of a value.
    pub(crate) defined: i16,
    /// The number of lists and maps around it.
    pub(crate) repeated: i16,
    /// The outermost comes first.
    pub(crate) ancestors: Vec<Ancestor>,
    pub(crate) formers: Vec<Former>,
}

/// A struct, a list or a map, with the levels at which its parts are null.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Ancestor {
    pub(crate) id: i32,
    pub(crate) defined: i16,
    pub(crate) repeated: i16,
}

#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Batch {
    pub(crate) layout: Arc<Layout>,
    pub(crate) rows: usize,
    /// One for each path.
    pub(crate) leaves: Vec<Leaf>,
}

impl Layout {
    pub(crate) fn new(fields: Vec<Field>) -> Layout {
        let mut paths = Vec::new();
        fields.iter().for_each(|field| add_paths(field, &field.name, 1, &[], &mut paths));
        Layout { fields, paths }
    }

    /// Returns the leaves of the columns that a field of the records fills.
    pub(crate) fn leaves_of(&self, source: &[u8]) -> Vec<usize> {
        let is_filled = |id| self.fields.iter().any(|field| field.id == id && is_filled_by(field, source));
        (0..self.paths.len()).filter(|leaf| is_filled(self.paths[*leaf].top())).collect()
    }

    /// Returns a layout with only the columns that some fields of the records fill.
    pub(crate) fn only(&self, sources: &[&[u8]]) -> Layout {
        let is_wanted = |field: &&Field| sources.iter().any(|source| is_filled_by(field, source));
        Layout::new(self.fields.iter().filter(is_wanted).cloned().collect())
    }

    /// Returns a layout with only some leaves. A map keeps both its keys and its values, or neither.
    pub(crate) fn retaining(&self, is_wanted: impl Fn(&Path) -> bool) -> Layout {
        let ids: HashSet<i32> = self.paths.iter().filter(|path| is_wanted(path)).map(|path| path.id).collect();
        Layout::new(self.fields.iter().filter_map(|field| retained(field, &ids)).collect())
    }

    pub(crate) fn by_id(&self) -> impl Iterator<Item = &Field> {
        let mut fields: Vec<&Field> = self.fields.iter().collect();
        fields.sort_by_key(|field| field.id);
        fields.into_iter()
    }

    /// Returns whether both have the same columns, in whichever order.
    pub(crate) fn has_columns_of(&self, other: &Layout) -> bool {
        self.by_id().eq(other.by_id())
    }

    /// Returns the index of the leaf with this name, also if the table has it in lower case.
    pub(crate) fn find(&self, name: &str) -> Option<usize> {
        let lower = name.to_lowercase();
        self.paths.iter().position(|path| path.name == name || path.name == lower)
    }
}

fn is_filled_by(field: &Field, source: &[u8]) -> bool {
    super::names::source_of(field, 0) == source || field.binding.names.iter().any(|name| name.as_bytes() == source)
}

fn retained(field: &Field, ids: &HashSet<i32>) -> Option<Field> {
    let kind = match &field.kind {
        Type::Primitive(_) => return ids.contains(&field.id).then(|| field.clone()),
        Type::Struct(fields) => {
            let kept: Vec<Field> = fields.iter().filter_map(|part| retained(part, ids)).collect();
            (!kept.is_empty()).then_some(Type::Struct(kept))?
        }
        Type::List(element) => Type::List(retained(element, ids)?.into()),
        Type::Map { key, value } => match retained(value, ids) {
            Some(value) => Type::Map { key: key.clone(), value: value.into() },
            None => retained(key, ids).map(|_| field.kind.clone())?,
        },
    };
    Some(Field::new(field.id, &field.name, kind))
}

impl Path {
    /// Returns the id of the column of the table that has this leaf.
    fn top(&self) -> i32 {
        self.ancestors.first().map_or(self.id, |top| top.id)
    }
}

/// `optional` is 1, or 0 for the key of a map.
fn add_paths(field: &Field, name: &str, optional: i16, ancestors: &[Ancestor], paths: &mut Vec<Path>) {
    let defined = ancestors.last().map_or(0, |parent| parent.defined) + optional;
    let repeated = ancestors.last().map_or(0, |parent| parent.repeated);
    let mut add = |part: &Field, optional, step: i16| {
        let own = Ancestor { id: field.id, defined: defined + step, repeated: repeated + step };
        add_paths(part, &format!("{name}.{}", part.name), optional, &[ancestors, &[own]].concat(), paths);
    };
    match &field.kind {
        Type::Struct(fields) => fields.iter().for_each(|part| add(part, 1, 0)),
        Type::List(element) => add(element, 1, 1),
        Type::Map { key, value } => {
            add(key, 0, 1);
            add(value, 1, 1);
        }
        Type::Primitive(primitive) => {
            let ancestors = ancestors.to_vec();
            paths.push(Path {
                id: field.id,
                name: name.to_owned(),
                primitive: *primitive,
                defined,
                repeated,
                ancestors,
                formers: field.binding.formers.clone(),
            });
        }
    }
}

impl Batch {
    pub(crate) fn empty(layout: Arc<Layout>) -> Batch {
        Batch { leaves: layout.paths.iter().map(|path| Leaf::new(path.primitive)).collect(), layout, rows: 0 }
    }

    pub(crate) fn size(&self) -> usize {
        self.leaves.iter().map(Leaf::size).sum()
    }

    pub(crate) fn rows_of(&self, leaf: usize) -> Rows<'_> {
        self.leaves[leaf].rows(self.layout.paths[leaf].defined)
    }

    /// Appends some rows of a batch with the same layout.
    pub(crate) fn append(&mut self, source: &Batch, rows: &[usize]) {
        for (index, target) in self.leaves.iter_mut().enumerate() {
            let found = source.rows_of(index);
            rows.iter().for_each(|row| found.copy(*row, target));
        }
        self.rows += rows.len();
    }

    /// Returns a batch for each list of rows.
    pub(crate) fn split(&self, groups: &[&[usize]]) -> Vec<Batch> {
        let empty = |rows: &&[usize]| Batch { rows: rows.len(), ..Batch::empty(self.layout.clone()) };
        let mut batches: Vec<Batch> = groups.iter().map(empty).collect();
        for index in 0..self.leaves.len() {
            let found = self.rows_of(index);
            for (batch, rows) in batches.iter_mut().zip(groups) {
                rows.iter().for_each(|row| found.copy(*row, &mut batch.leaves[index]));
            }
        }
        batches
    }
}

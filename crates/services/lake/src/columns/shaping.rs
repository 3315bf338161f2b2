//! What users decide about columns: the types of fields, and the case of names.
//!
//! A field is named by its path, which joins the names in the records with dots. Lists and maps add nothing to it.

mod survey;

use super::convert::{Scalar, convert};
use super::tape::{Item, Tape};
use super::{names, rest};
use crate::format::fields::{Binding, Field, Former, Primitive, Type};

#[derive(Clone, PartialEq, Default, Debug)]
pub(crate) struct Shaping {
    pub(crate) types: Vec<FieldType>,
    pub(crate) is_lower_case: bool,
}

/// One entry of `ottla.lake.column.types`.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct FieldType {
    path: String,
    primitive: Primitive,
    /// Whether a string keeps its quotes, so that each value is JSON text.
    is_json: bool,
}

impl Shaping {
    /// Converts the fields of a row that have a fixed type. Returns why one does not convert, and makes that one null.
    pub(crate) fn apply(&self, tape: &mut Tape, row: usize) -> Option<String> {
        let mut misfit = None;
        for fixed in self.effective() {
            let mut found = Vec::new();
            find_values(tape, row, fixed.path.as_bytes(), &mut found);
            for at in found {
                let item = fixed.converted(tape, at);
                misfit = misfit.or(item.is_none().then_some(fixed));
                tape.nodes[at].item = item.unwrap_or(Item::Null);
            }
        }
        misfit.map(|FieldType { path, primitive, .. }| {
            format!("the field {path} is no {primitive}, which ottla.lake.column.types demands")
        })
    }

    /// Returns whether the field at this path has a fixed type.
    pub(super) fn has_type_at(&self, path: &str) -> bool {
        self.types.iter().any(|fixed| fixed.path == path)
    }

    /// Returns whether a member of the field at this path has a fixed type.
    pub(super) fn has_type_below(&self, path: &str) -> bool {
        self.types.iter().any(|fixed| fixed.path.strip_prefix(path).is_some_and(|rest| rest.starts_with('.')))
    }

    /// Returns the columns of a table with the fixed types. A new column has the id 0.
    pub(super) fn columns(&self, fields: &[Field]) -> Vec<Field> {
        let mut fields = fields.to_vec();
        self.effective().for_each(|fixed| fixed.shape(&mut fields, fixed.path.as_bytes(), 0));
        fields
    }

    /// Returns the last entry of each field.
    fn effective(&self) -> impl Iterator<Item = &FieldType> {
        let is_last = |at: &usize| self.types[at + 1..].iter().all(|later| later.path != self.types[*at].path);
        (0..self.types.len()).filter(is_last).map(|at| &self.types[at])
    }
}

impl FieldType {
    pub(crate) fn parse(text: &str) -> Option<FieldType> {
        let (path, kind) = text.rsplit_once(':')?;
        let is_json = kind.trim() == "json";
        let primitive = if is_json { Primitive::String } else { Primitive::parse(kind.trim())? };
        Some(FieldType { path: path.trim().to_owned(), primitive, is_json })
    }

    fn converted(&self, tape: &mut Tape, at: usize) -> Option<Item> {
        let scalar = match tape.typed(at).filter(|_| !self.is_json) {
            Some((own, _)) if own == self.primitive => return Some(tape.item(at)),
            Some((own, cell)) => convert(cell, own, self.primitive)?,
            None => (self.primitive == Primitive::String).then(|| Scalar::Bytes(rest::json(tape, at)))?,
        };
        Some(match scalar {
            Scalar::Whole(whole) => Item::Whole(self.primitive, whole),
            Scalar::Real(real) => Item::Real(self.primitive, real),
            Scalar::Bytes(bytes) => Item::Bytes(self.primitive, tape.keep(&bytes)),
        })
    }

    fn shape(&self, fields: &mut Vec<Field>, path: &[u8], depth: usize) {
        for field in fields.iter_mut() {
            if let Some((rest, inner)) = below(path, &names::source_of(field, depth)).zip(members(&mut field.kind)) {
                self.shape(inner, rest, depth + 1);
            }
        }
        let is_named = |field: &Field| names::source_of(field, depth) == path;
        let Some(at) = fields.iter().position(is_named) else { return };
        let first = fields[at].clone();
        let scalars: Vec<Field> = fields.extract_if(.., |field| is_named(field) && former(field).is_some()).collect();
        if scalars.is_empty() && self.primitive != Primitive::String {
            return;
        }
        let names = if first.binding.names.is_empty() {
            vec![names::column_of(path).to_owned()]
        } else {
            first.binding.names.clone()
        };
        if former(&first).is_none() {
            // A struct or a list keeps its earlier values, and gives up its name.
            let taken: Vec<&str> = fields.iter().map(|field| field.name.as_str()).collect();
            fields[at].name =
                names::new_field(path, &names::suffix(&first.kind), depth, &taken, first.kind.clone()).name;
            fields[at].binding.names.clone_from(&names);
        }
        let Field { id, kind, binding, .. } = self.successor(&scalars);
        fields.insert(
            at,
            Field { id, kind, binding: Binding { names, formers: binding.formers, ..first.binding }, ..first },
        );
    }

    /// Returns the column for the values of some leaves. It is the only leaf itself if Iceberg can widen that.
    fn successor(&self, scalars: &[Field]) -> Field {
        let kind = Type::Primitive(self.primitive);
        if let [only] = scalars
            && former(only).and_then(|own| own.primitive.widened(self.primitive)) == Some(self.primitive)
        {
            return Field { kind, ..only.clone() };
        }
        let formers =
            scalars.iter().flat_map(|field| field.binding.formers.iter().copied().chain(former(field))).collect();
        Field { binding: Binding { formers, ..Binding::default() }, ..Field::new(0, "", kind) }
    }
}

fn former(field: &Field) -> Option<Former> {
    if let Type::Primitive(primitive) = field.kind { Some(Former { id: field.id, primitive }) } else { None }
}

fn members(kind: &mut Type) -> Option<&mut Vec<Field>> {
    match kind {
        Type::Primitive(_) => None,
        Type::Struct(fields) => Some(fields),
        Type::List(inner) | Type::Map { value: inner, .. } => members(&mut inner.kind),
    }
}

/// Returns the rest of a path that leads through a field.
fn below<'p>(path: &'p [u8], name: &[u8]) -> Option<&'p [u8]> {
    path.strip_prefix(name)?.strip_prefix(b".")
}

/// Collects the values with a path that are not null.
fn find_values(tape: &Tape, at: usize, path: &[u8], found: &mut Vec<usize>) {
    for part in tape.parts(at).filter(|part| !matches!(tape.item(*part), Item::Null)) {
        match tape.item(at) {
            Item::Struct if tape.name(part) == path => found.push(part),
            Item::Struct if let Some(rest) = below(path, tape.name(part)) => find_values(tape, part, rest, found),
            Item::List | Item::Map => find_values(tape, part, path, found),
            _ => {}
        }
    }
}

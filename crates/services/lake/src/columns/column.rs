//! A column that takes values, and changes its type or gains members if a value needs that.

mod renames;

pub(crate) use renames::Declared;

use super::convert::{Scalar, convert};
use super::leaf::{Cell, Leaf, Levels, Values};
use super::names;
use super::tape::{Item, Tape};
use crate::format::fields::{Binding, Field, Former, Primitive, Type};
use foldhash::{HashMap, HashSet};

/// The leaves of a table at which it takes no new field of the first level, of the second, and so on. Deep fields and objects
/// whose names are data thus leave room for the fields above them.
const LEAVES_BY_DEPTH: [usize; 5] = [LEAVES_MAX, 1750, 1500, 1250, MEMBERS_MAX];
const LEAVES_MAX: usize = 2000;
/// The most members of a struct. A table with fewer leaves takes every field.
pub(super) const MEMBERS_MAX: usize = 1000;
/// No column is added while the rows take more bytes, because it would begin with a null for each of them.
const GROWING_BYTES_MAX: usize = 64 << 20;
/// The most structs of one list times the columns that each of them may have to fill with null.
const LIST_CELLS_MAX: usize = 8 << 20;
/// A longer name makes no column.
const NAME_BYTES_MAX: usize = 255;

/// What all columns of a table share.
#[derive(Default)]
pub(super) struct Growth {
    pub(super) last_id: i32,
    /// No file has a column with a higher id, so its type is still free.
    pub(super) last_written_id: i32,
    /// The columns that cannot be replaced.
    pub(super) kept: HashSet<i32>,
    pub(super) is_lower_case: bool,
    pub(super) leaves: usize,
    pub(super) has_changed: bool,
    /// The values of the present row that have no column.
    pub(super) homeless: Vec<usize>,
    /// The bytes that the columns hold.
    pub(super) size: usize,
}

/// The levels at which a column is not null, and its number of structs, lists and maps around it.
#[derive(Clone, Copy, Default)]
pub(super) struct Place {
    defined: i16,
    repeated: i16,
    depth: usize,
}

/// What may happen to a column that files have, so that it holds a value.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Change {
    Widen,
    /// It may also get a new id and a type that Iceberg cannot widen it to. Its files are then rewritten.
    Replace,
}

pub(super) struct Column {
    id: i32,
    name: String,
    doc: Option<String>,
    binding: Binding,
    place: Place,
    shape: Shape,
}

enum Shape {
    Leaf(Primitive, Leaf),
    Struct(Members),
    List(Box<Column>),
    Map { key: Box<Column>, value: Box<Column> },
}

/// The members of a struct or of the table.
#[derive(Default)]
pub(super) struct Members {
    place: Place,
    members: Vec<Member>,
    by_source: HashMap<Vec<u8>, Vec<usize>>,
    /// The levels of a member that has always been null. A new member begins with them.
    nulls: Levels,
}

struct Member {
    source: Vec<u8>,
    column: Column,
    /// Whether no earlier member has the same source.
    is_first: bool,
    /// Whether it has a value of the present struct.
    is_filled: bool,
}

impl Growth {
    fn spelled(&self, name: &str) -> String {
        if self.is_lower_case { name.to_lowercase() } else { name.to_owned() }
    }
}

impl Members {
    pub(super) fn new(fields: &[Field], place: Place, nulls: &Levels, growth: &mut Growth) -> Members {
        let mut members = Members { place, nulls: nulls.clone(), ..Members::default() };
        for field in fields {
            members.add(names::source_of(field, place.depth), field, growth);
        }
        members
    }

    fn add(&mut self, source: Vec<u8>, field: &Field, growth: &mut Growth) -> usize {
        let place = Place { defined: self.place.defined + 1, depth: self.place.depth + 1, ..self.place };
        let mut column = Column::new(field, place, &self.nulls, growth);
        if column.binding.names.is_empty() && !names::is_own(&source) {
            column.binding.names.push(names::column_of(&source).to_owned());
        }
        for alias in column.binding.names.iter().skip(1) {
            self.by_source.entry(alias.clone().into_bytes()).or_default().push(self.members.len());
        }
        let siblings = self.by_source.entry(source.clone()).or_default();
        siblings.push(self.members.len());
        self.members.push(Member { source, column, is_first: siblings.len() == 1, is_filled: false });
        self.members.len() - 1
    }

    /// Returns the member that takes a value, which is made if there is none. Records mostly repeat the order of their
    /// fields, so `guess` is tried first.
    #[inline]
    fn find(&mut self, tape: &Tape, at: usize, guess: usize, growth: &mut Growth) -> Option<usize> {
        let name = tape.name(at);
        if let Some(member) = self.members.get_mut(guess)
            && member.is_first
            && member.source == name
            && member.column.accepts(tape, at, Change::Widen, growth)
        {
            return Some(guess);
        }
        self.accepting(tape, at, Change::Widen, growth).or_else(|| self.grow(tape, at, growth))
    }

    fn accepting(&mut self, tape: &Tape, at: usize, change: Change, growth: &mut Growth) -> Option<usize> {
        let siblings = self.by_source.get(tape.name(at))?;
        siblings.iter().copied().find(|index| self.members[*index].column.accepts(tape, at, change, growth))
    }

    #[cold]
    fn grow(&mut self, tape: &Tape, at: usize, growth: &mut Growth) -> Option<usize> {
        let name = tape.name(at);
        let has_room = names::is_own(name) || (name.len() <= NAME_BYTES_MAX && !self.is_full(growth));
        if !has_room && !self.by_source.contains_key(name) {
            return None;
        }
        let field = Field::new(0, "", type_of(tape, at, self.place.depth + 1)?);
        // An array of mixed types fits no column, not even the one that is made for it.
        let mut trial = Growth::default();
        if !Column::new(&field, self.place, &Levels::default(), &mut trial).accepts(tape, at, Change::Widen, &mut trial)
        {
            return None;
        }
        self.accepting(tape, at, Change::Replace, growth).or_else(|| {
            let index = has_room.then(|| self.add_new(name, field.kind, growth))?;
            self.members[index].column.accepts(tape, at, Change::Widen, growth).then_some(index)
        })
    }

    fn is_full(&self, growth: &Growth) -> bool {
        let leaves_max = LEAVES_BY_DEPTH.get(self.place.depth).unwrap_or(&MEMBERS_MAX);
        growth.leaves >= *leaves_max || self.members.len() >= MEMBERS_MAX || growth.size > GROWING_BYTES_MAX
    }

    fn first_of(&self, name: &[u8]) -> Option<&Member> {
        Some(&self.members[*self.by_source.get(name)?.first()?])
    }

    fn add_new(&mut self, name: &[u8], kind: Type, growth: &mut Growth) -> usize {
        let sibling = self.first_of(name);
        let source = sibling.map_or(name, |sibling| &sibling.source).to_vec();
        let suffix = sibling.map(|_| names::suffix(&kind)).unwrap_or_default();
        let taken: Vec<&str> = self.members.iter().map(|member| member.column.name.as_str()).collect();
        let mut field = names::new_field(&source, &suffix, self.place.depth, &taken, kind);
        if let Some(sibling) = sibling {
            field.binding.names.clone_from(&sibling.column.binding.names);
        }
        growth.has_changed = true;
        self.add(source, &field, growth)
    }

    /// Makes the columns for the members of a struct, without a row.
    pub(super) fn declare(&mut self, tape: &Tape, at: usize, growth: &mut Growth) {
        for part in tape.parts(at) {
            if let Some(index) = self.find(tape, part, 0, growth) {
                self.members[index].column.declare(tape, part, growth);
            }
        }
    }

    /// Writes the members of a struct. [`Members::end`] follows.
    pub(super) fn write(&mut self, tape: &Tape, at: usize, repetition: i16, growth: &mut Growth) {
        let mut guess = self.members.iter().position(|member| !member.is_filled && !names::is_own(&member.source));
        for part in tape.parts(at) {
            if matches!(tape.item(part), Item::Null) {
                guess = guess.map(|index| index + 1);
                continue;
            }
            if is_too_sparse(tape, part, growth.leaves) {
                growth.homeless.push(part);
                continue;
            }
            guess = self.find(tape, part, guess.unwrap_or(0), growth).filter(|index| !self.members[*index].is_filled);
            let Some(index) = guess else {
                growth.homeless.push(part);
                continue;
            };
            self.members[index].is_filled = true;
            self.members[index].column.write(tape, part, repetition, growth);
            guess = Some(index + 1);
        }
    }

    /// Writes null to the members that have got no value.
    pub(super) fn end(&mut self, definition: i16, repetition: i16, growth: &mut Growth) {
        for member in &mut self.members {
            if !std::mem::take(&mut member.is_filled) {
                member.column.write_null(definition, repetition, growth);
            }
        }
        self.nulls.push(definition, repetition);
    }

    /// Returns the fields, and moves the values to `leaves`. Our own columns come last.
    pub(super) fn take(&mut self, leaves: &mut Vec<Leaf>) -> Vec<Field> {
        self.nulls = Levels::default();
        let (own, given): (Vec<_>, Vec<_>) = self.members.iter_mut().partition(|member| names::is_own(&member.source));
        given.into_iter().chain(own).map(|member| member.column.take(leaves)).collect()
    }
}

impl Column {
    /// Makes a column whose earlier rows are `nulls`. A field with the id 0 gets a new one.
    fn new(field: &Field, place: Place, nulls: &Levels, growth: &mut Growth) -> Column {
        growth.last_id += i32::from(field.id == 0);
        let id = if field.id == 0 { growth.last_id } else { field.id };
        let inner =
            |step| Place { defined: place.defined + step, repeated: place.repeated + 1, depth: place.depth + 1 };
        let shape = match &field.kind {
            Type::Primitive(primitive) => {
                growth.leaves += 1;
                growth.size += 4 * nulls.definitions.len();
                Shape::Leaf(*primitive, Leaf { levels: nulls.clone(), values: Values::of(*primitive) })
            }
            Type::Struct(fields) => Shape::Struct(Members::new(fields, place, nulls, growth)),
            Type::List(element) => Shape::List(Column::new(element, inner(2), nulls, growth).into()),
            Type::Map { key, value } => Shape::Map {
                key: Column::new(key, inner(1), nulls, growth).into(),
                value: Column::new(value, inner(2), nulls, growth).into(),
            },
        };
        Column {
            id,
            name: growth.spelled(&field.name),
            doc: field.doc.clone(),
            binding: field.binding.clone(),
            place,
            shape,
        }
    }

    /// Returns whether the column holds a value exactly, after it has changed if that helps.
    fn accepts(&mut self, tape: &Tape, at: usize, change: Change, growth: &mut Growth) -> bool {
        match (&mut self.shape, tape.item(at)) {
            (_, Item::Null) | (Shape::Struct(_), Item::Struct) => true,
            (Shape::Leaf(primitive, _), _) => {
                let Some(needed) = needed(*primitive, tape, at) else { return false };
                if needed == *primitive || primitive.widened(needed).is_some() {
                    growth.has_changed |= std::mem::replace(primitive, needed) != needed;
                    return true;
                }
                (self.id > growth.last_written_id || change == Change::Replace) && self.retype(needed, growth)
            }
            // The first pass may turn the elements into doubles, which an earlier integer then does not fit.
            (Shape::List(element), Item::List) => {
                (0..2).all(|_| tape.parts(at).all(|part| element.accepts(tape, part, change, growth)))
            }
            (Shape::Map { key, value }, Item::Map) => tape.parts(at).enumerate().all(|(index, part)| match index % 2 {
                0 => !matches!(tape.item(part), Item::Null) && key.accepts(tape, part, Change::Widen, growth),
                _ => value.accepts(tape, part, change, growth),
            }),
            (Shape::Struct(_) | Shape::List(_) | Shape::Map { .. }, _) => false,
        }
    }

    /// Gives a leaf another type, if none of its values in memory changes. If files have it, it also gets another id.
    #[cold]
    fn retype(&mut self, to: Primitive, growth: &mut Growth) -> bool {
        let Shape::Leaf(primitive, leaf) = &mut self.shape else { return false };
        let mut values = Values::of(to);
        let push = |at| convert(leaf.values.get(at), *primitive, to).map(|value| values.push(value.cell()));
        if growth.kept.contains(&self.id) || (0..leaf.values.len()).try_for_each(push).is_none() {
            growth.kept.insert(self.id);
            return false;
        }
        if self.id <= growth.last_written_id {
            self.binding.formers.push(Former { id: self.id, primitive: *primitive });
            growth.last_id += 1;
            self.id = growth.last_id;
        }
        leaf.values = values;
        *primitive = to;
        growth.has_changed = true;
        true
    }

    fn declare(&mut self, tape: &Tape, at: usize, growth: &mut Growth) {
        match (&mut self.shape, tape.parts(at).last()) {
            (Shape::Struct(members), _) => members.declare(tape, at, growth),
            (Shape::List(inner) | Shape::Map { value: inner, .. }, Some(last)) => inner.declare(tape, last, growth),
            (Shape::Leaf(..) | Shape::List(_) | Shape::Map { .. }, _) => {}
        }
    }

    /// Writes a value that the column has accepted.
    fn write(&mut self, tape: &Tape, at: usize, repetition: i16, growth: &mut Growth) {
        let Place { defined, repeated, .. } = self.place;
        let cell = match tape.item(at) {
            Item::Null | Item::Raw(_) => return self.write_null(defined - 1, repetition, growth),
            Item::List | Item::Map if tape.parts(at).next().is_none() => {
                return self.write_null(defined, repetition, growth);
            }
            Item::Whole(_, whole) | Item::Integer(whole) => Cell::Whole(whole),
            Item::Real(_, real) => Cell::Real(real),
            Item::Bytes(_, span) | Item::Digits(span) => Cell::Bytes(tape.slice(span)),
            Item::Struct | Item::List | Item::Map => Cell::Whole(0),
        };
        let level = |index: usize| if index == 0 { repetition } else { repeated + 1 };
        match &mut self.shape {
            Shape::Leaf(primitive, leaf) => {
                leaf.levels.push(defined, repetition);
                leaf.values.push(rescaled(tape.item(at), cell, *primitive).as_ref().map_or(cell, Scalar::cell));
                growth.size += 12 + if let Cell::Bytes(bytes) = cell { bytes.len() } else { 0 };
            }
            Shape::Struct(members) => {
                members.write(tape, at, repetition, growth);
                members.end(defined, repetition, growth);
            }
            Shape::List(element) => {
                tape.parts(at).enumerate().for_each(|(index, part)| element.write(tape, part, level(index), growth));
            }
            Shape::Map { key, value } => {
                for (index, part) in tape.parts(at).enumerate() {
                    if index % 2 == 0 { &mut *key } else { &mut *value }.write(tape, part, level(index / 2), growth);
                }
            }
        }
    }

    fn write_null(&mut self, definition: i16, repetition: i16, growth: &mut Growth) {
        growth.size += 4;
        match &mut self.shape {
            Shape::Leaf(_, leaf) => leaf.levels.push(definition, repetition),
            Shape::Struct(members) => members.end(definition, repetition, growth),
            Shape::List(element) => element.write_null(definition, repetition, growth),
            Shape::Map { key, value } => {
                key.write_null(definition, repetition, growth);
                value.write_null(definition, repetition, growth);
            }
        }
    }

    fn take(&mut self, leaves: &mut Vec<Leaf>) -> Field {
        let kind = match &mut self.shape {
            Shape::Leaf(primitive, leaf) => {
                leaves.push(std::mem::replace(leaf, Leaf::new(*primitive)));
                Type::Primitive(*primitive)
            }
            Shape::Struct(members) => Type::Struct(members.take(leaves)),
            Shape::List(element) => Type::List(element.take(leaves).into()),
            Shape::Map { key, value } => Type::Map { key: key.take(leaves).into(), value: value.take(leaves).into() },
        };
        Field { id: self.id, name: self.name.clone(), kind, doc: self.doc.clone(), binding: self.binding.clone() }
    }
}

/// Returns the type that a column needs for a value.
#[inline]
fn needed(column: Primitive, tape: &Tape, at: usize) -> Option<Primitive> {
    let (own, cell) = tape.typed(at)?;
    column.widened(own).or_else(|| column.joined(own).filter(|joined| convert(cell, own, *joined).is_some()))
}

/// Returns a decimal at the scale of its column, if it has another one.
#[inline]
fn rescaled(item: Item, cell: Cell<'_>, column: Primitive) -> Option<Scalar> {
    let Item::Bytes(own @ Primitive::Decimal { .. }, _) = item else { return None };
    column.widened(own).is_none().then(|| convert(cell, own, column))?
}

/// Returns the least type for a value. A struct gets its first member, and gains the others when it is written.
fn type_of(tape: &Tape, at: usize, depth: usize) -> Option<Type> {
    let part = |name: &str, at| Some(Box::new(Field::new(0, name, type_of(tape, at, depth + 1)?)));
    match tape.item(at) {
        Item::Struct => tape.parts(at).filter(|at| tape.name(*at).len() <= NAME_BYTES_MAX).find_map(|at| {
            let kind = type_of(tape, at, depth + 1)?;
            Some(Type::Struct(vec![names::new_field(tape.name(at), "", depth, &[], kind)]))
        }),
        Item::List => tape.parts(at).find_map(|at| part("element", at)).map(Type::List),
        Item::Map => {
            let key = tape.parts(at).step_by(2).find_map(|at| part("key", at))?;
            Some(Type::Map { key, value: tape.parts(at).skip(1).step_by(2).find_map(|at| part("value", at))? })
        }
        _ => tape.typed(at).map(|(primitive, _)| Type::Primitive(primitive)),
    }
}

/// Returns whether a small list could take gigabytes, because each of its elements is null in many columns.
#[inline]
fn is_too_sparse(tape: &Tape, at: usize, leaves: usize) -> bool {
    let nodes = &tape.nodes[at..tape.nodes[at].end];
    if nodes.len() * LEAVES_MAX <= LIST_CELLS_MAX || !matches!(tape.item(at), Item::List | Item::Map) {
        return false;
    }
    let names: HashSet<&[u8]> = nodes.iter().map(|node| tape.slice(node.name)).collect();
    let elements = nodes.iter().filter(|node| matches!(node.item, Item::Struct | Item::List | Item::Null)).count();
    elements * (leaves + names.len()).min(LEAVES_MAX) > LIST_CELLS_MAX
}

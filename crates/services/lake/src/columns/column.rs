//! A column that takes values, and changes its type or gains members if a value needs that.

use super::leaf::{Cell, Leaf, Levels, Values};
use super::names;
use super::tape::{Item, Tape};
use crate::format::fields::{Field, Primitive, Type};
use foldhash::{HashMap, HashSet};

/// The most leaves of a table.
const LEAVES_MAX: usize = 1000;
/// No column is added while the rows take more bytes, because it would begin with a null for each of them.
const GROWING_BYTES_MAX: usize = 64 << 20;
/// The most structs of one list times the columns that each of them may have to fill with null.
const LIST_CELLS_MAX: usize = 8 << 20;
/// A longer name makes no column.
const NAME_BYTES_MAX: usize = 255;
/// A double holds every integer up to this one.
const EXACT_MAX: u64 = 1 << 53;

/// What all columns of a table share.
#[derive(Default)]
pub(super) struct Growth {
    pub(super) last_id: i32,
    /// No file has a column with a higher id, so its type is still free.
    pub(super) last_written_id: i32,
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

pub(super) struct Column {
    id: i32,
    name: String,
    doc: Option<String>,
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
        let column = Column::new(field, place, &self.nulls, growth);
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
            && member.column.accepts(tape, at, growth)
        {
            return Some(guess);
        }
        let siblings = self.by_source.get(name).map_or(&[][..], Vec::as_slice);
        let found = siblings.iter().copied().find(|index| self.members[*index].column.accepts(tape, at, growth));
        found.or_else(|| self.grow(tape, at, growth))
    }

    #[cold]
    fn grow(&mut self, tape: &Tape, at: usize, growth: &mut Growth) -> Option<usize> {
        let source = tape.name(at);
        let is_full = growth.leaves >= LEAVES_MAX || growth.size > GROWING_BYTES_MAX;
        if (is_full && !names::is_own(source)) || source.len() > NAME_BYTES_MAX {
            return None;
        }
        let kind = type_of(tape, at, self.place.depth + 1)?;
        let suffix = if self.by_source.contains_key(source) { names::suffix(&kind) } else { String::new() };
        let taken: Vec<&str> = self.members.iter().map(|member| member.column.name.as_str()).collect();
        let field = names::new_field(source, &suffix, self.place.depth, &taken, kind);
        // An array of mixed types fits no column, not even the one that is made for it.
        let mut trial = Growth::default();
        if !Column::new(&field, self.place, &Levels::default(), &mut trial).accepts(tape, at, &mut trial) {
            return None;
        }
        growth.has_changed = true;
        let index = self.add(source.to_vec(), &field, growth);
        self.members[index].column.accepts(tape, at, growth).then_some(index)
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
                if !is_blank(tape, part) || self.by_source.contains_key(tape.name(part)) {
                    growth.homeless.push(part);
                }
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
        Column { id, name: field.name.clone(), doc: field.doc.clone(), place, shape }
    }

    /// Returns whether the column holds a value exactly, after it has been widened if that helps.
    fn accepts(&mut self, tape: &Tape, at: usize, growth: &mut Growth) -> bool {
        let is_new = self.id > growth.last_written_id;
        match (&mut self.shape, tape.item(at)) {
            (_, Item::Null) | (Shape::Struct(_), Item::Struct) => true,
            (Shape::Leaf(primitive, leaf), item) => {
                let Some(wide) =
                    widened(*primitive, item).or_else(|| is_new.then(|| make_real(*primitive, leaf, item))?)
                else {
                    return false;
                };
                growth.has_changed |= std::mem::replace(primitive, wide) != wide;
                true
            }
            // The first pass may turn the elements into doubles, which an earlier integer then does not fit.
            (Shape::List(element), Item::List) => {
                (0..2).all(|_| tape.parts(at).all(|part| element.accepts(tape, part, growth)))
            }
            (Shape::Map { key, value }, Item::Map) => tape.parts(at).enumerate().all(|(index, part)| match index % 2 {
                0 => !matches!(tape.item(part), Item::Null) && key.accepts(tape, part, growth),
                _ => value.accepts(tape, part, growth),
            }),
            (Shape::Struct(_) | Shape::List(_) | Shape::Map { .. }, _) => false,
        }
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
            Shape::Leaf(_, leaf) => {
                leaf.levels.push(defined, repetition);
                leaf.values.push(cell);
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
        Field { id: self.id, name: self.name.clone(), kind, doc: self.doc.clone() }
    }
}

/// Returns the type that a column needs for a value.
#[inline]
fn widened(column: Primitive, item: Item) -> Option<Primitive> {
    match item {
        Item::Integer(whole) if column == Primitive::Double => (whole.unsigned_abs() <= EXACT_MAX).then_some(column),
        _ => column.widened(primitive_of(item)?),
    }
}

fn primitive_of(item: Item) -> Option<Primitive> {
    match item {
        Item::Whole(primitive, _) | Item::Real(primitive, _) | Item::Bytes(primitive, _) => Some(primitive),
        Item::Integer(_) => Some(Primitive::Long),
        Item::Digits(_) => Some(Primitive::String),
        Item::Null | Item::Raw(_) | Item::Struct | Item::List | Item::Map => None,
    }
}

/// Turns the integers of a column that no file has into doubles, if a fraction comes and none of them changes.
fn make_real(column: Primitive, leaf: &mut Leaf, item: Item) -> Option<Primitive> {
    let (Primitive::Long, Values::Whole(wholes), Item::Real(Primitive::Double, _)) = (column, &leaf.values, item)
    else {
        return None;
    };
    // A large integer mostly is the last one, and each later fraction would search it again.
    if wholes.iter().rev().any(|whole| whole.unsigned_abs() > EXACT_MAX) {
        return None;
    }
    leaf.values = Values::Real(wholes.iter().map(|whole| *whole as f64).collect());
    Some(Primitive::Double)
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
        item => primitive_of(item).map(Type::Primitive),
    }
}

/// Returns whether a small list could take gigabytes, because each of its elements is null in many columns.
#[inline]
fn is_too_sparse(tape: &Tape, at: usize, leaves: usize) -> bool {
    let nodes = &tape.nodes[at..tape.nodes[at].end];
    if nodes.len() * LEAVES_MAX <= LIST_CELLS_MAX || matches!(tape.item(at), Item::Struct) {
        return false;
    }
    let names: HashSet<&[u8]> = nodes.iter().map(|node| tape.slice(node.name)).collect();
    let elements = nodes.iter().filter(|node| matches!(node.item, Item::Struct | Item::List | Item::Null)).count();
    elements * (leaves + names.len()).min(LEAVES_MAX) > LIST_CELLS_MAX
}

/// Returns whether a value is null, an empty list, or a struct of such values.
fn is_blank(tape: &Tape, at: usize) -> bool {
    match tape.item(at) {
        Item::Null => true,
        Item::Struct => tape.parts(at).all(|part| is_blank(tape, part)),
        Item::List | Item::Map => tape.parts(at).next().is_none(),
        Item::Whole(..) | Item::Integer(_) | Item::Real(..) | Item::Bytes(..) | Item::Digits(_) | Item::Raw(_) => false,
    }
}

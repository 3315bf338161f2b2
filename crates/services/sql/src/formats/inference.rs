//! Finds the types of plain JSON, one record after the other. The order of the records decides only the order of the fields.

use super::json::plain_type;
use crate::types::SqlType;
use ottla_connector::data::json::split::{items, members};
use std::borrow::Cow;

/// Objects with more names than this are taken for maps, whose names are data.
const FIELDS_MAX: usize = 500;

/// Values that lie deeper stay JSON in a `STRING`.
const INFERRED_DEPTH_MAX: usize = 16;

/// The most memory of all fields. An object with further fields stays JSON in a `STRING`.
const FIELD_BYTES_MAX: usize = 2 << 20;

/// The type of values that disagree.
pub(crate) const ANY_VALUE: SqlType = SqlType::JsonOrText { has_times: true };

/// What a record may change in a type. Each kind includes those before it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Widening {
    /// Integers become wider numbers.
    Numbers,
    /// Fields are added, and those that were always null get a type. A statement that fits the type still does.
    Fields,
    /// Values that disagree become [`ANY_VALUE`], and objects with many names become maps.
    Any,
}

/// A type that holds some JSON values. Where they have no value, it has the type of `NULL`.
pub(crate) struct JsonShape {
    pub(crate) of: SqlType,
    bytes_left: usize,
}

/// One walk over a value.
struct ShapeUpdate<'a> {
    allowed: Widening,
    bytes_left: &'a mut usize,
    is_changed: bool,
}

impl JsonShape {
    pub(crate) fn new(of: SqlType) -> JsonShape {
        JsonShape { of, bytes_left: FIELD_BYTES_MAX }
    }

    /// Returns whether the type has changed, or None if the text is no object.
    pub(crate) fn add_object(&mut self, json: &str, allowed: Widening) -> Option<bool> {
        let members = members(json)?;
        if self.of == SqlType::Null {
            self.of = SqlType::Struct(Vec::new());
        }
        let mut update = ShapeUpdate { allowed, bytes_left: &mut self.bytes_left, is_changed: false };
        update.object(&mut self.of, &members, 1);
        Some(update.is_changed)
    }
}

impl ShapeUpdate<'_> {
    fn value(&mut self, of: &mut SqlType, json: &str, depth: usize) {
        let own = match json.as_bytes().first() {
            Some(b'{' | b'[') if depth >= INFERRED_DEPTH_MAX => ANY_VALUE,
            Some(b'{') if matches!(of, SqlType::Struct(_) | SqlType::Map(..)) => {
                return self.object(of, &members(json).unwrap_or_default(), depth + 1);
            }
            Some(b'[') if let SqlType::Array(of) = of => {
                return items(json).into_iter().flatten().for_each(|item| self.value(of, item, depth + 1));
            }
            Some(b'{') => SqlType::Struct(Vec::new()),
            Some(b'[') => SqlType::array(SqlType::Null),
            _ => plain_type(json),
        };
        if own == *of {
            return;
        }
        let needed = match &*of {
            SqlType::Null => Widening::Fields,
            known if known.is_number() && own.is_number() => Widening::Numbers,
            _ => Widening::Any,
        };
        let wider = joined(of, &own);
        if needed <= self.allowed && wider != *of {
            *of = wider;
            self.is_changed = true;
            self.value(of, json, depth);
        }
    }

    fn object(&mut self, of: &mut SqlType, members: &[(Cow<'_, str>, &str)], depth: usize) {
        for (likely, (name, json)) in members.iter().enumerate() {
            if let Some(part) = self.member(of, name, likely) {
                self.value(part, json, depth);
            }
        }
    }

    /// Returns the type for a member, after it has made room for it. `likely` is where most objects have that member.
    fn member<'t>(&mut self, of: &'t mut SqlType, name: &str, likely: usize) -> Option<&'t mut SqlType> {
        let position = |of: &SqlType| match of {
            SqlType::Struct(fields) if fields.get(likely).is_some_and(|(own, _)| own == name) => Some(likely),
            SqlType::Struct(fields) => fields.iter().position(|(own, _)| own == name),
            _ => None,
        };
        let at = position(of).or_else(|| {
            self.add_field(of, name);
            position(of)
        });
        match of {
            SqlType::Struct(fields) => Some(&mut fields[at?].1),
            SqlType::Map(_, values) => Some(values),
            _ => None,
        }
    }

    fn add_field(&mut self, of: &mut SqlType, name: &str) {
        let SqlType::Struct(fields) = of else { return };
        let is_field = fields.len() < FIELDS_MAX && !name.is_empty();
        match self.bytes_left.checked_sub(size_of::<(String, SqlType)>() + name.len()) {
            Some(left) if is_field && self.allowed >= Widening::Fields => {
                *self.bytes_left = left;
                fields.push((name.to_owned(), SqlType::Null));
            }
            _ if self.allowed < Widening::Any => return,
            Some(_) => *of = as_map(fields),
            None => *of = ANY_VALUE,
        }
        self.is_changed = true;
    }
}

fn as_map(fields: &[(String, SqlType)]) -> SqlType {
    SqlType::map(SqlType::String, fields.iter().fold(SqlType::Null, |all, (_, of)| joined(&all, of)))
}

/// Returns the narrowest type for the values of two inferred types.
fn joined(one: &SqlType, other: &SqlType) -> SqlType {
    use SqlType::{Array, Map, Null, Struct};
    match (one, other) {
        (Null, known) | (known, Null) => known.clone(),
        (Array(one), Array(other)) => SqlType::array(joined(one, other)),
        (Map(_, one), Map(_, other)) => SqlType::map(SqlType::String, joined(one, other)),
        (map @ Map(..), Struct(fields)) | (Struct(fields), map @ Map(..)) => joined(map, &as_map(fields)),
        (Struct(one), Struct(other)) => {
            let fields = merged_fields(one, other, joined);
            if fields.len() > FIELDS_MAX { as_map(&fields) } else { Struct(fields) }
        }
        _ => one.common(other).unwrap_or(ANY_VALUE),
    }
}

/// Returns the fields of two structs. `join` returns the type of a field that both have.
pub(super) fn merged_fields(
    first: &[(String, SqlType)],
    second: &[(String, SqlType)],
    join: fn(&SqlType, &SqlType) -> SqlType,
) -> Vec<(String, SqlType)> {
    let mut fields = first.to_vec();
    for (name, of) in second {
        match fields.iter_mut().find(|(known, _)| known == name) {
            Some((_, known)) => *known = join(known, of),
            None => fields.push((name.clone(), of.clone())),
        }
    }
    fields
}

/// Returns the columns with types of numbers that also hold those of a record, or None if no type becomes wider.
pub(crate) fn widened_columns(columns: &[(String, SqlType)], record: &[u8]) -> Option<Vec<(String, SqlType)>> {
    let mut shape = JsonShape::new(SqlType::Struct(columns.to_vec()));
    let is_changed = shape.add_object(super::reader::text(record).ok()?.trim_ascii(), Widening::Numbers)?;
    if let (SqlType::Struct(wider), true) = (shape.of, is_changed) { Some(wider) } else { None }
}

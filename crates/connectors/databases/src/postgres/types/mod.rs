//! PostgreSQL's types, and the forms that Debezium gives them.

mod defaults;
mod form;
mod geometry;
mod literals;
#[cfg(test)]
mod tests;
mod time;

pub(super) use defaults::{default, zero};
pub(super) use form::{Form, HstoreMode, IntervalMode, Styles};
pub(super) use literals::array;

use geometry::Figure;
use std::collections::BTreeMap;

/// The types of PostgreSQL itself have smaller OIDs.
const FIRST_USER_OID: u32 = 10_000;
/// PostgreSQL's JDBC driver reports this length for types without one.
const UNLIMITED: u32 = i32::MAX as u32;
/// The most domains that may wrap a type.
const DOMAINS_MAX: usize = 100;

/// A row of `pg_type`.
#[derive(Clone, Debug)]
pub(super) struct TypeRow {
    pub(super) name: String,
    pub(super) kind: TypeKind,
}

#[derive(Clone, Debug)]
pub(super) enum TypeKind {
    Plain,
    Enum(Vec<String>),
    Domain { base: u32, modifier: i32 },
    Array { item: u32, delimiter: char },
}

/// The types of a table's columns and the types that they are made of, by OID.
#[derive(Debug, Default)]
pub(super) struct Types(pub(super) BTreeMap<u32, TypeRow>);

/// What a type and its modifier mean for a column.
pub(super) struct Typed {
    /// None omits the column from records.
    pub(super) form: Option<Form>,
    pub(super) length: u32,
    pub(super) scale: i32,
}

impl Types {
    pub(super) fn name(&self, oid: u32) -> &str {
        self.0.get(&oid).map_or("unknown", |row| &row.name)
    }

    pub(super) fn resolve(&self, mut oid: u32, mut modifier: i32, styles: &Styles) -> Typed {
        for _ in 0..DOMAINS_MAX {
            let Some(TypeRow { kind: TypeKind::Domain { base, modifier: own }, .. }) = self.0.get(&oid) else { break };
            (oid, modifier) = (*base, if modifier < 0 { *own } else { modifier });
        }
        let (form, measured) = match self.0.get(&oid).map(|row| &row.kind) {
            Some(TypeKind::Array { item, delimiter }) => (self.array(*item, *delimiter, modifier, styles), *item),
            _ => (self.scalar(oid, modifier, styles), oid),
        };
        let (length, scale) = size(self.name(measured), modifier);
        Typed { form, length, scale }
    }

    fn scalar(&self, oid: u32, modifier: i32, styles: &Styles) -> Option<Form> {
        // The log may be older than the DROP of a type. Its values are kept as text.
        let Some(row) = self.0.get(&oid) else { return Some(Form::Text) };
        let known = match &row.kind {
            TypeKind::Enum(labels) => Some(Form::Enum(labels.clone())),
            TypeKind::Plain if oid < FIRST_USER_OID => built_in(&row.name, modifier),
            TypeKind::Plain => of_extension(&row.name),
            TypeKind::Domain { .. } | TypeKind::Array { .. } => None,
        };
        known.or(styles.includes_unknown.then_some(Form::Unknown))
    }

    fn array(&self, item: u32, delimiter: char, modifier: i32, styles: &Styles) -> Option<Form> {
        let name = self.name(item);
        if ["money", "name", "interval", "bit", "varbit", "xml", "point", "refcursor"].contains(&name) {
            return None;
        }
        let item = self.scalar(item, modifier, styles)?;
        let is_required =
            matches!(item, Form::Enum(_) | Form::Unknown | Form::Vector | Form::HalfVector | Form::SparseVector);
        let has_nulls = !is_required && !["tsvector", "isbn"].contains(&name);
        Some(Form::Array { item: item.into(), has_nulls, delimiter })
    }
}

fn built_in(name: &str, modifier: i32) -> Option<Form> {
    let (length, scale) = size(name, modifier);
    let digits = scale as u8;
    Some(match name {
        "bool" => Form::Boolean,
        "int2" => Form::Int16,
        "int4" => Form::Int32,
        "int8" | "oid" => Form::Int64,
        "float4" => Form::Float32,
        "float8" => Form::Float64,
        "numeric" => Form::Numeric((modifier >= 0).then_some((length, scale))),
        "money" => Form::Money,
        "text" | "varchar" | "bpchar" | "char" | "name" | "inet" | "cidr" | "macaddr" | "macaddr8" => Form::Text,
        "int4range" | "int8range" | "numrange" | "tsrange" | "tstzrange" | "daterange" => Form::Text,
        "json" | "jsonb" => Form::Named("Json"),
        "xml" => Form::Named("Xml"),
        "uuid" => Form::Named("Uuid"),
        "tsvector" => Form::Named("Tsvector"),
        "bytea" => Form::Bytes,
        "bit" | "varbit" if length == 1 => Form::Boolean,
        "bit" | "varbit" => Form::Bits(length),
        "date" => Form::Date,
        "time" => Form::Time(digits),
        "timetz" => Form::ZonedTime,
        "timestamp" => Form::Timestamp(digits),
        "timestamptz" => Form::ZonedTimestamp(digits),
        "interval" => Form::Interval,
        "point" => Form::Figure(Figure::Point),
        "circle" => Form::Figure(Figure::Circle),
        "line" => Form::Figure(Figure::Line),
        "box" => Form::Figure(Figure::Box),
        "lseg" => Form::Figure(Figure::Segment),
        "path" => Form::Figure(Figure::Path),
        "polygon" => Form::Figure(Figure::Polygon),
        _ => return None,
    })
}

fn of_extension(name: &str) -> Option<Form> {
    Some(match name {
        "citext" | "isbn" => Form::Text,
        "ltree" => Form::Named("Ltree"),
        "hstore" => Form::Hstore,
        "geometry" => Form::Figure(Figure::Geometry),
        "geography" => Form::Figure(Figure::Geography),
        "vector" => Form::Vector,
        "halfvec" => Form::HalfVector,
        "sparsevec" => Form::SparseVector,
        _ => return None,
    })
}

/// Returns the length and the scale that PostgreSQL's JDBC driver reports.
fn size(name: &str, modifier: i32) -> (u32, i32) {
    /// The modifiers of texts and numbers count the header of a value.
    const HEADER: u32 = 4;
    let given = u32::try_from(modifier).ok();
    let digits = given.map_or(6, |digits| digits & 0xffff);
    let time = |whole: u32| (whole + if digits == 0 { 0 } else { digits.max(2) + 1 }, digits.cast_signed());
    match (name, given.map(|given| given.saturating_sub(HEADER))) {
        ("bool" | "char", _) => (1, 0),
        ("int2", _) => (5, 0),
        ("int4" | "oid", _) => (10, 0),
        ("int8", _) => (19, 0),
        ("float4", _) => (8, 8),
        ("float8", _) => (17, 17),
        ("numeric", None) => (131_089, 0),
        // The scale has 11 bits and may be negative.
        ("numeric", Some(packed)) => (packed >> 16, ((packed & 0x7ff) ^ 0x400).cast_signed() - 0x400),
        ("varchar" | "bpchar", Some(length)) => (length, 0),
        ("bit" | "varbit" | "vector" | "halfvec" | "sparsevec", _) => (given.unwrap_or(UNLIMITED), 0),
        ("date", _) => (13, 0),
        ("time", _) => time(8),
        ("timetz", _) => time(14),
        ("timestamp", _) => time(22),
        ("timestamptz", _) => time(28),
        ("interval", _) => (49, digits.cast_signed()),
        _ => (UNLIMITED, 0),
    }
}

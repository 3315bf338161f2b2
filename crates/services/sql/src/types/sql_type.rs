//! The types, their names, and which of them hold the values of others.

use crate::error::{Checked, suggestion};
use crate::syntax::quoted_name;
use crate::syntax::tree::{Identifier, TypeSyntax};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// The most digits of a declared decimal.
const PRECISION_MAX: u32 = 1000;

/// The most parts and levels of a declared type. Types of `CREATE TYPE` can double the parts with each statement.
const PARTS_MAX: usize = 10_000;
const DEPTH_MAX: usize = 48;

const PRIMITIVES: [(&str, SqlType); 11] = [
    ("BOOLEAN", SqlType::Boolean),
    ("INTEGER", SqlType::Integer),
    ("INT", SqlType::Integer),
    ("BIGINT", SqlType::BigInt),
    ("DOUBLE", SqlType::Double),
    ("STRING", SqlType::String),
    ("VARCHAR", SqlType::String),
    ("BYTES", SqlType::Bytes),
    ("DATE", SqlType::Date),
    ("TIME", SqlType::Time),
    ("TIMESTAMP", SqlType::Timestamp),
];

/// PostgreSQL's names. A type of `CREATE TYPE` with such a name comes first.
const SYNONYMS: [(&str, SqlType); 17] = [
    ("BOOL", SqlType::Boolean),
    ("SMALLINT", SqlType::Integer),
    ("INT2", SqlType::Integer),
    ("INT4", SqlType::Integer),
    ("INT8", SqlType::BigInt),
    ("REAL", SqlType::Double),
    ("FLOAT", SqlType::Double),
    ("FLOAT4", SqlType::Double),
    ("FLOAT8", SqlType::Double),
    ("NUMERIC", UNSIZED_DECIMAL),
    ("DECIMAL", UNSIZED_DECIMAL),
    ("TEXT", SqlType::String),
    ("JSON", SqlType::String),
    ("JSONB", SqlType::String),
    ("BYTEA", SqlType::Bytes),
    ("TIMESTAMPTZ", SqlType::Timestamp),
    ("INTERVAL", SqlType::Interval),
];
const UNSIZED_DECIMAL: SqlType = SqlType::Decimal { precision: 38, scale: 9 };

/// The types of `CREATE TYPE` by their names.
pub(crate) type NamedTypes = BTreeMap<String, SqlType>;

/// The type of a column or an expression. Each type also has the value `NULL`.
#[derive(Clone, PartialEq, Eq, Debug, serde::Serialize, serde::Deserialize)]
#[expect(missing_docs, reason = "the variants are named as in SQL")]
pub enum SqlType {
    /// The type of the literal `NULL`, which every other type holds.
    Null,
    Boolean,
    Integer,
    BigInt,
    Double,
    Decimal {
        precision: u32,
        scale: u32,
    },
    String,
    /// A `STRING` that may be a time of ISO 8601, because plain JSON has no other way to write one. Such a value keeps its
    /// spelling, but has the order and the equality of its time.
    TimeText,
    /// A `STRING` that is JSON. With `has_times`, the texts that are taken out of it are [`SqlType::TimeText`].
    Json {
        has_times: bool,
    },
    /// A `STRING` of which only some values are JSON, so `5` may be a number or a string.
    JsonOrText {
        has_times: bool,
    },
    Bytes,
    Date,
    /// A time of day in whole ms.
    Time,
    /// PostgreSQL's `time`, in microseconds.
    MicroTime,
    /// An instant in whole ms, as some formats and the queries of earlier releases have it.
    Timestamp,
    /// PostgreSQL's `timestamptz`: an instant in microseconds. `time.rs` describes the values.
    Instant,
    /// PostgreSQL's `timestamp`: what a clock shows, in microseconds. Beside an instant, that clock is in UTC.
    LocalTimestamp,
    /// A length of time, whose value is its ms as a `BIGINT`. No topic holds it.
    Interval,
    /// An interval with months, which have no fixed length. Its value is a struct of the months and an [`SqlType::Interval`].
    CalendarInterval,
    Array(Box<SqlType>),
    Map(Box<SqlType>, Box<SqlType>),
    Struct(Vec<(String, SqlType)>),
    /// A [`SqlType::Timestamp`] that may have lost its microseconds. A finer time is cut too for a comparison with this one.
    CutTimestamp,
    /// The same for a [`SqlType::Time`].
    CutTime,
    /// ksqlDB's `TIMESTAMP` with microseconds. Formats count its ms, so a time without a fraction has the bytes of ksqlDB.
    FractionalTimestamp,
    /// The same for ksqlDB's `TIME`.
    FractionalTime,
    /// PostgreSQL's `numeric` without a scale. A whole value is an integer, and any other a decimal that ends with no zero.
    Numeric,
    /// A `BIGINT` that a view has inferred from plain JSON. A later record may have a fraction, so its values are those of
    /// [`SqlType::Numeric`]. The state of the view holds both kinds, and so outlasts that record.
    InferredInteger,
}

impl SqlType {
    pub(crate) fn primitive(name: &str) -> Option<SqlType> {
        PRIMITIVES.into_iter().find(|(known, _)| *known == name).map(|(_, of)| of)
    }

    pub(crate) fn resolve(syntax: &TypeSyntax, named: &NamedTypes) -> Checked<SqlType> {
        let mut parts_left = PARTS_MAX;
        resolve(syntax, named, 0, &mut parts_left)
    }

    pub(crate) fn array(items: SqlType) -> SqlType {
        SqlType::Array(items.into())
    }

    pub(crate) fn map(keys: SqlType, values: SqlType) -> SqlType {
        SqlType::Map(keys.into(), values.into())
    }

    /// Returns whether the type is a type of numbers.
    pub fn is_number(&self) -> bool {
        *self == SqlType::Double || self.has_any_scale() || self.digits().is_some()
    }

    /// Returns whether it is an exact number whose values each have their own scale.
    pub(crate) fn has_any_scale(&self) -> bool {
        matches!(self, SqlType::Numeric | SqlType::InferredInteger)
    }

    pub(crate) fn is_integer(&self) -> bool {
        matches!(self, SqlType::Integer | SqlType::BigInt | SqlType::InferredInteger)
    }

    pub(crate) fn is_nested(&self) -> bool {
        matches!(self, SqlType::Array(_) | SqlType::Map(..) | SqlType::Struct(_))
    }

    pub(crate) fn is_temporal(&self) -> bool {
        *self == SqlType::Date || self.is_time_of_day() || self.is_timestamp()
    }

    pub(crate) fn is_time_of_day(&self) -> bool {
        matches!(self, SqlType::Time | SqlType::MicroTime | SqlType::CutTime | SqlType::FractionalTime)
    }

    /// Returns whether it is a time that keeps microseconds.
    pub(crate) fn has_micros(&self) -> bool {
        self.counts_micros() || self.is_fractional()
    }

    pub(crate) fn has_whole_ms(&self) -> bool {
        matches!(self, SqlType::Timestamp | SqlType::Time)
    }

    pub(crate) fn is_fractional(&self) -> bool {
        matches!(self, SqlType::FractionalTimestamp | SqlType::FractionalTime)
    }

    /// Returns whether it is a time that a format writes in microseconds, or else as a text.
    pub(crate) fn counts_micros(&self) -> bool {
        matches!(self, SqlType::Instant | SqlType::LocalTimestamp | SqlType::MicroTime)
    }

    /// Returns whether the type is a timestamp, with or without a zone.
    pub fn is_timestamp(&self) -> bool {
        matches!(
            self,
            SqlType::Timestamp
                | SqlType::Instant
                | SqlType::LocalTimestamp
                | SqlType::CutTimestamp
                | SqlType::FractionalTimestamp
        )
    }

    /// Returns the type whose times all keep microseconds.
    pub(crate) fn fractional(&self) -> SqlType {
        self.with_leaves(&|leaf| match leaf {
            SqlType::Timestamp => SqlType::FractionalTimestamp,
            SqlType::Time => SqlType::FractionalTime,
            other => other.clone(),
        })
    }

    /// Returns whether the values are ms that may have a fraction.
    pub(crate) fn counts_ms(&self) -> bool {
        self.is_timestamp() || self.is_time_of_day() || *self == SqlType::Interval
    }

    /// Returns whether the values are texts.
    pub fn is_text(&self) -> bool {
        matches!(self, SqlType::String | SqlType::TimeText | SqlType::Json { .. } | SqlType::JsonOrText { .. })
    }

    /// Returns whether the values are texts of which some or all are JSON.
    pub(crate) fn has_json(&self) -> bool {
        matches!(self, SqlType::Json { .. } | SqlType::JsonOrText { .. })
    }

    /// Returns whether the values are texts that compare as times if they are times.
    pub(crate) fn has_times(&self) -> bool {
        matches!(self, SqlType::TimeText | SqlType::Json { has_times: true } | SqlType::JsonOrText { has_times: true })
    }

    /// Returns the type with other types in place of those within it that are not nested.
    pub(crate) fn with_leaves(&self, replace: &dyn Fn(&SqlType) -> SqlType) -> SqlType {
        match self {
            SqlType::Array(items) => SqlType::array(items.with_leaves(replace)),
            SqlType::Map(keys, values) => SqlType::map(keys.with_leaves(replace), values.with_leaves(replace)),
            SqlType::Struct(fields) => {
                SqlType::Struct(fields.iter().map(|(name, of)| (name.clone(), of.with_leaves(replace))).collect())
            }
            leaf => replace(leaf),
        }
    }

    /// Returns the type of the column that a statement can declare for these values.
    pub(crate) fn declarable(&self) -> SqlType {
        self.with_leaves(&|leaf| match leaf {
            _ if leaf.is_text() => SqlType::String,
            _ if leaf.is_timestamp() => SqlType::Timestamp,
            _ if leaf.is_time_of_day() => SqlType::Time,
            SqlType::CalendarInterval => SqlType::Interval,
            SqlType::Numeric => UNSIZED_DECIMAL,
            SqlType::InferredInteger => SqlType::BigInt,
            other => other.clone(),
        })
    }

    /// Like [`SqlType::declarable`], but a time that [`SqlType::counts_micros`] stays. A stored query can read and write it.
    pub(crate) fn storable(&self) -> SqlType {
        self.with_leaves(&|leaf| if leaf.counts_micros() { leaf.clone() } else { leaf.declarable() })
    }

    /// Returns the type of a value that is computed from others. Its texts may be times if theirs may.
    pub(crate) fn computed_from<'a>(self, sources: impl IntoIterator<Item = &'a SqlType>) -> SqlType {
        if !sources.into_iter().any(|source| source.contains(SqlType::has_times)) {
            return self;
        }
        self.with_leaves(&|leaf| match leaf {
            SqlType::String => SqlType::TimeText,
            SqlType::Json { .. } => SqlType::Json { has_times: true },
            SqlType::JsonOrText { .. } => SqlType::JsonOrText { has_times: true },
            other => other.clone(),
        })
    }

    /// Returns the digits before and behind the point of an exact number.
    pub(crate) fn digits(&self) -> Option<(u32, u32)> {
        match *self {
            SqlType::Integer => Some((10, 0)),
            SqlType::BigInt => Some((19, 0)),
            SqlType::Decimal { precision, scale } => Some((precision.saturating_sub(scale), scale)),
            _ => None,
        }
    }

    pub(crate) fn decimal(whole_digits: u32, scale: u32) -> SqlType {
        let scale = scale.min(PRECISION_MAX);
        SqlType::Decimal { precision: (whole_digits.min(PRECISION_MAX) + scale).max(1), scale }
    }

    /// Returns the types directly within this one.
    pub(crate) fn parts(&self) -> Vec<&SqlType> {
        match self {
            SqlType::Array(items) => vec![items],
            SqlType::Map(keys, values) => vec![keys, values],
            SqlType::Struct(fields) => fields.iter().map(|(_, of)| of).collect(),
            _ => Vec::new(),
        }
    }

    /// Returns whether this type or one within it is wanted.
    pub(crate) fn contains(&self, is_wanted: fn(&SqlType) -> bool) -> bool {
        is_wanted(self) || self.parts().into_iter().any(|part| part.contains(is_wanted))
    }

    /// Returns the most fields of a struct within an array or a map.
    pub(crate) fn repeated_fields_max(&self) -> usize {
        self.fields_max(false)
    }

    fn fields_max(&self, is_repeated: bool) -> usize {
        match self {
            SqlType::Array(items) | SqlType::Map(_, items) => items.fields_max(true),
            SqlType::Struct(fields) => {
                let own = if is_repeated { fields.len() } else { 0 };
                fields.iter().map(|(_, of)| of.fields_max(is_repeated)).fold(own, usize::max)
            }
            _ => 0,
        }
    }

    /// Returns whether the type has so many parts that a copy of it could exhaust the memory.
    pub(crate) fn is_too_large(&self) -> bool {
        let mut parts_left = PARTS_MAX;
        !self.fits(0, &mut parts_left)
    }

    fn fits(&self, depth: usize, parts_left: &mut usize) -> bool {
        *parts_left = parts_left.saturating_sub(1);
        *parts_left > 0 && depth < DEPTH_MAX && self.parts().into_iter().all(|part| part.fits(depth + 1, parts_left))
    }

    /// Returns the narrowest type that holds the values of both types.
    pub(crate) fn common(&self, other: &SqlType) -> Option<SqlType> {
        use SqlType::{Array, BigInt, CalendarInterval, Date, Double, Integer, Interval, Json, Map, Null, Struct};
        Some(match (self, other) {
            _ if self == other => self.clone(),
            (Null, known) | (known, Null) => known.clone(),
            (Integer, BigInt) | (BigInt, Integer) => BigInt,
            (Double, number) | (number, Double) if number.is_number() => Double,
            _ if self.is_integer() && other.is_integer() => SqlType::InferredInteger,
            (any, number) | (number, any) if any.has_any_scale() && number.is_number() => SqlType::Numeric,
            _ if !self.is_nested() && self.fractional() == other.fractional() => self.fractional(),
            (Date, time) | (time, Date) if time.is_timestamp() => time.clone(),
            _ if (self.is_cut() || other.is_cut()) && self.uncut() == other.uncut() => self.cut(),
            _ if self.is_timestamp() && other.is_timestamp() => SqlType::Instant,
            _ if self.is_time_of_day() && other.is_time_of_day() => SqlType::MicroTime,
            (Interval, CalendarInterval) | (CalendarInterval, Interval) => CalendarInterval,
            (Json { .. }, Json { .. }) => Json { has_times: true },
            _ if self.is_text() && other.is_text() && (self.has_json() || other.has_json()) => {
                SqlType::JsonOrText { has_times: self.has_times() || other.has_times() }
            }
            _ if self.is_text() && other.is_text() => SqlType::TimeText,
            (Array(own), Array(other)) => SqlType::array(own.common(other)?),
            (Map(keys, values), Map(other_keys, others)) => {
                SqlType::map(keys.common(other_keys)?, values.common(others)?)
            }
            (Struct(own), Struct(others)) => {
                let mut fields = own.clone();
                for (name, of) in others {
                    match fields.iter_mut().find(|(known, _)| known == name) {
                        Some((_, known)) => *known = known.common(of)?,
                        None => fields.push((name.clone(), of.clone())),
                    }
                }
                Struct(fields)
            }
            _ => {
                let ((whole, scale), (other_whole, other_scale)) = self.digits().zip(other.digits())?;
                SqlType::decimal(whole.max(other_whole), scale.max(other_scale))
            }
        })
    }

    /// Returns whether `wider` holds every value of this type.
    pub(crate) fn widens_to(&self, wider: &SqlType) -> bool {
        wider.common(self).is_some_and(|common| common.declarable() == wider.declarable())
    }
}

/// Returns the type of a cast. Unlike a column, a cast says as in PostgreSQL whether a timestamp has a zone.
pub(crate) fn cast_target(syntax: &TypeSyntax, named: &NamedTypes) -> Checked<SqlType> {
    Ok(match (SqlType::resolve(syntax, named)?, syntax) {
        (SqlType::Timestamp, TypeSyntax::Named(name, _)) if name.name() == "TIMESTAMP" => SqlType::LocalTimestamp,
        (SqlType::Timestamp, _) => SqlType::Instant,
        (SqlType::Time, _) => SqlType::MicroTime,
        (other, _) => other,
    })
}

/// Returns whether a type is PostgreSQL's `JSON` or `JSONB`, which a column holds as a `STRING`.
pub(crate) fn names_json(syntax: &TypeSyntax, named: &NamedTypes) -> bool {
    let TypeSyntax::Named(name, numbers) = syntax else { return false };
    matches!(&*name.name(), "JSON" | "JSONB") && numbers.is_empty() && !named.contains_key(&name.name())
}

/// Refuses `JSON` within another type, where nothing would tell it from a `STRING`.
pub(crate) fn refuse_json_parts(syntax: &TypeSyntax, named: &NamedTypes) -> Checked<()> {
    let check = |part: &TypeSyntax| match part {
        TypeSyntax::Named(name, _) if names_json(part, named) => Err(name
            .span
            .error(format!("{name} cannot be a part of another type; write STRING, and cast that part with ::json"))),
        other => refuse_json_parts(other, named),
    };
    match syntax {
        TypeSyntax::Named(..) => Ok(()),
        TypeSyntax::Array(part) | TypeSyntax::Map(_, part) => check(part),
        TypeSyntax::Struct(fields) => fields.iter().try_for_each(|(_, part)| check(part)),
    }
}

/// Returns the first name that comes a second time.
pub(crate) fn first_repeated<'a>(names: impl IntoIterator<Item = &'a Identifier>) -> Option<&'a Identifier> {
    let mut seen = BTreeSet::new();
    names.into_iter().find(|name| !seen.insert(name.name()))
}

fn resolve(syntax: &TypeSyntax, named: &NamedTypes, depth: usize, parts_left: &mut usize) -> Checked<SqlType> {
    let mut inner = |syntax| resolve(syntax, named, depth + 1, parts_left);
    Ok(match syntax {
        TypeSyntax::Array(items) => SqlType::array(inner(items)?),
        TypeSyntax::Map(keys, values) => SqlType::map(inner(keys)?, inner(values)?),
        TypeSyntax::Struct(fields) => {
            if let Some(name) = first_repeated(fields.iter().map(|(name, _)| name)) {
                return Err(name.span.error(format!("the struct has two fields {name}")));
            }
            SqlType::Struct(fields.iter().map(|(name, of)| Ok((name.name(), inner(of)?))).collect::<Checked<_>>()?)
        }
        TypeSyntax::Named(name, numbers) => {
            let of = by_name(name, numbers, named)?;
            if !of.fits(depth, parts_left) {
                return Err(name.span.error(format!("the type has more than {DEPTH_MAX} levels or {PARTS_MAX} parts")));
            }
            of
        }
    })
}

fn by_name(name: &Identifier, numbers: &[u32], named: &NamedTypes) -> Checked<SqlType> {
    let known = SqlType::primitive(&name.typed.to_uppercase()).or_else(|| named.get(&name.name()).cloned());
    let synonym = || SYNONYMS.into_iter().find(|(own, _)| *own == name.name() && numbers.is_empty()).map(|(_, of)| of);
    match (known.or_else(synonym), name.name().as_str(), numbers) {
        (Some(known), _, []) => Ok(known),
        (Some(_), _, _) => Err(name.span.error(format!("{name} has no length; remove the parentheses"))),
        (None, "DECIMAL" | "NUMERIC", &[precision @ 1..=PRECISION_MAX, scale]) if scale <= precision => {
            Ok(SqlType::Decimal { precision, scale })
        }
        (None, "DECIMAL" | "NUMERIC", _) => Err(name.span.error(format!(
            "DECIMAL needs its digits (1 to {PRECISION_MAX}) and how many of them follow the point, such as DECIMAL(10, 2)"
        ))),
        (None, _, _) => {
            let built_in = PRIMITIVES.map(|(name, _)| name).into_iter().chain(["DECIMAL"]);
            let hint = suggestion(&name.typed, built_in.chain(named.keys().map(String::as_str)));
            Err(name.span.error(format!("there is no type {name}{hint}")))
        }
    }
}

/// Writes the type as a statement declares it.
impl fmt::Display for SqlType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SqlType::Decimal { precision, scale } => write!(f, "DECIMAL({precision}, {scale})"),
            SqlType::Interval | SqlType::CalendarInterval => f.write_str("INTERVAL"),
            SqlType::Numeric => f.write_str("NUMERIC"),
            SqlType::Array(items) => write!(f, "ARRAY<{items}>"),
            SqlType::Map(keys, values) => write!(f, "MAP<{keys}, {values}>"),
            SqlType::Struct(fields) => {
                let fields: Vec<String> =
                    fields.iter().map(|(name, of)| format!("{} {of}", quoted_name(name))).collect();
                write!(f, "STRUCT<{}>", fields.join(", "))
            }
            _ => {
                let own = self.declarable();
                f.write_str(PRIMITIVES.iter().find(|(_, of)| *of == own).map_or("NULL", |(name, _)| name))
            }
        }
    }
}

//! Values as SQL literals. The server converts a quoted literal to the type of its column.

use super::meaning::{Meaning, parameter};
use super::settings::Options;
use crate::connection::calendar::{DAY, INFINITY, MILLISECOND, SECOND, date_text, datetime_text, instant, local};
use crate::connection::{Dialect, hex};
use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use ottla_connect::data::{BadRecord, Decimal};
use ottla_connect::{Data, Schema, Value};
use std::borrow::Cow;
use std::fmt::{Display, LowerExp, Write};
use std::sync::Arc;

/// A longer `length` of Debezium's Bits means that the column has none.
const BITS_MAX: u32 = 1 << 24;

/// The types of columns that need different literals.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Family {
    Number,
    Bits,
    Binary,
    /// A timestamp with a time zone. The sessions are in UTC.
    Instant,
    /// A date, a time, a timestamp without a time zone, or an interval.
    Temporal,
    Geometry,
    Point,
    Hstore,
    Text,
}

/// The type of a column in the database.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Target {
    pub(super) family: Family,
    pub(super) is_array: bool,
}

impl Target {
    /// `name` is that of `pg_type`, or MySQL's type as `SHOW COLUMNS` has it.
    pub(super) fn named(dialect: Dialect, name: &str) -> Target {
        let (name, is_postgres) = (name.to_lowercase(), dialect == Dialect::Postgres);
        let word = name.trim_start_matches('_').split(['(', ' ']).next().unwrap_or_default();
        let family = match word {
            "int2" | "int4" | "int8" | "float4" | "float8" | "numeric" | "tinyint" | "smallint" | "mediumint"
            | "int" | "bigint" | "decimal" | "float" | "double" | "year" => Family::Number,
            "bit" | "varbit" => Family::Bits,
            "bytea" | "binary" | "varbinary" | "tinyblob" | "blob" | "mediumblob" | "longblob" => Family::Binary,
            "timestamptz" => Family::Instant,
            "timestamp" if !is_postgres => Family::Instant,
            "date" | "time" | "timetz" | "timestamp" | "datetime" | "interval" => Family::Temporal,
            "point" if is_postgres => Family::Point,
            "geometry" | "geography" | "point" | "linestring" | "polygon" | "multipoint" | "multilinestring"
            | "multipolygon" | "geometrycollection" | "geomcollection" => Family::Geometry,
            "hstore" => Family::Hstore,
            _ => Family::Text,
        };
        Target { family, is_array: is_postgres && name.starts_with('_') }
    }
}

/// A field and the column that it is written to.
#[derive(Clone, Copy)]
pub(super) struct Conversion<'a> {
    pub(super) schema: &'a Arc<Schema>,
    pub(super) meaning: Meaning,
    pub(super) target: Target,
}

enum Cell<'a> {
    Null,
    Integer(i64),
    Number(String),
    Text(Cow<'a, str>),
    Bytes(Cow<'a, [u8]>),
    /// The digits of a bit string.
    Bits(String),
}

/// Writes literals.
#[derive(Clone, Copy)]
pub(super) struct Literals<'a> {
    pub(super) dialect: Dialect,
    pub(super) options: &'a Options,
}

impl Literals<'_> {
    /// Appends the literal of a value.
    pub(super) fn push(self, sql: &mut String, to: Conversion<'_>, value: &Value) -> Result<(), BadRecord> {
        // MySQL compares a number with a text column as numbers, so numbers are bare only for columns of numbers.
        let is_mysql = self.dialect == Dialect::MySql;
        let is_bare = !to.target.is_array
            && (to.target.family == Family::Number || (is_mysql && to.target.family == Family::Bits));
        let quote = if is_bare { "" } else { "'" };
        match self.cell(to, value)? {
            Cell::Null => sql.push_str("NULL"),
            Cell::Integer(number) => write!(sql, "{quote}{number}{quote}").expect("a String takes any text"),
            // MySQL takes a bare number with an exponent as a double, which would round a Decimal.
            Cell::Number(number) if is_mysql && number.contains('E') => sql.extend(["'", &number, "'"]),
            Cell::Number(number) => sql.extend([quote, &number, quote]),
            Cell::Text(text) if !is_mysql && text.contains('\0') => {
                return Err(BadRecord("PostgreSQL's texts cannot hold the character NUL".into()));
            }
            Cell::Text(text) => self.dialect.push_text(sql, &text),
            Cell::Bytes(bytes) => self.dialect.push_bytes(sql, &bytes),
            Cell::Bits(digits) => sql.extend([if is_mysql { "b'" } else { "'" }, &digits, "'"]),
        }
        Ok(())
    }

    fn cell<'v>(self, to: Conversion<'_>, value: &'v Value) -> Result<Cell<'v>, BadRecord> {
        let family = to.target.family;
        Ok(match (to.meaning, value) {
            (_, Value::Null) => Cell::Null,
            (_, Value::Array(items)) if to.target.is_array => Cell::Text(self.array(to, items)?.into()),
            (Meaning::VariableDecimal, Value::Struct(_)) => {
                Cell::Number(variable_decimal(to.schema, value)?.to_string())
            }
            (Meaning::Geometry | Meaning::Point, Value::Struct(_))
                if matches!(family, Family::Geometry | Family::Point) =>
            {
                self.geometry(&data(to.schema, value), family)?
            }
            (Meaning::Bits, Value::Bytes(bytes)) if family == Family::Bits => {
                Cell::Bits(bits(bytes, parameter(to.schema, "length")))
            }
            (Meaning::Json, Value::String(text)) if family == Family::Hstore => {
                let json =
                    serde_json::from_str::<serde_json::Value>(text).map_err(|error| BadRecord(error.to_string()))?;
                Cell::Text(hstore(&json.into())?.into())
            }
            (Meaning::Plain, _) => plain(to, value)?,
            _ => match self.temporal(to, value)? {
                Some(text) => Cell::Text(text.into()),
                None => plain(to, value)?,
            },
        })
    }

    /// Returns the text of a date or a time. Returns None for other values, and for a column that takes the raw value.
    fn temporal(self, to: Conversion<'_>, value: &Value) -> Result<Option<String>, BadRecord> {
        let (family, Options { zone, date_zone, .. }) = (to.target.family, self.options);
        let number = match (to.meaning, value) {
            _ if family == Family::Number => return Ok(None),
            (Meaning::Instant(_), Value::String(text)) => {
                text.parse().map_err(|_| BadRecord("the text is no number".into()))?
            }
            (_, Value::String(text)) if matches!(family, Family::Instant | Family::Temporal) => {
                return Ok(self.iso(to, text));
            }
            _ => match value.as_i64() {
                Some(number) => number,
                None => return Ok(None),
            },
        };
        let at = |unit: i128| i128::from(number) * unit;
        let text = match to.meaning {
            Meaning::Wall(_) | Meaning::Instant(_) if INFINITY.contains(&number) => {
                Some(if number > 0 { "infinity" } else { "-infinity" }.to_owned())
            }
            Meaning::Date => local(&TimeZone::UTC, at(DAY)).map(|wall| date_text(wall.date(), "")),
            Meaning::DateOfInstant => local(date_zone, at(DAY)).map(|wall| date_text(wall.date(), "")),
            Meaning::TimeOfInstant => local(zone, at(MILLISECOND)).map(|wall| wall.time().to_string()),
            Meaning::Time(unit) | Meaning::Duration(unit) => Some(clock_text(at(unit))),
            Meaning::Wall(unit) => local(&TimeZone::UTC, at(unit)).and_then(|wall| self.wall_text(wall, family)),
            Meaning::Instant(unit) => self.instant_text(at(unit), family),
            _ => return Ok(None),
        };
        text.map(Some).ok_or_else(|| BadRecord("the time lies outside of the years -9999 to 9999".into()))
    }

    /// Returns None for a text that the server should judge, such as `infinity`.
    fn iso(self, to: Conversion<'_>, text: &str) -> Option<String> {
        let (bare, family) = (text.trim_end_matches('Z'), to.target.family);
        match to.meaning {
            Meaning::IsoInstant if bare == text => {
                self.instant_text(text.parse::<Timestamp>().ok()?.as_nanosecond(), family)
            }
            Meaning::IsoInstant => self.instant_text(instant(&TimeZone::UTC, bare.parse().ok()?), family),
            Meaning::IsoWall => self.wall_text(bare.parse().ok()?, family),
            Meaning::IsoDate | Meaning::IsoTime => Some(bare.to_owned()),
            Meaning::IsoZonedTime if self.dialect == Dialect::MySql => Some(bare.to_owned()),
            _ => None,
        }
    }

    fn instant_text(self, instant: i128, family: Family) -> Option<String> {
        let zone = if family == Family::Instant { &TimeZone::UTC } else { &self.options.zone };
        local(zone, instant).map(datetime_text)
    }

    fn wall_text(self, wall: DateTime, family: Family) -> Option<String> {
        if family != Family::Instant {
            return Some(datetime_text(wall));
        }
        self.instant_text(instant(&self.options.zone, wall), family)
    }

    /// Returns PostgreSQL's text of an array.
    fn array(self, to: Conversion<'_>, items: &[Value]) -> Result<String, BadRecord> {
        let schema = to.schema.items().unwrap_or(to.schema);
        let item = Conversion { schema, meaning: Meaning::of(schema, true), ..to };
        let mut texts = Vec::with_capacity(items.len());
        for value in items {
            texts.push(match self.cell(item, value)? {
                Cell::Null => "NULL".to_owned(),
                Cell::Integer(number) => number.to_string(),
                Cell::Number(text) | Cell::Bits(text) => text,
                Cell::Text(inner) if matches!(value, Value::Array(_)) => inner.into_owned(),
                Cell::Text(text) => quoted(&text),
                Cell::Bytes(bytes) => quoted(&format!("\\x{}", String::from_iter(hex(&bytes)))),
            });
        }
        Ok(format!("{{{}}}", texts.join(",")))
    }

    fn geometry(self, geometry: &Data, family: Family) -> Result<Cell<'static>, BadRecord> {
        let field = |name| geometry.field(name).unwrap_or_default().value;
        let srid = field("srid").as_i64().and_then(|srid| u32::try_from(srid).ok()).unwrap_or(0);
        match (family, field("wkb"), field("x"), field("y")) {
            (Family::Point, _, Value::Float64(x), Value::Float64(y)) => Ok(Cell::Text(format!("({x:e},{y:e})").into())),
            // MySQL stores a geometry as its SRID and its WKB.
            (Family::Geometry, Value::Bytes(wkb), ..) if self.dialect == Dialect::MySql => {
                Ok(Cell::Bytes([&srid.to_le_bytes()[..], &wkb].concat().into()))
            }
            (Family::Geometry, Value::Bytes(wkb), ..) => {
                Ok(Cell::Text(format!("SRID={srid};{}", String::from_iter(hex(&wkb))).into()))
            }
            _ => Err(BadRecord("the geometry does not fit the column".into())),
        }
    }
}

fn plain<'v>(to: Conversion<'_>, value: &'v Value) -> Result<Cell<'v>, BadRecord> {
    Ok(match value {
        Value::Null => Cell::Null,
        Value::Boolean(flag) if matches!(to.target.family, Family::Number | Family::Bits) => {
            Cell::Integer((*flag).into())
        }
        Value::Boolean(flag) => Cell::Text(if *flag { "true" } else { "false" }.into()),
        Value::Int8(_)
        | Value::Int16(_)
        | Value::Int32(_)
        | Value::Int64(_)
        | Value::Date(_)
        | Value::Time(_)
        | Value::Timestamp(_) => value.as_i64().map_or(Cell::Null, Cell::Integer),
        Value::Float32(number) => float(*number),
        Value::Float64(number) => float(*number),
        Value::Decimal(decimal) => Cell::Number(decimal.to_string()),
        Value::String(text) => Cell::Text(text.into()),
        Value::Bytes(bytes) => Cell::Bytes(bytes.into()),
        Value::Map(_) if to.target.family == Family::Hstore => Cell::Text(hstore(value)?.into()),
        Value::Array(_) | Value::Map(_) | Value::Struct(_) => Cell::Text(data(to.schema, value).json()?.into()),
    })
}

fn float<F: Into<f64> + Display + LowerExp + Copy>(number: F) -> Cell<'static> {
    let wide: f64 = number.into();
    match wide.abs() {
        _ if wide.is_nan() => Cell::Text("NaN".into()),
        f64::INFINITY => Cell::Text(if wide > 0.0 { "Infinity" } else { "-Infinity" }.into()),
        0.0 | 1e-5..1e15 => Cell::Number(number.to_string()),
        _ => Cell::Number(format!("{number:e}")),
    }
}

fn data(schema: &Arc<Schema>, value: &Value) -> Data {
    Data::new(schema.clone(), value.clone())
}

fn variable_decimal(schema: &Arc<Schema>, value: &Value) -> Result<Decimal, BadRecord> {
    let data = data(schema, value);
    match ["scale", "value"].map(|name| data.field(name).unwrap_or_default().value) {
        [Value::Int32(scale), Value::Bytes(bytes)] => Decimal::from_bytes(&bytes, scale),
        _ => Err(BadRecord("a VariableScaleDecimal needs a scale and a value".into())),
    }
}

/// Debezium's bytes begin with the lowest bits.
fn bits(bytes: &[u8], length: Option<u32>) -> String {
    let is_set = |at: usize| bytes.get(at / 8).is_some_and(|byte| byte >> (at % 8) & 1 == 1);
    let used = (0..bytes.len() * 8).rfind(|at| is_set(*at)).map_or(1, |at| at + 1);
    let length = used.max(length.filter(|length| *length <= BITS_MAX).unwrap_or(0) as usize);
    (0..length).rev().map(|at| if is_set(at) { '1' } else { '0' }).collect()
}

fn hstore(map: &Value) -> Result<String, BadRecord> {
    let wrong = || BadRecord("an hstore takes only a map of strings".into());
    let Value::Map(entries) = map else { return Err(wrong()) };
    let text = |value: &Value| if *value == Value::Null { Some("NULL".to_owned()) } else { value.as_str().map(quoted) };
    let pairs = entries.iter().map(|(key, value)| Some(format!("{}=>{}", text(key)?, text(value)?)));
    Ok(pairs.collect::<Option<Vec<_>>>().ok_or_else(wrong)?.join(","))
}

/// Quotes a text inside of an array or an hstore.
fn quoted(text: &str) -> String {
    format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""))
}

/// Intervals and MySQL's times may be negative and longer than a day.
fn clock_text(nanoseconds: i128) -> String {
    let (sign, seconds) = (if nanoseconds < 0 { "-" } else { "" }, nanoseconds.abs() / SECOND);
    let microseconds = nanoseconds.abs() % SECOND / 1000;
    format!("{sign}{:02}:{:02}:{:02}.{microseconds:06}", seconds / 3600, seconds / 60 % 60, seconds % 60)
}

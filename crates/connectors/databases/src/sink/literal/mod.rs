//! Values as SQL literals. The server converts a quoted literal to the type of its column.

mod geometry;
mod target;
#[cfg(test)]
mod tests;
mod time;

pub(super) use geometry::extension;
pub(super) use target::{Family, Figure, Target};

use super::meaning::{BITS_MAX, Meaning, parameter};
use super::schemaless::is_inferred;
use super::settings::Options;
use crate::connection::{Dialect, hex};
use base64::prelude::{BASE64_STANDARD, Engine};
use ottla_connector::data::{BadRecord, Decimal, Type};
use ottla_connector::{Data, Schema, Value};
use std::borrow::Cow;
use std::fmt::{Display, LowerExp, Write};
use std::sync::Arc;
use target::Number;

/// MySQL's DECIMAL has at most 65 digits, so a number with a larger exponent fits none.
const EXPONENT_MAX: u32 = 65;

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
        let family = to.target.family;
        let is_bare = !to.target.is_array && (family.is_number() || (is_mysql && family.is_bits()));
        let quote = if is_bare { "" } else { "'" };
        match self.cell(to, value)? {
            Cell::Null => sql.push_str("NULL"),
            Cell::Integer(number) => write!(sql, "{quote}{number}{quote}").expect("a String takes any text"),
            Cell::Number(number) => sql.extend([quote, &number, quote]),
            Cell::Text(text) if !is_mysql && text.contains('\0') => {
                return Err(BadRecord("PostgreSQL's texts cannot hold the character NUL".into()));
            }
            Cell::Text(text) => self.dialect.push_text(sql, &text),
            Cell::Bytes(bytes) => self.dialect.push_bytes(sql, &bytes),
            Cell::Bits(digits) => match u64::from_str_radix(&digits, 2) {
                // In a list of rows, MariaDB does not find a key by a literal of 64 bits, so a delete would miss.
                Ok(number) if is_mysql => sql.push_str(&number.to_string()),
                _ => sql.extend([if is_mysql { "b'" } else { "'" }, &digits, "'"]),
            },
        }
        Ok(())
    }

    fn cell<'v>(self, to: Conversion<'_>, value: &'v Value) -> Result<Cell<'v>, BadRecord> {
        let family = to.target.family;
        Ok(match (to.meaning, value) {
            (_, Value::Null) => Cell::Null,
            (_, Value::Array(items)) if to.target.is_array => Cell::Text(self.array(to, items)?.into()),
            (Meaning::VariableDecimal, Value::Struct(_)) => decimal(family, &variable_decimal(to.schema, value)?),
            (Meaning::Geometry | Meaning::Point | Meaning::Circle | Meaning::Line, Value::Struct(_))
                if matches!(family, Family::Geometry | Family::Figure(_)) =>
            {
                let cell = self.geometry(&data(to.schema, value), family);
                cell.ok_or_else(|| BadRecord("the geometry does not fit the column".into()))?
            }
            (Meaning::Bits, Value::Bytes(bytes)) if family.is_bits() => {
                Cell::Bits(bits(bytes, parameter(to.schema, "length").filter(|_| family == Family::Bits)))
            }
            (Meaning::Unsigned, Value::Int64(number)) if family == Family::Number(Number::Unsigned) => {
                Cell::Number(number.cast_unsigned().to_string())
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

    /// Returns PostgreSQL's text of an array.
    fn array(self, to: Conversion<'_>, items: &[Value]) -> Result<String, BadRecord> {
        let schema = to.schema.items().unwrap_or(to.schema);
        // The items of an array of vectors are arrays with a name, and no further dimension.
        let is_array = schema.name.is_none();
        // The items of an unknown type, which includes each domain, are required bytes that hold their text.
        let is_unknown = schema.kind == Type::Bytes && schema.name.is_none() && !schema.is_optional;
        let family = if is_unknown && to.target.family != Family::Binary { Family::Opaque } else { to.target.family };
        let target = Target { family, is_array };
        let item = Conversion { schema, meaning: Meaning::of(schema, true), target };
        let is_nested = |value: &Value| matches!(value, Value::Array(_)) && item.target.is_array;
        let mut texts = Vec::with_capacity(items.len());
        for value in items {
            texts.push(match self.cell(item, value)? {
                Cell::Null => "NULL".to_owned(),
                Cell::Integer(number) => number.to_string(),
                Cell::Number(text) | Cell::Bits(text) => text,
                Cell::Text(inner) if is_nested(value) => inner.into_owned(),
                Cell::Text(text) => quoted(&text),
                Cell::Bytes(bytes) => quoted(&format!("\\x{}", hex(&bytes))),
            });
        }
        let delimiter = if to.target.family == Family::Figure(Figure::Box) { ";" } else { "," };
        Ok(format!("{{{}}}", texts.join(delimiter)))
    }

    fn geometry(self, figure: &Data, family: Family) -> Option<Cell<'static>> {
        Some(match (family, self.dialect) {
            (Family::Figure(kind), _) => Cell::Text(geometry::figure_text(kind, figure)?.into()),
            (_, Dialect::MySql) => Cell::Bytes(geometry::mysql_bytes(figure)?.into()),
            (_, Dialect::Postgres) => Cell::Text(geometry::postgis_text(figure)?.into()),
        })
    }
}

fn plain<'v>(to: Conversion<'_>, value: &'v Value) -> Result<Cell<'v>, BadRecord> {
    let family = to.target.family;
    let misfit = || BadRecord("the vector does not fit the column".into());
    Ok(match value {
        Value::Null => Cell::Null,
        Value::Boolean(flag) if family.is_number() || family.is_bits() => Cell::Integer((*flag).into()),
        Value::Boolean(flag) => Cell::Text(if *flag { "true" } else { "false" }.into()),
        // The query source has a signed byte for BIT(8).
        Value::Int8(number @ ..0) if family.is_bits() => Cell::Integer(number.cast_unsigned().into()),
        Value::Int8(_)
        | Value::Int16(_)
        | Value::Int32(_)
        | Value::Int64(_)
        | Value::Date(_)
        | Value::Time(_)
        | Value::Timestamp(_) => value.as_i64().map_or(Cell::Null, Cell::Integer),
        // MySQL compares a FLOAT as a double, and takes the shortest digits of the largest one for an overflow.
        Value::Float32(number) if family == Family::Number(Number::Single) => float(f64::from(*number)),
        Value::Float32(number) => float(*number),
        Value::Float64(number) => float(*number),
        Value::Decimal(number) => decimal(family, number),
        Value::String(text) if family.is_number() => number(text),
        Value::String(text) if family == Family::Binary && is_inferred(to.schema) => {
            Cell::Bytes(BASE64_STANDARD.decode(text).map_err(|_| BadRecord("the text is no Base64".into()))?.into())
        }
        Value::String(text) => Cell::Text(text.into()),
        // `include.unknown.datatypes` publishes the text of a value as bytes.
        Value::Bytes(bytes) if family == Family::Opaque => {
            str::from_utf8(bytes).map_or(Cell::Bytes(bytes.into()), |text| Cell::Text(text.into()))
        }
        Value::Bytes(bytes) => Cell::Bytes(bytes.into()),
        Value::Map(_) if family == Family::Hstore => Cell::Text(hstore(value)?.into()),
        Value::Array(items) if family == Family::Vector => Cell::Bytes(vector(items).ok_or_else(misfit)?.into()),
        Value::Struct(fields) if family == Family::SparseVector => {
            Cell::Text(sparse_vector(fields).ok_or_else(misfit)?.into())
        }
        Value::Array(_) | Value::Map(_) | Value::Struct(_) => Cell::Text(data(to.schema, value).json()?.into()),
    })
}

/// Converts the texts of `decimal.handling.mode=string`. MySQL would compare a quoted number as a double.
fn number(text: &str) -> Cell<'_> {
    let is_digits = |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
    let unsigned = text.strip_prefix('-').unwrap_or(text);
    match text {
        "NAN" => Cell::Text("NaN".into()),
        "POSITIVE_INFINITY" => Cell::Text("Infinity".into()),
        "NEGATIVE_INFINITY" => Cell::Text("-Infinity".into()),
        // The text 0000 is MySQL's year zero, and the text 00 its year 2000.
        _ if unsigned.bytes().all(|byte| byte == b'0') => Cell::Text(text.into()),
        _ if unsigned.splitn(2, '.').all(is_digits) => Cell::Number(text.to_owned()),
        _ => Cell::Text(text.into()),
    }
}

/// A column of numbers gets no exponent, because MySQL would round such a number to a double.
fn decimal(family: Family, number: &Decimal) -> Cell<'static> {
    let text = number.to_string();
    let scale = number.scale();
    if !family.is_number() || !text.contains('E') {
        return Cell::Number(text);
    }
    let (mantissa, _) = text.split_once('E').unwrap_or_default();
    let sign = if text.starts_with('-') { "-" } else { "" };
    let digits = mantissa.replace(['-', '.'], "");
    let places = scale.unsigned_abs() as usize;
    match scale {
        _ if scale.unsigned_abs() > EXPONENT_MAX => Cell::Text(text.into()),
        ..0 => Cell::Number(format!("{sign}{digits}{}", "0".repeat(places))),
        _ => Cell::Number(format!("{sign}0.{digits:0>places$}")),
    }
}

fn float<F: Into<f64> + Display + LowerExp + Copy>(number: F) -> Cell<'static> {
    let wide: f64 = number.into();
    match wide.abs() {
        _ if wide.is_nan() => Cell::Text("NaN".into()),
        f64::INFINITY => Cell::Text(if wide > 0.0 { "Infinity" } else { "-Infinity" }.into()),
        // A bare zero has no sign.
        0.0 if wide.is_sign_negative() => Cell::Text("-0".into()),
        0.0 | 1e-5..1e15 => Cell::Number(number.to_string()),
        _ => Cell::Number(format!("{number:e}")),
    }
}

fn vector(items: &[Value]) -> Option<Vec<u8>> {
    let bytes = |item: &Value| match item {
        Value::Float32(number) => Some(number.to_le_bytes()),
        Value::Float64(number) => Some((*number as f32).to_le_bytes()),
        _ => None,
    };
    Some(items.iter().map(bytes).collect::<Option<Vec<_>>>()?.concat())
}

/// Returns pgvector's text, such as `{1:0.5,3:2}/5`.
fn sparse_vector(fields: &[Value]) -> Option<String> {
    let [dimensions, Value::Map(entries)] = fields else { return None };
    let entry = |(index, number): &(Value, Value)| match number {
        Value::Float64(number) => Some(format!("{}:{number:e}", index.as_i64()?)),
        _ => None,
    };
    Some(format!("{{{}}}/{}", entries.iter().map(entry).collect::<Option<Vec<_>>>()?.join(","), dimensions.as_i64()?))
}

fn data(schema: &Arc<Schema>, value: &Value) -> Data {
    Data { schema: (!is_inferred(schema)).then(|| schema.clone()), value: value.clone() }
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

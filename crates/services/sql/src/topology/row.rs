//! The keys and values between operators, and their bytes in stores, changelog topics and repartition topics.
//!
//! These bytes are a stored format. A row is a tag, and then each of its values as a tag with its content. Integers and lengths
//! are Avro's zigzag numbers. Equal values of one type have equal bytes, because stores and partitioners compare keys by bytes.

use ottla_client::data::DataFault;
use ottla_connector::Value;
use ottla_connector::data::Decimal;
use ottla_schema::avro::{write_bytes, write_long};
use ottla_streams::{DataError, Decode, Encode, Encoded, Place};

/// Deeper than any type, with the levels that the state of an aggregate adds.
const DEPTH_MAX: usize = 100;

const VALUES: u8 = 0;
const FAILED: u8 = 1;

#[derive(Clone, PartialEq, Debug, Default)]
pub(crate) enum SqlRow {
    /// No key, or a deleted row.
    #[default]
    Null,
    Values(Vec<Value>),
    /// The row of a table for which an expression has failed. The operators of tables cannot fail, so a later step reports it.
    Failed(String),
}

impl SqlRow {
    pub(crate) fn values(&self) -> &[Value] {
        match self {
            SqlRow::Values(values) => values,
            SqlRow::Null | SqlRow::Failed(_) => &[],
        }
    }

    /// Returns a key. One whose only value is null is no key.
    #[inline]
    pub(crate) fn key(mut values: Vec<Value>) -> SqlRow {
        for value in &mut values {
            // The bytes of -0.0 differ from those of 0.0.
            if let Value::Float64(number) = value
                && *number == 0.0
            {
                *number = 0.0;
            }
        }
        if matches!(values[..], [] | [Value::Null]) { SqlRow::Null } else { SqlRow::Values(values) }
    }
}

/// Returns the bytes with which each row begins that has so many values, and these first ones.
pub(super) fn row_prefix(width: usize, first: &[Value]) -> Vec<u8> {
    let mut out = vec![VALUES];
    write_long(width as i64, &mut out);
    first.iter().for_each(|value| write(value, &mut out));
    out
}

impl Encode for SqlRow {
    fn encode(&self, _: &Place<'_>, out: &mut Vec<u8>) -> Result<Encoded, DataError> {
        match self {
            SqlRow::Null => return Ok(Encoded::Null),
            SqlRow::Values(values) => {
                out.reserve(16 * values.len());
                out.push(VALUES);
                write_values(values, out);
            }
            SqlRow::Failed(why) => {
                out.push(FAILED);
                out.extend(why.as_bytes());
            }
        }
        Ok(Encoded::Bytes)
    }

    fn is_null(&self) -> bool {
        matches!(self, SqlRow::Null)
    }
}

impl Decode<'_> for SqlRow {
    fn decode(at: &Place<'_>, bytes: Option<&[u8]>) -> Result<SqlRow, DataError> {
        let row = match bytes {
            None => Some(SqlRow::Null),
            Some([VALUES, rest @ ..]) => read_values(rest).map(SqlRow::Values),
            Some([FAILED, why @ ..]) => Some(SqlRow::Failed(String::from_utf8_lossy(why).into_owned())),
            Some(_) => None,
        };
        row.ok_or_else(|| at.error(DataFault::Other("was not written by this query".to_owned())))
    }
}

/// Reads all bytes that [`write_values`] has written.
pub(crate) fn read_values(bytes: &[u8]) -> Option<Vec<Value>> {
    let mut reader = RowBytes(bytes);
    reader.all(0).filter(|_| reader.0.is_empty())
}

/// Like [`read_values`] for so many integers, without an allocation.
pub(crate) fn read_integers<const COUNT: usize>(bytes: &[u8]) -> Option<[i64; COUNT]> {
    let mut reader = RowBytes(bytes);
    let mut integers = [0; COUNT];
    reader.number::<usize>().filter(|count| *count == COUNT)?;
    for integer in &mut integers {
        *integer = reader.value(0)?.as_i64()?;
    }
    reader.0.is_empty().then_some(integers)
}

pub(crate) fn write_values(values: &[Value], out: &mut Vec<u8>) {
    write_long(values.len() as i64, out);
    values.iter().for_each(|value| write(value, out));
}

fn write(value: &Value, out: &mut Vec<u8>) {
    out.push(match value {
        Value::Null => 0,
        Value::Boolean(flag) => 1 + u8::from(*flag),
        Value::Int8(_) | Value::Int16(_) | Value::Int32(_) => 3,
        Value::Int64(_) => 4,
        Value::Date(_) => 5,
        Value::Time(_) => 6,
        Value::Timestamp(_) => 7,
        Value::Float32(_) | Value::Float64(_) => 8,
        Value::String(_) => 9,
        Value::Bytes(_) => 10,
        Value::Decimal(_) => 11,
        Value::Array(_) => 12,
        Value::Struct(_) => 13,
        Value::Map(_) => 14,
    });
    match value {
        Value::Float32(number) => out.extend(f64::from(*number).to_be_bytes()),
        Value::Float64(number) => out.extend(if number.is_nan() { f64::NAN } else { *number }.to_be_bytes()),
        Value::String(text) => write_bytes(text.as_bytes(), out),
        Value::Bytes(bytes) => write_bytes(bytes, out),
        Value::Decimal(number) => {
            write_long(number.scale().into(), out);
            write_bytes(&number.to_bytes(), out);
        }
        Value::Array(values) | Value::Struct(values) => write_values(values, out),
        Value::Map(entries) => {
            write_long(2 * entries.len() as i64, out);
            entries.iter().flat_map(|(key, value)| [key, value]).for_each(|part| write(part, out));
        }
        other => other.as_i64().into_iter().for_each(|number| write_long(number, out)),
    }
}

/// The bytes that were not read yet.
struct RowBytes<'a>(&'a [u8]);

impl<'a> RowBytes<'a> {
    fn all(&mut self, depth: usize) -> Option<Vec<Value>> {
        let count = self.number::<usize>().filter(|count| *count <= self.0.len() && depth < DEPTH_MAX)?;
        let mut values = Vec::with_capacity(count.min(64));
        for _ in 0..count {
            values.push(self.value(depth)?);
        }
        Some(values)
    }

    fn value(&mut self, depth: usize) -> Option<Value> {
        Some(match self.0.split_off_first()? {
            0 => Value::Null,
            tag @ (1 | 2) => Value::Boolean(*tag == 2),
            3 => Value::Int32(self.number()?),
            4 => Value::Int64(self.number()?),
            5 => Value::Date(self.number()?),
            6 => Value::Time(self.number()?),
            7 => Value::Timestamp(self.number()?),
            8 => Value::Float64(f64::from_be_bytes(self.0.split_off(..8)?.try_into().ok()?)),
            9 => Value::String(str::from_utf8(self.bytes()?).ok()?.to_owned()),
            10 => Value::Bytes(self.bytes()?.to_vec()),
            11 => {
                let scale = self.number()?;
                Decimal::from_bytes(self.bytes()?, scale).ok()?.into()
            }
            12 => Value::Array(self.all(depth + 1)?),
            13 => Value::Struct(self.all(depth + 1)?),
            14 => {
                let mut parts = self.all(depth + 1)?.into_iter();
                Value::Map(std::iter::from_fn(|| parts.next().zip(parts.next())).collect())
            }
            _ => return None,
        })
    }

    fn number<T: TryFrom<i64>>(&mut self) -> Option<T> {
        let mut zigzag = 0u64;
        for shift in (0..64).step_by(7) {
            let byte = self.0.split_off_first()?;
            zigzag |= u64::from(byte & 0x7f) << shift;
            if byte & 0x80 == 0 {
                return T::try_from((zigzag >> 1).cast_signed() ^ -(zigzag & 1).cast_signed()).ok();
            }
        }
        None
    }

    fn bytes(&mut self) -> Option<&'a [u8]> {
        let length: usize = self.number()?;
        self.0.split_off(..length)
    }
}

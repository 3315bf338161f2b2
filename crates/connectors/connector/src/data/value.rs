//! The values of Connect's types.

use super::Decimal;
use serde_json::Value as Json;

/// A value of one of Connect's types or logical types.
#[derive(Clone, PartialEq, Debug, Default)]
// With a tag of one byte, each move copies the 31 bytes behind it in unaligned pieces, for which the processor has to wait.
#[repr(u64)]
pub enum Value {
    /// No value.
    #[default]
    Null,
    /// True or false.
    Boolean(bool),
    /// Java's `byte`.
    Int8(i8),
    /// Java's `short`.
    Int16(i16),
    /// Java's `int`.
    Int32(i32),
    /// Java's `long`.
    Int64(i64),
    /// Java's `float`.
    Float32(f32),
    /// Java's `double`.
    Float64(f64),
    /// Text.
    String(String),
    /// Bytes.
    Bytes(Vec<u8>),
    /// A list.
    Array(Vec<Value>),
    /// Distinct keys with their values.
    Map(Vec<(Value, Value)>),
    /// A value for each field of the schema, in its order.
    Struct(Vec<Value>),
    /// An exact number.
    Decimal(Box<Decimal>),
    /// Days since 1970.
    Date(i32),
    /// Milliseconds since midnight.
    Time(i32),
    /// Milliseconds since 1970.
    Timestamp(i64),
}

impl Value {
    /// Returns the text of a string.
    #[must_use]
    pub fn as_str(&self) -> Option<&str> {
        if let Value::String(text) = self { Some(text) } else { None }
    }

    /// Returns an integer of any width, or the number inside a date or time.
    #[must_use]
    pub fn as_i64(&self) -> Option<i64> {
        match *self {
            Value::Int8(number) => Some(number.into()),
            Value::Int16(number) => Some(number.into()),
            Value::Int32(number) | Value::Date(number) | Value::Time(number) => Some(number.into()),
            Value::Int64(number) | Value::Timestamp(number) => Some(number),
            _ => None,
        }
    }

    /// Returns the name of the value's type. Errors show it in place of the value, which may be private.
    #[must_use]
    pub fn type_name(&self) -> &'static str {
        match self {
            Value::Null => "null",
            Value::Boolean(_) => "boolean",
            Value::Int8(_) => "int8",
            Value::Int16(_) => "int16",
            Value::Int32(_) => "int32",
            Value::Int64(_) => "int64",
            Value::Float32(_) => "float",
            Value::Float64(_) => "double",
            Value::String(_) => "string",
            Value::Bytes(_) => "bytes",
            Value::Array(_) => "array",
            Value::Map(_) => "map",
            Value::Struct(_) => "struct",
            Value::Decimal(_) => "Decimal",
            Value::Date(_) => "Date",
            Value::Time(_) => "Time",
            Value::Timestamp(_) => "Timestamp",
        }
    }

    /// Estimates the bytes that the value takes in memory.
    #[must_use]
    pub fn size(&self) -> usize {
        let owned = match self {
            Value::String(text) => text.len(),
            Value::Bytes(bytes) => bytes.len(),
            Value::Array(items) | Value::Struct(items) => items.iter().map(Value::size).sum(),
            Value::Map(entries) => entries.iter().map(|(key, value)| key.size() + value.size()).sum(),
            _ => 0,
        };
        size_of::<Value>() + owned
    }
}

impl From<Decimal> for Value {
    fn from(decimal: Decimal) -> Value {
        Value::Decimal(Box::new(decimal))
    }
}

impl From<Json> for Value {
    fn from(json: Json) -> Value {
        match json {
            Json::Null => Value::Null,
            Json::Bool(flag) => Value::Boolean(flag),
            Json::Number(number) => match (number.as_i64(), number.as_u64()) {
                (Some(number), _) => Value::Int64(number),
                (None, Some(large)) => Decimal::new(large.into(), 0).into(),
                (None, None) => number.as_f64().map_or(Value::Null, Value::Float64),
            },
            Json::String(text) => Value::String(text),
            Json::Array(items) => Value::Array(items.into_iter().map(Value::from).collect()),
            Json::Object(entries) => {
                Value::Map(entries.into_iter().map(|(key, value)| (Value::String(key), value.into())).collect())
            }
        }
    }
}

//! Connect's data model: a value, and optionally a shared schema that the value follows by position.

#[doc(hidden)]
pub mod date;
mod decimal;
#[doc(hidden)]
pub mod json;
#[doc(hidden)]
pub mod literal;
pub mod names;
mod schema;
mod text;
mod value;

pub use decimal::Decimal;
pub use schema::{Field, Logical, Schema, Type};
pub use text::utf8_lossy;
pub use value::Value;

use std::sync::{Arc, LazyLock};

/// Why a record cannot be converted or transformed. Another try would end in the same way.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{0}")]
pub struct BadRecord(pub String);

/// A key, a value or the value of a header. It displays as Java's `toString` does.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Data {
    /// None for schemaless data, which has maps in place of structs.
    pub schema: Option<Arc<Schema>>,
    /// The value.
    pub value: Value,
}

impl Data {
    /// Returns a value with its schema.
    pub fn new(schema: impl Into<Arc<Schema>>, value: Value) -> Data {
        Data { schema: Some(schema.into()), value }
    }

    /// Returns whether the value is null.
    #[must_use]
    pub fn is_null(&self) -> bool {
        matches!(self.value, Value::Null)
    }

    /// Returns a copy of a struct's field or of a map's entry. The fields of a null struct are null.
    #[must_use]
    pub fn field(&self, name: &str) -> Option<Data> {
        if let Value::Map(entries) = &self.value {
            let (_, value) = entries.iter().find(|(key, _)| key.as_str() == Some(name))?;
            return Some(Data {
                schema: self.schema.as_deref().and_then(Schema::items).cloned(),
                value: value.clone(),
            });
        }
        let (at, field) = self.schema.as_ref()?.fields().iter().enumerate().find(|(_, field)| &*field.name == name)?;
        let value = if let Value::Struct(values) = &self.value { values.get(at)?.clone() } else { Value::Null };
        Some(Data::new(field.schema.clone(), value))
    }

    /// Replaces null by the default of the schema.
    #[must_use]
    pub fn or_default(mut self) -> Data {
        if let (Value::Null, Some(schema)) = (&self.value, &self.schema) {
            self.value = schema.default.clone();
        }
        self
    }

    /// Returns the value as JSON text without its schema. Bytes are Base64; decimals, dates and times are numbers.
    ///
    /// # Errors
    /// The value does not follow its schema.
    pub fn json(&self) -> Result<String, BadRecord> {
        let mut out = Vec::new();
        json::Format::PLAIN.write(self.schema.as_deref(), &self.value, &mut out)?;
        Ok(String::from_utf8(out).expect("the writer appends only strings and ASCII"))
    }
}

/// Schemaless data.
impl From<Value> for Data {
    fn from(value: Value) -> Data {
        Data { schema: None, value }
    }
}

/// Schemaless data.
impl From<serde_json::Value> for Data {
    fn from(json: serde_json::Value) -> Data {
        Value::from(json).into()
    }
}

macro_rules! with_schema {
    ($($type:ty => $variant:ident),+) => {$(
        /// Data with the required schema of its type.
        impl From<$type> for Data {
            fn from(value: $type) -> Data {
                static SCHEMA: LazyLock<Arc<Schema>> = LazyLock::new(|| Schema::of(Type::$variant).into());
                Data::new(SCHEMA.clone(), Value::$variant(value.into()))
            }
        }
    )+};
}

with_schema!(bool => Boolean, i8 => Int8, i16 => Int16, i32 => Int32, i64 => Int64, f32 => Float32, f64 => Float64);
with_schema!(String => String, &str => String, Vec<u8> => Bytes);

/// A record between a connector and the converters.
#[derive(Clone, PartialEq, Debug)]
pub struct Record {
    /// Its topic, which transforms may change.
    pub topic: Arc<str>,
    /// Its partition. If a source gives none, the key chooses it.
    pub partition: Option<i32>,
    /// Its key.
    pub key: Data,
    /// Its value.
    pub value: Data,
    /// Its time in ms since 1970. If a source gives none, it is the time of the poll.
    pub timestamp: Option<i64>,
    /// Its headers. Names may repeat.
    pub headers: Vec<(String, Data)>,
    /// Its offset on the way to a sink, for transforms.
    #[doc(hidden)]
    pub offset: Option<i64>,
}

impl Record {
    /// Returns a record without a key. A topic that is given as `Arc<str>` is not copied.
    pub fn new(topic: impl Into<Arc<str>>, value: impl Into<Data>) -> Record {
        let (topic, key, value) = (topic.into(), Data::default(), value.into());
        Record { topic, partition: None, key, value, timestamp: None, headers: Vec::new(), offset: None }
    }

    /// Sets the key.
    #[must_use]
    pub fn with_key(self, key: impl Into<Data>) -> Record {
        Record { key: key.into(), ..self }
    }

    /// Estimates the bytes that the record takes in memory.
    pub(crate) fn size(&self) -> usize {
        let headers: usize = self.headers.iter().map(|(name, data)| name.len() + data.value.size()).sum();
        size_of::<Record>() + self.key.value.size() + self.value.value.size() + headers
    }
}

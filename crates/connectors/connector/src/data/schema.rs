//! Schemas, with Java's types and logical types.

use super::Value;
use std::sync::Arc;

const DECIMAL: &str = "org.apache.kafka.connect.data.Decimal";
const DATE: &str = "org.apache.kafka.connect.data.Date";
const TIME: &str = "org.apache.kafka.connect.data.Time";
const TIMESTAMP: &str = "org.apache.kafka.connect.data.Timestamp";

/// Describes a value. Make it once, and share it among records in an `Arc`.
#[derive(Clone, PartialEq, Debug)]
pub struct Schema {
    /// The name of a struct or of a logical type.
    pub name: Option<Arc<str>>,
    /// The type.
    pub kind: Type,
    /// Whether the value may be null.
    pub is_optional: bool,
    /// What stands for null; null if there is no default.
    pub default: Value,
    /// The version under its name.
    pub version: Option<i32>,
    /// Text for people.
    pub doc: Option<Arc<str>>,
    /// Details of a logical type, such as `scale`.
    pub parameters: Vec<(String, String)>,
}

/// With `Eq`, two `Arc`s of one schema compare by address. A default of NaN only makes a cache miss.
impl Eq for Schema {}

/// The type of a schema.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Type {
    /// True or false.
    Boolean,
    /// Java's `byte`.
    Int8,
    /// Java's `short`.
    Int16,
    /// Java's `int`.
    Int32,
    /// Java's `long`.
    Int64,
    /// Java's `float`.
    Float32,
    /// Java's `double`.
    Float64,
    /// Text.
    String,
    /// Bytes.
    Bytes,
    /// A list with the schema of its items.
    Array(Arc<Schema>),
    /// A map with the schemas of its keys and values.
    Map(Arc<Schema>, Arc<Schema>),
    /// Fields with distinct names.
    Struct(Vec<Field>),
}

/// A field of a struct.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Field {
    /// Its name.
    pub name: Arc<str>,
    /// Its schema.
    pub schema: Arc<Schema>,
}

/// The logical types that have a [`Value`] of their own.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Logical {
    /// An exact number with this scale.
    Decimal(i32),
    /// A day.
    Date,
    /// A time of day.
    Time,
    /// An instant.
    Timestamp,
}

impl Type {
    /// Returns the name that the type has in JSON.
    #[must_use]
    pub fn name(&self) -> &'static str {
        match self {
            Type::Boolean => "boolean",
            Type::Int8 => "int8",
            Type::Int16 => "int16",
            Type::Int32 => "int32",
            Type::Int64 => "int64",
            Type::Float32 => "float",
            Type::Float64 => "double",
            Type::String => "string",
            Type::Bytes => "bytes",
            Type::Array(_) => "array",
            Type::Map(..) => "map",
            Type::Struct(_) => "struct",
        }
    }

    /// Returns the type of this name, unless it is an array, a map or a struct.
    #[doc(hidden)]
    pub fn primitive(name: &str) -> Option<Type> {
        use Type::{Boolean, Bytes, Float32, Float64, Int8, Int16, Int32, Int64, String};
        [Boolean, Int8, Int16, Int32, Int64, Float32, Float64, String, Bytes]
            .into_iter()
            .find(|kind| kind.name() == name)
    }
}

impl Field {
    /// Returns a field.
    pub fn new(name: impl Into<Arc<str>>, schema: impl Into<Arc<Schema>>) -> Field {
        Field { name: name.into(), schema: schema.into() }
    }
}

impl Schema {
    /// Returns a required schema without a name.
    #[must_use]
    pub fn of(kind: Type) -> Schema {
        Schema {
            name: None,
            kind,
            is_optional: false,
            default: Value::Null,
            version: None,
            doc: None,
            parameters: Vec::new(),
        }
    }

    /// Allows null.
    #[must_use]
    pub fn optional(self) -> Schema {
        Schema { is_optional: true, ..self }
    }

    /// Sets the name.
    #[must_use]
    pub fn named(self, name: impl Into<Arc<str>>) -> Schema {
        Schema { name: Some(name.into()), ..self }
    }

    /// Returns the fields of a struct, and none for other types.
    #[must_use]
    pub fn fields(&self) -> &[Field] {
        if let Type::Struct(fields) = &self.kind { fields } else { &[] }
    }

    /// Returns the schema of an array's items or of a map's values.
    #[must_use]
    pub fn items(&self) -> Option<&Arc<Schema>> {
        if let Type::Array(items) | Type::Map(_, items) = &self.kind { Some(items) } else { None }
    }

    /// Returns the schema of a map's keys.
    #[must_use]
    pub fn keys(&self) -> Option<&Schema> {
        if let Type::Map(keys, _) = &self.kind { Some(keys) } else { None }
    }

    /// Returns the logical type that name and type stand for.
    #[must_use]
    pub fn logical(&self) -> Option<Logical> {
        match (&self.kind, self.name.as_deref()?) {
            (Type::Bytes, DECIMAL) => {
                let (_, scale) = self.parameters.iter().find(|(name, _)| name == "scale")?;
                scale.parse().ok().map(Logical::Decimal)
            }
            (Type::Int32, DATE) => Some(Logical::Date),
            (Type::Int32, TIME) => Some(Logical::Time),
            (Type::Int64, TIMESTAMP) => Some(Logical::Timestamp),
            _ => None,
        }
    }

    /// Returns whether a value that is not null has this type. Items and fields are not checked.
    #[doc(hidden)]
    pub fn fits(&self, value: &Value) -> bool {
        match (value, &self.kind) {
            (Value::Struct(values), Type::Struct(fields)) => fields.len() == values.len(),
            (Value::Boolean(_), Type::Boolean)
            | (Value::Int8(_), Type::Int8)
            | (Value::Int16(_), Type::Int16)
            | (Value::Int32(_) | Value::Date(_) | Value::Time(_), Type::Int32)
            | (Value::Int64(_) | Value::Timestamp(_), Type::Int64)
            | (Value::Float32(_), Type::Float32)
            | (Value::Float64(_), Type::Float64)
            | (Value::String(_), Type::String)
            | (Value::Bytes(_) | Value::Decimal(_), Type::Bytes)
            | (Value::Array(_), Type::Array(_))
            | (Value::Map(_), Type::Map(..)) => true,
            _ => false,
        }
    }

    /// Returns a required schema of another type with this name, version, doc and parameters.
    #[doc(hidden)]
    pub fn retyped(&self, kind: Type) -> Schema {
        let (name, doc, parameters) = (self.name.clone(), self.doc.clone(), self.parameters.clone());
        Schema { name, version: self.version, doc, parameters, ..Schema::of(kind) }
    }
}

impl From<Logical> for Schema {
    fn from(logical: Logical) -> Schema {
        let (kind, name, parameters) = match logical {
            Logical::Decimal(scale) => (Type::Bytes, DECIMAL, vec![("scale".to_owned(), scale.to_string())]),
            Logical::Date => (Type::Int32, DATE, Vec::new()),
            Logical::Time => (Type::Int32, TIME, Vec::new()),
            Logical::Timestamp => (Type::Int64, TIMESTAMP, Vec::new()),
        };
        Schema { version: Some(1), parameters, ..Schema::of(kind).named(name) }
    }
}

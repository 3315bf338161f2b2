//! Iceberg's fields with their types, and their JSON.

use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};
use std::fmt;

/// The most digits of a decimal.
pub(crate) const DIGITS_MAX: u8 = 38;

/// A type without parts.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub(crate) enum Primitive {
    Boolean,
    Int,
    Long,
    Float,
    Double,
    Decimal { precision: u8, scale: u8 },
    Date,
    Timestamp,
    TimestampTz,
    String,
    Uuid,
    Binary,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Type {
    Primitive(Primitive),
    Struct(Vec<Field>),
    List(Box<Field>),
    Map { key: Box<Field>, value: Box<Field> },
}

/// A column, the element of a list, or the key or value of a map. Only keys are required.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Field {
    pub(crate) id: i32,
    pub(crate) name: String,
    pub(crate) kind: Type,
    pub(crate) doc: Option<String>,
    pub(crate) binding: Binding,
}

/// Where the values of a column come from.
#[derive(Clone, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Binding {
    /// The name of the field of the records, and then its former names.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) names: Vec<String>,
    /// The messages of Protobuf that have the field, each with its number.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) tags: Vec<String>,
    /// The columns that this one has replaced, the newest last.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) formers: Vec<Former>,
}

/// A column whose type Iceberg could not change. Files of older snapshots still have it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct Former {
    pub(crate) id: i32,
    pub(crate) primitive: Primitive,
}

/// A schema that another program has changed in a way that we cannot write.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub(crate) enum SchemaError {
    #[error("the column {0} is required; make it optional")]
    Required(String),
    #[error("the column {0} has the type {1}, which Ottla does not write; drop the column")]
    Type(String, String),
}

const NAMED: [(&str, Primitive); 11] = [
    ("boolean", Primitive::Boolean),
    ("int", Primitive::Int),
    ("long", Primitive::Long),
    ("float", Primitive::Float),
    ("double", Primitive::Double),
    ("date", Primitive::Date),
    ("timestamp", Primitive::Timestamp),
    ("timestamptz", Primitive::TimestampTz),
    ("string", Primitive::String),
    ("uuid", Primitive::Uuid),
    ("binary", Primitive::Binary),
];

impl Primitive {
    pub(crate) fn parse(text: &str) -> Option<Primitive> {
        let Some(digits) = text.strip_prefix("decimal(") else {
            return NAMED.iter().find(|(name, _)| *name == text).map(|(_, primitive)| *primitive);
        };
        let (precision, scale) = digits.strip_suffix(')')?.split_once(',')?;
        let precision = precision.trim().parse().ok().filter(|digits| (1..=DIGITS_MAX).contains(digits))?;
        Some(Primitive::Decimal { precision, scale: scale.trim().parse().ok()? })
    }

    /// Returns the type that holds the values of both types, if Iceberg can change `self` into it.
    pub(crate) fn widened(self, other: Primitive) -> Option<Primitive> {
        use Primitive::{Decimal, Double, Float, Int, Long};
        match (self, other) {
            (Int, Long) | (Long, Int) => Some(Long),
            (Float, Double) | (Double, Float) => Some(Double),
            (Decimal { precision, scale }, Decimal { precision: digits, scale: theirs }) if scale == theirs => {
                Some(Decimal { precision: precision.max(digits), scale })
            }
            _ => (self == other).then_some(self),
        }
    }

    /// Returns the type for two kinds of numbers between which Iceberg cannot change a column.
    pub(crate) fn joined(self, other: Primitive) -> Option<Primitive> {
        use Primitive::{Decimal, Double, Float, Int, Long};
        match (self, other) {
            (Int | Long, Float | Double) | (Float | Double, Int | Long) => Some(Double),
            (Decimal { precision, scale }, Decimal { precision: digits, scale: theirs }) => {
                let whole = precision.saturating_sub(scale).max(digits.saturating_sub(theirs));
                let scale = scale.max(theirs);
                Some(Decimal { precision: whole.saturating_add(scale).min(DIGITS_MAX), scale })
            }
            _ => None,
        }
    }
}

impl From<Primitive> for String {
    fn from(primitive: Primitive) -> String {
        primitive.to_string()
    }
}

impl TryFrom<String> for Primitive {
    type Error = String;

    fn try_from(text: String) -> Result<Primitive, String> {
        Primitive::parse(&text).ok_or_else(|| format!("{text} is no type"))
    }
}

impl fmt::Display for Primitive {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Primitive::Decimal { precision, scale } => write!(f, "decimal({precision}, {scale})"),
            _ => f.write_str(NAMED.iter().find(|(_, primitive)| primitive == self).map_or("", |(name, _)| name)),
        }
    }
}

impl Field {
    pub(crate) fn new(id: i32, name: impl Into<String>, kind: Type) -> Field {
        Field { id, name: name.into(), kind, doc: None, binding: Binding::default() }
    }

    /// Returns the highest id of this field and its parts.
    pub(crate) fn last_id(&self) -> i32 {
        self.kind.parts().into_iter().map(Field::last_id).fold(self.id, i32::max)
    }

    fn to_json(&self) -> Json {
        let mut field = json!({"id": self.id, "name": self.name, "required": false, "type": self.kind.to_json()});
        if let Some(doc) = &self.doc {
            field["doc"] = json!(doc);
        }
        field
    }

    /// Reads a field from the values of its id, its type and its `required`.
    fn parse(name: &str, id: &Json, kind: &Json, required: &Json) -> Result<Field, SchemaError> {
        if required == true {
            return Err(SchemaError::Required(name.to_owned()));
        }
        let unknown = || SchemaError::Type(name.to_owned(), kind.to_string());
        let part = |part: &str| {
            let field =
                Field::parse(name, &kind[format!("{part}-id")], &kind[part], &kind[format!("{part}-required")])?;
            Ok(Box::new(Field { name: part.to_owned(), ..field }))
        };
        let parsed = match kind["type"].as_str() {
            Some("struct") => {
                Type::Struct(Some(parse_fields(kind)?).filter(|all| !all.is_empty()).ok_or_else(unknown)?)
            }
            Some("list") => Type::List(part("element")?),
            Some("map") => Type::Map { key: part("key")?, value: part("value")? },
            Some(_) | None => Type::Primitive(kind.as_str().and_then(Primitive::parse).ok_or_else(unknown)?),
        };
        Ok(Field::new(id.as_i64().and_then(|id| id.try_into().ok()).ok_or_else(unknown)?, name, parsed))
    }
}

impl Type {
    pub(crate) fn parts(&self) -> Vec<&Field> {
        match self {
            Type::Primitive(_) => Vec::new(),
            Type::Struct(fields) => fields.iter().collect(),
            Type::List(element) => vec![element],
            Type::Map { key, value } => vec![key, value],
        }
    }

    pub(crate) fn parts_mut(&mut self) -> Vec<&mut Field> {
        match self {
            Type::Primitive(_) => Vec::new(),
            Type::Struct(fields) => fields.iter_mut().collect(),
            Type::List(element) => vec![element],
            Type::Map { key, value } => vec![key, value],
        }
    }

    fn to_json(&self) -> Json {
        match self {
            Type::Primitive(primitive) => json!(primitive.to_string()),
            Type::Struct(fields) => struct_json(fields),
            Type::List(element) => json!({
                "type": "list", "element-id": element.id, "element": element.kind.to_json(), "element-required": false,
            }),
            Type::Map { key, value } => json!({
                "type": "map", "key-id": key.id, "key": key.kind.to_json(),
                "value-id": value.id, "value": value.kind.to_json(), "value-required": false,
            }),
        }
    }
}

/// Returns the highest id among fields and their parts.
pub(crate) fn last_id(fields: &[Field]) -> i32 {
    fields.iter().map(Field::last_id).max().unwrap_or(0)
}

fn struct_json(fields: &[Field]) -> Json {
    json!({"type": "struct", "fields": fields.iter().map(Field::to_json).collect::<Vec<_>>()})
}

/// Returns a schema as the table's metadata has it.
pub(crate) fn schema_json(id: i32, fields: &[Field]) -> Json {
    let mut schema = struct_json(fields);
    schema["schema-id"] = json!(id);
    schema
}

/// Reads the fields of a schema or of a struct.
pub(crate) fn parse_fields(of: &Json) -> Result<Vec<Field>, SchemaError> {
    let parse = |field: &Json| {
        let name = field["name"].as_str().unwrap_or_default();
        let parsed = Field::parse(name, &field["id"], &field["type"], &field["required"])?;
        Ok(Field { doc: field["doc"].as_str().map(str::to_owned), ..parsed })
    };
    of["fields"].as_array().into_iter().flatten().map(parse).collect()
}

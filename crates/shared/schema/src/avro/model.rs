//! The types of an Avro schema, in a list, so that they can refer to each other and to themselves.

use serde_json::{Map, Value};
use std::fmt;
use std::ops::Index;

/// An Avro schema. Index it with a [`TypeId`].
#[derive(Debug)]
pub struct AvroSchema {
    pub(super) types: Vec<Type>,
    pub(super) root: TypeId,
    /// The roots of the imported schemas.
    pub(super) imported: Vec<TypeId>,
    /// The types before this position belong to imported schemas.
    pub(super) first_own: usize,
}

/// The position of a type in its schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct TypeId(pub(super) usize);

/// One type of a schema.
#[derive(Debug)]
pub struct Type {
    /// How its values are encoded.
    pub kind: Kind,
    /// The name of a record, an enum or a fixed.
    pub name: Option<Name>,
    /// Other names under which a writer may know it.
    pub aliases: Vec<Name>,
    /// Its description.
    pub doc: Option<String>,
    /// All other attributes in their order, such as `logicalType`.
    pub properties: Map<String, Value>,
}

/// The kinds of types.
#[derive(Clone, Debug, PartialEq)]
#[expect(missing_docs, reason = "the names are those of Avro's specification")]
pub enum Kind {
    Null,
    Boolean,
    Int,
    Long,
    Float,
    Double,
    Bytes,
    String,
    Record { fields: Vec<Field>, is_error: bool },
    Enum { symbols: Vec<String>, default: Option<String> },
    Fixed(usize),
    Array(TypeId),
    Map(TypeId),
    Union(Vec<TypeId>),
}

/// A field of a record.
#[derive(Clone, Debug, PartialEq)]
pub struct Field {
    /// Its name.
    pub name: String,
    /// Its type.
    pub of: TypeId,
    /// Its description.
    pub doc: Option<String>,
    /// The value that a reader uses if the writer lacks the field.
    pub default: Option<Value>,
    /// `descending` or `ignore`.
    pub order: Option<String>,
    /// Other names under which a writer may know it.
    pub aliases: Vec<String>,
    /// All other attributes in their order.
    pub properties: Map<String, Value>,
}

/// The name of a type. It is displayed in full.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Name {
    /// The namespace, which may be empty.
    pub space: String,
    /// The part behind the last dot.
    pub simple: String,
}

impl AvroSchema {
    /// Returns the type of a whole value.
    pub fn root(&self) -> TypeId {
        self.root
    }

    /// Returns whether one of its unions has several branches besides null.
    #[doc(hidden)]
    pub fn has_choices(&self) -> bool {
        let is_choice = |branches: &[TypeId]| branches.iter().filter(|it| self[**it].kind != Kind::Null).count() > 1;
        self.types.iter().any(|of| matches!(&of.kind, Kind::Union(branches) if is_choice(branches)))
    }
}

impl Index<TypeId> for AvroSchema {
    type Output = Type;

    #[inline]
    fn index(&self, id: TypeId) -> &Type {
        &self.types[id.0]
    }
}

impl Type {
    /// Returns the name that tells the branches of a union apart.
    pub fn full_name(&self) -> String {
        self.name.as_ref().map_or_else(|| self.kind.word().to_owned(), Name::to_string)
    }
}

impl Kind {
    /// Returns the primitive type with this name.
    pub(super) fn primitive(word: &str) -> Option<Kind> {
        [Kind::Null, Kind::Boolean, Kind::Int, Kind::Long, Kind::Float, Kind::Double, Kind::Bytes, Kind::String]
            .into_iter()
            .find(|kind| kind.word() == word)
    }

    /// Returns the name of the kind in Avro's specification.
    pub fn word(&self) -> &'static str {
        match self {
            Kind::Null => "null",
            Kind::Boolean => "boolean",
            Kind::Int => "int",
            Kind::Long => "long",
            Kind::Float => "float",
            Kind::Double => "double",
            Kind::Bytes => "bytes",
            Kind::String => "string",
            Kind::Record { .. } => "record",
            Kind::Enum { .. } => "enum",
            Kind::Fixed(_) => "fixed",
            Kind::Array(_) => "array",
            Kind::Map(_) => "map",
            Kind::Union(_) => "union",
        }
    }
}

impl Name {
    /// Reads a name that stands in the namespace `space`. A name with a dot has a namespace of its own.
    pub(super) fn new(text: &str, space: &str) -> Name {
        let (space, simple) = text.rsplit_once('.').unwrap_or((space, text));
        Name { space: space.to_owned(), simple: simple.to_owned() }
    }

    /// Returns the shortest text that means this name in the namespace `space`.
    pub(super) fn seen_from(&self, space: &str) -> String {
        let is_keyword = Kind::primitive(&self.simple).is_some()
            || ["record", "enum", "fixed", "array", "map", "union"].contains(&self.simple.as_str());
        if self.space == space && !is_keyword { self.simple.clone() } else { self.to_string() }
    }
}

impl fmt::Display for Name {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.space.is_empty() { out.write_str(&self.simple) } else { write!(out, "{}.{}", self.space, self.simple) }
    }
}

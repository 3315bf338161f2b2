//! What a schema is parsed from, and the error if that fails.

use serde::{Deserialize, Serialize};

/// The language of a schema: `schemaType` in requests and records.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum Format {
    /// Apache Avro, which a missing `schemaType` stands for.
    #[default]
    Avro,
    /// JSON Schema.
    Json,
    /// Protocol Buffers.
    Protobuf,
}

impl Format {
    /// All formats, in the order of `GET /schemas/types`.
    pub const ALL: [Format; 3] = [Format::Json, Format::Protobuf, Format::Avro];

    /// Returns the value of `schemaType`.
    pub fn name(self) -> &'static str {
        match self {
            Format::Avro => "AVRO",
            Format::Json => "JSON",
            Format::Protobuf => "PROTOBUF",
        }
    }

    /// Returns the format that a `schemaType` names.
    pub fn named(name: &str) -> Option<Format> {
        Format::ALL.into_iter().find(|format| format.name() == name)
    }
}

/// A schema that another one refers to.
#[derive(Clone, Debug)]
pub struct Import {
    /// The name of the reference: an Avro type, the URL in a `$ref`, or the path of a Protobuf import.
    pub name: String,
    /// The text of the schema.
    pub text: String,
}

/// The reason why a text is not a schema.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct InvalidSchema(pub String);

impl InvalidSchema {
    /// Adds the name of the imported schema that has the error.
    pub(super) fn within(self, import: &Import) -> InvalidSchema {
        InvalidSchema(format!("in the reference {}: {self}", import.name))
    }
}

impl From<serde_json::Error> for InvalidSchema {
    fn from(error: serde_json::Error) -> InvalidSchema {
        InvalidSchema(format!("the schema is not JSON: {error}"))
    }
}

//! Schemas of Avro, JSON Schema and Protobuf: their stored text, and whether one reads the data of another.
//!
//! The stored text has the layout of Confluent's registry, because the id and the GUID of a schema depend on its bytes.
#![forbid(unsafe_code)]

pub mod avro;
pub mod client;
mod comparison;
mod frame;
pub mod json;
pub mod protobuf;
mod reasons;
mod rules;
pub mod serde;
mod source;
#[cfg(test)]
mod tests;
#[doc(hidden)]
pub mod value;

pub use reasons::reasons_in_words;
pub use rules::{Incompatibility, Policy};
pub use source::{Format, Import, InvalidSchema};

use avro::AvroSchema;
use json::JsonSchema;
use protobuf::ProtobufSchema;
use rules::Rule;

/// A parsed schema with all that it imports.
#[derive(Debug)]
pub enum Schema {
    /// An Avro schema.
    Avro(AvroSchema),
    /// A JSON Schema of draft 4 to 2020-12.
    Json(JsonSchema),
    /// A Protobuf file.
    Protobuf(Box<ProtobufSchema>),
}

impl Schema {
    /// Parses a schema. `imports` holds every schema that it refers to, directly or not, each after those that it needs.
    pub fn parse(format: Format, text: &str, imports: &[Import]) -> Result<Schema, InvalidSchema> {
        let text = text.trim_start_matches('\u{feff}');
        Ok(match format {
            Format::Avro => Schema::Avro(AvroSchema::parse(text, imports)?),
            Format::Json => Schema::Json(JsonSchema::parse(text, imports)?),
            Format::Protobuf => Schema::Protobuf(Box::new(ProtobufSchema::parse(text, imports)?)),
        })
    }

    /// Makes the checks that only a new schema has to pass. Older registries have stored schemas that fail them.
    pub fn validate(&self) -> Result<(), InvalidSchema> {
        match self {
            Schema::Avro(schema) => avro::validate(schema),
            Schema::Json(schema) => schema.validate(),
            Schema::Protobuf(schema) => schema.validate(),
        }
    }

    /// Returns the language of the schema.
    pub fn format(&self) -> Format {
        match self {
            Schema::Avro(_) => Format::Avro,
            Schema::Json(_) => Format::Json,
            Schema::Protobuf(_) => Format::Protobuf,
        }
    }

    /// Returns the text that a registry stores. It does not depend on white space and comments.
    pub fn canonical(&self) -> String {
        match self {
            Schema::Avro(schema) => avro::print(schema, avro::Layout::Canonical),
            Schema::Json(schema) => schema.canonical(),
            Schema::Protobuf(schema) => schema.canonical(),
        }
    }

    /// Returns the text that a registry stores with `normalize=true`. Parts whose order means nothing are sorted.
    pub fn normalized(&self) -> String {
        match self {
            Schema::Avro(schema) => avro::print(schema, avro::Layout::Normalized),
            Schema::Json(schema) => schema.normalized(),
            Schema::Protobuf(schema) => schema.normalized(),
        }
    }

    /// Returns the text for the query parameter `format`, or `None` if the schema has no such form.
    pub fn formatted(&self, format: &str) -> Option<String> {
        match (self, format.to_ascii_lowercase().as_str()) {
            (Schema::Avro(schema), "resolved") => Some(avro::print(schema, avro::Layout::Resolved)),
            (Schema::Protobuf(schema), "serialized") => schema.serialized().ok(),
            (Schema::Protobuf(schema), "ignore_extensions") => Some(schema.without_extensions()),
            _ => None,
        }
    }

    /// Returns the reasons why a reader with this schema cannot read all data of `writer`.
    pub fn incompatibilities(&self, writer: &Schema, policy: Policy) -> Vec<Incompatibility> {
        match (self, writer) {
            (Schema::Avro(reader), Schema::Avro(writer)) => avro::compare(reader, writer),
            (Schema::Json(reader), Schema::Json(writer)) => json::compare(reader, writer, policy),
            (Schema::Protobuf(reader), Schema::Protobuf(writer)) => protobuf::compare(reader, writer),
            _ => vec![Incompatibility::of_whole(self.format(), Rule::SchemaTypeChanged)],
        }
    }
}

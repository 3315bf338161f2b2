//! A schema that is ready to write and read the payload behind a schema id.

use super::avro_read::AvroJson;
use super::avro_walk::Walk;
use super::budget::Budget;
use super::{avro_write, json_schema, protobuf_read, protobuf_write};
use crate::avro::AvroSchema;
use crate::frame::write_message_path;
use crate::json::JsonSchema;
use crate::{Format, InvalidSchema, Schema};
use prost_reflect::FileDescriptor;
use prost_reflect::prost::Message;
use serde_json::Value;

/// A parsed schema. That of Protobuf is compiled.
pub enum Codec {
    /// An Avro schema.
    Avro(AvroSchema),
    /// A JSON Schema.
    Json(JsonSchema),
    /// A compiled Protobuf file.
    Protobuf(FileDescriptor),
}

impl Codec {
    /// Prepares a schema.
    pub fn new(schema: Schema) -> Result<Codec, InvalidSchema> {
        Ok(match schema {
            Schema::Avro(schema) => Codec::Avro(schema),
            Schema::Json(schema) => Codec::Json(schema),
            Schema::Protobuf(schema) => Codec::Protobuf(schema.descriptor()?),
        })
    }

    /// Returns the language of the schema.
    pub fn format(&self) -> Format {
        match self {
            Codec::Avro(_) => Format::Avro,
            Codec::Json(_) => Format::Json,
            Codec::Protobuf(_) => Format::Protobuf,
        }
    }

    /// Returns the name that subjects by record name use.
    pub fn record_name(&self) -> Option<String> {
        match self {
            Codec::Avro(schema) => schema[schema.root()].name.as_ref().map(ToString::to_string),
            Codec::Json(schema) => schema.root().json["title"].as_str().map(str::to_owned),
            Codec::Protobuf(file) => file.messages().next().map(|message| message.full_name().to_owned()),
        }
    }

    /// Appends the payload for `value`. Protobuf writes the first message of its file.
    pub fn write(&self, value: &Value, out: &mut Vec<u8>) -> Result<(), String> {
        match self {
            Codec::Avro(schema) => avro_write::write(schema, value, out),
            Codec::Json(schema) => json_schema::write(schema, value, out),
            Codec::Protobuf(file) => {
                let of = file.messages().next().ok_or("the schema has no message")?;
                write_message_path(&of, out);
                let message = protobuf_write::message(&of, value, &mut Budget::default())?;
                message.encode(out).map_err(|error| error.to_string())
            }
        }
    }

    /// Returns the value of a payload.
    pub fn read(&self, payload: &[u8]) -> Result<Value, String> {
        match self {
            Codec::Avro(schema) => {
                Walk::new(schema, payload, usize::MAX).read(AvroJson::WHOLE).map_err(|error| error.to_string())
            }
            Codec::Json(_) => serde_json::from_slice(payload).map_err(|error| error.to_string()),
            Codec::Protobuf(file) => protobuf_read::read(file, payload),
        }
    }
}

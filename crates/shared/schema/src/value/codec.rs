//! A schema that is ready to write and read the payload behind a schema id.

use super::avro_read::AvroJson;
use super::avro_walk::Walk;
use super::budget::{Budget, WRITTEN_BYTES_MAX, too_long};
use super::{avro_write, json_schema, json_text, protobuf_outline, protobuf_read, protobuf_write};
use crate::avro::{self, AvroSchema};
use crate::frame::write_message_path;
use crate::json::JsonSchema;
use crate::{Format, InvalidSchema, Schema};
use prost_reflect::prost::Message;
use prost_reflect::{FileDescriptor, MessageDescriptor};
use serde_json::Value;

/// The text of a value may have this fraction of the memory for its tree.
const TEXT_DIVISOR: usize = 4;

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
                write_protobuf(&of, value, out)
            }
        }
    }

    /// Returns a text that two schemas share if they give the same bytes the same meaning, in whichever registry.
    pub fn identity(&self) -> String {
        match self {
            Codec::Avro(schema) => avro::print(schema, avro::Layout::Resolved),
            Codec::Json(schema) => schema.normalized(),
            Codec::Protobuf(file) => protobuf_outline::outline(file),
        }
    }

    /// Returns the value of a payload.
    pub fn read(&self, payload: &[u8]) -> Result<Value, String> {
        match self {
            Codec::Avro(schema) => read_avro(schema, payload, usize::MAX),
            Codec::Json(_) => serde_json::from_slice(payload).map_err(|error| error.to_string()),
            Codec::Protobuf(file) => protobuf_read::read(file, payload, usize::MAX)?.tree(),
        }
    }

    /// Returns the JSON text of a payload. Its tree may take `memory_max` bytes, and the text a quarter of that.
    pub fn read_text(&self, payload: &[u8], memory_max: usize) -> Result<String, String> {
        let mut text = Vec::new();
        let bytes_max = memory_max / TEXT_DIVISOR;
        match self {
            Codec::Avro(schema) => json_text::append(&read_avro(schema, payload, memory_max)?, bytes_max, &mut text)?,
            Codec::Json(_) => return json_text::checked_json(payload).map(str::to_owned),
            Codec::Protobuf(file) => {
                json_text::append(&protobuf_read::read(file, payload, memory_max)?, bytes_max, &mut text)?;
            }
        }
        String::from_utf8(text).map_err(|error| error.to_string())
    }
}

/// Appends a message without its position in its file.
pub fn write_protobuf(of: &MessageDescriptor, value: &Value, out: &mut Vec<u8>) -> Result<(), String> {
    let message = protobuf_write::message(of, value, &mut Budget::default())?;
    let bytes = message.encoded_len();
    if bytes > WRITTEN_BYTES_MAX {
        return Err(too_long(WRITTEN_BYTES_MAX));
    }
    out.reserve(bytes);
    message.encode(out).map_err(|error| error.to_string())
}

fn read_avro(schema: &AvroSchema, payload: &[u8], memory_max: usize) -> Result<Value, String> {
    Walk::new(schema, payload, memory_max).read(AvroJson::WHOLE).map_err(|error| error.to_string())
}

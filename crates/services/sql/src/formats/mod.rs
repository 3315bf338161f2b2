//! The bytes of keys and values. A [`PartReader`] turns them into the values of columns, and a [`PartWriter`] turns those back.

mod connect;
mod delimited;
mod encoding;
mod envelope;
mod evolution;
mod fields;
mod inference;
mod json;
mod kafka;
mod objects;
mod reader;
mod record_types;
mod registry;
mod writer;

pub(crate) use connect::{add_logical_times, numeric_struct, sql_type};
pub(crate) use encoding::{NameCase, PartEncoding, PartLayout, ProtobufNulls, RecordFormat};
pub(crate) use inference::{ANY_VALUE, JsonShape, Widening, widened_columns};
pub(crate) use json::JsonSurprises;
#[cfg(test)]
pub(crate) use json::read_json;
pub(crate) use reader::{PartReader, SchemaHeaders, id_header, text};
pub(crate) use record_types::{EnvelopeTypes, RecordFrame, RecordType, with_fields_of, with_wider_leaves};
pub(crate) use registry::{CodecError, MemorySchemas, RemoteSchemas, SchemaStore, subject};
pub(crate) use writer::PartWriter;

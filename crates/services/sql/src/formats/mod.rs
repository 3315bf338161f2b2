//! The bytes of keys and values. A [`PartReader`] turns them into the values of columns, and a [`PartWriter`] turns those back.

mod connect;
mod delimited;
mod encoding;
mod json;
mod kafka;
mod reader;
mod registry;
mod writer;

pub(crate) use connect::sql_type;
pub(crate) use encoding::{PartEncoding, PartLayout, ProtobufNulls, RecordFormat};
pub(crate) use json::infer_json;
#[cfg(test)]
pub(crate) use json::read_json;
pub(crate) use reader::{PartReader, id_header};
pub(crate) use registry::{CodecError, MemorySchemas, RemoteSchemas, SchemaStore, subject};
pub(crate) use writer::PartWriter;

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
mod registry;
mod writer;

pub(crate) use connect::sql_type;
pub(crate) use encoding::{PartEncoding, PartLayout, ProtobufNulls, RecordFormat, named_message};
pub(crate) use envelope::columns_of_envelopes;
pub(crate) use inference::{infer_json, unsampled_parts, widened_columns, with_texts_for_unsampled};
pub(crate) use json::{has_unknown_field, is_read_as_text, read_json};
pub(crate) use reader::{PartReader, SchemaHeaders, id_header};
pub(crate) use registry::{CodecError, MemorySchemas, RemoteSchemas, SchemaStore, subject};
pub(crate) use writer::PartWriter;

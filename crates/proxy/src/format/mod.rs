//! Turns the JSON of requests into the bytes of keys and values, and back. All of it is pure.

mod avro_read;
mod avro_write;
mod budget;
mod codec;
mod json_schema;
mod plain;
mod protobuf_known;
mod protobuf_read;
mod protobuf_write;
mod real;

pub(crate) use codec::Codec;
pub(crate) use plain::{Format, V2_MEDIA_TYPE, from_base64};

#[cfg(test)]
mod tests;

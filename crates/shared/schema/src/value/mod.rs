//! Turns JSON into the bytes of keys and values, and back. All of it is pure.

mod avro_read;
pub mod avro_walk;
mod avro_write;
mod budget;
pub mod calendar;
mod codec;
mod json_schema;
mod json_text;
mod protobuf_outline;
mod protobuf_read;
mod protobuf_write;
mod real;

pub use avro_read::AvroJson;
pub use avro_write::{WrittenDefault, write_default};
pub use codec::{Codec, write_protobuf};
pub use json_text::checked_json;
pub use protobuf_read::{protobuf_key_text, read_protobuf_fields};

#[cfg(test)]
mod tests;

//! Confluent's converters for Avro, Protobuf and JSON Schema, whose schemas are in a registry.

mod avro;
mod converter;
mod exact;
mod json_schema;
mod mapping;
pub mod payload;
mod protobuf;
#[cfg(test)]
mod tests;

pub use avro::AvroEncoder;
pub use exact::{EXACT_TYPES, FIELD_ALIASES, MICRO_INSTANT, NANO_INSTANT, RECURSIVE_RECORD, STRING_FORMAT};
pub use json_schema::{ANY_JSON, ONE_OF};
pub use mapping::PRECISION;
pub use protobuf::TAG as PROTOBUF_TAG;

use super::{Class, ConverterClass};
use crate::{Setting, Settings};
use ottla_schema::client::ROWS;

/// Declares a converter whose settings are those of its format and those of the registry's client.
macro_rules! class {
    ($name:literal, $format:ty) => {{
        const OWN: &[Setting] = <$format>::ROWS;
        const ALL: [Setting; ROWS.len() + OWN.len()] = joined(ROWS, OWN);
        Class { name: $name, rows: &ALL, make: converter::make::<$format> }
    }};
}

pub(super) const AVRO: ConverterClass = class!("io.confluent.connect.avro.AvroConverter", avro::Avro);
pub(super) const JSON_SCHEMA: ConverterClass =
    class!("io.confluent.connect.json.JsonSchemaConverter", json_schema::JsonSchema);
pub(super) const PROTOBUF: ConverterClass =
    class!("io.confluent.connect.protobuf.ProtobufConverter", protobuf::Protobuf);

const fn joined<const N: usize>(first: &[Setting], second: &[Setting]) -> [Setting; N] {
    let mut all = [first[0]; N];
    let (front, back) = all.split_at_mut(first.len());
    front.copy_from_slice(first);
    back.copy_from_slice(second);
    all
}

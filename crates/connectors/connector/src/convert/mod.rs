//! Converters turn [`Data`] into the bytes of keys, values and headers, and back.

mod header;
mod json;
mod primitive;
mod registry;
mod string;
#[cfg(test)]
mod tests;

pub use crate::class::{Class, Invalid};
pub use ottla_client::Encoded;

use crate::data::{BadRecord, Type};
use crate::{Data, Kind, Setting, Valid};
use ottla_host::BoxFuture;
use ottla_wire::batch::Headers;

/// A row in the table of converters.
pub type ConverterClass = Class<Box<dyn Converter>>;

/// The runtime sets it for each converter that it makes.
pub const CONVERTER_TYPE: Setting = Setting::new("converter.type", Kind::String, "")
    .required()
    .valid(Valid::OneOf(&["key", "value", "header"]))
    .low()
    .doc("The part of the record that is converted. The worker sets it.");

/// The converters for keys, values and headers.
#[doc(hidden)]
pub static CONVERTERS: &[ConverterClass] = &[
    primitive::class("org.apache.kafka.connect.converters.BooleanConverter", |_| Ok(primitive::of(Type::Boolean))),
    primitive::class("org.apache.kafka.connect.converters.ByteArrayConverter", |_| Ok(primitive::of(Type::Bytes))),
    primitive::class("org.apache.kafka.connect.converters.DoubleConverter", |_| Ok(primitive::of(Type::Float64))),
    primitive::class("org.apache.kafka.connect.converters.FloatConverter", |_| Ok(primitive::of(Type::Float32))),
    primitive::class("org.apache.kafka.connect.converters.IntegerConverter", |_| Ok(primitive::of(Type::Int32))),
    primitive::class("org.apache.kafka.connect.converters.LongConverter", |_| Ok(primitive::of(Type::Int64))),
    primitive::class("org.apache.kafka.connect.converters.ShortConverter", |_| Ok(primitive::of(Type::Int16))),
    json::CLASS,
    string::CLASS,
];

/// The converters for keys and values only, because headers have no subject in a registry.
#[doc(hidden)]
pub static WITH_REGISTRY: &[ConverterClass] = &[registry::AVRO, registry::JSON_SCHEMA, registry::PROTOBUF];

#[doc(hidden)]
pub use header::SIMPLE_HEADER;
#[doc(hidden)]
pub use registry::{
    ANY_JSON, AvroEncoder, EXACT_TYPES, FIELD_ALIASES, MICRO_INSTANT, NANO_INSTANT, ONE_OF, PROTOBUF_TAG,
    RECURSIVE_RECORD, STRING_FORMAT,
};
#[doc(hidden)]
pub use registry::{PRECISION, payload};

/// Converts one part of the records of one task.
///
/// `encode` and `decode` never wait. A converter that lacks a schema notes which one, and returns
/// [`ConvertError::Lookup`]. The runtime then awaits [`Converter::look_up`] and converts the record again.
pub trait Converter: Send {
    /// Appends the bytes of `data` to `out`. After an error, the runtime discards what was appended.
    ///
    /// # Errors
    /// The data does not fit the format, or a lookup is needed.
    fn encode(&mut self, topic: &str, data: &Data, out: &mut Vec<u8>) -> Result<Encoded, ConvertError>;

    /// Reads bytes, which are None if the record has null there.
    ///
    /// # Errors
    /// The bytes do not have the format, or a lookup is needed.
    fn decode(&mut self, from: &Origin<'_>, bytes: Option<&[u8]>) -> Result<Data, ConvertError>;

    /// Fetches what the last call has lacked. It is called again after [`LookupError::Unavailable`].
    fn look_up(&mut self) -> BoxFuture<'_, Result<(), LookupError>> {
        Box::pin(async { Ok(()) })
    }
}

/// The record whose bytes are decoded.
#[derive(Clone, Copy, Debug, Default)]
pub struct Origin<'a> {
    /// Its topic.
    pub topic: &'a str,
    /// Its headers, which may name its schema.
    pub headers: Option<Headers<'a>>,
}

/// Why a converter has no result.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ConvertError {
    /// `errors.tolerance` decides about the record.
    Bad(BadRecord),
    /// [`Converter::look_up`] must run first.
    Lookup,
}

/// Why a lookup has failed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum LookupError {
    /// The record is at fault, for example with an unknown schema id. `errors.tolerance` decides about it.
    Bad(BadRecord),
    /// The lookup is repeated for `errors.retry.timeout`, and then the task restarts. The record is never skipped.
    Unavailable(String),
}

impl From<BadRecord> for ConvertError {
    fn from(bad: BadRecord) -> ConvertError {
        ConvertError::Bad(bad)
    }
}

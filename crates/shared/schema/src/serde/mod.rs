//! Keys and values whose schemas are in a registry, for the Rust client and for Streams.
//!
//! Call [`use_registry`] once, then wrap a type in `Avro`, [`Protobuf`] or [`Json`]. The first record of each schema
//! blocks its thread for the requests to the registry. All later records need none.

#[cfg(feature = "avro")]
mod avro;
mod json;
mod protobuf;
mod shared;

#[cfg(feature = "avro")]
pub use avro::Avro;
pub use json::{HasJsonSchema, Json};
pub use protobuf::Protobuf;
pub use shared::{SetupError, use_registry};

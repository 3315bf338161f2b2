//! The client of a schema registry, and the bytes by which a record names its schema.
//!
//! The typed formats and Connect's converters share it. They keep the results, so it has no cache of its own.

mod connection;
mod frame;
mod schemas;
mod settings;

pub use connection::ClientError;
pub use frame::{FrameError, SchemaId, read_message_path, write_id, write_message_path};
pub use schemas::{Definition, Dependency, Registered, RegistryClient, Wanted};
pub use settings::ROWS;

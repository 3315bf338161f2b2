//! The client of a schema registry, and the bytes by which a record names its schema.
//!
//! The typed formats and Connect's converters keep what they make of a schema. The servers share a [`SchemaCache`].

mod cache;
mod connection;
mod contexts;
mod contract;
mod naming;
mod record_id;
mod schemas;
mod settings;
#[doc(hidden)]
pub mod stored;
mod subjects;
mod without_topic;

pub use crate::frame::{FrameError, SchemaId, id_header, read_message_path, write_id, write_message_path};
#[doc(hidden)]
pub use cache::{CACHE_BYTES_MAX, CacheError, SchemaCache, SubjectVersion, TopicSchemas, is_cache_full};
pub use connection::ClientError;
#[doc(hidden)]
pub use contract::{RULES_DISABLED, UnrunRules, WriteContract};
#[doc(hidden)]
pub use naming::Naming;
#[doc(hidden)]
pub use record_id::{PartSchemaId, SHARE_GROUP_ORIGIN, origin_header};
#[doc(hidden)]
pub use schemas::Fetched;
pub use schemas::{Definition, Dependency, Registered, RegistryClient, Wanted};
pub use settings::ROWS;
#[doc(hidden)]
pub use without_topic::KnownSchemas;

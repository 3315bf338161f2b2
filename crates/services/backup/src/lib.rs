//! Keeps a running cluster in an object store, and brings topics back as of a time, at the same offsets.
//!
//! The [`writer`] and the [`restore`] are Kafka clients. `format` defines the objects, and `archive` reads and writes them.
#![forbid(unsafe_code)]

mod archive;
mod error;
mod format;
pub mod hosted;
pub mod platform;
pub mod readers;
pub mod restore;
pub mod settings;
pub mod status;
pub mod verify;
pub mod writer;

pub use archive::{Archive, Backups};
pub use error::BackupError;
pub use format::keys::KeyNeed;
pub use format::state::{DeletedTopic, Incident};

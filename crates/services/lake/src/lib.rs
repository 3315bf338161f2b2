//! Topics as Apache Iceberg tables, and the S3 sink.
//!
//! ```text
//! node: group, owners ─► records: decode ─► columns ─► files ─► table: commit, tidy ─► catalog ─► store
//!                                                                 └─ plan decides, format has the bytes
//! ```
#![forbid(unsafe_code)]
// The check that an owner is `Send` follows its futures down to the connections of a catalog.
#![recursion_limit = "256"]

mod catalog;
mod columns;
mod error;
mod files;
mod format;
mod node;
mod plan;
#[doc(hidden)]
pub mod readers;
mod records;
mod settings;
mod sink;
mod store;
mod table;

pub use catalog::serve::CatalogServer;
pub use node::{Lake, LakeTopic, Member, Wanted};
pub use settings::LakeConfig;
pub use sink::s3_sink;
pub use table::status::Board;

//! Objects in an S3-compatible store or in a directory. This crate knows nothing of what the objects contain.
#![forbid(unsafe_code)]

pub mod blocking;
pub mod buffers;
mod directory;
pub mod s3;
mod store;
pub mod testing;

pub use directory::Directory;
pub use s3::S3;
pub use store::{Head, Key, LISTED_MAX, Listed, Parts, Put, Store, StoreError, whole};

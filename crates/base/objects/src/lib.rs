//! Objects in S3, Google Cloud Storage, Azure Blob Storage or a directory. This crate knows nothing of what the objects contain.
#![forbid(unsafe_code)]

pub mod blocking;
mod bucket;
pub mod buffers;
pub mod cipher;
mod conditions;
mod directory;
mod location;
pub mod s3;
mod settings;
mod store;
pub mod testing;

pub use bucket::{Bucket, PARTS_IN_FLIGHT};
pub use conditions::Conditions;
pub use directory::Directory;
pub use location::{Location, Opened};
pub use settings::{PART_BYTES, STALL_TIMEOUT, StoreSettings};
pub use store::{Head, Key, LISTED_MAX, Listed, Parts, Put, Store, StoreError, whole};

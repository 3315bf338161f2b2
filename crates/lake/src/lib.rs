//! Topics as Apache Iceberg tables, and the S3 sink.
#![forbid(unsafe_code)]

mod columns;
mod files;
mod format;
mod sink;
mod store;

pub use sink::s3_sink;

//! The bytes of an Iceberg table of format version 2, apart from its Parquet files.

pub(crate) mod avro;
pub(crate) mod bindings;
pub(crate) mod fields;
pub(crate) mod manifest;
pub(crate) mod manifest_list;
pub(crate) mod metadata;
pub(crate) mod partition;
pub(crate) mod progress;

pub(crate) use avro::Malformed;

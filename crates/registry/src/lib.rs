//! A schema registry with Confluent's REST interface and records, and the formats that need it.
#![forbid(unsafe_code)]

pub mod schema;

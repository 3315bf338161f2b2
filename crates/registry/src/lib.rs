//! A schema registry with Confluent's REST interface and records, and the formats that need it.
#![forbid(unsafe_code)]

pub mod client;
mod node;
mod record;
mod rest;
pub mod schema;
pub mod serde;
mod store;

pub use node::{Registry, RegistryConfig, RegistryError};

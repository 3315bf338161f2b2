//! A schema registry with Confluent's REST interface and records, and the formats that need it.
#![forbid(unsafe_code)]

mod node;
mod record;
mod rest;
mod store;

pub use node::{Registry, RegistryConfig, RegistryError};
pub use ottla_schema as schema;
pub use ottla_schema::{client, serde};

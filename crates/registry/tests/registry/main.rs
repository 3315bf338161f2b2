//! Nodes of the registry with a broker, all in the test's process.
#![expect(clippy::unwrap_used, reason = "a test fails by unwrap")]

mod client;
mod nodes;
mod start;
#[cfg(feature = "avro")]
mod typed;

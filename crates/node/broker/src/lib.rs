//! The broker: connections, one handler per API, and the drivers that keep partitions and metadata going.
#![forbid(unsafe_code)]

#[cfg(test)]
extern crate self as ottla_broker;

mod api;
pub mod broker;
mod cluster;
mod coordinators;
mod metrics;
mod mirror;
pub mod net;
mod partitions;
mod peers;
mod replication;
mod security;
mod shares;
mod storage;
mod tier;
mod timings;

pub use broker::{Broker, StartError};
pub use cluster::peers::ABSENCE_LOGGER;
pub use cluster::{HomeError, MetadataError};
pub use peers::outgoing::OutgoingError;
pub use security::authentication::SecurityError;
pub use security::own_client::client_settings;
pub use tier::place::place_of;

#[cfg(test)]
mod tests;

//! The broker: connections, one handler per API, and the drivers that keep partitions and metadata going.
#![forbid(unsafe_code)]

#[cfg(test)]
extern crate self as ottla_broker;

mod access;
mod api;
mod authentication;
pub mod broker;
mod brokers;
mod cluster;
mod context;
mod coordinators;
mod epoch_ends;
mod hand_over;
mod markers;
mod metrics;
mod mirror;
pub mod net;
mod outgoing;
mod own_client;
mod partitions;
mod random_id;
mod replication;
mod serving;
mod shares;
mod storage;
mod tasks;
mod threads;
mod tier;
mod timings;
mod watched;

pub use authentication::SecurityError;
pub use broker::{Broker, StartError};
pub use cluster::{HomeError, MetadataError};
pub use outgoing::OutgoingError;
pub use own_client::client_settings;

#[cfg(test)]
mod tests;

//! The sink and the source for MongoDB, with the settings of `mongo-kafka-connect`.
//!
//! Documents stay in BSON's bytes on their way between the server and the converters.
#![cfg(feature = "driver")]
#![forbid(unsafe_code)]

mod class;
mod document;
mod json;
mod server;
mod sink;
mod source;

use ottla_connector::Connector;

/// Returns all connectors of this crate.
#[must_use]
pub fn connectors() -> Vec<Connector> {
    vec![Connector::sink::<sink::MongoSink>(), Connector::source::<source::MongoSource>()]
}

//! Sinks for OpenSearch, Elasticsearch and HTTP services, with the settings of the Java connectors.
#![forbid(unsafe_code)]

mod client;
mod delivery;
mod http;
mod json;
mod search;

use ottla_connector::Connector;

/// Returns all connectors of this crate.
#[must_use]
pub fn connectors() -> Vec<Connector> {
    vec![
        Connector::sink::<search::SearchSink<search::Confluent>>(),
        Connector::sink::<search::SearchSink<search::Aiven>>(),
        Connector::sink::<http::HttpSink<http::Confluent>>(),
        Connector::sink::<http::HttpSink<http::Aiven>>(),
    ]
}

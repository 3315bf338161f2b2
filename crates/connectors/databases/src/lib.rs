//! Connectors for PostgreSQL, MySQL and MariaDB, with the settings, topics and offsets of Debezium and of the JDBC connectors.
#![forbid(unsafe_code)]

mod changes;
mod connection;
mod marks;
mod mysql;
mod postgres;
mod query;
mod sink;

use changes::Changes;
use ottla_connector::Connector;

/// Returns all connectors of this crate.
#[must_use]
pub fn connectors() -> Vec<Connector> {
    vec![
        Connector::source::<Changes<postgres::Postgres>>(),
        Connector::source::<Changes<mysql::MySql>>(),
        Connector::source::<Changes<mysql::MariaDb>>(),
        Connector::source::<query::QuerySource>(),
        Connector::sink::<sink::TableSink<sink::Confluent>>(),
        Connector::sink::<sink::TableSink<sink::Debezium>>(),
    ]
}

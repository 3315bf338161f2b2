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
use ottla_connect::Worker;

/// Adds all connectors of this crate to a worker.
pub fn add_to(worker: Worker) -> Worker {
    worker
        .source::<Changes<postgres::Postgres>>()
        .source::<Changes<mysql::MySql>>()
        .source::<Changes<mysql::MariaDb>>()
        .source::<query::QuerySource>()
        .sink::<sink::TableSink<sink::Confluent>>()
        .sink::<sink::TableSink<sink::Debezium>>()
}

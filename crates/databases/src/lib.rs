//! Connectors for PostgreSQL, MySQL and MariaDB, with the settings, topics and offsets of Debezium and of the JDBC connectors.
#![forbid(unsafe_code)]
#![allow(dead_code, unused_imports)]

mod changes;

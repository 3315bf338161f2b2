//! Connectors for PostgreSQL, MySQL and MariaDB, with the settings, topics and offsets of Debezium and of the JDBC connectors.

//! Applications in the test driver and on real brokers.

mod examples;
mod idle;
mod instance;
mod judge;
mod kills;
mod processors;
mod table_joins;
mod takeover;
mod topics;
mod window_joins;

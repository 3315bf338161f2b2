//! Kafka's command-line tools and our own, as far as they are clients of a cluster.
//!
//! [`Tool`] holds their subcommands, and [`run`] runs one. The public modules serve the other commands of the program too.

mod access;
mod backups;
mod clients;
mod cluster;
pub mod common;
pub mod connection;
pub mod failure;
mod groups;
pub mod machine;
mod mirrors;
pub mod output;
pub mod properties;
mod records;
pub mod survey;
mod table;
mod terminal;
pub mod text;
mod topics;
pub mod units;
pub mod when;

pub use cluster::levels::{print_dependencies, print_mapping};
pub use table::{Tool, run};
pub use terminal::sql::store_sql;
pub use topics::tiers::{TierArguments, print_tiers};

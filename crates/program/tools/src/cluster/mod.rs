//! The tools for brokers, controllers and their settings.

pub(crate) mod balance;
pub(crate) mod broker_api_versions;
pub(crate) mod client_metrics;
pub(crate) mod cluster_tool;
pub(crate) mod configs;
pub(crate) mod drain;
pub(crate) mod explain;
pub(crate) mod features;
pub(crate) mod health;
pub(crate) mod levels;
pub(crate) mod log_dirs;
pub(crate) mod metadata_quorum;
pub(crate) mod moves;
mod served_apis;
pub(crate) mod take_over;
pub(crate) mod why_slow;

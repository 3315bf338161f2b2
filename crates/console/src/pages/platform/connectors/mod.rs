//! Connectors: the list, one connector with its actions, and the form of its config.

pub(super) mod actions;
pub(super) mod config;
pub(super) mod list;
pub(super) mod page;

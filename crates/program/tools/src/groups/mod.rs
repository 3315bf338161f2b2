//! The tools for consumer, share and streams groups.

pub(crate) mod consumer_groups;
mod deletion;
mod ended;
pub(crate) mod groups_command;
mod listing;
mod options;
mod reset;
pub(crate) mod share_groups;
pub(crate) mod streams_application_reset;
pub(crate) mod streams_groups;
mod table;

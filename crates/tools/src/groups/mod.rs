//! The tools for consumer, share and streams groups.

pub(crate) mod consumer_groups;
pub(crate) mod groups_command;
pub(crate) mod share_groups;
pub(crate) mod streams_application_reset;
pub(crate) mod streams_groups;

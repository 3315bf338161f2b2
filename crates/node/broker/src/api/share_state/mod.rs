//! The APIs of the share coordinator (KIP-932). Partition leaders and group coordinators on other brokers call them.

pub(crate) mod delete_share_group_state;
pub(crate) mod initialize_share_group_state;
mod operations;
pub(crate) mod read_share_group_state;
pub(crate) mod read_share_group_state_summary;
pub(crate) mod write_share_group_state;

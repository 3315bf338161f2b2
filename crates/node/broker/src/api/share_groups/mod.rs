//! The APIs that group coordinators serve for share groups (KIP-932).

pub(crate) mod alter_share_group_offsets;
pub(crate) mod delete_share_group_offsets;
pub(crate) mod describe_share_group_offsets;
mod refusal;
pub(crate) mod share_group_describe;
pub(crate) mod share_group_heartbeat;

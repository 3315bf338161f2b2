//! Copies of topics in another cluster, with their settings, groups, ACLs and schemas.
#![forbid(unsafe_code)]

pub mod lag;
pub mod partition;
pub mod source;
pub mod status;

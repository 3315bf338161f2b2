//! Copies of topics in another cluster, with their settings, groups, ACLs and schemas.
#![forbid(unsafe_code)]

pub mod lag;
pub mod overview;
pub mod partition;
pub mod plan;
pub mod query;
pub mod settings;
pub mod source;
pub mod status;
pub mod sync;

//! Copies of topics in another cluster, with their settings, groups, ACLs and schemas.
#![forbid(unsafe_code)]

pub mod compare;
pub mod copy;
pub mod inventory;
pub mod kind;
pub mod lag;
pub mod overview;
pub mod partition;
pub mod plan;
pub mod query;
pub mod registry;
pub mod settings;
pub mod source;
pub mod status;
pub mod sync;

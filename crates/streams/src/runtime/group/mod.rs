//! Who runs which task, and how all members learn it.

mod assignor;
mod hosts;
mod lags;
mod member;
mod offsets;
mod plan;
mod share;
mod standbys;
mod topology;

pub(super) use assignor::TaskAssignor;
pub(super) use hosts::{Hosts, Instance};
pub(super) use member::GroupMember;

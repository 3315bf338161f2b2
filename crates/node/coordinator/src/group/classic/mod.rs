//! Classic groups: the members choose a leader, and the leader assigns (KIP-62, KIP-345, KIP-394, KIP-559, KIP-800, KIP-814).
//!
//! A decision never changes a group. It collects its changes in a [`Draft`] and returns records, volatile
//! changes, timers and answers.

mod command;
mod decide;
mod draft;
mod expire;
mod group;
mod join;
mod kind;
mod leave;
mod member;
mod rebalance;
mod show;
mod sync;

#[cfg(test)]
mod tests;

pub use command::{
    Abilities, Answer, Command, Heartbeat, Identity, Join, Joined, JoinedMember, Leave, Left, LeftMember, Sync, Synced,
};
pub use decide::{decide, due, end, session};
pub use draft::Draft;
pub use group::{ClassicGroup, Expiry, State, VolatileChange};
pub use join::validate as validate_join;
pub use member::{Member, Protocol, Protocols, Timeouts};
pub use show::{Description, MemberDescription};

use std::sync::Arc;

/// Protocol type of consumers.
pub const CONSUMER: &str = "consumer";

/// The timers of a group.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Timer {
    /// The session timeout of a member or a pending member.
    Session(Arc<str>),
    /// The deadline for JoinGroup in the current rebalance.
    Join,
    /// The deadline for SyncGroup.
    Sync,
}

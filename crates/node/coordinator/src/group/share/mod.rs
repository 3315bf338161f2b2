//! Share groups (KIP-932): members, their assignments, and which partitions have state in the share coordinator.
//!
//! A partition may be assigned to several members, and nothing is revoked, because the partition leader locks single
//! records. The state is on another broker, so this machine only plans its initialization and deletion. The broker
//! carries out a plan and reports the outcome.

mod assign;
mod heartbeat;
mod kind;
mod plans;
mod record;
mod request;
mod state;
mod target;
#[cfg(test)]
mod tests;

pub use heartbeat::{expire, heartbeat};
pub use plans::{alter, delete_offsets, delete_state, finish, forget_deleted_topics};
pub use record::group_of;
pub use request::{Answer, Beat, Command, Description, Heartbeat, Outcome, Plan, Timer, Work};
pub use state::{Member, ShareGroup, VolatileChange};

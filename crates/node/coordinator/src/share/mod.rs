//! The share coordinator (KIP-932): it stores which records of a partition a share group has finished.
//!
//! Partition leaders read and write the state; group coordinators initialize and delete it. `__share_group_state` holds
//! a snapshot of each share partition and the updates after it.

mod checkpoint;
mod combine;
mod command;
mod decide;
mod record;
mod states;
#[cfg(test)]
mod tests;

pub use combine::combine;
pub use command::{Answer, Command, Operation, ShareKey, StateBatch, StateError, StateWrite, StoredState, Summary};
pub use decide::ShareStates;
pub use states::Change;

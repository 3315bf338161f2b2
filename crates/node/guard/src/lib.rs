//! Decides whether a cluster may change an object store, or is a stale copy of the one that may.
//!
//! A copy of a cluster's disks has its id, its settings and its keys. It lacks only what the cluster has written since.
//! So the cluster regularly writes a new token, first to a replicated log (its [`Ledger`]) and then to the store.
//!
//! ```text
//! the ledger lacks the store's token                    stale, until an operator takes the store over
//! it has no notes, and the data is another cluster's    stale likewise
//! it has the token, and this very directory wrote it    owner
//! it has the token, and gets a later one too            owner: a running process of this cluster advances it
//! it has the token, and nobody advances it for a while  owner
//! ```
//!
//! The store has one token, which is read before each change. So two clusters that both believe to own it find out
//! within [`LEASE`], also if the store has no conditional puts.
#![forbid(unsafe_code)]

mod group;
mod guard;
mod home;
mod judge;
mod ledger;
mod notes;
mod protected;
#[cfg(test)]
mod tests;

pub use group::GroupLedger;
pub use guard::{Guard, LEASE, Standing};
pub use home::{TokenHome, TokenObject};
pub use judge::{BEAT, WATCH};
pub use ledger::{Ledger, LedgerError};
pub use notes::{Notes, Place};

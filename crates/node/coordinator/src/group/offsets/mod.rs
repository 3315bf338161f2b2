//! Committed offsets. They are kept until they are deleted, they expire, or their topic is deleted.

mod claims;
mod command;
mod commit;
mod delete;
mod expire;
mod fetch;
mod late;
mod names;
mod pending;
mod store;

pub use claims::Claim;
pub use command::{
    Answer, Command, Commit, CommitPartition, CommitTopic, Delete, Fetch, FetchTopic, Fetched, FetchedTopic, Outcome,
    Transaction,
};
pub use store::{Committed, Offsets};

pub(super) use claims::Claims;
pub(super) use commit::{commit, commit_copied};
pub(super) use delete::{delete, outdated, tombstone, tombstones};
pub(super) use expire::expire;
pub(super) use fetch::fetch;
pub(super) use late::Connections;

#[cfg(test)]
mod tests;

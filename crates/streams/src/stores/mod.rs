//! What a task remembers: ordered rows of bytes, each change of which goes to a changelog topic.

mod base;
mod budget;
mod cache;
mod delta;
mod index;
mod rows;
mod spans;
mod table;
mod unmatched;
mod usage;
mod versions;
mod withheld;

use crate::chain::WindowSize;
pub use base::StateError;
pub(crate) use base::{Bases, Changelog, Checkpoint, EpochReach, KEY_BYTES_MAX, Lease, LogIdentity, Place, StateDir};
pub(crate) use budget::{CHANGE_OVERHEAD, MemoryBudget, MemoryPool, MemoryShare};
pub(crate) use cache::CacheMemory;
pub(crate) use rows::{Flushed, Row, Store};
pub(crate) use spans::{
    first_window_row, key_bytes, session_key, session_rows, session_times, window_rows, window_start, with_number,
    with_start,
};
pub(crate) use table::{Table, as_row, prefix_bounds, stored_key};
pub(crate) use unmatched::{add_unmatched, split_unmatched, unmatched_key, unmatched_values};
pub(crate) use usage::Rates;
pub(crate) use versions::Put;
pub(crate) use withheld::Withheld;

/// What a store holds, which decides its keys in the changelog and the settings of that topic.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum StoreKind {
    /// One row for a key, with the time of its last change.
    Rows,
    /// One row for a key, with its history of so many milliseconds.
    Versioned(i64),
    /// One row for a key and the start of a window.
    Windows(Kept),
    /// One row for a key and the end and start of a session.
    Sessions(Kept),
    /// The records of one side of a join of streams, by key and time. Several may have the same.
    Records(Kept),
    /// Records that wait for a partner.
    Unmatched,
    /// Changes that are held back.
    Withheld,
    /// Records of a stream that wait so many milliseconds for late rows of a table.
    Waiting(i64),
    /// Rows of another table that name rows of this one.
    Subscriptions,
}

/// How long a store keeps its windows.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Kept {
    /// Milliseconds behind the newest window.
    pub(crate) retention_ms: i64,
    /// Whether rows are emitted only when their window closes. They stay until then, however old they are.
    pub(crate) emits_final: bool,
}

impl StoreKind {
    /// Returns for how long the store keeps old versions of its rows, if it does.
    pub(crate) fn history_ms(self) -> Option<i64> {
        if let StoreKind::Versioned(history_ms) = self { Some(history_ms) } else { None }
    }

    /// Returns None unless the store has windows.
    pub(crate) fn kept(self) -> Option<Kept> {
        if let StoreKind::Windows(kept) | StoreKind::Sessions(kept) | StoreKind::Records(kept) = self {
            Some(kept)
        } else {
            None
        }
    }

    /// Whether rows are emitted only when their window closes.
    pub(crate) fn emits_final(self) -> bool {
        self.kept().is_some_and(|kept| kept.emits_final)
    }

    /// Returns a number that stands for the kind in files.
    pub(crate) const fn number(self) -> u8 {
        match self {
            StoreKind::Rows => 0,
            StoreKind::Versioned(_) => 1,
            StoreKind::Windows(_) => 2,
            StoreKind::Sessions(_) => 3,
            StoreKind::Records(_) => 4,
            StoreKind::Unmatched => 5,
            StoreKind::Withheld => 6,
            StoreKind::Subscriptions => 7,
            StoreKind::Waiting(_) => 8,
        }
    }
}

/// A store as the topology describes it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct StoreSpec {
    pub(crate) name: String,
    pub(crate) kind: StoreKind,
    /// Whether changes go to a changelog topic, from which the store is restored.
    pub(crate) logged: bool,
    /// Whether changes are handed on once for each commit instead of each time.
    pub(crate) cached: bool,
    /// Whether committed rows are in memory, even if the application has a state directory.
    pub(crate) in_memory: bool,
    /// Size of the windows in the keys, if they have any.
    pub(crate) window_size: Option<WindowSize>,
    /// The step that declared the store. Two steps cannot declare the same name.
    pub(crate) owner: usize,
    /// Source topic that serves as the changelog, if the topology is optimized.
    pub(crate) source: Option<String>,
}

impl StoreSpec {
    /// Whether a topic has the changes of the store, so that it can be restored.
    pub(crate) fn has_changelog(&self) -> bool {
        self.logged || self.source.is_some()
    }

    /// Returns the topic with the changes of the store: its own, or the input that serves as one.
    pub(crate) fn changelog(&self, application: &str) -> String {
        self.source.clone().unwrap_or_else(|| changelog_of(application, &self.name))
    }
}

/// Returns the name of a store's own changelog topic.
pub(crate) fn changelog_of(application: &str, store: &str) -> String {
    format!("{application}-{store}-changelog")
}

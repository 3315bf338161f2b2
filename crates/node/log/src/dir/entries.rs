//! Tracks whether the entries of a partition's directory are synced. It counts the changes, and the changes that a
//! finished sync has covered. An abandoned sync covers none.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// Counts the files that were created, renamed or replaced in a directory.
#[derive(Debug, Default)]
pub(crate) struct Entries {
    changes: u64,
    /// Changes that are synced. `≤ changes`
    synced: Arc<AtomicU64>,
}

impl Entries {
    /// Counts a change.
    pub(crate) fn change(&mut self) {
        self.changes += 1;
    }

    /// Returns whether there are changes that may not be synced.
    pub(crate) fn are_dirty(&self) -> bool {
        self.changes > self.synced.load(Ordering::Acquire)
    }

    /// Returns a handle with which to report that all changes so far are synced.
    pub(crate) fn promise(&self) -> EntriesSync {
        EntriesSync { upto: self.changes, synced: Arc::clone(&self.synced) }
    }
}

/// Changes that a sync covers.
#[derive(Debug)]
pub(crate) struct EntriesSync {
    upto: u64,
    synced: Arc<AtomicU64>,
}

impl EntriesSync {
    /// Reports that the sync has succeeded.
    pub(crate) fn done(&self) {
        self.synced.fetch_max(self.upto, Ordering::AcqRel);
    }
}

//! What a log directory remembers of the records that truncations have removed.

use ottla_host::{Monotonic, WallClock};
use std::collections::VecDeque;
use std::path::PathBuf;
use std::sync::atomic::AtomicBool;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// A removal of committed records.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Loss {
    /// When they were removed.
    pub at: WallClock,
    /// None if no copy could be written.
    pub copy: Option<PathBuf>,
}

/// The space that the copies of removed records take, as of a listing and the changes of this process since.
pub(crate) struct CopyLedger {
    pub(crate) listed_at: Monotonic,
    pub(crate) count: usize,
    pub(crate) bytes: u64,
    /// The paths and sizes of the copies that may make room, the oldest first.
    pub(crate) unconfirmed: VecDeque<(PathBuf, u64)>,
}

/// What a log directory remembers of its losses.
#[derive(Default)]
pub(crate) struct Losses {
    /// Whether the copies of earlier processes were looked for.
    pub(crate) is_listed: AtomicBool,
    /// Whether a log was set aside since the stray logs were listed.
    pub(crate) has_new_stray: AtomicBool,
    /// A leaf of the lock order.
    latest: Mutex<Option<Loss>>,
    /// None if the directory has to be listed. A leaf of the lock order.
    ledger: Mutex<Option<CopyLedger>>,
}

impl Losses {
    pub(crate) fn ledger(&self) -> MutexGuard<'_, Option<CopyLedger>> {
        self.ledger.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn latest(&self) -> Option<Loss> {
        self.latest.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(crate) fn set(&self, loss: Option<Loss>) {
        *self.latest.lock().unwrap_or_else(PoisonError::into_inner) = loss;
    }
}

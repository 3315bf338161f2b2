//! The latest removal of committed records from a log directory.

use ottla_host::WallClock;
use std::path::PathBuf;
use std::sync::atomic::AtomicBool;
use std::sync::{Mutex, PoisonError};

/// A removal of committed records.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Loss {
    /// When they were removed.
    pub at: WallClock,
    /// None if no copy could be written.
    pub copy: Option<PathBuf>,
}

/// What a log directory remembers of its losses. Only its own thread changes it.
#[derive(Default)]
pub(crate) struct Losses {
    /// Whether the copies of earlier processes were looked for.
    pub(crate) is_listed: AtomicBool,
    /// A leaf of the lock order.
    latest: Mutex<Option<Loss>>,
}

impl Losses {
    pub(crate) fn latest(&self) -> Option<Loss> {
        self.latest.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(crate) fn set(&self, loss: Option<Loss>) {
        *self.latest.lock().unwrap_or_else(PoisonError::into_inner) = loss;
    }
}

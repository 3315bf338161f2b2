//! The place in a cluster's replicated logs that keeps the notes of a guard.

use crate::notes::Notes;
use ottla_host::BoxFuture;

/// Why a ledger was not read or written.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum LedgerError {
    /// A right is missing. The text names it.
    #[error("{0}")]
    Denied(String),
    /// The cluster does not respond. A retry is safe.
    #[error("{0}")]
    Unavailable(String),
}

/// Notes that all processes of a cluster share, and that a copy of its disks has as of the time of the copy.
pub trait Ledger: Send + Sync {
    /// Returns at least what was written before this call.
    fn read(&self) -> BoxFuture<'_, Result<Notes, LedgerError>>;

    /// Like [`Ledger::read`], but the notes may be a moment old.
    fn glance(&self) -> BoxFuture<'_, Result<Notes, LedgerError>> {
        self.read()
    }

    /// Returns when the notes are committed.
    fn write<'a>(&'a self, notes: &'a Notes) -> BoxFuture<'a, Result<(), LedgerError>>;

    /// Returns false if a power loss, a concurrent write or a long stop can take committed notes away.
    fn is_durable(&self) -> bool;
}

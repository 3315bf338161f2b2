//! A sorted map in a state directory, for a task that writes and restores its changelog itself.

use crate::stores::{
    Bases, Checkpoint, KEY_BYTES_MAX, LogIdentity, MemoryBudget, MemoryPool, MemoryShare, Place, Row, StateDir,
    StateError, StoreKind,
};
use ottla_host::Host;
use std::ops::Bound;
use std::path::Path;

type KeyAndValue = (Vec<u8>, Vec<u8>);

const PLACE: Place<'static> = Place { store: "rows", partition: 0 };

/// The offset of a checkpoint whose rows are those of no offset.
const NO_OFFSET: i64 = -1;

/// The rows, and the offset up to which they have their changelog. A kill loses the last changes together with their offset.
pub struct KeptRows {
    state: StateDir,
    bases: Bases,
    host: Host,
    /// The task keeps its rows in memory in place of these three layers of a store.
    held: [MemoryShare; 3],
    fetched: MemoryShare,
}

impl KeptRows {
    /// Opens the rows in a directory. They share `memory_bytes` with applications of this `ottla.state.memory.bytes`.
    ///
    /// # Errors
    /// The directory cannot be used.
    pub fn open(host: Host, path: &Path, memory_bytes: usize) -> Result<KeptRows, StateError> {
        let budget = MemoryBudget::shared(memory_bytes);
        let state = StateDir::open(host.disk.clone(), path, &budget)?;
        let held = [MemoryPool::Uncommitted, MemoryPool::Cached, MemoryPool::Unwritten].map(|pool| budget.share(pool));
        Ok(KeptRows { bases: state.bases(PLACE), state, host, held, fetched: budget.share(MemoryPool::Fetched) })
    }

    /// Returns the offset behind the last change, or None if the rows have to be restored in full.
    pub fn offset(&self) -> Option<i64> {
        self.state.checkpoint(PLACE).map(|checkpoint| checkpoint.offset).filter(|offset| *offset != NO_OFFSET)
    }

    /// Notes the memory of the rows that the task holds, and returns how much they may take.
    pub fn change_bytes_max(&self, used: usize) -> usize {
        let mut rest = used;
        let mut limit = 0;
        for share in &self.held {
            let own = share.limit();
            share.set(rest.min(own));
            rest -= rest.min(own);
            limit += own;
        }
        limit
    }

    /// Returns the memory for records that are fetched ahead.
    pub fn fetch_bytes_max(&self) -> usize {
        self.fetched.equal_part()
    }

    /// Returns the value of a key.
    ///
    /// # Errors
    /// The files are damaged. The next start restores the rows.
    pub fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StateError> {
        self.checked(self.bases.rows.get(key).map(|row| row.value))
    }

    /// Returns the first rows from a key on, up to an end that is excluded.
    ///
    /// # Errors
    /// As [`KeptRows::get`].
    pub fn page(&self, from: &[u8], end: &[u8], count: usize) -> Result<Vec<KeyAndValue>, StateError> {
        let rows = self.bases.rows.range(Bound::Included(from), Bound::Excluded(end));
        self.checked(rows.take(count).map(|(key, row)| (key, row.value)).collect())
    }

    fn checked<T>(&self, read: T) -> Result<T, StateError> {
        let Some(reason) = self.bases.rows.failure() else { return Ok(read) };
        self.state.clear(PLACE)?;
        Err(self.state.unusable(reason))
    }

    /// Takes changes. `offset` is that behind them in the changelog, or None if they are not committed there.
    ///
    /// # Errors
    /// The directory cannot be written.
    pub fn apply(&self, changes: Vec<(Vec<u8>, Option<Vec<u8>>)>, offset: Option<i64>) -> Result<(), StateError> {
        self.state.commit(self.host.clock.monotonic(), || {
            self.bases.rows.apply(|put| {
                changes
                    .into_iter()
                    .for_each(|(key, value)| put(&key, value.map(|value| Row { value, timestamp: 0 }).as_ref()));
            });
            self.state.mark(PLACE, checkpoint_at(offset));
        })?;
        self.checked(())
    }

    /// Like [`KeptRows::apply`] and [`KeptRows::write`], without a copy in memory. The keys ascend.
    ///
    /// # Errors
    /// The directory cannot be written, or a key is too long for a file.
    pub fn write_sorted<'a>(
        &self,
        changes: impl Iterator<Item = (&'a [u8], Option<&'a [u8]>)> + Clone,
        offset: Option<i64>,
    ) -> Result<(), StateError> {
        // Damaged rows have been deleted, so the changes alone must not get an offset.
        self.checked(())?;
        if let Some((key, _)) = changes.clone().find(|(key, _)| key.len() > KEY_BYTES_MAX) {
            return Err(self.state.unusable(format!("a key of {} bytes does not fit into a file", key.len())));
        }
        self.state.write_sorted(PLACE, checkpoint_at(offset), changes)
    }

    /// Deletes all rows.
    ///
    /// # Errors
    /// The directory cannot be written.
    pub fn clear(&mut self) -> Result<(), StateError> {
        self.state.clear(PLACE)?;
        self.bases = self.state.bases(PLACE);
        Ok(())
    }

    /// Writes all changes to a file, so that the next start need not read them again.
    ///
    /// # Errors
    /// The directory cannot be written.
    pub fn write(&self) -> Result<(), StateError> {
        self.state.write()
    }
}

fn checkpoint_at(offset: Option<i64>) -> Checkpoint {
    Checkpoint {
        kind: StoreKind::Rows.number(),
        log: LogIdentity::default(),
        reach: None,
        offset: offset.unwrap_or(NO_OFFSET),
        newest: 0,
        written_ms: 0,
    }
}

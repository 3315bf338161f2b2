//! How the rows of a store become committed ones: by a commit of their task, or from their changelog.

use super::{Row, Store};
use crate::stores::StoreKind;
use crate::stores::base::{Checkpoint, EpochReach, LogIdentity, Place, StateDir, StateError};
use ottla_host::Monotonic;

impl Store {
    /// Begins to take back the changelog. Without a checkpoint, the rows are gone, and with them the store's time.
    pub(crate) fn begin_restore(&self, log: LogIdentity, from: Option<&Checkpoint>) {
        self.log.set(log);
        self.reach.set(from.and_then(|checkpoint| checkpoint.reach));
        if from.is_none() {
            self.rows.borrow_mut().reset();
            self.spans.iter().for_each(|spans| spans.borrow_mut().begin_anew());
            self.versions.iter().for_each(|versions| versions.borrow_mut().begin_anew());
        }
    }

    /// Takes back a record of the changelog. That may be the input topic of a table, in which records without a key are no rows.
    pub(crate) fn restore(&self, key: Option<&[u8]>, value: Option<&[u8]>, timestamp: i64) {
        let Some(key) = key else { return };
        self.accept(key, value.map(|value| Row { value: value.to_vec(), timestamp }), timestamp);
        self.advance_hold();
    }

    /// Whether a record of the changelog cannot be the last change of these rows.
    pub(crate) fn contradicts(&self, key: &[u8], value: Option<&[u8]>, timestamp: i64) -> bool {
        // In the other kinds, a row can expire or a change can be late without a further record.
        let is_exact = self.spec.kind == StoreKind::Rows;
        let differs = |row: &Row| Some(&row.value[..]) != value || is_exact && row.timestamp != timestamp;
        self.versions.is_none() && self.with(key, differs).unwrap_or(is_exact && value.is_some())
    }

    /// Notes the newest change that the changelog has of this store. If its epoch is unknown, the one before it stays.
    pub(crate) fn note_reach(&self, reach: Option<EpochReach>) {
        self.reach.set(reach.or(self.reach.get()));
    }

    /// Adds the changes since the last commit to the committed rows.
    pub(crate) fn settle(&self) {
        self.rows.borrow_mut().settle();
        self.spans.iter().for_each(|spans| spans.borrow_mut().order().settle());
        self.versions.iter().for_each(|versions| versions.borrow_mut().order().settle());
    }

    /// Makes restored rows committed ones. If committed rows could not be read, all of them are deleted, because what was computed
    /// from them must not be trusted at the next start.
    pub(crate) fn keep(
        &self,
        state: &StateDir,
        place: Place<'_>,
        checkpoint: Checkpoint,
        now: Monotonic,
    ) -> Result<(), StateError> {
        state.commit(now, || {
            self.settle();
            if self.failure().is_none() {
                state.mark(place, checkpoint);
            }
        })?;
        let Some(reason) = self.failure() else { return Ok(()) };
        state.clear(place)?;
        Err(state.unusable(reason))
    }

    /// Returns what is written beside the rows, so that the next task goes on from this offset of the changelog.
    pub(crate) fn checkpoint(&self, offset: i64, written_ms: i64) -> Checkpoint {
        let spans = self.spans.as_ref().map(|spans| spans.borrow().newest());
        let newest = spans.or(self.versions.as_ref().map(|versions| versions.borrow().newest())).unwrap_or(i64::MIN);
        let kind = self.spec.kind.number();
        Checkpoint { kind, log: self.log.get(), reach: self.reach.get(), offset, newest, written_ms }
    }

    /// Returns why committed rows could not be read, if that has happened.
    pub(crate) fn failure(&self) -> Option<String> {
        self.rows.borrow().failure()
    }
}

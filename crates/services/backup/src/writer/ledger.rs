//! The state that a writer changes in memory, and its commits. After any error the writer drops it and loads the store's.

use crate::archive::states::{Loaded, Reference};
use crate::archive::{Archive, PACKS};
use crate::error::BackupError;
use crate::format::pack::ObjectId;
use crate::format::state::State;
use crate::settings::RETENTION_MS;

/// The newest state with the changes that the next one will have.
pub(super) struct Ledger {
    pub(super) archive: Archive,
    pub(super) state: State,
    reference: Option<Reference>,
}

impl Ledger {
    pub(super) async fn load(archive: &Archive) -> Result<Ledger, BackupError> {
        let Loaded { mut state, damage } = archive.newest().await?;
        state.number += damage.len() as u64;
        // A sweep would take the packs of missing states for leftovers.
        let is_later = |name: &&String| ObjectId::parse(name).is_some_and(|id| id.state > state.number + 2);
        if let Some(name) = archive.names(PACKS).await?.iter().find(is_later) {
            return Err(BackupError::Refused(format!(
                "the store lacks the newest states, which {} belongs to; put them back, or use another location",
                archive.key(PACKS, name)
            )));
        }
        for cursor in state.copies.values_mut().flat_map(|copy| &mut copy.cursors) {
            cursor.checked_epoch = None;
        }
        let mut ledger = Ledger { archive: archive.clone(), state, reference: None };
        if let Some(error) = damage.first() {
            ledger.record(format!("The copy goes on from an earlier point, because {error}."));
            ledger.commit().await?;
        }
        Ok(ledger)
    }

    pub(super) fn now_ms(&self) -> i64 {
        self.archive.host().clock.wall().0
    }

    pub(super) fn next_number(&self) -> u64 {
        self.state.number + 1
    }

    /// Returns None if nothing is ever deleted.
    pub(super) fn retention_ms(&self) -> Option<i64> {
        Some(self.state.retention_ms.unwrap_or(RETENTION_MS)).filter(|ms| *ms >= 0)
    }

    pub(super) fn record(&mut self, sentence: String) {
        self.state.record(self.now_ms(), sentence);
    }

    /// Returns a time for the next state. No two states have the same.
    pub(super) fn next_time_ms(&self) -> i64 {
        self.now_ms().max(self.state.time_ms + 1)
    }

    pub(super) async fn commit(&mut self) -> Result<(), BackupError> {
        self.commit_at(self.next_time_ms()).await
    }

    pub(super) async fn commit_at(&mut self, time_ms: i64) -> Result<(), BackupError> {
        self.state.number += 1;
        self.state.time_ms = time_ms;
        self.archive.create_state(&self.state, &mut self.reference).await
    }
}

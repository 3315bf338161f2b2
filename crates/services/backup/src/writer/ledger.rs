//! The state that a writer changes in memory, and its commits. After any error the writer drops it and loads the store's.

use crate::archive::states::{Loaded, Reference};
use crate::archive::{Archive, PACKS};
use crate::error::BackupError;
use crate::format::pack::{ObjectId, Pack};
use crate::format::state::State;
use crate::status::time_text;
use ottla_host::CollectTree;
use ottla_host::planted::{self, Bug};
use std::collections::BTreeSet;

/// The newest state with the changes that the next one will have.
pub(super) struct Ledger {
    pub(super) archive: Archive,
    pub(super) state: State,
    /// The retention of a single run. It only keeps more than the stored one.
    pub(super) own_retention_ms: Option<i64>,
    reference: Option<Reference>,
}

impl Ledger {
    /// `reported_ms` is the time of the newest point that the cluster has heard of.
    pub(super) async fn load(archive: &Archive, reported_ms: Option<i64>) -> Result<Ledger, BackupError> {
        let Loaded { mut state, damage } = archive.newest().await?;
        state.number += damage.len() as u64;
        let stored_ms = state.latest_ms();
        for cursor in state.copies.values_mut().flat_map(|copy| &mut copy.cursors) {
            cursor.checked_epoch = None;
        }
        let mut ledger = Ledger { archive: archive.clone(), state, own_retention_ms: None, reference: None };
        ledger.check_packs().await?;
        let is_older = |reported: &i64| *reported > stored_ms;
        if let Some(error) = damage.first() {
            ledger.record(format!("The copy goes on from an earlier point, because {error}."));
            ledger.commit().await?;
        } else if let Some(time) = reported_ms.filter(is_older).map(time_text) {
            ledger.record(format!(
                "The store has lost points, up to that of {time}. Check that it is the same one, and mounted."
            ));
            ledger.commit().await?;
        }
        Ok(ledger)
    }

    /// Compares the packs of the state with those in the store.
    async fn check_packs(&mut self) -> Result<(), BackupError> {
        let stored: BTreeSet<ObjectId> =
            self.archive.names(PACKS).await?.iter().filter_map(|name| ObjectId::parse(name)).collect_tree();
        // A sweep would take the packs of missing states for leftovers.
        if let Some(id) = stored.last().filter(|id| id.state > self.state.number + 2) {
            if self.archive.state_numbers().await?.last() > Some(&self.state.number) {
                return Err(BackupError::Superseded);
            }
            let pack = self.archive.key(PACKS, id);
            return Err(BackupError::Refused(format!(
                "the store lacks the newest states, which {pack} belongs to; put them back, or use another location"
            )));
        }
        let ids = self.state.packs.iter().map(|pack| pack.id);
        let missing: Vec<ObjectId> =
            ids.filter(|id| !stored.contains(id) && !self.state.damaged.contains_key(&id.to_string())).collect();
        let Some(first) = missing.first() else { return Ok(()) };
        self.give_up(&missing, &BackupError::damaged(self.archive.key(PACKS, first), "is missing"));
        self.commit().await
    }

    /// Has all partitions fetched anew, so that later points need none of these packs.
    pub(super) fn give_up(&mut self, packs: &[ObjectId], cause: &BackupError) {
        self.state.damaged.extend(packs.iter().map(|id| (id.to_string(), self.state.last_history)));
        self.state.copies.clear();
        self.record(format!("All topics are copied anew, because {cause}. Earlier points may lack records."));
    }

    pub(super) fn now_ms(&self) -> i64 {
        self.archive.host().clock.wall().0
    }

    pub(super) fn next_number(&self) -> u64 {
        self.state.number + 1
    }

    /// Returns None if nothing is ever deleted.
    pub(super) fn retention_ms(&self) -> Option<i64> {
        let own_ms = Some(self.own_retention_ms.unwrap_or(0)).filter(|ms| *ms >= 0);
        self.state.kept_ms().zip(own_ms).map(|(stored_ms, own_ms)| stored_ms.max(own_ms))
    }

    /// Returns false if the settings lack the key pair of a pack. A pack that does not name its pair may need any.
    pub(super) fn can_open(&self, pack: &Pack) -> bool {
        let candidates = self.state.key_uses.keys().filter(|_| !pack.names_content());
        candidates.chain(&pack.key_pair).all(|pair| self.archive.keyring.has(pair))
    }

    /// Reads the newest point from the store alone, as a restore does, and looks for its packs. What is missing is written anew.
    pub(super) async fn rehearse(&mut self) -> Result<(), BackupError> {
        let damage = match self.archive.newest().await {
            Ok(Loaded { damage, .. }) => damage.into_iter().next(),
            Err(error @ BackupError::Damaged { .. }) => Some(error),
            Err(error) => return Err(error),
        };
        if let Some(error) = damage {
            self.reference = None;
            self.record(format!("The newest point is written anew, because {error}. Earlier points may be lost."));
            self.commit().await?;
        }
        if planted::active(Bug::UncheckedPacks) { Ok(()) } else { self.check_packs().await }
    }

    pub(super) fn record(&mut self, sentence: String) {
        self.state.record(self.now_ms(), sentence);
    }

    pub(super) fn next_time_ms(&self) -> i64 {
        self.state.next_time_ms(self.now_ms())
    }

    pub(super) fn set_time(&mut self, time_ms: i64) {
        let former = time_text(self.state.time_ms);
        if self.state.set_time(time_ms) {
            self.record(format!(
                "A writer's clock is or was wrong, because an earlier point has the time {former}. Check the clocks, and \
                 check with --dry-run which point --until takes."
            ));
        }
    }

    pub(super) async fn commit(&mut self) -> Result<(), BackupError> {
        self.commit_at(self.next_time_ms()).await
    }

    pub(super) async fn commit_at(&mut self, time_ms: i64) -> Result<(), BackupError> {
        self.set_time(time_ms);
        self.state.number += 1;
        self.state.key_uses.extend(self.archive.keyring.active_id().map(|pair| (pair.to_owned(), self.state.number)));
        self.archive.create_state(&self.state, &mut self.reference).await
    }
}

//! Retention: gives up old points, merges small packs, rewrites mostly dead ones, and deletes what no state needs.
//!
//! No needed record is lost, because each step is committed before the next one. A point is given up before its records count
//! as dead. A pack leaves the state that gains its replacement. It is deleted when the two newest states lack it.

use super::ledger::Ledger;
use crate::archive::packs::{Index, READ_BYTES, reads};
use crate::archive::states::base_id;
use crate::archive::{BASES, PACKS};
use crate::error::BackupError;
use crate::format::pack::{Chunk, Extent, History, ObjectId, Pack, joined};
use futures_util::stream;
use ottla_host::{CollectTree, Monotonic};
use std::collections::{BTreeMap, BTreeSet};

/// So many small packs of about one size become one.
const MERGED: usize = 32;
/// The bytes of a rewritten pack, which is built in memory.
const REWRITTEN_BYTES: usize = 16 << 20;
/// How often all packs are reviewed within the retention.
const REVIEWS: i64 = 16;
/// States after which replaced packs are deleted, also without a review.
const SWEEP_STATES: u64 = 256;

/// The work between two points.
#[derive(Default)]
pub(super) struct Upkeep {
    /// The packs that the present review has yet to read.
    unreviewed: Vec<Pack>,
    /// The first offset that is needed of each history that existed when the review began.
    needs: BTreeMap<History, i64>,
    /// The states of unfinished restores. Setting them lets a review begin.
    pub(super) restoring: Option<Vec<u64>>,
    swept: u64,
    /// Why the last sweep has left objects behind.
    pub(super) undeleted: Option<String>,
}

/// Chunks on their way into a new pack.
#[derive(Default)]
struct Rewrite {
    chunks: Vec<Chunk>,
    bytes: usize,
}

impl Upkeep {
    /// Does at least one step of what is due, and further ones until `deadline`.
    pub(super) async fn work(&mut self, ledger: &mut Ledger, deadline: Option<Monotonic>) -> Result<(), BackupError> {
        // Retention comes first, because it makes room in a full store.
        self.apply_retention(ledger, deadline).await?;
        merge(ledger).await
    }

    pub(super) fn is_review_due(&self, ledger: &Ledger) -> bool {
        let is_due = |retention_ms: i64| (ledger.now_ms() - ledger.state.reviewed_ms).abs() >= retention_ms / REVIEWS;
        self.unreviewed.is_empty() && ledger.retention_ms().is_some_and(is_due)
    }

    async fn apply_retention(&mut self, ledger: &mut Ledger, deadline: Option<Monotonic>) -> Result<(), BackupError> {
        let Some(retention_ms) = ledger.retention_ms().filter(|_| ledger.state.point.is_some()) else { return Ok(()) };
        let restoring = self.restoring.take();
        let begins = restoring.is_some();
        if let Some(restoring) = restoring {
            self.expire(ledger, retention_ms, &restoring).await?;
        }
        let is_reviewing = begins || !self.unreviewed.is_empty();
        self.review(ledger, deadline).await?;
        let has_reviewed = is_reviewing && self.unreviewed.is_empty();
        if has_reviewed {
            ledger.state.reviewed_ms = ledger.now_ms();
        }
        if has_reviewed || ledger.state.number >= self.swept + SWEEP_STATES {
            self.sweep(ledger).await?;
        }
        Ok(())
    }

    /// Keeps the point that was the newest one a retention ago, those of unfinished restores, and all later ones.
    async fn expire(&mut self, ledger: &mut Ledger, retention_ms: i64, restoring: &[u64]) -> Result<(), BackupError> {
        ledger.set_time(ledger.next_time_ms());
        let Some((run, cutoff_ms)) = ledger.state.expiry(retention_ms) else { return Ok(()) };
        let number = ledger.archive.number_at(run, cutoff_ms).await?;
        let number = restoring.iter().copied().filter(|state| *state >= ledger.state.oldest).fold(number, u64::min);
        let oldest = match ledger.archive.at_or_before(number, ledger.state.oldest).await {
            // The state is damaged or needs a retired key pair. The next review finds a later one.
            Err(BackupError::Damaged { .. } | BackupError::Refused(_)) => return Ok(()),
            oldest => oldest?.state,
        };
        ledger.state.expire_before(&oldest);
        ledger.commit().await?;
        self.needs = ledger.state.needs(oldest.point.as_ref());
        self.unreviewed.clone_from(&ledger.state.packs);
        Ok(())
    }

    async fn review(&mut self, ledger: &mut Ledger, deadline: Option<Monotonic>) -> Result<(), BackupError> {
        let mut rewrite = Rewrite::default();
        let is_needed =
            |extent: &Extent| self.needs.get(&extent.stretch.history).is_some_and(|from| extent.stretch.end > *from);
        let needed: BTreeSet<History> = self.needs.keys().copied().collect_tree();
        while let Some(pack) = self.unreviewed.pop() {
            if !pack.may_hold(&needed) {
                ledger.state.remove_pack(&pack);
            }
            if !ledger.state.packs.contains(&pack) || !ledger.can_open(&pack) {
                continue;
            }
            match ledger.archive.index(&pack).await {
                Ok(mut index) => {
                    index.extents.retain(is_needed);
                    if index.extents.iter().map(|extent| u64::from(extent.size)).sum::<u64>() * 2 < pack.index_at {
                        rewrite.take(ledger, &pack, &index).await?;
                    }
                }
                Err(error) => heal(ledger, &pack, error, &self.needs)?,
            }
            if deadline.is_some_and(|deadline| ledger.archive.host().clock.monotonic() >= deadline) {
                break;
            }
        }
        rewrite.flush(ledger).await
    }

    async fn sweep(&mut self, ledger: &mut Ledger) -> Result<(), BackupError> {
        // A reader that finds the newest state damaged uses the one before it.
        ledger.commit().await?;
        ledger.commit().await?;
        self.swept = ledger.state.number;
        let Ledger { archive, state, .. } = &*ledger;
        let numbers = archive.state_numbers().await?;
        // A writer that was paused for longer than the retention finds its next number free again.
        if numbers.last() != Some(&state.number) {
            return Err(BackupError::Superseded);
        }
        let expired = numbers.into_iter().filter(|number| *number < state.oldest);
        let mut keys: Vec<_> = expired.map(|number| archive.state_key(number)).collect();
        let listed: BTreeSet<ObjectId> = state.packs.iter().map(|pack| pack.id).collect_tree();
        for name in archive.names(PACKS).await? {
            let is_dead = ObjectId::parse(&name).is_some_and(|id| id.state < state.number && !listed.contains(&id));
            keys.extend(is_dead.then(|| archive.key(PACKS, name)));
        }
        let first_base =
            archive.envelope(&archive.state_key(state.oldest)).await.ok().and_then(|oldest| oldest.header.base);
        for name in archive.names(BASES).await? {
            let id = base_id(&name);
            keys.extend(
                id.zip(first_base).is_some_and(|(id, first)| id.state < first.state).then(|| archive.key(BASES, name)),
            );
        }
        self.undeleted = archive.delete(keys).await.err().map(|error| error.to_string());
        Ok(())
    }
}

/// Merges the small packs of one size class, so that the number of packs follows the bytes and not the points.
async fn merge(ledger: &mut Ledger) -> Result<(), BackupError> {
    let mut classes: BTreeMap<u32, Vec<Pack>> = BTreeMap::new();
    let is_sound = |pack: &&Pack| !ledger.state.damaged.contains_key(&pack.id.to_string()) && ledger.can_open(pack);
    for pack in ledger.state.packs.iter().filter(|pack| (1..READ_BYTES).contains(&pack.size)).filter(is_sound) {
        classes.entry((READ_BYTES / pack.size).ilog(MERGED as u64)).or_default().push(pack.clone());
    }
    let Some(packs) = classes.into_values().find(|packs| packs.len() >= MERGED) else { return Ok(()) };
    let mut rewrite = Rewrite::default();
    for pack in packs {
        match ledger.archive.index_for_reading(&pack).await {
            Ok(index) => rewrite.take(ledger, &pack, &index).await?,
            Err(error) => heal(ledger, &pack, error, &ledger.state.needs(None))?,
        }
    }
    rewrite.flush(ledger).await?;
    ledger.commit().await
}

/// Gives up a pack without an index. It stays in the state while a history from before is needed.
fn heal(
    ledger: &mut Ledger,
    pack: &Pack,
    error: BackupError,
    needs: &BTreeMap<History, i64>,
) -> Result<(), BackupError> {
    let BackupError::Damaged { .. } = error else { return Err(error) };
    match ledger.state.damaged.get(&pack.id.to_string()) {
        Some(last) if needs.range(..=last).next().is_none() => ledger.state.remove_pack(pack),
        Some(_) => {}
        None => ledger.give_up(&[pack.id], &error),
    }
    Ok(())
}

impl Rewrite {
    /// Takes the extents of an index over, and removes their pack from the state. No state is committed before the flush.
    async fn take(&mut self, ledger: &mut Ledger, pack: &Pack, index: &Index) -> Result<(), BackupError> {
        let mut damage = None;
        for extents in reads(&index.extents) {
            let chunks = ledger.archive.chunks(&index.pack, extents).await?;
            for (extent, chunk) in extents.iter().zip(chunks) {
                self.bytes += extent.size as usize;
                match chunk {
                    // A slice would keep the dead bytes of its read in memory.
                    Ok(batches) => {
                        self.chunks.push(Chunk { stretch: extent.stretch, batches: batches.to_vec().into() })
                    }
                    Err(error) => {
                        let history = extent.stretch.history;
                        ledger
                            .state
                            .copies
                            .retain(|_, copy| copy.cursors.iter().all(|cursor| cursor.history != history));
                        damage = Some(error);
                    }
                }
            }
            if self.bytes >= REWRITTEN_BYTES {
                self.flush(ledger).await?;
            }
        }
        if let Some(error) = damage {
            // A pack that is away as a whole may come back, so it stays in the state.
            if !ledger.archive.has_pack(Some(pack)).await {
                return Err(error);
            }
            ledger.record(format!("Topics are copied anew, because {error}. Earlier points lack those records."));
        }
        ledger.state.remove_pack(pack);
        Ok(())
    }

    async fn flush(&mut self, ledger: &mut Ledger) -> Result<(), BackupError> {
        let chunks = joined(std::mem::take(self).chunks);
        let pack = ledger.archive.write_pack(ledger.next_number(), Box::pin(stream::iter(chunks))).await?;
        ledger.state.packs.extend(pack);
        Ok(())
    }
}

//! Reads every object of a backup, and names what is damaged or missing.

use crate::archive::catalog::{Catalog, offsets_of};
use crate::archive::packs::reads;
use crate::archive::{Archive, REQUESTS_MAX};
use crate::error::BackupError;
use crate::format::pack::Extent;
use crate::format::state::State;
use crate::status::time_text;
use futures_util::{StreamExt, stream};
use ottla_host::{BoxFuture, CollectTree};
use std::collections::{BTreeMap, BTreeSet};

/// Passes that are made while the writer replaces the objects that were missed.
const PASSES_MAX: usize = 3;

/// Is told the bytes that are done, and those of the whole work.
pub type OnProgress<'a> = &'a (dyn Fn(u64, u64) + Sync);

/// The result of a check.
#[derive(Default)]
pub struct Verdict {
    /// The bytes of batches that were read.
    pub bytes: u64,
    /// A sentence for each damaged object, and for the offsets that it costs.
    pub faults: Vec<String>,
    /// Whether the newest readable point has all its records.
    pub is_newest_whole: bool,
}

/// Checks all kept states and all needed chunks against their checksums. It only reads.
pub fn verify<'a>(archive: &'a Archive, progress: OnProgress<'a>) -> BoxFuture<'a, Result<Verdict, BackupError>> {
    Box::pin(async move {
        let mut verdict = Verdict::default();
        let mut newest = archive.newest().await?;
        for _ in 0..PASSES_MAX {
            verdict = Verdict::default();
            newest.damage.iter().try_for_each(|error| verdict.note(error))?;
            verdict.check(archive, &newest.state, progress).await?;
            let checked = std::mem::replace(&mut newest, archive.newest().await?).state;
            let is_unchanged = newest.state.oldest == checked.oldest && newest.state.packs.starts_with(&checked.packs);
            if verdict.faults.is_empty() || is_unchanged {
                break;
            }
        }
        Ok(verdict)
    })
}

impl Verdict {
    fn note(&mut self, error: &BackupError) -> Result<(), BackupError> {
        let BackupError::Damaged { object, fault } = error else { return Err(error.clone()) };
        self.faults.push(format!("The object {object} {fault}."));
        Ok(())
    }

    async fn check(&mut self, archive: &Archive, newest: &State, progress: OnProgress<'_>) -> Result<(), BackupError> {
        let Some(point) = &newest.point else {
            self.faults.push("No point is complete yet.".to_owned());
            return Ok(());
        };
        self.faults.extend(point.lacks.iter().map(|lack| format!("The newest point is incomplete. {lack}")));
        let mut catalog = Catalog::load(archive, &newest.packs, &newest.needs(None).into_keys().collect_tree()).await?;
        catalog.locked.take().map_or(Ok(()), Err)?;
        catalog.damage.iter().try_for_each(|error| self.note(error))?;
        self.check_states(archive, newest).await?;
        self.check_chunks(archive, &mut catalog, progress).await?;
        self.is_newest_whole = point.lacks.is_empty() && point.spans().all(|span| catalog.holes(span).is_empty());
        // Between them, these states name every history.
        let numbers: BTreeSet<u64> =
            newest.retired.values().copied().chain([newest.oldest, newest.number]).collect_tree();
        for number in numbers {
            let point = match archive.state(number).await {
                Err(BackupError::Damaged { .. }) => None,
                state => state?.point,
            };
            let Some(point) = point else { continue };
            for (name, topic) in &point.topics {
                for (index, hole) in topic
                    .spans
                    .iter()
                    .enumerate()
                    .flat_map(|(index, span)| catalog.holes(span).into_iter().map(move |hole| (index, hole)))
                {
                    self.faults.push(format!(
                        "The point of {} lacks {}.",
                        time_text(point.completed_ms),
                        offsets_of(format!("{name}-{index}"), &hole)
                    ));
                }
            }
        }
        self.faults.dedup();
        Ok(())
    }

    async fn check_states(&mut self, archive: &Archive, newest: &State) -> Result<(), BackupError> {
        let read = |number| async move { archive.envelope(&archive.state_key(number)).await };
        let mut envelopes = stream::iter(newest.oldest..=newest.number).map(read).buffered(REQUESTS_MAX);
        let mut bases = BTreeSet::new();
        while let Some(envelope) = envelopes.next().await {
            match envelope {
                Ok(envelope) => {
                    bases.extend(envelope.header.base.map(|id| archive.base_keys(id)).into_iter().flatten())
                }
                Err(error) => self.note(&error)?,
            }
        }
        for key in bases {
            if let Err(error) = archive.envelope(&key).await.and_then(|base| base.open(&archive.keyring, &[])) {
                self.note(&error)?;
            }
        }
        Ok(())
    }

    /// Removes the damaged chunks from the catalog.
    async fn check_chunks(
        &mut self,
        archive: &Archive,
        catalog: &mut Catalog,
        progress: OnProgress<'_>,
    ) -> Result<(), BackupError> {
        let mut by_pack: BTreeMap<usize, Vec<Extent>> = BTreeMap::new();
        catalog.pieces.values().flatten().for_each(|piece| by_pack.entry(piece.pack).or_default().push(piece.extent));
        let total = by_pack.values().flatten().map(|extent| u64::from(extent.size)).sum();
        // The newest packs come first, because the writer merges them soon.
        for (pack, mut extents) in by_pack.into_iter().rev() {
            extents.sort_unstable_by_key(|extent| extent.at);
            for some in reads(&extents) {
                for (extent, chunk) in some.iter().zip(archive.chunks(&catalog.packs[pack], some).await?) {
                    self.bytes += u64::from(extent.size);
                    if let Err(error) = chunk {
                        self.note(&error)?;
                        catalog
                            .pieces
                            .entry(extent.stretch.history)
                            .or_default()
                            .retain(|piece| piece.extent != *extent);
                    }
                }
                progress(self.bytes, total);
            }
        }
        Ok(())
    }
}

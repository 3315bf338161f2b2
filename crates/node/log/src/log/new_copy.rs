//! A new copy of a compacted partition, which grows beside the log and then replaces it.
//!
//! The copy consists of `.cleaned` files, and is swapped in like compacted segments. So a start after a crash finds either the
//! former log or the whole copy, and Apache Kafka does too.

use super::Log;
use super::compaction::replacements;
use super::follow::{FollowError, check_follows, check_gap};
use super::gaps::GapEnds;
use crate::compact::{CleanedSegment, OutputChain, remove_leftovers};
use crate::config::LogConfig;
use crate::dir::journal::{Awaited, Kind};
use crate::dir::names::{CLEANED, LEADER_EPOCHS, SWAP};
use crate::epochs::Epochs;
use crate::producers::{Facts, Producers, changes_cluster};
use crate::stray;
use crate::view::View;
use ottla_host::WallClock;
use ottla_host::reserves::PRODUCER_STATE_BYTES;
use ottla_wire::batch::{BatchHeader, StoredBatches};
use ottla_wire::ids::{LeaderEpoch, Offset};
use std::io;
use std::path::Path;
use std::sync::Arc;

/// Why a copy has not taken all batches.
#[derive(Debug, thiserror::Error)]
pub enum ExtendError {
    /// The copy can continue at the faulty batch.
    #[error(transparent)]
    Refused(#[from] FollowError),
    /// The copy cannot continue.
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// The leader's batches from the log start on. Its methods write to the disk, so call them on a thread that may wait.
#[derive(Debug)]
pub struct NewCopy {
    view: Arc<View>,
    /// The base offset of the log's first segment.
    base: i64,
    start: Offset,
    output: OutputChain,
    finished: Vec<CleanedSegment>,
    epochs: Epochs,
    producers: Producers,
    config: Arc<LogConfig>,
    /// Keeps the journal from replaying entries of the former log into the new files.
    announced: Option<Awaited>,
}

impl NewCopy {
    /// Returns the offset from which the copy needs batches.
    #[must_use]
    pub fn end(&self) -> Offset {
        self.output.end().max(self.start)
    }

    /// Returns the leader epoch of the last batch.
    #[must_use]
    pub fn last_epoch(&self) -> Option<LeaderEpoch> {
        self.epochs.latest().map(|latest| latest.epoch)
    }

    /// Returns whether retention has deleted segments of the log since the copy began.
    #[must_use]
    pub fn is_outdated(&self) -> bool {
        self.view.segments().first().is_none_or(|first| first.base() != self.base)
    }

    /// Takes batches of the leader of `epoch`. Returns true once the copy has reached `watermark`, and is synced.
    pub fn extend(&mut self, records: &[u8], epoch: LeaderEpoch, watermark: Offset) -> Result<bool, ExtendError> {
        if !self.announced.as_ref().is_none_or(Awaited::are_durable) {
            return Ok(false);
        }
        let mut rest = records;
        for batch in StoredBatches::new(records) {
            let (stored, bytes) = batch.map_err(FollowError::from)?;
            if self.end() >= watermark || stored.leader_epoch() > epoch {
                break;
            }
            rest = &rest[bytes.len()..];
            check_gap(&stored, rest, self.end().0)?;
            let facts = check_follows(&stored, bytes, self.output.end().0)?;
            let bytes = stored.to_current(bytes).map_err(FollowError::from)?;
            self.push(&bytes, &BatchHeader::read(&bytes).map_err(FollowError::from)?, facts)?;
        }
        self.producers.replicated(watermark.0);
        let is_complete = self.end() >= watermark;
        if is_complete {
            self.finished = self.output.finish()?;
        }
        Ok(is_complete)
    }

    /// Like [`Log::forget_history`]. The process counts the producers of the copy only once it is adopted.
    pub fn forget_history(&mut self, batches: &[u8], bytes_max: usize) {
        let host = self.view.log_dir().host();
        let bytes = host.reserves.producers.bytes() + self.producers.iter().len() * PRODUCER_STATE_BYTES;
        self.producers.forget_history(batches, bytes.saturating_sub(bytes_max), host, &self.config);
    }

    fn push(&mut self, bytes: &[u8], header: &BatchHeader<'_>, facts: Option<Facts>) -> io::Result<()> {
        self.output.push(bytes, header)?;
        if changes_cluster(header.leader_epoch(), || self.last_epoch()) {
            self.producers.forget_idle();
        }
        self.epochs.assign(header.leader_epoch(), header.base_offset());
        let completed = facts.and_then(|facts| self.producers.apply(&facts, header.base_offset().0));
        if let Some(aborted) = completed.filter(|completed| completed.aborted) {
            self.output.push_aborted(self.producers.index_entry(&aborted));
        }
        Ok(())
    }

    /// Removes the files of a copy that does not continue.
    pub fn abandon(self) -> io::Result<()> {
        remove_leftovers(self.view.home())
    }
}

impl Log {
    /// Begins a copy. The caller calls [`Log::revise_checkpoints`] next. It neither appends to the log, nor truncates, compacts or
    /// moves it, until the copy is adopted or abandoned.
    pub fn begin_copy(&mut self, now: WallClock) -> io::Result<NewCopy> {
        if let Some(flush) = self.flush(true)? {
            self.home().log_dir().sync_now(&flush).map_err(io::Error::other)?;
            self.flushed(flush.through, now);
        }
        self.journal_change(Kind::Synced, i64::MAX, 0);
        // The leader may have compacted less, so the next compaction has to read all keys.
        self.cleaned = None;
        let start = self.view.start();
        let base = self.view.segments().first().map_or(start.0, |first| first.base());
        Ok(NewCopy {
            view: self.view.clone(),
            base,
            start,
            output: OutputChain::create(self.view.clone(), self.config.clone(), base, self.config.segment_bytes)?,
            finished: Vec::new(),
            epochs: Epochs::default(),
            producers: Producers::default(),
            config: self.config.clone(),
            announced: self.journal().map(|journal| journal.await_newest()),
        })
    }

    /// Replaces all records by a complete copy. A log that has records which its leader lacks needs `stray`, to which its segments
    /// move. The caller calls [`Log::revise_checkpoints`] next.
    pub fn adopt(&mut self, copy: NewCopy, stray: Option<&Path>, now: WallClock) -> io::Result<()> {
        let end = copy.end();
        let start = self.view.start().min(end);
        self.expect_gaps(end)?;
        // Without these files, a start takes producers and epochs from the batches that it finds.
        self.remove_snapshots(|_| true)?;
        self.home().disk().remove_file(&self.home().path().join(LEADER_EPOCHS))?;
        // A start that finishes the swap removes no segment behind the copy.
        stray.map(|path| stray::move_segments(&self.view, end, path)).transpose()?;
        copy.finished.iter().rev().try_for_each(|segment| self.rename(segment, CLEANED, SWAP))?;
        self.home().disk().sync_dir(&self.home().path())?;
        stray.map(|path| stray::move_segments(&self.view, Offset(0), path)).transpose()?;
        self.remove_all(start)?;
        copy.finished.iter().try_for_each(|segment| self.rename(segment, SWAP, ""))?;

        self.view.set_segments(replacements(&copy.finished, end.0));
        self.roll_to(end.0, now)?;
        self.create_empty_active()?;
        self.gaps = GapEnds::at(end);
        self.recovery_point = end.0;
        self.view.all_journalled();
        self.view.set_epochs(copy.epochs);
        self.epochs_dirty = true;
        self.update_epochs(|epochs| epochs.truncate_start(start));
        self.producers = copy.producers;
        self.count_producers();
        self.view.set_unstable(self.producers.first_unstable());
        self.write_snapshot(end.0)?;
        self.check();
        self.home().disk().sync_dir(&self.home().path())
    }
}

//! What a log knows of the gaps that compaction has left in it, also after a restart.
//!
//! The name of an empty file holds both offsets: `.ottla-gaps-PURGED-COMPACTED`. A start lists it anyway, and Apache Kafka ignores
//! it. The file is renamed before the log gets a new gap. That is not synced, so a start after a power loss assumes the worst.

use super::Log;
use crate::dir::boot::LastEnd;
use ottla_host::disk::Open;
use ottla_host::planted::{self, Bug};
use ottla_wire::ids::Offset;
use std::io;

const PREFIX: &str = ".ottla-gaps-";

/// The offsets of [`Log::purged_end`] and [`Log::compacted_end`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct GapEnds {
    pub(super) purged: Offset,
    pub(super) compacted: Offset,
}

impl GapEnds {
    pub(super) fn at(end: Offset) -> GapEnds {
        GapEnds { purged: end, compacted: end }
    }

    pub(super) fn up_to(self, end: Offset) -> GapEnds {
        GapEnds { purged: self.purged.min(end), compacted: self.compacted.min(end) }
    }

    pub(super) fn file_name(self) -> String {
        format!("{PREFIX}{}-{}", self.purged, self.compacted)
    }

    fn parse(name: &str) -> Option<GapEnds> {
        let (purged, compacted) = name.strip_prefix(PREFIX)?.split_once('-')?;
        Some(GapEnds { purged: Offset(purged.parse().ok()?), compacted: Offset(compacted.parse().ok()?) })
    }
}

impl Log {
    /// Returns the offset from which this log is known to have lost no tombstone and no marker to its delete horizon.
    #[must_use]
    pub fn purged_end(&self) -> Offset {
        self.gaps.purged
    }

    /// Returns the offset after the last part that this replica, or one that it has copied, is known to have compacted.
    #[must_use]
    pub fn compacted_end(&self) -> Offset {
        self.gaps.compacted.min(self.view.end())
    }

    /// Returns whether the partition is compacted, or has been.
    #[must_use]
    pub fn may_have_gaps(&self) -> bool {
        self.config.compact || self.stored_gaps.is_some()
    }

    /// Prepares the log for batches before `end` that another replica has compacted. Anything may have been in their gaps.
    pub fn expect_gaps(&mut self, end: Offset) -> io::Result<()> {
        self.raise_gaps(GapEnds::at(end))
    }

    pub(super) fn raise_gaps(&mut self, ends: GapEnds) -> io::Result<()> {
        self.gaps.purged = self.gaps.purged.max(ends.purged);
        self.gaps.compacted = self.gaps.compacted.max(ends.compacted);
        self.store_gaps()
    }

    /// Takes the offsets from the names of the opened log's files.
    pub(super) fn load_gaps(&mut self, names: &[String], last_end: LastEnd) -> io::Result<()> {
        let found: Vec<_> = names.iter().filter_map(|name| GapEnds::parse(name)).collect();
        for surplus in found.iter().skip(1) {
            self.home().disk().remove_file(&self.home().path().join(surplus.file_name()))?;
        }
        self.stored_gaps = found.first().copied();
        self.gaps = self.stored_gaps.unwrap_or(GapEnds::at(Offset(0))).up_to(self.view.end());
        let cleaned = self.cleaned.unwrap_or(Offset(0));
        // Apache Kafka and earlier builds compact without renaming the file, but they raise the cleaner's checkpoint.
        let is_outdated = cleaned > self.gaps.compacted && !planted::active(Bug::OutdatedGapFile);
        if found.len() != 1 || is_outdated || matches!(last_end, LastEnd::Lost | LastEnd::SyncFailed) {
            self.gaps = GapEnds { purged: self.view.end(), compacted: self.gaps.compacted.max(cleaned) };
        }
        self.refresh_gap_file()
    }

    /// Updates the file, or creates it for a compacted log. A missing file claims nothing, so its creation may fail.
    pub(super) fn refresh_gap_file(&mut self) -> io::Result<()> {
        if self.stored_gaps.is_some() {
            return self.store_gaps();
        }
        if self.config.compact
            && let Err(error) = self.store_gaps()
        {
            tracing::debug!(partition = %self.view.name(), %error, "the file of the log's gaps is not created");
        }
        Ok(())
    }

    fn store_gaps(&mut self) -> io::Result<()> {
        let mut gaps = self.gaps;
        if planted::active(Bug::ForgottenPurge) {
            gaps.purged = Offset(0);
        }
        if self.stored_gaps == Some(gaps) {
            return Ok(());
        }
        self.rename_note(self.stored_gaps.map(GapEnds::file_name), &gaps.file_name())?;
        self.stored_gaps = Some(gaps);
        Ok(())
    }

    /// Renames an empty file whose name is its content, or creates it.
    pub(super) fn rename_note(&mut self, former: Option<String>, name: &str) -> io::Result<()> {
        let disk = self.home().disk();
        let path = |name: &str| self.home().path().join(name);
        match former.map(|former| disk.rename(&path(&former), &path(name))) {
            Some(Ok(())) => {}
            Some(Err(error)) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            Some(Err(_)) | None => drop(disk.open(&path(name), Open::Create)?),
        }
        self.entries.change();
        Ok(())
    }
}

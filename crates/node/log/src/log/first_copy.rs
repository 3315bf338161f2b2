//! What a log knows of its first copy, also after a restart.
//!
//! The name of an empty file holds both offsets: `.ottla-first-copy-CLEANED-GOAL`. Apache Kafka ignores it. The file counts only
//! while the log ends before the goal. So it claims nothing if another program has completed the copy, and needs no sync.

use super::Log;
use crate::dir::boot::LastEnd;
use ottla_wire::ids::Offset;
use std::io;

const PREFIX: &str = ".ottla-first-copy-";

/// A copy of a compacted partition that began with an empty log, and was never in sync.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FirstCopy {
    /// Every leader so far had compacted up to here. So no tombstone before this offset deletes a value of the copy.
    pub cleaned: Offset,
    /// A high watermark that the copy has not reached.
    pub goal: Offset,
}

impl FirstCopy {
    pub(super) fn file_name(self) -> String {
        format!("{PREFIX}{}-{}", self.cleaned, self.goal)
    }

    fn parse(name: &str) -> Option<FirstCopy> {
        let (cleaned, goal) = name.strip_prefix(PREFIX)?.split_once('-')?;
        Some(FirstCopy { cleaned: Offset(cleaned.parse().ok()?), goal: Offset(goal.parse().ok()?) })
    }
}

impl Log {
    /// Returns what [`Log::set_first_copy`] has stored.
    #[must_use]
    pub fn first_copy(&self) -> Option<FirstCopy> {
        self.first_copy
    }

    /// Stores the state of a first copy, before batches that depend on it are appended.
    pub fn set_first_copy(&mut self, copy: FirstCopy) -> io::Result<()> {
        if self.first_copy != Some(copy) {
            self.rename_note(self.first_copy.map(FirstCopy::file_name), &copy.file_name())?;
            self.first_copy = Some(copy);
        }
        Ok(())
    }

    /// Records that the log is no first copy any more.
    pub fn end_first_copy(&mut self) {
        let Some(copy) = self.first_copy.take() else { return };
        if let Err(error) = self.home().disk().remove_file(&self.home().path().join(copy.file_name())) {
            tracing::warn!(partition = %self.view.name(), %error, "the file of a finished first copy is not removed");
        }
        self.entries.change();
    }

    /// Takes the state from the names of the opened log's files.
    pub(super) fn load_first_copy(&mut self, names: &[String], last_end: LastEnd) -> io::Result<()> {
        let found: Vec<_> = names.iter().filter_map(|name| FirstCopy::parse(name)).collect();
        for copy in &found {
            self.first_copy = Some(*copy);
            if found.len() > 1 || self.view.end() >= copy.goal {
                self.end_first_copy();
            }
        }
        match self.first_copy {
            // The last rename may be lost.
            Some(copy) if matches!(last_end, LastEnd::Lost | LastEnd::SyncFailed) => {
                self.set_first_copy(FirstCopy { cleaned: Offset(0), ..copy })
            }
            Some(_) | None => Ok(()),
        }
    }
}

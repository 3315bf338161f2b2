//! `.ottla-seal`: the proof that the checkpoint of the high watermarks is the last one that a killed broker wrote.
//!
//! The logs are compared with that checkpoint, so a backup that brings its own would pass. But restoring a file gives it a new
//! ctime. The seal has the range of ctimes that the broker's own checkpoint can have, and a restored seal has an older one.
//! It is not read in another boot, so it is never synced.

use super::{HIGH_WATERMARK, LogDir, SMALL_FILE_MAX};
use ottla_host::disk::{Open, write_all_at};
use std::io;
use std::ops::RangeInclusive;

/// Name of the file in a log directory. Apache Kafka ignores it.
const SEAL: &str = ".ottla-seal";
/// If the write of a checkpoint takes longer, a kill at its end counts as a power loss.
const WRITE_MS_MAX: i64 = 5_000;

impl LogDir {
    /// Seals the present checkpoint, and thereby all later ones.
    pub(super) fn begin_sealing(&self) -> io::Result<()> {
        let changed_ms = self.watermarks_changed_ms()?;
        self.disk().replace(&self.path.join(SEAL), text(&(changed_ms..=changed_ms)).as_bytes(), false)
    }

    /// Replaces and syncs a checkpoint. The seal holds at every step, so that a kill is not taken for a restore.
    pub(super) fn replace_checkpoint(&self, file: &str, text: &str) -> io::Result<()> {
        let replace = || self.disk().replace(&self.path.join(file), text.as_bytes(), true);
        if file != HIGH_WATERMARK {
            return replace();
        }
        self.reseal(&(0..=self.host.clock.wall().0.saturating_add(WRITE_MS_MAX)));
        let replaced = replace();
        let changed_ms = self.watermarks_changed_ms()?;
        self.reseal(&(changed_ms..=changed_ms));
        replaced
    }

    /// Returns whether the checkpoint is the broker's own. That of a release without seals is trusted.
    pub(super) fn is_seal_intact(&self) -> io::Result<bool> {
        let Some(bytes) = self.disk().read(&self.path.join(SEAL), SMALL_FILE_MAX)? else { return Ok(true) };
        let changed_ms = self.watermarks_changed_ms()?;
        Ok(parse(&String::from_utf8_lossy(&bytes)).is_some_and(|range| range.contains(&changed_ms)))
    }

    /// Writes in place, which needs no space on a full disk.
    fn reseal(&self, range: &RangeInclusive<i64>) {
        let file = self.disk().open(&self.path.join(SEAL), Open::Write);
        if let Err(error) = file.and_then(|file| write_all_at(&*file, text(range).as_bytes(), 0))
            && error.kind() != io::ErrorKind::NotFound
        {
            tracing::warn!(dir = %self.path.display(), %error, "{SEAL} is not updated, so a kill counts as a power loss");
        }
    }

    fn watermarks_changed_ms(&self) -> io::Result<i64> {
        Ok(self.disk().stat(&self.path.join(HIGH_WATERMARK))?.map_or(0, |stat| stat.changed_ms))
    }
}

fn text(range: &RangeInclusive<i64>) -> String {
    format!("{:020} {:020}\n", range.start(), range.end())
}

fn parse(text: &str) -> Option<RangeInclusive<i64>> {
    let (first, last) = text.strip_suffix('\n')?.split_once(' ')?;
    Some(first.parse().ok()?..=last.parse().ok()?)
}

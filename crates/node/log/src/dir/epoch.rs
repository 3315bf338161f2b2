//! `.ottla-epoch`: the broker epoch of the process that uses a log directory.
//!
//! A clean shutdown leaves the broker epoch in its marker, and the next process stays eligible to lead by presenting it
//! (KIP-966). A killed process leaves no marker. But if `.ottla-boot` shows the same boot and mount and no failed sync,
//! the page cache has all that the process wrote, and this file has the epoch to present. It is not read in another boot,
//! so it is never synced. A stale epoch is harmless, because the controller accepts only that of the last registration.

use super::boot::LastEnd;
use super::checkpoint::HIGH_WATERMARK;
use super::names::PartitionName;
use super::{LogDir, SMALL_FILE_MAX};
use ottla_host::CollectTree;
use ottla_wire::Uuid;
use std::collections::BTreeSet;
use std::io;

/// Name of the file in a log directory. Apache Kafka ignores it.
const EPOCH: &str = ".ottla-epoch";

/// Returns the text before the epoch. It names all log directories of the broker, so that a missing one is noticed.
fn head(directories: &[Uuid]) -> String {
    let ids: BTreeSet<String> = directories.iter().map(Uuid::to_string).collect_tree();
    format!("version=1\ndirectories={}\nepoch=", Vec::from_iter(ids).join(","))
}

impl LogDir {
    /// Returns the broker epoch of the last process, if it was only killed and had the same log `directories`.
    #[must_use]
    pub fn killed_broker_epoch(&self, directories: &[Uuid]) -> Option<i64> {
        if self.last_end != LastEnd::Killed {
            return None;
        }
        if !self.is_seal_intact().unwrap_or(false) {
            tracing::warn!(
                dir = %self.path.display(),
                "files have changed since this broker was killed, as by a restored backup, so it starts as after a power loss"
            );
            return None;
        }
        let text = String::from_utf8(self.disk().read(&self.path.join(EPOCH), SMALL_FILE_MAX).ok()??).ok()?;
        text.strip_prefix(&head(directories))?.strip_suffix('\n')?.parse().ok()
    }

    /// Records the broker epoch that the next process may present if this one is killed.
    pub fn note_broker_epoch(&self, epoch: i64, directories: &[Uuid]) {
        let text = format!("{}{epoch}\n", head(directories));
        let written =
            self.begin_sealing().and_then(|()| self.disk().replace(&self.path.join(EPOCH), text.as_bytes(), false));
        if let Err(error) = &written {
            tracing::warn!(dir = %self.path.display(), %error, "the broker epoch is not recorded, so a kill counts as a power loss");
        }
        // The directory may have failed during the write.
        if written.is_err() || self.is_offline() {
            self.forget_broker_epoch();
        }
    }

    /// Removes the recorded epoch, because records may be missing. This needs no space on a full disk.
    pub fn forget_broker_epoch(&self) {
        match self.disk().remove_file(&self.path.join(EPOCH)) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                tracing::error!(dir = %self.path.display(), %error, "{EPOCH} cannot be removed; remove it before the next start");
            }
            Ok(()) | Err(_) => {}
        }
    }

    /// Returns a partition that had committed records at the last checkpoint, and whose directory is gone. The broker
    /// renames a directory long before it removes it, so another program has removed this one.
    pub fn missing_log(&self) -> io::Result<Option<PartitionName>> {
        let present: BTreeSet<PartitionName> = self.partitions()?.0.into_iter().map(|found| found.name).collect_tree();
        let mut expected =
            self.all_checkpointed(HIGH_WATERMARK).into_iter().filter(|(_, offset)| offset.0 > 0).map(|(name, _)| name);
        Ok(expected.find(|name| !present.contains(name)))
    }
}

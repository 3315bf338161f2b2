//! `.ottla-boot`: a file in each log directory. It contains the boot and the mount in which the directory was last
//! written to, and whether a sync has failed since.
//!
//! Bytes written in this boot are at least in the page cache, with two exceptions. If a sync failed, Linux may mark
//! lost pages as clean. If the file system was unmounted by force, repaired or restored from a snapshot, and mounted
//! again, pages that were never written are gone. So after a kill -9 only the ends of segments are checked. After a new
//! boot, a new mount or a failed sync, everything above the recovery points is checked.

use ottla_host::Disk;
use ottla_host::disk::{Open, write_all_at};
use std::path::Path;

/// Name of the file in a log directory. Apache Kafka ignores it.
pub const BOOT: &str = ".ottla-boot";

/// Content of the file.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Boot {
    /// Boot id of the machine when the directory was last written to.
    pub boot_id: String,
    /// Mount id of the file system in that boot; None in files of older releases.
    pub mount_id: Option<String>,
    /// Whether a sync failed in that boot.
    pub sync_failed: bool,
}

impl Boot {
    /// Returns the content for a directory in the current boot and mount.
    #[must_use]
    pub fn now(disk: &dyn Disk, dir: &Path, sync_failed: bool) -> Boot {
        Boot { boot_id: disk.boot_id(), mount_id: Some(disk.mount_id(dir)), sync_failed }
    }

    /// Returns the text of the file. Older releases read its first three lines.
    #[must_use]
    pub fn write(&self) -> String {
        let mount = self.mount_id.as_ref().map(|id| format!("mount={id}\n")).unwrap_or_default();
        format!("version=1\nboot={}\nsync_failed={}\n{mount}", self.boot_id, self.sync_failed)
    }

    /// Parses the text of the file. Returns None if it is incomplete or malformed.
    #[must_use]
    pub fn parse(text: &str) -> Option<Boot> {
        let mut lines = text.strip_suffix('\n')?.lines();
        (lines.next()? == "version=1").then_some(())?;
        let boot_id = lines.next()?.strip_prefix("boot=")?.to_owned();
        let sync_failed = lines.next()?.strip_prefix("sync_failed=")?.parse().ok()?;
        let mount_id = lines.next().and_then(|line| line.strip_prefix("mount=")).map(str::to_owned);
        Some(Boot { boot_id, mount_id, sync_failed })
    }

    /// Returns whether `now` is in the same boot. Without a boot id, the machine may have rebooted at any time.
    fn is_same_boot(&self, now: &Boot) -> bool {
        self.boot_id == now.boot_id && !now.boot_id.is_empty()
    }

    /// Returns whether `now` is also in the same mount. Without a mount id, the file system may have been remounted at
    /// any time.
    fn is_same_mount(&self, now: &Boot) -> bool {
        self.is_same_boot(now)
            && self.mount_id == now.mount_id
            && now.mount_id.as_ref().is_some_and(|id| !id.is_empty())
    }
}

/// Records that a sync has failed in the log directory `dir`. The file is overwritten in place, which needs no space on a
/// full disk. It is not synced, because the device may fail again. The page cache is enough: after a reboot, everything is
/// checked anyway.
pub(super) fn note_sync_failed(disk: &dyn Disk, dir: &Path) {
    let path = dir.join(BOOT);
    let note = Boot::now(disk, dir, true).write();
    let written = disk.open(&path, Open::Write).and_then(|file| write_all_at(&*file, note.as_bytes(), 0));
    if let Err(error) = written.or_else(|_| disk.replace(&path, note.as_bytes(), false)) {
        tracing::error!(dir = %dir.display(), %error, "the failed sync could not be noted");
    }
}

/// How the last use of a directory ended. This determines what is checked when it is opened.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum LastEnd {
    /// The last use ended with a clean shutdown, which synced everything.
    Clean,
    /// The process died in this boot and mount, and all its syncs had succeeded. Only the ends of segments are checked.
    Killed,
    /// The last use was in another boot or mount, or it is unknown how it ended. Everything above the recovery points
    /// is checked.
    Lost,
    /// A sync failed in this boot. The same is checked as for `Lost`, but read from the device instead of the page
    /// cache.
    SyncFailed,
}

impl LastEnd {
    /// Determines the last end from the clean-shutdown marker, the `.ottla-boot` file found, and the current boot and
    /// mount.
    #[must_use]
    pub fn of(marker: bool, found: Option<&Boot>, now: &Boot) -> LastEnd {
        match found {
            Some(found) if found.is_same_boot(now) && found.sync_failed => LastEnd::SyncFailed,
            Some(_) | None if marker => LastEnd::Clean,
            Some(found) if found.is_same_mount(now) => LastEnd::Killed,
            Some(_) | None => LastEnd::Lost,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Boot, LastEnd};

    fn note(boot: &str, mount: &str, sync_failed: bool) -> Boot {
        Boot { boot_id: boot.to_owned(), mount_id: Some(mount.to_owned()), sync_failed }
    }

    #[test]
    fn a_failed_sync_is_read_where_the_note_was_written_over() {
        for mount in [Some("m-1".to_owned()), None] {
            let before = Boot { mount_id: mount.clone(), ..note("b-1", "", false) }.write();
            let after = Boot { mount_id: mount, ..note("b-1", "", true) };
            let over = after.write();
            assert_eq!(Boot::parse(&format!("{over}{}", &before[over.len()..])), Some(after));
        }
    }

    #[test]
    fn the_note_round_trips_and_a_torn_one_is_none() {
        let one = note("b-1", "8:1/2/ext4-77", true);
        assert_eq!(Boot::parse(&one.write()), Some(one));
        assert_eq!(Boot::parse("version=1\nboot=b-1\nsync_failed=tr"), None);
    }

    #[test]
    fn only_this_boot_and_mount_without_failed_sync_are_trusted() {
        let now = note("a", "m", false);
        assert_eq!(LastEnd::of(false, Some(&note("a", "m", false)), &now), LastEnd::Killed);
        assert_eq!(LastEnd::of(false, Some(&note("b", "m", false)), &now), LastEnd::Lost);
        assert_eq!(LastEnd::of(false, Some(&note("a", "n", false)), &now), LastEnd::Lost);
        assert_eq!(LastEnd::of(true, Some(&note("b", "n", true)), &now), LastEnd::Clean);
        assert_eq!(LastEnd::of(true, Some(&note("a", "m", true)), &now), LastEnd::SyncFailed);
        assert_eq!(LastEnd::of(false, Some(&note("a", "n", true)), &now), LastEnd::SyncFailed);
        assert_eq!(LastEnd::of(false, None, &now), LastEnd::Lost);
    }

    #[test]
    fn a_boot_or_mount_without_an_id_is_never_the_same() {
        assert_eq!(LastEnd::of(false, Some(&note("", "m", false)), &note("", "m", false)), LastEnd::Lost);
        assert_eq!(LastEnd::of(false, Some(&note("a", "", false)), &note("a", "", false)), LastEnd::Lost);
    }

    #[test]
    fn a_note_of_an_older_release_leads_to_one_scan() {
        let found = Boot::parse("version=1\nboot=a\nsync_failed=false\n").unwrap();
        let now = note("a", "m", false);
        assert_eq!(LastEnd::of(false, Some(&found), &now), LastEnd::Lost);
        assert_eq!(LastEnd::of(true, Some(&found), &now), LastEnd::Clean);
        assert_eq!(LastEnd::of(false, Boot::parse(&now.write()).as_ref(), &now), LastEnd::Killed);
    }
}

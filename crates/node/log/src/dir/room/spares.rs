//! What a log directory gives up when a write lacks space or a descriptor: its ballast, empty files and open files.
//!
//! The ballast shrinks in small steps, each just before the write that needs it. A program that goes on filling the disk
//! would take all of a ballast that is deleted at once.

use super::claim::Claim;
use crate::dir::files::FileCache;
use crate::dir::meta::META_PROPERTIES;
use ottla_host::disk::Open;
use ottla_host::reserves::Shortage;
use ottla_host::{Disk, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

/// Name of the ballast in a log directory. Apache Kafka ignores it.
const BALLAST: &str = ".ottla-ballast";
/// Bytes given up for the first retry of a write. They double with each further retry.
const FIRST_RELEASE: u64 = 16 << 10;
/// The size of a new ballast. It then doubles at each look, so that a short-lived broker allocates little.
const FIRST_GROWTH: u64 = 1 << 20;
/// Descriptors that are held only to be closed.
const SPARE_DESCRIPTORS: usize = 4;
/// Empty files that are held only for their inodes. Apache Kafka ignores them.
const SPARE_INODES: usize = 8;
/// Enough to give up all descriptors, all inodes and the whole ballast.
const RETRIES_MAX: u32 = 24;
/// The files of a probe: as many as a new segment needs. Apache Kafka ignores those that a crash leaves.
const PROBES: [&str; 4] = [".ottla-probe-0", ".ottla-probe-1", ".ottla-probe-2", ".ottla-probe-3"];
const PROBE_BYTES_MAX: u64 = 1 << 20;

/// The spare resources of a log directory. Both locks are leaves of the lock order.
pub(crate) struct Spares {
    /// The disk without retries.
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) files: FileCache,
    pub(super) dir: PathBuf,
    descriptors: Mutex<Vec<Arc<dyn File>>>,
    /// The largest size of the ballast that this process has seen. It is locked while the size changes.
    whole_ballast: Mutex<u64>,
    /// Whether the file system has refused a write since the last probe that it took.
    has_refused: AtomicBool,
}

impl Spares {
    pub(crate) fn new(disk: Arc<dyn Disk>, dir: &Path, files_max: usize) -> Spares {
        let files = FileCache::new(files_max);
        Spares {
            disk,
            files,
            dir: dir.to_owned(),
            descriptors: Mutex::default(),
            whole_ballast: Mutex::default(),
            has_refused: AtomicBool::new(false),
        }
    }

    pub(super) fn note_refusal(&self) {
        self.has_refused.store(true, Ordering::Relaxed);
    }

    /// Returns whether the file system goes on refusing new files, of at most `bytes` in all. Its free space shows neither
    /// a quota nor a lack of inodes. Unless it has refused a write, this takes no system call.
    pub(super) fn still_refuses(&self, bytes: u64) -> bool {
        if !self.has_refused.load(Ordering::Relaxed) {
            return false;
        }
        let paths = PROBES.map(|name| self.dir.join(name));
        let each = (bytes / PROBES.len() as u64).min(PROBE_BYTES_MAX);
        let probed = paths.iter().try_for_each(|path| self.disk.open(path, Open::Create)?.reserve(each));
        for path in &paths {
            // The file may not have been created. One that stays is used by the next probe.
            drop(self.disk.remove_file(path));
        }
        let refuses = probed.is_err_and(|error| Shortage::of(&error) == Some(Shortage::Space));
        self.has_refused.store(refuses, Ordering::Relaxed);
        refuses
    }

    /// Runs `work`, and repeats it after a shortage for as long as `claim` allows to give something up.
    pub(crate) fn retry<T>(&self, claim: Claim, mut work: impl FnMut() -> io::Result<T>) -> io::Result<T> {
        let mut retries = 0;
        loop {
            match work() {
                Err(error) if retries < RETRIES_MAX && self.relieve(&error, claim, retries) => retries += 1,
                done => return done,
            }
        }
    }

    /// Returns whether something was given up against `error`.
    #[cold]
    fn relieve(&self, error: &io::Error, claim: Claim, retries: u32) -> bool {
        match Shortage::of(error) {
            None => false,
            Some(Shortage::Descriptors) if retries == 0 => {
                self.files.close_all();
                true
            }
            Some(Shortage::Descriptors) => {
                claim >= Claim::Coordination
                    && self.descriptors.lock().unwrap_or_else(PoisonError::into_inner).pop().is_some()
            }
            // The caller reports the error of its own write.
            Some(Shortage::Space) => {
                self.note_refusal();
                self.shrink_ballast(claim, FIRST_RELEASE << retries).unwrap_or(false)
                    || (claim == Claim::Quorum && self.release_inode())
            }
        }
    }

    fn spare_inodes(&self) -> impl Iterator<Item = PathBuf> {
        (0..SPARE_INODES).map(|number| self.dir.join(format!(".ottla-inode-{number}")))
    }

    fn exists(&self, path: &Path) -> bool {
        matches!(self.disk.stat(path), Ok(Some(_)))
    }

    fn release_inode(&self) -> bool {
        self.spare_inodes().any(|path| self.exists(&path) && self.disk.remove_file(&path).is_ok())
    }

    /// Creates the spare files that are missing.
    pub(super) fn hold_inodes(&self) -> io::Result<()> {
        self.spare_inodes()
            .filter(|path| !self.exists(path))
            .try_for_each(|path| self.disk.open(&path, Open::Create).map(drop))
    }

    fn shrink_ballast(&self, claim: Claim, bytes: u64) -> io::Result<bool> {
        let mut whole = self.whole_ballast.lock().unwrap_or_else(PoisonError::into_inner);
        let size = self.ballast_bytes()?;
        *whole = size.max(*whole);
        let rest = size.saturating_sub(bytes).max(claim.ballast_floor(*whole));
        if rest >= size {
            return Ok(false);
        }
        if size == *whole {
            tracing::warn!(dir = %self.dir.display(), size, "the disk is full, and the node lives on its ballast; free some space");
        }
        self.disk.open(&self.dir.join(BALLAST), Open::Write)?.set_len(rest).map(|()| true)
    }

    /// Grows the ballast by one step towards `target`, and by at most `affordable` bytes.
    pub(super) fn grow_ballast(&self, target: u64, affordable: u64) -> io::Result<()> {
        let mut whole = self.whole_ballast.lock().unwrap_or_else(PoisonError::into_inner);
        let size = self.ballast_bytes()?;
        let wanted = target.min(size + size.max(FIRST_GROWTH).min(affordable));
        // A file that this process has not seen is allocated again, because a copy of the directory may have made it sparse.
        if wanted != size || *whole < size {
            let file = self.disk.open(&self.dir.join(BALLAST), Open::Create)?;
            file.reserve(wanted)?;
            file.set_len(wanted)?;
            *whole = wanted.max(*whole).min(target);
        }
        Ok(())
    }

    pub(super) fn ballast_bytes(&self) -> io::Result<u64> {
        Ok(self.disk.stat(&self.dir.join(BALLAST))?.map_or(0, |stat| stat.len))
    }

    /// Returns the bytes of the ballast that `claim` may still use.
    pub(super) fn ballast_for(&self, claim: Claim) -> io::Result<u64> {
        let size = self.ballast_bytes()?;
        let whole = size.max(*self.whole_ballast.lock().unwrap_or_else(PoisonError::into_inner));
        Ok(size.saturating_sub(claim.ballast_floor(whole)))
    }

    /// Opens the spare descriptors that are missing.
    pub(super) fn hold_descriptors(&self) -> io::Result<()> {
        let mut held = self.descriptors.lock().unwrap_or_else(PoisonError::into_inner);
        while held.len() < SPARE_DESCRIPTORS {
            held.push(self.any_descriptor()?);
        }
        Ok(())
    }

    /// Opens a file that every formatted directory has. An open ballast would keep its space if an operator deleted it.
    pub(super) fn any_descriptor(&self) -> io::Result<Arc<dyn File>> {
        self.disk.open(&self.dir.join(META_PROPERTIES), Open::Read)
    }
}

//! A log directory: its lock, its checkpoints, its open files, and whether it is offline.

mod appends;
pub mod boot;
pub mod checkpoint;
pub(crate) mod entries;
mod epoch;
pub mod files;
mod hang;
pub mod journal;
pub(crate) mod losses;
pub mod marker;
pub mod meta;
pub mod names;
mod offsets;
mod removal;
mod room;
mod seal;
mod stopped;
mod sync;
pub(crate) mod writeback;

pub use appends::Appends;
pub use offsets::{CheckpointLoad, CheckpointRevision};
pub use removal::PendingDeletion;
pub use room::{Claim, DirSpace};
pub use sync::{Flush, SyncFailed};

use boot::{BOOT, Boot, LastEnd};
use checkpoint::{CHECKPOINT_BYTES_MAX, HIGH_WATERMARK};
use journal::{Found as JournalEnd, Journal, Replayed};
use marker::CLEAN_SHUTDOWN;
use meta::{META_PROPERTIES, MetaError, MetaProperties};
use names::{DirKind, MOVED, PartitionName};
use offsets::OffsetCheckpoints;
use ottla_host::cold::ReaderPool;
use ottla_host::disk::DirLock;
use ottla_host::reserves::Shortage;
use ottla_host::{Disk, Host, Watched};
use room::{Room, Spares};
use std::collections::BTreeSet;
use std::fmt;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use writeback::Writeback;

/// Maximum size of the small files that are read at once, in bytes.
pub(crate) const SMALL_FILE_MAX: u64 = 1 << 20;

/// Why a log directory could not be opened.
#[derive(Debug, thiserror::Error)]
pub enum DirError {
    /// Another process uses it.
    #[error(
        "{0} is in use by another process, which holds its .lock file: stop it, or name another directory in log.dirs"
    )]
    Locked(PathBuf),
    /// A file of it could not be read or written.
    #[error("{path}: {error}")]
    Io {
        /// The file or directory.
        path: PathBuf,
        /// What went wrong.
        error: io::Error,
    },
    /// `meta.properties` is not valid.
    #[error("{path}: {error}")]
    Meta {
        /// The file.
        path: PathBuf,
        /// What is wrong with it.
        error: MetaError,
    },
}

/// Why a directory is offline.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Fault {
    /// The operation that failed, and its file.
    pub what: String,
    /// Error text of the operating system.
    pub error: String,
}

/// A partition's directory that was found in the log directory.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Found {
    /// The partition.
    pub name: PartitionName,
    /// Purpose of the directory.
    pub kind: DirKind,
    /// Name of the directory.
    pub dir_name: String,
}

/// What the former process has left in a log directory.
struct LastUse {
    last_end: LastEnd,
    was_ours: bool,
    broker_epoch: Option<i64>,
}

/// A log directory that this process has locked.
pub struct LogDir {
    host: Host,
    path: PathBuf,
    lane: String,
    meta: Option<MetaProperties>,
    last_end: LastEnd,
    was_ours: bool,
    broker_epoch: Option<i64>,
    checkpoints: OffsetCheckpoints,
    pub(crate) spares: Arc<Spares>,
    journal: OnceLock<Arc<Journal>>,
    journal_found: JournalEnd,
    replayed: Replayed,
    offline: AtomicBool,
    /// It is set before the failure is recorded, which may wait for the device.
    has_failed_sync: AtomicBool,
    is_hung: Watched<bool>,
    /// Called when the directory goes offline.
    on_failure: OnceLock<Box<dyn Fn() + Send + Sync>>,
    appends: Appends,
    readers: ReaderPool,
    urgent_readers: ReaderPool,
    pub(crate) writeback: Arc<Writeback>,
    room: Room,
    pub(crate) losses: losses::Losses,
    /// Partitions that this process has opened or created. A leaf of the lock order.
    opened: Mutex<BTreeSet<PartitionName>>,
    /// A leaf of the lock order.
    fault: Mutex<Option<Fault>>,
    /// A leaf of the lock order. It is held during the sync at shutdown, when nothing else needs it.
    lock: Mutex<Option<Box<dyn DirLock>>>,
}

impl fmt::Debug for LogDir {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LogDir").field("path", &self.path).field("last_end", &self.last_end).finish_non_exhaustive()
    }
}

impl LogDir {
    /// Opens a log directory, and creates it if it does not exist. Takes the lock, reads the checkpoints, and removes
    /// the clean-shutdown marker so that a later crash is detected. Also writes `.ottla-boot`, but after a power loss
    /// or a failed sync, [`LogDir::recovered`] does that. `files_max` limits the number of files kept open.
    pub fn open(host: &Host, path: &Path, files_max: usize) -> Result<Arc<LogDir>, DirError> {
        let spares = Arc::new(Spares::new(host.disk.clone(), path, files_max));
        let host = Host { disk: spares.clone(), ..host.clone() };
        let disk = &*host.disk;
        disk.create_dir_durably(path).map_err(io_at(path))?;
        let lock = disk.lock_dir(path).map_err(|error| match error.kind() {
            io::ErrorKind::WouldBlock => DirError::Locked(path.to_owned()),
            _ => DirError::Io { path: path.join(".lock"), error },
        })?;
        let meta = read_text(disk, &path.join(META_PROPERTIES))?.map(|text| MetaProperties::parse(&text)).transpose();
        let meta = meta.map_err(|error| DirError::Meta { path: path.join(META_PROPERTIES), error })?;
        let LastUse { mut last_end, was_ours, broker_epoch } = begin_use(disk, path)?;
        let settle = || journal::settle_at_start(disk, path, &mut last_end);
        let (journal_found, replayed) = spares.retry(Claim::Quorum, settle).map_err(io_at(path))?;
        let files = offsets::FILES.map(|name| path.join(name));
        let [first, second, third, fourth] = files.map(|file| offsets::read(disk, &file).map_err(io_at(&file)));
        let lane = format!("log-dir {}", path.display());
        Ok(Arc::new(LogDir {
            journal: OnceLock::new(),
            journal_found,
            replayed,
            writeback: Writeback::new(&lane),
            readers: ReaderPool::new(&lane),
            urgent_readers: ReaderPool::new(&format!("{lane} urgent")),
            lane,
            meta,
            last_end,
            was_ours,
            broker_epoch,
            checkpoints: OffsetCheckpoints::new([first?, second?, third?, fourth?]),
            spares,
            offline: AtomicBool::new(false),
            has_failed_sync: AtomicBool::new(false),
            is_hung: Watched::new(false),
            on_failure: OnceLock::new(),
            appends: Appends::default(),
            room: Room::default(),
            losses: losses::Losses::default(),
            opened: Mutex::default(),
            fault: Mutex::new(None),
            lock: Mutex::new(Some(lock)),
            host,
            path: path.to_owned(),
        }))
    }

    /// The directory.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Starts the durable journal: logs whose `journal` setting is on write to it from now on. Call it before logs are
    /// opened. The first time the file is filled with zeros, which takes as long as the device needs for it.
    pub fn start_journal(self: &Arc<LogDir>, section_bytes: u64) -> io::Result<()> {
        let journal = Journal::open(self, self.journal_found, section_bytes)?;
        let _ = self.journal.set(journal);
        Ok(())
    }

    /// Returns how much of the journal was replayed when the directory was opened.
    #[must_use]
    pub fn replayed(&self) -> Replayed {
        self.replayed
    }

    pub(crate) fn journal(&self) -> Option<&Arc<Journal>> {
        self.journal.get()
    }

    /// Name of the thread for this directory's long work, for `Tasks::offload`.
    #[must_use]
    pub fn lane(&self) -> &str {
        &self.lane
    }

    /// `meta.properties`; None in a directory that was never formatted.
    #[must_use]
    pub fn meta(&self) -> Option<&MetaProperties> {
        self.meta.as_ref()
    }

    /// Returns how the last use of the directory ended.
    #[must_use]
    pub fn last_end(&self) -> LastEnd {
        self.last_end
    }

    /// Returns whether Ottla has written to the directory before, and not only Apache Kafka.
    pub(crate) fn was_ours(&self) -> bool {
        self.was_ours
    }

    /// Returns the broker epoch of the last clean shutdown (KIP-966); None if the last use ended in another way.
    #[must_use]
    pub fn previous_broker_epoch(&self) -> Option<i64> {
        self.broker_epoch.filter(|_| self.last_end == LastEnd::Clean)
    }

    /// Returns the directories of partitions, including those scheduled for removal, and the names of all other
    /// directories.
    pub fn partitions(&self) -> io::Result<(Vec<Found>, Vec<String>)> {
        let mut found = Vec::new();
        let mut foreign = Vec::new();
        for entry in self.disk().list(&self.path)? {
            if !entry.is_dir {
                continue;
            }
            match DirKind::parse(&entry.name) {
                Some((name, kind)) => found.push(Found { name, kind, dir_name: entry.name }),
                // Kafka caches indexes of remote segments there.
                None if entry.name == "remote-log-index-cache" => {}
                None => foreign.push(entry.name),
            }
        }
        Ok((found, foreign))
    }

    /// Returns whether a partition's directory has replaced one of the same name in another log directory, which a crash
    /// has left there.
    pub fn is_moved_here(&self, dir_name: &str) -> io::Result<bool> {
        Ok(self.disk().stat(&self.path.join(dir_name).join(MOVED))?.is_some())
    }

    /// Removes what is in the directories of unfinished copies. Call it on the log directory's thread.
    pub fn empty_copies(&self) -> io::Result<()> {
        for copy in self.partitions()?.0.into_iter().filter(|found| found.kind == DirKind::Future) {
            let path = self.path.join(copy.dir_name);
            self.disk().remove_dir_all(&path)?;
            self.disk().create_dir_all(&path)?;
        }
        Ok(())
    }

    /// Records that a partition's log was opened or created.
    pub(crate) fn note_opened(&self, name: &PartitionName) {
        self.opened.lock().unwrap_or_else(PoisonError::into_inner).insert(name.clone());
    }

    fn has_opened(&self, name: &PartitionName) -> bool {
        self.opened.lock().unwrap_or_else(PoisonError::into_inner).contains(name)
    }

    /// Returns whether there is a log that was not closed cleanly and has not been opened and checked since.
    fn has_unchecked(&self) -> io::Result<bool> {
        if self.last_end == LastEnd::Clean {
            return Ok(false);
        }
        let (found, _) = self.partitions()?;
        Ok(found.iter().any(|found| found.kind == DirKind::Current && !self.has_opened(&found.name)))
    }

    /// Writes the clean-shutdown marker. All logs must be closed and synced and all checkpoints written before. Writes
    /// nothing if the directory is offline, or if there is a log that was not closed cleanly by an earlier process and
    /// not opened by this one.
    pub fn mark_clean(&self, broker_epoch: i64) -> io::Result<()> {
        if self.check_online().is_err() {
            return Ok(());
        }
        if self.has_unchecked()? {
            tracing::warn!(dir = %self.path.display(), "not marked clean: not all of its logs were opened");
            return Ok(());
        }
        if let Some(journal) = self.journal() {
            journal.close()?;
        }
        self.disk().replace(&self.path.join(CLEAN_SHUTDOWN), marker::write(broker_epoch).as_bytes(), true)
    }

    /// Releases the lock of the directory.
    pub fn release(&self) {
        *self.lock.lock().unwrap_or_else(PoisonError::into_inner) = None;
    }

    /// Records in `.ottla-boot` that all logs were opened and, after a failed sync, also synced. Until then, another
    /// start checks as much as this one. Does nothing if the last use was a clean shutdown or only the process died.
    pub fn recovered(&self) -> io::Result<()> {
        if matches!(self.last_end, LastEnd::Clean | LastEnd::Killed) {
            return Ok(());
        }
        let note = Boot::now(self.disk(), &self.path, false);
        self.disk().replace(&self.path.join(BOOT), note.write().as_bytes(), true)
    }

    /// Returns whether the directory has failed and is offline.
    #[must_use]
    pub fn is_offline(&self) -> bool {
        self.offline.load(Ordering::Acquire)
    }

    /// Returns the threads for reads that miss the page cache.
    #[must_use]
    pub fn readers(&self) -> &ReaderPool {
        &self.readers
    }

    /// Returns the threads for the reads that appends and coordinators wait for. Those must not queue behind a replay.
    #[must_use]
    pub fn urgent_readers(&self) -> &ReaderPool {
        &self.urgent_readers
    }

    /// Returns the measurements of appends to the partitions of this directory.
    #[must_use]
    pub fn appends(&self) -> &Appends {
        &self.appends
    }

    /// Why the directory is offline.
    #[must_use]
    pub fn fault(&self) -> Option<Fault> {
        self.fault.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Takes the directory offline, because data read from it or written to it may be wrong. Keeps only the first
    /// fault.
    pub fn fail(&self, what: &str, error: &io::Error) {
        let mut fault = self.fault.lock().unwrap_or_else(PoisonError::into_inner);
        if fault.is_none() {
            tracing::error!(dir = %self.path.display(), %error, what, "log directory offline");
            *fault = Some(Fault { what: what.to_owned(), error: error.to_string() });
        }
        let was_offline = self.offline.swap(true, Ordering::AcqRel);
        drop(fault);
        if !was_offline && let Some(hook) = self.on_failure.get() {
            hook();
        }
        if !was_offline {
            self.forget_broker_epoch();
        }
    }

    /// Calls `hook` when the directory goes offline. It runs on the thread that has met the fault, which may be writing to
    /// a partition, so it must be short. Only the first hook counts.
    pub fn on_failure(&self, hook: Box<dyn Fn() + Send + Sync>) {
        let _ = self.on_failure.set(hook);
    }

    /// Like `fail`, for periodic work. A lack of space or descriptors does not take the directory offline: the stored
    /// data is intact, and the next run tries again.
    pub fn fail_unless_full(&self, what: &str, error: &io::Error) {
        if Shortage::of(error).is_some() {
            tracing::warn!(dir = %self.path.display(), %error, what, "work is put off until there are space and descriptors");
            self.note_shortage();
        } else {
            self.fail(what, error);
        }
    }

    /// Returns the interfaces to the operating system, such as clock, disk and tasks.
    #[must_use]
    pub fn host(&self) -> &Host {
        &self.host
    }

    pub(crate) fn disk(&self) -> &dyn Disk {
        &*self.host.disk
    }
}

/// Reads how the last use of a directory ended, and marks it as in use.
fn begin_use(disk: &dyn Disk, path: &Path) -> Result<LastUse, DirError> {
    let marker = read_text(disk, &path.join(CLEAN_SHUTDOWN))?;
    let found = read_text(disk, &path.join(BOOT))?.as_deref().and_then(Boot::parse);
    let boot = Boot::now(disk, path, false);
    let last_end = LastEnd::of(marker.is_some(), found.as_ref(), &boot);
    // Write `.ottla-boot` before removing the marker: if the process dies between the two steps, the marker still
    // shows that everything is synced. After a power loss, `recovered` writes the file instead: if this process
    // dies before it has checked everything, the next one must check everything again.
    if last_end == LastEnd::Clean
        && let Err(error) = disk.replace(&path.join(BOOT), boot.write().as_bytes(), false)
    {
        if Shortage::of(&error).is_none() {
            return Err(DirError::Io { path: path.join(BOOT), error });
        }
        tracing::warn!(dir = %path.display(), %error, "{BOOT} is not updated, so a kill may count as a power loss");
    }
    let broker_epoch = marker.as_deref().and_then(marker::parse);
    stopped::restore(disk, path, broker_epoch).map_err(io_at(path))?;
    if marker.is_some() {
        // Sync the removal. If a power loss restored the marker, the next start would not check the records written
        // from now on.
        disk.remove_file(&path.join(CLEAN_SHUTDOWN)).map_err(io_at(path))?;
        disk.sync_dir(path).map_err(io_at(path))?;
    }
    Ok(LastUse { last_end, was_ours: found.is_some(), broker_epoch })
}

fn read_text(disk: &dyn Disk, path: &Path) -> Result<Option<String>, DirError> {
    let bytes = disk.read(path, SMALL_FILE_MAX).map_err(io_at(path))?;
    Ok(bytes.map(|bytes| String::from_utf8_lossy(&bytes).into_owned()))
}

fn io_at(path: &Path) -> impl FnOnce(io::Error) -> DirError {
    move |error| DirError::Io { path: path.to_owned(), error }
}

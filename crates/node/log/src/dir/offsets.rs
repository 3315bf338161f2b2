//! The four offset checkpoints of a log directory. They live in memory, and one write serves all changes before it.
//!
//! # Why a stale entry never applies to other records
//!
//! An entry on disk may lag behind its log, but it must not describe records that were written after it. Only a truncation
//! and a new log of the same name reuse offsets. Both first lower or remove the entries here, which is a *binding* change.
//!
//! - A truncated log appends nothing until its [`CheckpointRevision`] is settled: see `Log::revise_checkpoints`. After a kill
//!   or a power loss before that, the old entries meet only old records, and opening the log lowers them in the same way.
//! - `Log::create` calls [`LogDir::settle_removal`] before it makes its directory. So no entry of a former log is on disk then.
//! - An update computes its offset while it holds the lock. A truncation or a deletion publishes its result before it takes
//!   that lock. So an update either precedes the binding change, or sees the new state.
//! - Writes exclude each other, and take their text after they have begun. So an older text never replaces a newer one.
//! - A failed write leaves its changes pending, and the logs that wait for it keep refusing appends.
//!
//! Any other change that a crash loses costs no record. A lower recovery point makes the start validate more, a lower high
//! watermark is raised by the leader, and a lower offset of compaction repeats a compaction. A raised log start is written before
//! its files are removed, and before DeleteRecords is acknowledged. A write replaces a file atomically, in Kafka's format.

use super::LogDir;
use super::checkpoint::{self, CHECKPOINT_BYTES_MAX, CLEANER, HIGH_WATERMARK, LOG_START, Offsets, RECOVERY_POINT};
use super::names::PartitionName;
use ottla_host::Disk;
use ottla_wire::ids::Offset;
use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

pub(super) const FILES: [&str; 4] = [RECOVERY_POINT, HIGH_WATERMARK, LOG_START, CLEANER];

/// The number of binding changes that the checkpoints of a directory had at some moment.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct CheckpointRevision(u64);

/// The size of a checkpoint, and how far its file lags.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct CheckpointLoad {
    /// The number of partitions in it.
    pub entries: usize,
    /// The number of changes since its last write began.
    pub unwritten: usize,
}

/// The owner of a directory's checkpoints.
pub(super) struct OffsetCheckpoints {
    /// Is held during a write. Lock order: before `memory`.
    writing: Mutex<()>,
    /// Lock order: a leaf.
    memory: Mutex<CheckpointMemory>,
    /// All binding changes up to this revision are durable.
    settled: AtomicU64,
}

struct CheckpointMemory {
    /// In the order of [`FILES`].
    files: [CheckpointFile; 4],
    revision: u64,
}

#[derive(Default)]
struct CheckpointFile {
    offsets: Offsets,
    unwritten: usize,
    /// One of the unwritten changes is binding.
    is_binding: bool,
    /// The removed entries that the file may still have, each with the revision of its removal.
    removed: BTreeMap<PartitionName, u64>,
}

impl OffsetCheckpoints {
    /// Takes the contents of [`FILES`].
    pub(super) fn new(contents: [Offsets; 4]) -> OffsetCheckpoints {
        let files = contents.map(|offsets| CheckpointFile { offsets, ..CheckpointFile::default() });
        let memory = Mutex::new(CheckpointMemory { files, revision: 0 });
        OffsetCheckpoints { writing: Mutex::default(), memory, settled: AtomicU64::new(0) }
    }

    fn memory(&self) -> MutexGuard<'_, CheckpointMemory> {
        self.memory.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn begin_writing(&self) -> MutexGuard<'_, ()> {
        self.writing.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl CheckpointMemory {
    fn file(&mut self, file: &str) -> &mut CheckpointFile {
        &mut self.files
            [FILES.iter().position(|known| *known == file).expect("callers name one of the four checkpoints")]
    }
}

impl LogDir {
    /// Returns the checkpointed high watermark of a partition.
    #[must_use]
    pub fn high_watermark(&self, name: &PartitionName) -> Option<Offset> {
        self.checkpointed(HIGH_WATERMARK, name)
    }

    /// Returns the checkpointed log start of a partition.
    #[must_use]
    pub fn log_start(&self, name: &PartitionName) -> Option<Offset> {
        self.checkpointed(LOG_START, name)
    }

    /// Returns the checkpointed recovery point of a partition.
    #[must_use]
    pub fn recovery_point(&self, name: &PartitionName) -> Option<Offset> {
        self.checkpointed(RECOVERY_POINT, name)
    }

    /// Returns the checkpointed offset up to which a partition was compacted.
    #[must_use]
    pub fn cleaned(&self, name: &PartitionName) -> Option<Offset> {
        self.checkpointed(CLEANER, name)
    }

    fn checkpointed(&self, file: &str, name: &PartitionName) -> Option<Offset> {
        self.checkpoints.memory().file(file).offsets.get(name).copied()
    }

    /// Returns a copy of a checkpoint.
    pub(crate) fn all_checkpointed(&self, file: &str) -> Offsets {
        self.checkpoints.memory().file(file).offsets.clone()
    }

    /// Returns the size of a checkpoint. `file` is one of the names in [`checkpoint`], as in all these methods.
    #[must_use]
    pub fn checkpoint_load(&self, file: &str) -> CheckpointLoad {
        let mut memory = self.checkpoints.memory();
        let file = memory.file(file);
        CheckpointLoad { entries: file.offsets.len(), unwritten: file.unwritten }
    }

    /// Replaces the entry of a partition in memory. `next` gets the present entry, runs under a lock, and must not wait.
    /// The change is binding if it lowers or removes the entry, or if it concerns the log start.
    pub fn update_checkpoint(
        &self,
        file: &str,
        name: &PartitionName,
        next: impl FnOnce(Option<Offset>) -> Option<Offset>,
    ) {
        let mut memory = self.checkpoints.memory();
        let revision = memory.revision + 1;
        let entries = memory.file(file);
        let before = entries.offsets.get(name).copied();
        let after = next(before);
        if after == before {
            return;
        }
        if let Some(offset) = after {
            entries.offsets.insert(name.clone(), offset);
        } else {
            entries.offsets.remove(name);
            entries.removed.insert(name.clone(), revision);
        }
        entries.unwritten += 1;
        if after < before || file == LOG_START {
            entries.is_binding = true;
            memory.revision = revision;
        }
    }

    /// Removes the entries of a log that has left the directory, in memory.
    pub fn forget_log(&self, name: &PartitionName) {
        self.opened.lock().unwrap_or_else(PoisonError::into_inner).remove(name);
        FILES.into_iter().for_each(|file| self.update_checkpoint(file, name, |_| None));
    }

    /// Removes the entries of logs that this process has not opened and that do not `exist`, in memory.
    pub fn forget_missing_logs(&self, file: &str, exists: impl Fn(&PartitionName) -> bool) {
        for name in self.all_checkpointed(file).keys().filter(|name| !self.has_opened(name) && !exists(name)) {
            self.update_checkpoint(file, name, |_| None);
        }
    }

    /// Returns the revision that includes all changes so far.
    #[must_use]
    pub fn checkpoint_revision(&self) -> CheckpointRevision {
        CheckpointRevision(self.checkpoints.memory().revision)
    }

    /// Returns whether the binding changes up to a revision are durable.
    #[must_use]
    pub fn is_settled(&self, revision: CheckpointRevision) -> bool {
        self.checkpoints.settled.load(Ordering::SeqCst) >= revision.0
    }

    /// Makes the binding changes up to a revision durable, together with all later ones. Writes nothing if another caller
    /// has done that. It waits for the device.
    pub fn settle_checkpoints(&self, revision: CheckpointRevision) -> io::Result<()> {
        if self.is_settled(revision) {
            return Ok(());
        }
        let writing = self.checkpoints.begin_writing();
        if self.is_settled(revision) {
            return Ok(());
        }
        if self.is_offline() {
            return Err(io::Error::other("the log directory is offline"));
        }
        let latest = self.checkpoint_revision();
        for file in FILES {
            let is_binding = self.checkpoints.memory().file(file).is_binding;
            if is_binding {
                self.write_memory(&writing, file)?;
            }
        }
        self.checkpoints.settled.store(latest.0, Ordering::SeqCst);
        Ok(())
    }

    /// Makes sure that no file has a removed entry of this name. A name that was not in use lately costs no write.
    pub(crate) fn settle_removal(&self, name: &PartitionName) -> io::Result<()> {
        let removal = self.checkpoints.memory().files.iter().filter_map(|file| file.removed.get(name).copied()).max();
        removal.map_or(Ok(()), |revision| self.settle_checkpoints(CheckpointRevision(revision)))
    }

    /// Writes and syncs a checkpoint, unless its file has every change.
    pub fn save_checkpoint(&self, file: &str) -> io::Result<()> {
        let writing = self.checkpoints.begin_writing();
        if self.checkpoint_load(file).unwritten == 0 { Ok(()) } else { self.write_memory(&writing, file) }
    }

    /// Writes and syncs a checkpoint in any case, as Kafka does.
    pub fn rewrite_checkpoint(&self, file: &str) -> io::Result<()> {
        self.write_memory(&self.checkpoints.begin_writing(), file)
    }

    /// Sets entries of logs that cannot change meanwhile, then writes and syncs the checkpoint. Other entries stay.
    pub fn write_checkpoint(&self, file: &str, offsets: &Offsets) -> io::Result<()> {
        for (name, offset) in offsets {
            self.update_checkpoint(file, name, |_| Some(*offset));
        }
        self.rewrite_checkpoint(file)
    }

    fn write_memory(&self, _writing: &MutexGuard<'_, ()>, file: &str) -> io::Result<()> {
        let mut memory = self.checkpoints.memory();
        let revision = memory.revision;
        let entries = memory.file(file);
        let text = checkpoint::write_offsets(entries.offsets.iter().map(|(name, offset)| (name, *offset)));
        let was_binding = std::mem::take(&mut entries.is_binding);
        let unwritten = std::mem::take(&mut entries.unwritten);
        drop(memory);
        let written = self.replace_checkpoint(file, &text);
        let mut memory = self.checkpoints.memory();
        let entries = memory.file(file);
        if written.is_ok() {
            entries.removed.retain(|_, removal| *removal > revision);
        } else {
            entries.is_binding |= was_binding;
            entries.unwritten += unwritten;
        }
        written
    }
}

/// Reads a checkpoint. An unreadable checkpoint counts as empty, as in Kafka, and its offsets are recovered by scanning
/// the logs.
pub(super) fn read(disk: &dyn Disk, path: &Path) -> io::Result<Offsets> {
    let bytes = disk.read(path, CHECKPOINT_BYTES_MAX)?.unwrap_or_default();
    Ok(checkpoint::read_offsets(&String::from_utf8_lossy(&bytes)).unwrap_or_else(|error| {
        tracing::warn!(file = %path.display(), %error, "checkpoint unreadable, taken as empty");
        Offsets::new()
    }))
}

//! Where a partition's files lie: its directory inside a log directory.

use crate::dir::files::Slot;
use crate::dir::names::{FileKind, PartitionName};
use crate::dir::{Claim, LogDir};
use arc_swap::ArcSwap;
use ottla_host::disk::Open;
use ottla_host::{Disk, File};
use ottla_wire::ids::Offset;
use std::io;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};

/// The directory of one partition.
#[derive(Debug)]
pub(crate) struct Home {
    name: PartitionName,
    /// The claim of its records on a full disk.
    pub(crate) claim: Claim,
    first: Place,
    damage_sink: OnceLock<Box<dyn DamageSink>>,
}

/// Takes the reports of readers that have met damage in the files of a log.
pub trait DamageSink: Send + Sync + std::fmt::Debug {
    /// Has the segment with `offset` verified from there on. It must not wait.
    fn report(&self, offset: Offset);
}

/// A place that the partition has, or has had before it moved to another log directory.
#[derive(Debug)]
struct Place {
    log_dir: Arc<LogDir>,
    /// Changes when the directory is renamed to be deleted.
    path: ArcSwap<PathBuf>,
    /// Where the partition is now. Former places stay, so that readers may borrow them without a lock.
    next: OnceLock<Box<Place>>,
}

impl Place {
    fn new(log_dir: Arc<LogDir>, path: PathBuf) -> Place {
        Place { log_dir, path: ArcSwap::from_pointee(path), next: OnceLock::new() }
    }
}

impl Home {
    pub(crate) fn new(log_dir: Arc<LogDir>, name: PartitionName, dir_name: &str) -> Home {
        let path = log_dir.path().join(dir_name);
        Home {
            claim: Claim::of_topic(&name.topic),
            name,
            first: Place::new(log_dir, path),
            damage_sink: OnceLock::new(),
        }
    }

    /// Only the first sink counts.
    pub(crate) fn set_damage_sink(&self, sink: Box<dyn DamageSink>) {
        drop(self.damage_sink.set(sink));
    }

    pub(crate) fn report_damage(&self, offset: Offset) {
        if let Some(sink) = self.damage_sink.get() {
            sink.report(offset);
        }
    }

    fn place(&self) -> &Place {
        let mut place = &self.first;
        while let Some(next) = place.next.get() {
            place = next;
        }
        place
    }

    pub(crate) fn name(&self) -> &PartitionName {
        &self.name
    }

    pub(crate) fn log_dir(&self) -> &Arc<LogDir> {
        &self.place().log_dir
    }

    pub(crate) fn disk(&self) -> &dyn Disk {
        self.log_dir().disk()
    }

    /// The directory.
    pub(crate) fn path(&self) -> Arc<PathBuf> {
        self.place().path.load_full()
    }

    /// Records the new path of the directory.
    pub(crate) fn moved(&self, path: PathBuf) {
        self.place().path.store(Arc::new(path));
    }

    /// Records that the partition lies in another log directory.
    pub(crate) fn moved_to(&self, log_dir: Arc<LogDir>, path: PathBuf) {
        // Only the writer calls this, so the last place has no next one.
        let _ = self.place().next.set(Box::new(Place::new(log_dir, path)));
    }

    /// Path of a file of a segment.
    pub(crate) fn file_path(&self, base: i64, kind: FileKind) -> PathBuf {
        self.place().path.load().join(kind.name(base))
    }

    /// A file of a segment through the cache of open files.
    pub(crate) fn open(&self, slot: &Arc<Slot>, base: i64, kind: FileKind, how: Open) -> io::Result<Arc<dyn File>> {
        let spares = &self.log_dir().spares;
        // Readers can ask for any number of files, so only the writer gets the spare descriptors.
        let claim = if how == Open::Create { self.claim.max(Claim::Upkeep) } else { self.claim };
        spares.files.get(slot, || spares.retry(claim, || spares.disk.open(&self.file_path(base, kind), how)))
    }

    /// Writes to an index or a producer snapshot, which may use the ballast.
    pub(crate) fn write_derived(&self, file: &dyn File, bytes: &[u8], at: u64) -> io::Result<()> {
        self.log_dir().write_all_at(self.claim.max(Claim::Upkeep), file, bytes, at)
    }
}

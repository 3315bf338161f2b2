//! A store in a directory, which several machines may share. An object is the file whose path is its key.
//!
//! A put writes a file in `.partial/`, syncs it, renames it, and syncs the folders up to the root.

use crate::blocking::{drop_pages, on_thread, write_direct};
use crate::buffers::Buffers;
use crate::store::{Head, Key, LISTED_MAX, Listed, Parts, Put, Store, StoreError};
use bytes::Bytes;
use futures_util::{StreamExt, stream};
use ottla_host::disk::{Open, read_exact_at, write_all_at};
use ottla_host::{BoxFuture, Disk, File, Host};
use std::fmt;
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicUsize, Ordering};
use std::time::Duration;
use twox_hash::XxHash3_64;

/// The folder of files that are being written.
const PARTIAL: &str = ".partial";
/// A put that has not written for this long has died with its process.
const ABANDONED_MS: i64 = 24 * 3_600_000;
/// The file that `Disk::lock_dir` locks.
const LOCK: &str = ".lock";
/// How long and how often a put tries to get that lock.
const LOCKED_MAX: Duration = Duration::from_secs(2);
const LOCK_RETRY: Duration = Duration::from_millis(10);
/// The thread of all changes. Its order lets a deletion follow the abandoned put that precedes it.
const WRITER: &str = "objects-write";
/// The threads of reads. A file system on the network needs several requests in flight.
const READERS: [&str; 4] = ["objects-read-0", "objects-read-1", "objects-read-2", "objects-read-3"];
/// Each page of a listing reads the whole folder, so a large folder has this many pages at most.
const PAGES_MAX: usize = 4;
/// Bytes that a copy holds in memory.
const COPY_BYTES: u64 = 4 << 20;
/// Written bytes after which a put syncs, so that dirty pages never pile up.
const SYNC_BYTES: u64 = 32 << 20;

/// A store in a directory. The directory must exist, so that a missing mount does not fill the disk below it.
pub struct Directory {
    host: Host,
    root: Arc<Root>,
    reads: AtomicUsize,
    /// The time from which the next put looks for abandoned files.
    next_sweep_ms: AtomicI64,
}

/// The blocking half of the store.
struct Root {
    disk: Arc<dyn Disk>,
    path: PathBuf,
    buffers: Arc<Buffers>,
}

/// A file in `.partial/`. It is deleted when its put fails or is dropped.
struct Partial<'a> {
    store: &'a Directory,
    path: PathBuf,
}

impl Directory {
    /// Makes the store without touching the disk.
    #[must_use]
    pub fn new(host: &Host, root: PathBuf) -> Directory {
        let root = Arc::new(Root { disk: host.disk.clone(), path: root, buffers: Buffers::new(host) });
        Directory { host: host.clone(), root, reads: AtomicUsize::new(0), next_sweep_ms: AtomicI64::new(0) }
    }

    async fn run<T: Send + 'static>(
        &self,
        thread: &str,
        work: impl FnOnce(&Root) -> io::Result<T> + Send + 'static,
    ) -> Result<T, StoreError> {
        let root = self.root.clone();
        on_thread(&self.host, thread, move || work(&root).map_err(|error| root.explain(&error))).await
    }

    fn reader(&self) -> &'static str {
        READERS[self.reads.fetch_add(1, Ordering::Relaxed) % READERS.len()]
    }

    /// Deletes abandoned files once a day. A caller that gives each object a new name never deletes them by their keys.
    async fn sweep(&self) {
        let now_ms = self.host.clock.wall().0;
        let postponed = |due_ms| (due_ms <= now_ms).then_some(now_ms + ABANDONED_MS);
        if self.next_sweep_ms.try_update(Ordering::Relaxed, Ordering::Relaxed, postponed).is_ok()
            && let Err(error) = self.run(WRITER, move |root| root.delete_partials_before(now_ms - ABANDONED_MS)).await
        {
            tracing::warn!("unfinished files stay in {PARTIAL} of the {self}: {error}");
        }
    }

    async fn write(&self, key: &Key, mut parts: Parts<'_>, how: Put) -> Result<(), StoreError> {
        let name = format!("{}{:016x}", partial_prefix(key), self.host.chance.below("partial object", u64::MAX));
        let partial = Partial { store: self, path: self.root.path.join(PARTIAL).join(name) };
        let path = partial.path.clone();
        let file = self.run(WRITER, move |root| root.begin(&path)).await?;
        self.sweep().await;
        let mut size = 0;
        while let Some(part) = parts.next().await.transpose()? {
            let at = size;
            size += part.len() as u64;
            let file = file.clone();
            self.run(WRITER, move |_| append(&*file, &part, at)).await?;
        }
        self.run(WRITER, move |_| file.sync().map(|()| drop_pages(&*file, 0..size))).await?;
        self.publish(&partial.path, key, how).await
    }

    /// Waits while another process creates an object, because all creations of a directory share one lock.
    async fn publish(&self, partial: &Path, key: &Key, how: Put) -> Result<(), StoreError> {
        let deadline = self.host.clock.monotonic() + LOCKED_MAX;
        loop {
            let path = partial.to_owned();
            let key = key.clone();
            match self.run(WRITER, move |root| root.publish(&path, &key, how)).await {
                Err(StoreError::Busy) if self.host.clock.monotonic() < deadline => self.host.sleep(LOCK_RETRY).await,
                outcome => return outcome,
            }
        }
    }
}

impl Drop for Partial<'_> {
    fn drop(&mut self) {
        let disk = self.store.host.disk.clone();
        let path = std::mem::take(&mut self.path);
        // If this fails, the deletion of the key removes the file.
        drop(self.store.host.tasks.offload(WRITER, Box::new(move || drop(disk.remove_file(&path)))));
    }
}

impl Store for Directory {
    fn put<'a>(&'a self, key: &'a Key, parts: Parts<'a>, how: Put) -> BoxFuture<'a, Result<(), StoreError>> {
        Box::pin(self.write(key, parts, how))
    }

    fn get<'a>(&'a self, key: &'a Key, range: Range<u64>) -> BoxFuture<'a, Result<Bytes, StoreError>> {
        let key = key.clone();
        Box::pin(self.run(self.reader(), move |root| root.read(&key, range)))
    }

    fn head<'a>(&'a self, key: &'a Key) -> BoxFuture<'a, Result<Head, StoreError>> {
        let key = key.clone();
        Box::pin(self.run(self.reader(), move |root| {
            let stat = root.disk.stat(&root.path_of(&key))?.filter(|stat| !stat.is_dir).ok_or(ErrorKind::NotFound)?;
            Ok(Head { size: stat.len, etag: None })
        }))
    }

    fn delete<'a>(&'a self, key: &'a Key) -> BoxFuture<'a, Result<(), StoreError>> {
        let key = key.clone();
        Box::pin(self.run(WRITER, move |root| root.delete(&key)))
    }

    fn has_folder_of<'a>(&'a self, key: &'a Key) -> BoxFuture<'a, Result<bool, StoreError>> {
        let key = key.clone();
        Box::pin(self.run(self.reader(), move |root| root.is_dir(root.path_of(&key).parent().unwrap_or(&root.path))))
    }

    fn copy<'a>(&'a self, from: &'a Key, to: &'a Key) -> BoxFuture<'a, Result<(), StoreError>> {
        Box::pin(async move {
            let size = self.head(from).await?.size;
            let starts = stream::iter(0..size.div_ceil(COPY_BYTES)).map(|number| number * COPY_BYTES);
            self.write(to, Box::pin(starts.then(|at| self.get(from, at..at + COPY_BYTES))), Put::Replace).await
        })
    }

    fn list<'a>(
        &'a self,
        folder: Option<&'a Key>,
        after: Option<&'a Key>,
    ) -> BoxFuture<'a, Result<Vec<Listed>, StoreError>> {
        let folder = folder.map(|folder| format!("{folder}/")).unwrap_or_default();
        let after = after.map(Key::to_string).unwrap_or_default();
        Box::pin(self.run(self.reader(), move |root| {
            let mut found = Vec::new();
            root.require()?;
            root.walk(&folder, &after, &mut found)?;
            Ok(found)
        }))
    }
}

impl fmt::Display for Directory {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "directory {}", self.root.path.display())
    }
}

impl Root {
    fn path_of(&self, key: &Key) -> PathBuf {
        self.path.join(key.as_str())
    }

    fn is_dir(&self, path: &Path) -> io::Result<bool> {
        Ok(self.disk.stat(path)?.is_some_and(|stat| stat.is_dir))
    }

    fn require(&self) -> io::Result<()> {
        if self.is_dir(&self.path)? { Ok(()) } else { Err(ErrorKind::NotFound.into()) }
    }

    fn explain(&self, error: &io::Error) -> StoreError {
        let root = self.path.display();
        match error.kind() {
            ErrorKind::NotFound | ErrorKind::NotADirectory if self.require().is_err() => {
                StoreError::Refused(format!("the directory {root} does not exist; create or mount it"))
            }
            ErrorKind::NotFound => StoreError::Missing,
            ErrorKind::AlreadyExists => StoreError::Exists,
            ErrorKind::WouldBlock => StoreError::Busy,
            ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem => {
                StoreError::Refused(format!("{error}; let the user of this process read and write {root}"))
            }
            ErrorKind::StorageFull | ErrorKind::QuotaExceeded => {
                StoreError::Refused(format!("{error}; make room in {root}"))
            }
            _ => StoreError::Failed(format!("{root}: {error}")),
        }
    }

    fn begin(&self, partial: &Path) -> io::Result<Arc<dyn File>> {
        self.require()?;
        self.disk.create_dir_all(&self.path.join(PARTIAL))?;
        self.disk.open(partial, Open::CreateNew)
    }

    /// If the put of such a file goes on after all, its rename fails.
    fn delete_partials_before(&self, time_ms: i64) -> io::Result<()> {
        let folder = self.path.join(PARTIAL);
        for path in self.disk.list(&folder)?.iter().map(|entry| folder.join(&entry.name)) {
            if self.disk.stat(&path)?.is_some_and(|stat| !stat.is_dir && stat.modified_ms < time_ms) {
                self.disk.remove_file(&path)?;
            }
        }
        Ok(())
    }

    fn publish(&self, partial: &Path, key: &Key, how: Put) -> io::Result<()> {
        let target = self.path_of(key);
        self.disk.create_dir_all(target.parent().unwrap_or(&self.path))?;
        // The lock excludes other processes between the test and the rename.
        let lock = (how == Put::Create).then(|| self.disk.lock_dir(&self.path)).transpose()?;
        if lock.is_some() && self.disk.stat(&target)?.is_some() {
            return Err(ErrorKind::AlreadyExists.into());
        }
        self.disk.rename(partial, &target).map_err(|error| match error.kind() {
            ErrorKind::NotFound => io::Error::other("the object was deleted while it was written"),
            _ => error,
        })?;
        // Another process may have made a folder without having synced it yet, so all of them are synced.
        let depth = key.as_str().split('/').count();
        target.ancestors().skip(1).take(depth).try_for_each(|folder| self.disk.sync_dir(folder))
    }

    fn read(&self, key: &Key, range: Range<u64>) -> io::Result<Bytes> {
        let file = self.disk.open(&self.path_of(key), Open::Read)?;
        let length = range.end.min(file.len()?).saturating_sub(range.start);
        let mut bytes = self.buffers.take(usize::try_from(length).map_err(io::Error::other)?);
        read_exact_at(&*file, &mut bytes, range.start)?;
        Ok(bytes.freeze())
    }

    /// Deletes an object and what interrupted puts of it have left.
    fn delete(&self, key: &Key) -> io::Result<()> {
        self.require()?;
        let partial = self.path.join(PARTIAL);
        if self.is_dir(&partial)? {
            let prefix = partial_prefix(key);
            for entry in self.disk.list(&partial)?.iter().filter(|entry| entry.name.starts_with(&prefix)) {
                self.disk.remove_file(&partial.join(&entry.name))?;
                self.disk.sync_dir(&partial)?;
            }
        }
        let target = self.path_of(key);
        let folder = target.parent().unwrap_or(&self.path);
        if self.is_dir(folder)? {
            self.disk.remove_file(&target)?;
            self.disk.sync_dir(folder)?;
        }
        Ok(())
    }

    /// Collects the objects below `folder`, which is empty or ends with a slash, in the order of their keys.
    fn walk(&self, folder: &str, after: &str, found: &mut Vec<Listed>) -> io::Result<()> {
        if !self.is_dir(&self.path.join(folder))? {
            return Ok(());
        }
        let mut entries = self.disk.list(&self.path.join(folder))?;
        entries.retain(|entry| !folder.is_empty() || ![PARTIAL, LOCK].contains(&entry.name.as_str()));
        let mut names: Vec<String> = entries
            .iter()
            .map(|entry| format!("{folder}{}{}", entry.name, if entry.is_dir { "/" } else { "" }))
            .collect();
        names.sort();
        let page_max = LISTED_MAX.max(names.len().div_ceil(PAGES_MAX));
        for name in names {
            let is_folder = name.ends_with('/');
            if found.len() >= page_max {
                break;
            }
            if name.as_str() <= after && !(is_folder && after.starts_with(&name)) {
                continue;
            }
            if is_folder {
                self.walk(&name, after, found)?;
                // The page may have ended inside that folder.
                if found.len() >= LISTED_MAX {
                    break;
                }
            } else if let (Some(stat), Some(key)) = (self.disk.stat(&self.path.join(&name))?, Key::new(name)) {
                found.push(Listed { key, size: stat.len });
            }
        }
        Ok(())
    }
}

/// Returns how the names of a key's partial files begin.
fn partial_prefix(key: &Key) -> String {
    format!("{:016x}-", XxHash3_64::oneshot(key.as_str().as_bytes()))
}

fn append(file: &dyn File, part: &[u8], at: u64) -> io::Result<()> {
    if write_direct(file, part, at)? {
        return Ok(());
    }
    let end = at + part.len() as u64;
    write_all_at(file, part, at)?;
    if at / SYNC_BYTES == end / SYNC_BYTES {
        return file.start_writeback(at, end - at);
    }
    file.sync()?;
    drop_pages(file, 0..end);
    Ok(())
}

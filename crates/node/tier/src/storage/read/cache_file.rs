//! A file of equal slots for blocks that were downloaded twice. One pass over a topic therefore never writes to disk.
//!
//! The file starts empty, and is deleted when its disk fills. Readers check its batches like downloaded ones.

use super::slots::BlockId;
use bytes::Bytes;
use ottla_host::disk::{Open, read_exact_at, write_all_at};
use ottla_host::{Disk, File, Host};
use ottla_objects::blocking::{drop_pages, on_thread};
use ottla_wire::ids::Uuid;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use tokio::sync::Semaphore;

const NAME: &str = ".ottla-tier-cache";
/// The thread of all work on the file. Its order keeps a slot from changing while it is read.
const THREAD: &str = "tier-cache";
/// Blocks that may wait to be written. Further ones are not cached.
const WRITES_MAX: usize = 2;
/// The file needs a tenth of its disk to be free, or this much.
const FREE_BYTES: u64 = 4 << 30;

/// Where the cache file lies, and how large it may grow.
pub(in crate::storage) struct CacheFile {
    pub(in crate::storage) dir: PathBuf,
    pub(in crate::storage) bytes: u64,
}

pub(super) struct Cache {
    host: Host,
    dir: PathBuf,
    slot_bytes: u64,
    slot_count: usize,
    writes: Arc<Semaphore>,
    /// It is never held during I/O. Lock order: a leaf.
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    file: Option<Arc<dyn File>>,
    entries: BTreeMap<BlockId, Entry>,
    free: Vec<u64>,
    /// Counts uses.
    clock: u64,
    /// The blocks that were downloaded last, as many as the file has slots. An older one would not have been a hit.
    seen: BTreeSet<BlockId>,
    seen_order: VecDeque<BlockId>,
    has_failed: bool,
}

#[derive(Clone, Copy)]
struct Entry {
    position: u64,
    length: usize,
    used: u64,
}

impl Cache {
    /// Deletes the file of an earlier run. Returns None if the file may not hold a single block.
    pub(super) fn open(host: &Host, file: CacheFile, slot_bytes: u64) -> Option<Arc<Cache>> {
        let cache = Arc::new(Cache {
            host: host.clone(),
            dir: file.dir,
            slot_bytes,
            slot_count: (file.bytes / slot_bytes) as usize,
            writes: Arc::new(Semaphore::new(WRITES_MAX)),
            state: Mutex::default(),
        });
        cache.report(cache.clear(&*host.disk));
        (cache.slot_count > 0).then_some(cache)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.state.lock().file.is_none() && self.writes.available_permits() == WRITES_MAX
    }

    pub(super) async fn read(self: &Arc<Self>, id: BlockId) -> Option<Bytes> {
        self.state.lock().entries.get(&id)?;
        let cache = self.clone();
        on_thread(&self.host, THREAD, move || cache.report(cache.read_slot(id))?).await
    }

    /// Notes a download, and writes its block in the background if it is the second one.
    pub(super) fn offer(self: &Arc<Self>, id: BlockId, block: &Bytes) {
        if self.state.lock().is_new(id, self.slot_count) || block.len() as u64 > self.slot_bytes {
            return;
        }
        let Ok(turn) = self.writes.clone().try_acquire_owned() else { return };
        let block = block.clone();
        self.in_background(move |cache| cache.write_slot(id, &block).inspect(|()| drop(turn)));
    }

    pub(super) fn forget(&self, segment: Uuid) {
        let State { entries, free, .. } = &mut *self.state.lock();
        free.extend(entries.extract_if(.., |id, _| id.segment == segment).map(|(_, entry)| entry.position));
    }

    /// Deletes the file if its disk is filling up.
    pub(super) async fn yield_room(self: &Arc<Self>) {
        let cache = self.clone();
        on_thread(&self.host, THREAD, move || cache.report(cache.keep_room())).await;
    }

    fn in_background(self: &Arc<Self>, work: impl FnOnce(&Cache) -> io::Result<()> + Send + 'static) {
        let cache = self.clone();
        drop(self.host.tasks.offload(THREAD, Box::new(move || _ = cache.report(work(&cache)))));
    }

    /// Gives up the file after an error, and logs the first one. Readers download instead.
    fn report<T>(&self, result: io::Result<T>) -> Option<T> {
        let error = match result {
            Ok(value) => return Some(value),
            Err(error) => error,
        };
        let _ = self.clear(&*self.host.disk);
        if !std::mem::replace(&mut self.state.lock().has_failed, true) {
            let dir = self.dir.display();
            tracing::warn!(%dir, %error, "the cache file of tiered storage failed, so chunks are downloaded again; check the disk");
        }
        None
    }

    fn clear(&self, disk: &dyn Disk) -> io::Result<()> {
        let mut state = self.state.lock();
        let file = state.file.take();
        state.entries.clear();
        state.free.clear();
        drop(state);
        drop(file);
        disk.remove_file(&self.dir.join(NAME))
    }

    /// Returns whether the disk has room, and deletes the file if not.
    fn keep_room(&self) -> io::Result<bool> {
        let space = self.host.disk.space(&self.dir)?;
        let has_room = space.free >= (space.total / 10).min(FREE_BYTES) + self.slot_bytes;
        if !has_room {
            self.clear(&*self.host.disk)?;
        }
        Ok(has_room)
    }

    fn read_slot(&self, id: BlockId) -> io::Result<Option<Bytes>> {
        let Some((file, entry)) = self.state.lock().find(id) else { return Ok(None) };
        let mut block = vec![0; entry.length];
        read_exact_at(&*file, &mut block, entry.position)?;
        drop_pages(&*file, entry.position..entry.position + self.slot_bytes);
        Ok(Some(block.into()))
    }

    fn write_slot(&self, id: BlockId, block: &[u8]) -> io::Result<()> {
        if !self.keep_room()? || self.state.lock().entries.contains_key(&id) {
            return Ok(());
        }
        let open = self.state.lock().file.clone();
        let file = open.map_or_else(|| self.host.disk.open(&self.dir.join(NAME), Open::Create), Ok)?;
        let mut state = self.state.lock();
        state.file = Some(file.clone());
        let position = state.take_slot(self.slot_count, self.slot_bytes);
        // The entry precedes its bytes, so that `forget` finds it. A read of it queues behind this write.
        let used = state.tick();
        state.entries.insert(id, Entry { position, length: block.len(), used });
        drop(state);
        write_all_at(&*file, block, position)?;
        // Only clean pages can be dropped.
        file.sync()?;
        drop_pages(&*file, position..position + self.slot_bytes);
        Ok(())
    }
}

impl State {
    fn tick(&mut self) -> u64 {
        self.clock += 1;
        self.clock
    }

    fn is_new(&mut self, id: BlockId, remembered: usize) -> bool {
        let is_new = self.seen.insert(id);
        if is_new {
            self.seen_order.push_back(id);
        }
        if self.seen_order.len() > remembered {
            self.seen_order.pop_front().map(|oldest| self.seen.remove(&oldest));
        }
        is_new
    }

    fn find(&mut self, id: BlockId) -> Option<(Arc<dyn File>, Entry)> {
        let used = self.tick();
        let entry = self.entries.get_mut(&id)?;
        entry.used = used;
        Some((self.file.clone()?, *entry))
    }

    /// Returns the position of a free slot, of a new one, or of the one that was not used for the longest time.
    fn take_slot(&mut self, slot_count: usize, slot_bytes: u64) -> u64 {
        if let Some(position) = self.free.pop() {
            return position;
        }
        let count = self.entries.len();
        let oldest =
            self.entries.iter().min_by_key(|(_, entry)| entry.used).map(|(id, _)| *id).filter(|_| count >= slot_count);
        oldest.and_then(|id| self.entries.remove(&id)).map_or(count as u64 * slot_bytes, |entry| entry.position)
    }
}

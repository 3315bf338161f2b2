//! The blocks in memory. Each download is a task, so it continues when the fetch that began it ends.

use super::cache_file::Cache;
use super::flight::{Flight, Landing, flight};
use super::memo::Memo;
use super::slots::{BlockId, Need, Slots};
use crate::layout::SegmentRef;
use crate::layout::chunks::Stored;
use crate::storage::error::RemoteError;
use crate::storage::objects::{Coming, Objects, Outline, UNPACKER};
use bytes::Bytes;
use futures_util::future::join;
use ottla_objects::blocking::on_thread;
use ottla_wire::ids::Uuid;
use parking_lot::Mutex;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;

/// Blocks that may wait for memory.
const WAITING_MAX: usize = 4096;
/// How often a waiting block looks whether the turn of another one is over.
const LOOK_EVERY: Duration = Duration::from_millis(100);
/// Downloads in flight until the broker sets the limit. It is Kafka's default.
const DOWNLOADS: usize = 10;
/// Bytes of the manifests that are kept.
const OUTLINES_BYTES: usize = 4 << 20;

pub(super) struct Pool {
    objects: Arc<Objects>,
    /// Bytes of a block, unless a chunk is larger.
    block_bytes: u32,
    outlines: Arc<Memo<Arc<Outline>>>,
    pub(super) cache: Option<Arc<Cache>>,
    /// Lock order: a leaf.
    pub(super) slots: Mutex<Slots<Flight<Bytes>>>,
    /// Orders the blocks that wait for memory.
    queue: tokio::sync::Mutex<()>,
    freed: Notify,
}

/// What one block needs from the object.
struct Extent {
    chunks: Range<u32>,
    stored: Range<u64>,
    /// Bytes in memory while it is unpacked.
    memory: u64,
}

impl Pool {
    pub(super) fn new(objects: Arc<Objects>, capacity: u64, block_bytes: u32, cache: Option<Arc<Cache>>) -> Arc<Pool> {
        let weigh = |outline: &Arc<Outline>| match outline.chunks.stored() {
            Stored::Fixed { .. } => 0,
            Stored::Ends(ends) => ends.capacity() * size_of::<u64>(),
        };
        let outlines = Memo::new(&objects.host, OUTLINES_BYTES, weigh);
        let slots = Mutex::new(Slots::new(capacity, DOWNLOADS));
        Arc::new(Pool {
            objects,
            block_bytes,
            outlines,
            cache,
            slots,
            queue: tokio::sync::Mutex::new(()),
            freed: Notify::new(),
        })
    }

    pub(super) fn outline<'a>(&'a self, segment: &'a SegmentRef) -> Coming<'a> {
        Box::pin(self.outlines.get(segment.id, || {
            let objects = self.objects.clone();
            let segment = segment.clone();
            Box::pin(async move { objects.outline(&segment).await.map(Arc::new) })
        }))
    }

    /// Returns the bytes of the segment in each of its blocks but the last.
    pub(super) fn block_size(&self, outline: &Outline) -> u32 {
        let chunk = outline.chunks.chunk_size();
        if outline.packing.is_plain() { self.block_bytes } else { (self.block_bytes / chunk).max(1) * chunk }
    }

    /// Returns a block for a reader that waits for it, and begins its download if necessary.
    pub(super) fn request(self: &Arc<Self>, segment: &SegmentRef, number: u32) -> Result<Flight<Bytes>, RemoteError> {
        let id = BlockId { segment: segment.id, number };
        let now = self.objects.host.clock.monotonic();
        let mut slots = self.slots.lock();
        if let Some(flight) = slots.touch(now, id) {
            return Ok(flight.clone());
        }
        if slots.waiting() == WAITING_MAX {
            return Err(RemoteError::Unavailable("too many downloads are waiting".to_owned()));
        }
        let (landing, flight) = flight();
        slots.insert(now, id, flight.clone());
        let is_admitted = slots.waiting() == 1 && slots.admit(now, id, self.block_bytes.into(), Need::Now);
        drop(slots);
        self.spawn(segment, id, is_admitted, landing);
        Ok(flight)
    }

    /// Begins the download of a block if no reader waits and memory is free. Returns false if it is not.
    pub(super) fn request_ahead(self: &Arc<Self>, segment: &SegmentRef, number: u32) -> bool {
        let id = BlockId { segment: segment.id, number };
        let now = self.objects.host.clock.monotonic();
        let mut slots = self.slots.lock();
        if slots.contains(id) {
            return true;
        }
        let (landing, flight) = flight();
        slots.insert(now, id, flight);
        if slots.waiting() > 1 || !slots.admit(now, id, self.block_bytes.into(), Need::Ahead) {
            slots.remove(id);
            return false;
        }
        drop(slots);
        self.spawn(segment, id, true, landing);
        true
    }

    /// Records that a reader has taken the last bytes of a block.
    pub(super) fn pass(&self, id: BlockId) {
        self.slots.lock().pass(id);
        self.freed.notify_one();
    }

    /// Drops all that was downloaded of a segment.
    pub(super) fn forget(&self, segment: Uuid) {
        self.outlines.forget(segment);
        self.slots.lock().forget(segment);
        if let Some(cache) = &self.cache {
            cache.forget(segment);
        }
    }

    fn spawn(self: &Arc<Self>, segment: &SegmentRef, id: BlockId, is_admitted: bool, landing: Landing<Bytes>) {
        let pool = self.clone();
        let segment = segment.clone();
        let download = async move {
            let result = async {
                if !is_admitted {
                    pool.admit(id, pool.block_bytes.into()).await?;
                }
                pool.load(&segment, id).await
            };
            let result = result.await;
            let now = pool.objects.host.clock.monotonic();
            pool.slots.lock().land(now, id, result.as_ref().ok().map(|block| block.len() as u64));
            pool.freed.notify_one();
            landing.land(result);
        };
        self.objects.host.tasks.spawn("tier download", Box::pin(download));
    }

    /// Waits until a block has its memory.
    async fn admit(&self, id: BlockId, bytes: u64) -> Result<(), RemoteError> {
        let host = &self.objects.host;
        let _first = self.queue.lock().await;
        loop {
            let now = host.clock.monotonic();
            if self.slots.lock().is_abandoned(now, id) {
                return Err(RemoteError::Unavailable("the download has waited too long for its turn".to_owned()));
            }
            if self.slots.lock().admit(now, id, bytes, Need::Now) {
                return Ok(());
            }
            host.within(LOOK_EVERY, self.freed.notified()).await;
        }
    }

    async fn load(&self, segment: &SegmentRef, id: BlockId) -> Result<Bytes, RemoteError> {
        let Some(cache) = &self.cache else { return self.download(segment, id).await };
        if let Some(block) = cache.read(id).await {
            return Ok(block);
        }
        let block = self.download(segment, id).await?;
        cache.offer(id, &block);
        Ok(block)
    }

    async fn download(&self, segment: &SegmentRef, id: BlockId) -> Result<Bytes, RemoteError> {
        let key = self.objects.log_key(segment)?;
        // The first block is requested together with the manifest. Packing adds at most a few bytes to each chunk.
        let guess = u64::from(self.block_bytes + self.block_bytes / 64);
        let early =
            async { if id.number == 0 { self.objects.get(segment, &key, 0..guess).await.map(Some) } else { Ok(None) } };
        let (outline, early) = join(self.outline(segment), early).await;
        let outline = outline?;
        let extent = self.extent(&outline, id.number);
        let mut early = early?.filter(|_| extent.stored.end <= guess);
        if extent.memory > self.block_bytes.into() && !self.grow(id, extent.memory) {
            // A block that waits holds no memory, so that waiting blocks cannot block each other.
            early = None;
            self.admit(id, extent.memory).await?;
        }
        let mut stored = match early {
            Some(early) => early,
            None if extent.stored.is_empty() => Bytes::new(),
            None => self.objects.get(segment, &key, extent.stored.clone()).await?,
        };
        let length = (extent.stored.end - extent.stored.start) as usize;
        if stored.len() < length {
            return Err(RemoteError::damage_of(segment)("its object is too short".into()));
        }
        stored.truncate(length);
        if outline.packing.is_plain() {
            return Ok(stored);
        }
        let unpack = move || outline.packing.unpack(&outline.chunks, &extent.chunks, &mut Vec::from(stored));
        on_thread(&self.objects.host, UNPACKER, unpack).await.map(Bytes::from).map_err(RemoteError::damage_of(segment))
    }

    /// Gives a loading block more memory. Returns false if the block has to wait for it.
    fn grow(&self, id: BlockId, bytes: u64) -> bool {
        let mut slots = self.slots.lock();
        slots.requeue(id);
        self.freed.notify_one();
        slots.admit(self.objects.host.clock.monotonic(), id, bytes, Need::Now)
    }

    fn extent(&self, outline: &Outline, number: u32) -> Extent {
        let size = self.block_size(outline);
        if outline.packing.is_plain() {
            let start_of = |number: u32| (u64::from(number) * u64::from(size)).min(outline.chunks.size().into());
            return Extent { chunks: 0..0, stored: start_of(number)..start_of(number + 1), memory: size.into() };
        }
        let count = size / outline.chunks.chunk_size();
        let chunks = number.saturating_mul(count)..(number + 1).saturating_mul(count);
        let stored = outline.chunks.stored_range(&chunks);
        let original = outline.chunks.original_range(&chunks);
        Extent { memory: stored.end - stored.start + original.end - original.start, chunks, stored }
    }
}

//! Reads remote segments by offset and by time.
//!
//! ```text
//! Reader ─▶ cursors, or the segment's index ─▶ Pass ─▶ Pool ─▶ cache file, or the store
//! ```

mod cache_file;
mod cursors;
mod flight;
mod memo;
mod pass;
mod pool;
mod slots;

pub(super) use cache_file::CacheFile;
pub use pass::{Batches, Read};

use super::error::RemoteError;
use super::objects::{Objects, UNPACKER};
use crate::layout::indexes::{IndexKind, Indexes};
use crate::layout::scan::Place;
use crate::layout::seek::{SeekIndex, read_aborted};
use crate::layout::{Malformed, SegmentRef};
use cache_file::Cache;
use cursors::{Cursor, CursorId, Cursors};
use memo::Memo;
use ottla_host::Monotonic;
use ottla_log::{AbortedTransaction, TimestampOffset};
use ottla_objects::blocking::on_thread;
use ottla_wire::batch::{BatchError, StoredBatches, ValidBatch};
use ottla_wire::ids::{Offset, Uuid};
use parking_lot::Mutex;
use pass::{Pass, Shared};
use pool::Pool;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// Most bytes of one read. In a small pool, reads and blocks are smaller, so that it holds `BLOCKS_MIN` of them.
const READ_BYTES_MAX: u64 = 4 << 20;
const BLOCKS_MIN: u64 = 16;
/// Bytes of the thinned indexes that are kept, and of the aborted transactions.
const INDEXES_BYTES: usize = 8 << 20;
/// Bytes that a search by time reads at once.
const SEARCH_BYTES: u32 = 256 << 10;
/// Damage that was found twice is reported for this long without another download.
const DAMAGE_LASTS: Duration = Duration::from_secs(10);
/// Damage of one segment is logged once in this time.
const DAMAGE_LOGGED_EVERY: Duration = Duration::from_secs(600);
/// Most places of damage that are remembered.
const DOUBTS_MAX: usize = 1024;
/// Stands for the offset of damage in an index.
const IN_INDEX: Offset = Offset(-1);
const SWEEP_EVERY: Duration = Duration::from_secs(2);

pub(super) struct Reader {
    objects: Arc<Objects>,
    shared: Shared,
    seek_indexes: Arc<Memo<Arc<SeekIndex>>>,
    aborted: Arc<Memo<Arc<[AbortedTransaction]>>>,
    /// Lock order: a leaf.
    damage: Mutex<Damage>,
    is_sweeping: AtomicBool,
}

/// It outlives a read, because the second download may outlast the fetch that found the damage.
#[derive(Default)]
struct Damage {
    doubted: BTreeMap<CursorId, Monotonic>,
    logged: BTreeMap<Uuid, Monotonic>,
}

impl Reader {
    pub(super) fn new(
        objects: Arc<Objects>,
        memory_bytes: u64,
        block_bytes: u64,
        cache: Option<CacheFile>,
    ) -> Arc<Reader> {
        let host = objects.host.clone();
        let read_bytes = (memory_bytes / BLOCKS_MIN).clamp(1, READ_BYTES_MAX);
        let block_bytes = block_bytes.min(read_bytes);
        let cache = cache.and_then(|file| Cache::open(&host, file, block_bytes));
        Arc::new(Reader {
            seek_indexes: Memo::new(&host, INDEXES_BYTES, |index| index.weight()),
            aborted: Memo::new(&host, INDEXES_BYTES, |aborted| size_of_val(&**aborted)),
            shared: Shared {
                host,
                pool: Pool::new(objects.clone(), memory_bytes, block_bytes as u32, cache),
                block_bytes: block_bytes as u32,
                read_bytes: read_bytes as u32,
                memory_bytes,
                cursors: Mutex::new(Cursors::new(memory_bytes.max(READ_BYTES_MAX * BLOCKS_MIN) as usize)),
            },
            objects,
            damage: Mutex::default(),
            is_sweeping: AtomicBool::new(false),
        })
    }

    pub(super) fn set_downloads(&self, downloads: usize) {
        self.shared.pool.slots.lock().downloads_max = downloads.max(1);
    }

    pub(super) fn memory_bytes(&self) -> u64 {
        self.shared.pool.slots.lock().bytes()
    }

    /// Drops all that is known of a segment.
    pub(super) fn forget(&self, segment: Uuid) {
        self.shared.pool.forget(segment);
        self.shared.cursors.lock().forget(segment);
        self.seek_indexes.forget(segment);
        self.aborted.forget(segment);
    }

    pub(super) async fn read(self: &Arc<Self>, segment: &SegmentRef, read: &Read) -> Result<Batches, RemoteError> {
        let attempt = || async {
            let found = self.shared.cursors.lock().find((segment.id, read.from));
            let cursor = match found {
                Some(cursor) => cursor,
                None if read.from <= segment.start_offset => Cursor::at(Place::start_of(segment)),
                None => Cursor::at(self.seek_index(segment).await?.place_before(segment, read.from)),
            };
            self.keep_sweeping();
            Pass::new(&self.shared, segment, read, &cursor).run().await
        };
        self.twice((segment.id, read.from), attempt).await
    }

    pub(super) async fn find_time(
        self: &Arc<Self>,
        segment: &SegmentRef,
        timestamp: i64,
        from: Offset,
    ) -> Result<Option<TimestampOffset>, RemoteError> {
        let index = self.twice((segment.id, IN_INDEX), || self.seek_index(segment)).await?;
        let start = index.offset_before(segment, timestamp).max(from);
        let mut read =
            Read { from: start, upto: Offset(i64::MAX), max_bytes: SEARCH_BYTES, at_least_one: true, next: None };
        loop {
            let Batches { bytes, end_offset, is_segment_end } = self.read(segment, &read).await?;
            let found = on_thread(&self.shared.host, UNPACKER, move || search(&bytes, timestamp, from)).await;
            let found = found.map_err(|error| RemoteError::damage_of(segment)(Malformed(error.to_string())))?;
            if found.is_some() || is_segment_end || end_offset <= read.from {
                return Ok(found);
            }
            read.from = end_offset;
        }
    }

    pub(super) async fn aborted(
        self: &Arc<Self>,
        segment: &SegmentRef,
    ) -> Result<Arc<[AbortedTransaction]>, RemoteError> {
        let load = |reader: Arc<Reader>, segment: SegmentRef| async move {
            let indexes = reader.download_indexes(&segment, &[IndexKind::Aborted]).await?;
            read_aborted(&segment, &indexes.aborted).map(Arc::from).map_err(RemoteError::damage_of(&segment))
        };
        self.twice((segment.id, IN_INDEX), || {
            self.aborted.get(segment.id, || Box::pin(load(self.clone(), segment.clone())))
        })
        .await
    }

    pub(super) async fn indexes(&self, segment: &SegmentRef) -> Result<Indexes, RemoteError> {
        self.twice((segment.id, IN_INDEX), || self.download_indexes(segment, &IndexKind::ALL)).await
    }

    async fn seek_index(self: &Arc<Self>, segment: &SegmentRef) -> Result<Arc<SeekIndex>, RemoteError> {
        let load = |reader: Arc<Reader>, segment: SegmentRef| async move {
            let indexes = reader.download_indexes(&segment, &[IndexKind::Offset, IndexKind::Time]).await?;
            Ok(on_thread(&reader.shared.host, UNPACKER, move || {
                Arc::new(SeekIndex::read(&indexes.offset, &indexes.time))
            })
            .await)
        };
        self.seek_indexes.get(segment.id, || Box::pin(load(self.clone(), segment.clone()))).await
    }

    async fn download_indexes(&self, segment: &SegmentRef, kinds: &[IndexKind]) -> Result<Indexes, RemoteError> {
        self.objects.indexes(segment, kinds, self.shared.pool.outline(segment)).await
    }

    /// Repeats an attempt that finds damage with fresh downloads, unless this was just done for the same place.
    async fn twice<T, F>(&self, place: CursorId, attempt: impl Fn() -> F) -> Result<T, RemoteError>
    where
        F: Future<Output = Result<T, RemoteError>>,
    {
        loop {
            let what = match attempt().await {
                Err(RemoteError::Damaged(what)) => what,
                result => return result,
            };
            let now = self.shared.host.clock.monotonic();
            if self.damage.lock().is_first(now, place) {
                self.forget(place.0);
                continue;
            }
            if self.damage.lock().is_news(now, place.0) {
                tracing::error!(
                    "{what}; its readers get an error until its objects are restored, or its records are deleted"
                );
            }
            return Err(RemoteError::Damaged(what));
        }
    }

    /// Runs a task that frees idle memory, as long as there is something to free.
    fn keep_sweeping(self: &Arc<Self>) {
        if self.is_sweeping.swap(true, Ordering::AcqRel) {
            return;
        }
        let host = self.shared.host.clone();
        let weak = Arc::downgrade(self);
        let sweep = async move {
            loop {
                host.sleep(SWEEP_EVERY).await;
                let Some(reader) = weak.upgrade() else { return };
                if reader.sweep().await {
                    return reader.is_sweeping.store(false, Ordering::Release);
                }
            }
        };
        self.shared.host.tasks.spawn("tier sweeper", Box::pin(sweep));
    }

    /// Returns whether nothing is left.
    async fn sweep(&self) -> bool {
        let Shared { host, pool, cursors, .. } = &self.shared;
        let cache = pool.cache.as_ref().filter(|cache| !cache.is_empty());
        if let Some(cache) = cache {
            cache.yield_room().await;
        }
        let now = host.clock.monotonic();
        pool.slots.lock().sweep(now);
        cursors.lock().sweep(now);
        let has_blocks = !pool.slots.lock().is_empty();
        !has_blocks && cache.is_none() && cursors.lock().is_empty()
    }
}

impl Damage {
    fn is_first(&mut self, now: Monotonic, place: CursorId) -> bool {
        self.doubted.retain(|_, at| now.since(*at) < DAMAGE_LASTS);
        let is_first = self.doubted.len() < DOUBTS_MAX && !self.doubted.contains_key(&place);
        if is_first {
            self.doubted.insert(place, now);
        }
        is_first
    }

    fn is_news(&mut self, now: Monotonic, segment: Uuid) -> bool {
        self.logged.retain(|_, at| now.since(*at) < DAMAGE_LOGGED_EVERY);
        let is_news = self.logged.len() < DOUBTS_MAX && !self.logged.contains_key(&segment);
        if is_news {
            self.logged.insert(segment, now);
        }
        is_news
    }
}

/// Returns the first record of some batches that is at or after `from` and has at least this timestamp.
fn search(bytes: &[u8], timestamp: i64, from: Offset) -> Result<Option<TimestampOffset>, BatchError> {
    for batch in StoredBatches::new(bytes) {
        let (header, bytes) = batch?;
        if header.max_timestamp() < timestamp {
            continue;
        }
        let current = header.to_current(bytes)?;
        if let Some((offset, timestamp)) =
            ValidBatch::trusted(&current)?.find(|offset, time| offset >= from && time >= timestamp)?
        {
            return Ok(Some(TimestampOffset { timestamp, offset, leader_epoch: header.leader_epoch() }));
        }
    }
    Ok(None)
}

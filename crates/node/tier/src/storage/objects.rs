//! The objects of segments in one store: each request, and what the two layouts do differently when they are read.

use super::error::RemoteError;
use super::health::{Access, Health, News};
use super::settings::Layout;
use crate::layout::SegmentRef;
use crate::layout::chunks::{ChunkIndex, Packing};
use crate::layout::indexes::{INDEX_BYTES_MAX, IndexKind, Indexes, Spans, TRAILER_BYTES};
use crate::layout::manifest::{MANIFEST_BYTES_MAX, Manifest};
use crate::layout::names::{PluginKeys, local_key};
use bytes::Bytes;
use futures_util::future::{join, try_join_all};
use ottla_host::{BoxFuture, Host};
use ottla_objects::blocking::on_thread;
use ottla_objects::cipher::{DataKey, KeyPair, WrappedKey};
use ottla_objects::{Key, Parts, Put, Store, StoreError};
use parking_lot::Mutex;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// The thread that decrypts and decompresses.
pub(super) const UNPACKER: &str = "tier-unpack";
/// Bytes of the indexes that are requested before the manifest has told their size.
const INDEXES_GUESS: u64 = 16 << 20;

pub(super) struct Objects {
    pub(super) host: Host,
    pub(super) layout: Layout,
    pub(super) pairs: Arc<[KeyPair]>,
    pub(super) requests: AtomicU64,
    pub(super) downloaded_bytes: AtomicU64,
    pub(super) store: Arc<dyn Store>,
    /// Lock order: a leaf.
    health: Mutex<Health>,
}

/// How the objects of one segment are read.
pub(super) struct Outline {
    pub(super) chunks: ChunkIndex,
    pub(super) packing: Packing,
    spans: Spans,
}

/// An outline that may still be on its way, so that other requests need not wait for it.
pub(super) type Coming<'a> = BoxFuture<'a, Result<Arc<Outline>, RemoteError>>;

impl Objects {
    pub(super) fn new(host: &Host, store: Arc<dyn Store>, layout: Layout, pairs: Vec<KeyPair>) -> Objects {
        Objects {
            host: host.clone(),
            layout,
            pairs: pairs.into(),
            requests: AtomicU64::new(0),
            downloaded_bytes: AtomicU64::new(0),
            store,
            health: Mutex::default(),
        }
    }

    pub(super) fn trouble(&self) -> Option<String> {
        self.health.lock().trouble()
    }

    pub(super) fn noted<T>(&self, access: Access, result: Result<T, StoreError>) -> Result<T, StoreError> {
        self.requests.fetch_add(1, Ordering::Relaxed);
        let news = self.health.lock().note(self.host.clock.monotonic(), access, result.as_ref().err());
        match news {
            Some(News::Refused(remedy)) => tracing::error!("tiered storage cannot use its store: {remedy}"),
            Some(News::Unavailable(why)) => tracing::warn!(
                "tiered storage cannot reach its store ({why}); segments stay on the local disk, readers of remote records \
                 wait, and a partition whose log ends before its remote records is offline"
            ),
            Some(News::Recovered) => tracing::info!("tiered storage can use its store again: {}", self.store),
            None => {}
        }
        result
    }

    /// Deletes an object that does not exist. Unlike a read, this needs no right to list the bucket.
    pub(super) async fn check(&self) -> Result<(), RemoteError> {
        let key = self.key("ottla-access-check").expect("the prefix was checked with the settings");
        Ok(self.noted(Access::Check, self.store.delete(&key).await)?)
    }

    /// Returns the key of a name below the key prefix.
    pub(super) fn key(&self, name: &str) -> Option<Key> {
        match &self.layout {
            Layout::Plugin(layout) => Key::new(format!("{}{name}", layout.prefix)),
            Layout::Local => Key::new(name),
        }
    }

    pub(super) async fn get(&self, segment: &SegmentRef, key: &Key, range: Range<u64>) -> Result<Bytes, RemoteError> {
        let bytes = self.noted(Access::Read, self.store.get(key, range).await);
        let bytes = bytes.map_err(|error| RemoteError::of_store(segment, error))?;
        self.downloaded_bytes.fetch_add(bytes.len() as u64, Ordering::Relaxed);
        Ok(bytes)
    }

    /// Writes an object. The caller passes the result to [`Objects::confirm`], unless its own parts have failed.
    pub(super) async fn put(&self, key: &Key, parts: Parts<'_>) -> Result<(), StoreError> {
        self.store.put(key, parts, Put::Replace).await
    }

    /// Returns the result of a put, after comparing the size of its object.
    pub(super) async fn confirm(&self, key: &Key, size: u64, put: Result<(), StoreError>) -> Result<(), StoreError> {
        let checked = async {
            put?;
            self.requests.fetch_add(1, Ordering::Relaxed);
            match self.store.head(key).await?.size {
                found if found == size => Ok(()),
                found => Err(StoreError::Failed(format!("an object has {found} bytes after an upload of {size}"))),
            }
        };
        let checked = checked.await.map_err(|error| match error {
            StoreError::Missing => StoreError::Failed("an object is missing after its upload".to_owned()),
            other => other,
        });
        self.noted(Access::Write, checked)
    }

    /// Deletes all objects of a segment. The manifest goes first, because it marks a complete segment.
    pub(super) async fn delete(&self, segment: &SegmentRef) -> Result<(), RemoteError> {
        let keys = match &self.layout {
            Layout::Plugin(layout) => {
                PluginKeys::of(&layout.prefix, segment).map(|keys| vec![keys.manifest, keys.indexes, keys.log])
            }
            Layout::Local => {
                IndexKind::ALL.map(Some).into_iter().chain([None]).map(|kind| local_key(segment, kind)).collect()
            }
        };
        for key in keys.map_err(RemoteError::damage_of(segment))? {
            self.noted(Access::Delete, self.store.delete(&key).await)
                .map_err(|error| RemoteError::of_store(segment, error))?;
        }
        Ok(())
    }

    /// Fails with [`RemoteError::Missing`] if a directory lacks the folder of a segment.
    pub(super) async fn find_folder(&self, segment: &SegmentRef) -> Result<(), RemoteError> {
        let key = self.log_key(segment)?;
        if self.store.has_folder_of(&key).await.map_err(|error| RemoteError::of_store(segment, error))? {
            return Ok(());
        }
        let folder = key.as_str().rsplit_once('/').map_or("", |(folder, _)| folder);
        Err(RemoteError::Missing(format!("the {} has no folder {folder}", self.store)))
    }

    pub(super) fn log_key(&self, segment: &SegmentRef) -> Result<Key, RemoteError> {
        let key = match &self.layout {
            Layout::Plugin(layout) => PluginKeys::of(&layout.prefix, segment).map(|keys| keys.log),
            Layout::Local => local_key(segment, None),
        };
        key.map_err(RemoteError::damage_of(segment))
    }

    pub(super) async fn outline(&self, segment: &SegmentRef) -> Result<Outline, RemoteError> {
        let Layout::Plugin(layout) = &self.layout else {
            let chunks = ChunkIndex::fixed(segment.size.max(1), segment.size, 0);
            return Ok(Outline { chunks, packing: Packing::default(), spans: Spans::default() });
        };
        let damaged = RemoteError::damage_of(segment);
        let key = PluginKeys::of(&layout.prefix, segment).map_err(&damaged)?.manifest;
        let manifest = Manifest::read(&self.get(segment, &key, 0..MANIFEST_BYTES_MAX + 1).await?).map_err(&damaged)?;
        if manifest.chunks.size() != segment.size {
            return Err(damaged("its manifest states another size than its metadata".into()));
        }
        let key = match manifest.key {
            Some(wrapped) => Some(self.unwrap_key(segment, wrapped).await?),
            None => None,
        };
        Ok(Outline {
            chunks: manifest.chunks,
            packing: Packing { is_compressed: manifest.is_compressed, key },
            spans: manifest.spans,
        })
    }

    async fn unwrap_key(&self, segment: &SegmentRef, wrapped: WrappedKey) -> Result<DataKey, RemoteError> {
        let Some(found) = self.pairs.iter().position(|pair| pair.id() == wrapped.pair_id) else {
            let id = &wrapped.pair_id;
            return Err(RemoteError::Damaged(format!(
                "remote {segment} is encrypted for the key pair {id:.100?}; add that pair to rsm.config.encryption.key.pairs"
            )));
        };
        let pairs = self.pairs.clone();
        let chance = self.host.chance.clone();
        let unwrap = move || {
            pairs[found]
                .unwrap_key(&wrapped, &|bytes| chance.fill("blinding", bytes))
                .map_err(crate::layout::Malformed::from)
        };
        on_thread(&self.host, UNPACKER, unwrap).await.map_err(RemoteError::damage_of(segment))
    }

    /// Returns some indexes of a segment; the others are empty. `kinds` are in the order of the object.
    pub(super) async fn indexes(
        &self,
        segment: &SegmentRef,
        kinds: &[IndexKind],
        outline: Coming<'_>,
    ) -> Result<Indexes, RemoteError> {
        let files = match &self.layout {
            Layout::Plugin(layout) => {
                let key = PluginKeys::of(&layout.prefix, segment).map_err(RemoteError::damage_of(segment))?.indexes;
                self.joined_indexes(segment, &key, kinds, outline).await?
            }
            Layout::Local => try_join_all(kinds.iter().map(|kind| self.local_index(segment, *kind))).await?,
        };
        let mut indexes = Indexes::default();
        kinds.iter().zip(files).for_each(|(kind, bytes)| indexes.set(*kind, bytes));
        Ok(indexes)
    }

    async fn joined_indexes(
        &self,
        segment: &SegmentRef,
        key: &Key,
        kinds: &[IndexKind],
        outline: Coming<'_>,
    ) -> Result<Vec<Bytes>, RemoteError> {
        // The offset index begins the object, so its request need not wait for the manifest.
        let early = async {
            let is_first = kinds.first() == Some(&IndexKind::Offset);
            if is_first { self.get(segment, key, 0..INDEXES_GUESS).await.map(Some) } else { Ok(None) }
        };
        let (outline, early) = join(outline, early).await;
        let outline = outline?;
        let spans = &outline.spans;
        let wanted = kinds.first().map_or(0, |first| spans.of(*first).start)..spans.end() + TRAILER_BYTES;
        let tail = match early?.filter(|_| wanted.end <= INDEXES_GUESS) {
            Some(tail) => tail,
            None if wanted.start == spans.end() => Bytes::new(),
            None => self.get(segment, key, wanted.clone()).await?,
        };
        let kinds = kinds.to_vec();
        let extract = move || {
            let key = outline.packing.key.as_ref();
            kinds.iter().map(|kind| outline.spans.extract(*kind, &tail, wanted.start, key)).collect::<Result<_, _>>()
        };
        on_thread(&self.host, UNPACKER, extract).await.map_err(RemoteError::damage_of(segment))
    }

    async fn local_index(&self, segment: &SegmentRef, kind: IndexKind) -> Result<Bytes, RemoteError> {
        let damaged = RemoteError::damage_of(segment);
        match self.get(segment, &local_key(segment, Some(kind)).map_err(&damaged)?, 0..INDEX_BYTES_MAX + 1).await {
            Ok(bytes) if bytes.len() as u64 > INDEX_BYTES_MAX => Err(damaged("an index is too large".into())),
            // The file is optional. It also vanishes with its segment, which must not pass for "nothing was aborted".
            Err(RemoteError::Missing(_)) if kind == IndexKind::Aborted => {
                self.get(segment, &local_key(segment, Some(IndexKind::Offset)).map_err(&damaged)?, 0..0).await
            }
            result => result,
        }
    }
}

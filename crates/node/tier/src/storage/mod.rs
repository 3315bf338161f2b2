//! The segments in the store: upload, deletion and reading. The metadata topic decides which segments count.

pub mod archive;
mod error;
mod health;
mod objects;
mod quota;
mod read;
mod settings;
mod source;
mod upload;

pub use crate::layout::indexes::Indexes;
pub use crate::layout::{SegmentFacts, SegmentRef};
pub use error::RemoteError;
pub use ottla_objects::Store;
pub use read::{Batches, Read};
pub use settings::StorageSettings;
pub use upload::Upload;

use bytes::Bytes;
use objects::Objects;
use ottla_host::setting::Fault;
use ottla_host::{File, Host};
use ottla_log::{AbortedTransaction, TimestampOffset};
use ottla_objects::{Key, StoreError};
use ottla_wire::ids::Offset;
use read::{CacheFile, Reader};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use upload::Uploader;

/// The remote segments of one broker. Clones share connections, memory and limits.
#[derive(Clone)]
pub struct RemoteStorage {
    objects: Arc<Objects>,
    uploader: Arc<Uploader>,
    reader: Arc<Reader>,
    upload_rate: Option<u64>,
}

/// What reads may use of the machine.
#[derive(Clone, Debug)]
pub struct Resources {
    /// Bytes of downloaded chunks in memory: `ottla.tier.memory.bytes`.
    pub memory_bytes: u64,
    /// The directory of the cache file, unless the settings name one.
    pub cache_dir: Option<PathBuf>,
}

/// Limits that can change while the broker runs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Limits {
    /// `remote.log.manager.copy.max.bytes.per.second`.
    pub copy_bytes_per_second: u64,
    /// Downloads of chunks in flight: `remote.log.reader.threads`.
    pub downloads: usize,
}

/// Numbers for metrics. The first three count from the start.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Counters {
    /// Operations on the store. Retries and the parts of an upload do not count.
    pub requests: u64,
    /// Bytes of the objects that were written.
    pub uploaded_bytes: u64,
    /// Bytes that were read from the store.
    pub downloaded_bytes: u64,
    /// Bytes that chunks occupy in memory now.
    pub memory_bytes: u64,
}

impl RemoteStorage {
    /// Opens the store that the settings name, without contacting it.
    ///
    /// # Errors
    /// The endpoint, the credentials or a key pair cannot be used.
    pub fn open(host: &Host, settings: &StorageSettings, resources: Resources) -> Result<RemoteStorage, Fault> {
        RemoteStorage::over(host, settings.store(host)?, settings, resources)
    }

    /// Like [`RemoteStorage::open`], with another store.
    ///
    /// # Errors
    /// A key pair cannot be used.
    pub fn over(
        host: &Host,
        store: Arc<dyn Store>,
        settings: &StorageSettings,
        resources: Resources,
    ) -> Result<RemoteStorage, Fault> {
        settings.warn_of_unknown();
        let objects = Arc::new(Objects::new(host, store, settings.layout.clone(), settings.key_pairs(&*host.disk)?));
        let uploader = Arc::new(Uploader::new(objects.clone(), settings.part_bytes()));
        uploader.quota.set(settings.upload_rate.unwrap_or(u64::MAX));
        let cache = settings
            .cache_dir
            .clone()
            .or(resources.cache_dir)
            .map(|dir| CacheFile { dir, bytes: settings.cache_bytes });
        let reader = Reader::new(objects.clone(), resources.memory_bytes, settings.block_bytes(), cache);
        Ok(RemoteStorage { objects, uploader, reader, upload_rate: settings.upload_rate })
    }

    /// Returns the access to the objects of a restore, or None in the layout of `LocalTieredStorage`.
    #[must_use]
    pub fn archive(&self) -> Option<archive::Archive> {
        let settings::Layout::Plugin(layout) = &self.objects.layout else { return None };
        Some(archive::Archive { objects: self.objects.clone(), layout: layout.clone() })
    }

    /// Returns the store itself.
    #[must_use]
    pub fn store(&self) -> Arc<dyn Store> {
        self.objects.store.clone()
    }

    /// Returns the key of a name below the key prefix, or None if it cannot be one.
    #[must_use]
    pub fn key(&self, name: &str) -> Option<Key> {
        self.objects.key(name)
    }

    /// Logs why no change could begin, as the failure of an upload is logged.
    pub fn note_obstacle(&self, error: &StoreError) {
        drop(self.objects.noted::<()>(health::Access::Write, Err(error.clone())));
    }

    /// Sets the limits.
    pub fn set_limits(&self, limits: Limits) {
        self.uploader.quota.set(limits.copy_bytes_per_second.min(self.upload_rate.unwrap_or(u64::MAX)));
        self.reader.set_downloads(limits.downloads);
    }

    /// Sends one request that changes nothing, so that a wrong key or bucket is logged before the first copy.
    pub async fn check(&self) -> Result<(), RemoteError> {
        self.objects.check().await
    }

    /// Returns the last problem of the store, until a request succeeds again.
    #[must_use]
    pub fn trouble(&self) -> Option<String> {
        self.objects.trouble()
    }

    /// Returns the numbers for metrics.
    #[must_use]
    pub fn counters(&self) -> Counters {
        Counters {
            requests: self.objects.requests.load(Ordering::Relaxed),
            uploaded_bytes: self.uploader.uploaded_bytes.load(Ordering::Relaxed),
            downloaded_bytes: self.objects.downloaded_bytes.load(Ordering::Relaxed),
            memory_bytes: self.reader.memory_bytes(),
        }
    }

    /// Fixes the key and the bytes of an upload for all its attempts. It may read the first header of `log`.
    #[must_use]
    pub fn prepare(&self, segment: SegmentRef, facts: SegmentFacts, log: Arc<dyn File>, indexes: Indexes) -> Upload {
        self.uploader.prepare(segment, facts, log, indexes)
    }

    /// Makes one attempt of an upload, and returns the segment's custom metadata. On success every batch was checked,
    /// and the store has confirmed the size of every object. Dropping the future gives up.
    pub async fn upload(&self, upload: &Upload) -> Result<Option<Bytes>, RemoteError> {
        Box::pin(self.uploader.upload(upload)).await
    }

    /// Deletes the objects of a segment. Missing objects are no error.
    pub async fn delete(&self, segment: &SegmentRef) -> Result<(), RemoteError> {
        self.reader.forget(segment.id);
        self.objects.delete(segment).await
    }

    /// Checks that the store has the records of a segment.
    pub async fn find(&self, segment: &SegmentRef) -> Result<(), RemoteError> {
        let key = self.objects.log_key(segment)?;
        // A HEAD also finds an object in an archive class, but only a GET tells a missing object from a missing bucket.
        match self.objects.store.head(&key).await {
            Err(StoreError::Missing) => self.objects.get(segment, &key, 0..1).await.map(drop),
            found => found.map(drop).map_err(|error| RemoteError::of_store(segment, error)),
        }
    }

    /// Checks that a directory has the folder of a segment, which stays after its deletion. It sends no request to S3.
    pub async fn find_folder(&self, segment: &SegmentRef) -> Result<(), RemoteError> {
        self.objects.find_folder(segment).await
    }

    /// Downloads all indexes of a segment.
    pub async fn indexes(&self, segment: &SegmentRef) -> Result<Indexes, RemoteError> {
        Box::pin(self.reader.indexes(segment)).await
    }

    /// Returns checked batches from the one that contains `read.from`. The future is ready at once if they are in
    /// memory. If it is dropped, its downloads continue, and the same read later goes on where this one stopped.
    pub async fn read(&self, segment: &SegmentRef, read: &Read) -> Result<Batches, RemoteError> {
        Box::pin(self.reader.read(segment, read)).await
    }

    /// Returns the first record at or after `from` that has at least this timestamp.
    pub async fn find_time(
        &self,
        segment: &SegmentRef,
        timestamp: i64,
        from: Offset,
    ) -> Result<Option<TimestampOffset>, RemoteError> {
        Box::pin(self.reader.find_time(segment, timestamp, from)).await
    }

    /// Returns the aborted transactions whose markers are in a segment. Its download continues if the future is dropped.
    pub async fn aborted(&self, segment: &SegmentRef) -> Result<Arc<[AbortedTransaction]>, RemoteError> {
        Box::pin(self.reader.aborted(segment)).await
    }
}

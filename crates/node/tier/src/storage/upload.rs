//! Copies a closed segment into the store.

use super::error::RemoteError;
use super::objects::Objects;
use super::quota::Quota;
use super::settings::{Compression, Layout, PluginLayout};
use super::source::{Source, piece_bytes};
use crate::layout::chunks::{ChunkIndex, Packing, Stored, VARIABLE_CHUNKS_MAX};
use crate::layout::cipher::{OVERHEAD, WrappedKey};
use crate::layout::custom::Custom;
use crate::layout::indexes::{INDEX_BYTES_MAX, IndexKind, Indexes};
use crate::layout::manifest::Manifest;
use crate::layout::names::{PluginKeys, local_key, main_path};
use crate::layout::{SegmentFacts, SegmentRef};
use bytes::Bytes;
use futures_util::stream;
use ottla_host::File;
use ottla_host::planted::{self, Bug};
use ottla_objects::PARTS_IN_FLIGHT;
use ottla_objects::blocking::on_thread;
use ottla_objects::buffers::Buffers;
use ottla_objects::{Key, StoreError, whole};
use ottla_wire::batch::{BatchHeader, HEADER_SIZE};
use ottla_wire::codec::Codec;
use parking_lot::Mutex;
use std::fmt::Display;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::sync::Semaphore;

/// The thread that reads, checks and packs segments.
const COPIER: &str = "tier-copy";
/// Bytes that all copies may hold in memory. One copy always runs.
const MEMORY_BYTES: usize = 64 << 20;

/// A segment that is ready for its upload. Every attempt writes the same bytes under the same keys, so a delayed
/// request of an earlier attempt cannot damage the objects.
pub struct Upload {
    segment: SegmentRef,
    facts: SegmentFacts,
    log: Arc<dyn File>,
    indexes: Indexes,
    packing: Arc<Packing>,
    wrapped: Option<WrappedKey>,
}

pub(super) struct Uploader {
    objects: Arc<Objects>,
    pub(super) quota: Quota,
    pub(super) uploaded_bytes: AtomicU64,
    copies: Semaphore,
    buffers: Arc<Buffers>,
}

impl Uploader {
    pub(super) fn new(objects: Arc<Objects>, part_bytes: usize) -> Uploader {
        let piece = match &objects.layout {
            Layout::Plugin(layout) => piece_bytes(layout.chunk_bytes),
            Layout::Local => piece_bytes(1),
        };
        let copies = MEMORY_BYTES / (PARTS_IN_FLIGHT * part_bytes + piece as usize);
        let quota = Quota::new(&objects.host);
        let buffers = Buffers::new(&objects.host);
        Uploader { objects, quota, uploaded_bytes: AtomicU64::new(0), copies: Semaphore::new(copies.max(1)), buffers }
    }

    pub(super) fn prepare(
        &self,
        segment: SegmentRef,
        facts: SegmentFacts,
        log: Arc<dyn File>,
        indexes: Indexes,
    ) -> Upload {
        let mut packing = Packing::default();
        let mut wrapped = None;
        if let Layout::Plugin(layout) = &self.objects.layout {
            packing.is_compressed = match layout.compression {
                Compression::Never => false,
                Compression::Always => true,
                Compression::UnlessCompressed => begins_uncompressed(&*log),
            };
            if let Some(id) = &layout.pair_id {
                let pair =
                    self.objects.pairs.iter().find(|pair| pair.id() == id).expect("the settings list the active pair");
                (packing.key, wrapped) =
                    Some(pair.new_data_key(&|bytes| self.objects.host.chance.fill("data key", bytes))).unzip();
            }
        }
        Upload { segment, facts, log, indexes, packing: Arc::new(packing), wrapped }
    }

    /// Makes one attempt, and returns the custom metadata.
    pub(super) async fn upload(&self, upload: &Upload) -> Result<Option<Bytes>, RemoteError> {
        if IndexKind::ALL.iter().any(|kind| (upload.indexes.get(*kind).len() + OVERHEAD) as u64 > INDEX_BYTES_MAX) {
            return Err(upload.impossible(&"an index has more than 128 MiB; lower segment.bytes"));
        }
        let _memory = self.copies.acquire().await.expect("the semaphore is never closed");
        match &self.objects.layout {
            Layout::Plugin(layout) if planted::active(Bug::ChangedDataKey) => {
                let Upload { segment, facts, log, indexes, .. } = upload;
                let anew = self.prepare(segment.clone(), facts.clone(), log.clone(), indexes.clone());
                Box::pin(self.upload_plugin(&anew, layout)).await
            }
            Layout::Plugin(layout) => self.upload_plugin(upload, layout).await,
            Layout::Local => self.upload_local(upload).await.map(|()| None),
        }
    }

    async fn upload_plugin(&self, upload: &Upload, layout: &PluginLayout) -> Result<Option<Bytes>, RemoteError> {
        let Upload { segment, packing, .. } = upload;
        if packing.is_compressed && segment.size.div_ceil(layout.chunk_bytes) > VARIABLE_CHUNKS_MAX {
            return Err(upload.impossible(&"it has too many chunks; raise rsm.config.chunk.size"));
        }
        let keys = PluginKeys::of(&layout.prefix, segment).map_err(|why| upload.impossible(&why))?;
        let source = self.put_log(upload, &keys.log, layout.chunk_bytes).await?;
        let chunks = match packing.is_compressed {
            true => ChunkIndex::new(layout.chunk_bytes, segment.size, Stored::Ends(source.ends)),
            false => Ok(ChunkIndex::fixed(
                layout.chunk_bytes,
                segment.size,
                packing.key.as_ref().map_or(0, |_| OVERHEAD as u32),
            )),
        };
        let files = upload.indexes.clone();
        let sealer = packing.clone();
        let (indexes, spans) = on_thread(&self.objects.host, COPIER, move || files.join(sealer.key.as_ref())).await;
        let chunks = chunks.map_err(|why| upload.impossible(&why))?;
        let manifest = Manifest { chunks, spans, is_compressed: packing.is_compressed, key: upload.wrapped.clone() };
        let manifest = manifest.write(segment, &upload.facts).map_err(|why| upload.impossible(&why))?;
        // A segment that could not be read again must not count as copied.
        Manifest::read(&manifest).map_err(|why| upload.impossible(&format!("{why}; raise rsm.config.chunk.size")))?;
        let size = source.stored_bytes + (indexes.len() + manifest.len()) as u64;
        self.put_whole(upload, &keys.indexes, indexes).await?;
        self.put_whole(upload, &keys.manifest, manifest.into()).await?;
        let includes = |field: &str| layout.custom_fields.iter().any(|name| name == field);
        let custom = Custom {
            size: includes("REMOTE_SIZE").then_some(size as i64),
            prefix: includes("OBJECT_PREFIX").then(|| layout.prefix.clone()),
            path: includes("OBJECT_KEY").then(|| main_path(segment)),
        };
        Ok(custom.to_bytes())
    }

    async fn upload_local(&self, upload: &Upload) -> Result<(), RemoteError> {
        let key = |kind| local_key(&upload.segment, kind).map_err(|why| upload.impossible(&why));
        self.put_log(upload, &key(None)?, 1).await?;
        for kind in IndexKind::ALL {
            let bytes = upload.indexes.get(kind);
            if kind != IndexKind::Aborted || !bytes.is_empty() {
                self.put_whole(upload, &key(Some(kind))?, bytes.clone()).await?;
            }
        }
        Ok(())
    }

    /// Writes the batches, and returns the source at its end.
    async fn put_log(&self, upload: &Upload, key: &Key, chunk_bytes: u32) -> Result<Source, RemoteError> {
        let outcome = Mutex::new(None);
        let next = |mut source: Source| async {
            let read = move || source.next_piece().map(|piece| (piece, source));
            match on_thread(&self.objects.host, COPIER, read).await {
                Ok((Some(piece), source)) => Ok(Some((self.admitted(piece).await, source))),
                Ok((None, source)) => {
                    *outcome.lock() = Some(Ok(source));
                    Ok(None)
                }
                Err(error) => {
                    let remedy = "if another replica is intact, move the leadership there";
                    *outcome.lock() = Some(Err(upload.impossible(&format!("{error}; {remedy}"))));
                    Err(StoreError::Failed(error.to_string()))
                }
            }
        };
        let source =
            Source::new(&upload.segment, upload.log.clone(), upload.packing.clone(), self.buffers.clone(), chunk_bytes);
        let put = self.objects.put(key, Box::pin(stream::try_unfold(source, next))).await;
        let source = outcome.into_inner().transpose()?;
        let size = source.as_ref().map_or(0, |source| source.stored_bytes);
        self.confirm(upload, key, size, put).await?;
        Ok(source.expect("a put that succeeds has taken all parts"))
    }

    async fn put_whole(&self, upload: &Upload, key: &Key, bytes: Bytes) -> Result<(), RemoteError> {
        let size = bytes.len() as u64;
        let put = self.objects.put(key, whole(self.admitted(bytes).await)).await;
        self.confirm(upload, key, size, put).await
    }

    async fn admitted(&self, piece: Bytes) -> Bytes {
        self.quota.admit(&self.objects.host, piece.len()).await;
        piece
    }

    async fn confirm(
        &self,
        upload: &Upload,
        key: &Key,
        size: u64,
        put: Result<(), StoreError>,
    ) -> Result<(), RemoteError> {
        self.objects.confirm(key, size, put).await.map_err(|error| RemoteError::of_store(&upload.segment, error))?;
        self.uploaded_bytes.fetch_add(size, Ordering::Relaxed);
        Ok(())
    }
}

impl Upload {
    fn impossible(&self, why: &dyn Display) -> RemoteError {
        let SegmentRef { topic, partition, start_offset, .. } = &self.segment;
        RemoteError::Local(format!(
            "the local segment {:020} of {topic}-{partition} cannot be copied: {why}",
            start_offset.0
        ))
    }
}

/// Returns false also if the first batch cannot be read, as the plug-in does. The upload then reports the fault.
fn begins_uncompressed(log: &dyn File) -> bool {
    let mut header = [0; HEADER_SIZE];
    log.read_at(&mut header, 0).is_ok()
        && BatchHeader::read(&header).is_ok_and(|header| header.codec() == Some(Codec::None))
}

//! Uploads: one request for a small object, and equal parts for a large one.

use super::client::{Backend, Client};
use super::http::failure::Failure;
use crate::store::{Parts, Put, StoreError};
use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use object_store::multipart::PartId;
use object_store::path::Path;
use object_store::{Attribute, Attributes, PutMode, PutMultipartOptions, PutOptions, PutPayload};
use std::sync::Arc;

/// Parts of one upload that are in memory, including one that is being filled.
pub const PARTS_IN_FLIGHT: usize = 2;

/// Cuts pieces of any size into parts of one size, without copying them. Some servers require equal parts.
struct Cutter<'a> {
    pieces: stream::Fuse<Parts<'a>>,
    rest: Bytes,
}

/// A multipart upload. It is aborted if it is dropped before its completion, because its parts cost money.
struct Unfinished {
    client: Arc<Client>,
    path: Path,
    id: Option<String>,
}

pub(super) async fn put(client: &Arc<Client>, path: &Path, pieces: Parts<'_>, how: Put) -> Result<(), Failure> {
    client.require_bucket(path).await?;
    let mut cutter = Cutter { pieces: pieces.fuse(), rest: Bytes::new() };
    // `object_store` cannot complete a multipart upload under a condition.
    let first = cutter.next(if how == Put::Create { usize::MAX } else { client.part_bytes }).await?;
    if cutter.has_more().await? {
        return put_parts(client, path, first, cutter).await;
    }
    let mode = if how == Put::Create { PutMode::Create } else { PutMode::Overwrite };
    let options = PutOptions { mode, attributes: attributes(client), ..PutOptions::default() };
    let attempt = |bucket: &Arc<dyn Backend>| {
        client.transfer(put_whole(bucket.clone(), path.clone(), first.clone(), options.clone()))
    };
    client.begin_upload(attempt).await.map(drop)
}

async fn put_whole(
    bucket: Arc<dyn Backend>,
    path: Path,
    bytes: PutPayload,
    options: PutOptions,
) -> object_store::Result<()> {
    bucket.put_opts(&path, bytes, options).await.map(drop)
}

async fn put_part(
    bucket: Arc<dyn Backend>,
    path: Path,
    id: String,
    number: usize,
    part: PutPayload,
) -> object_store::Result<PartId> {
    bucket.put_part(&path, &id, number, part).await
}

async fn put_parts(client: &Arc<Client>, path: &Path, first: PutPayload, cutter: Cutter<'_>) -> Result<(), Failure> {
    let options = PutMultipartOptions::from(attributes(client));
    // All requests of the upload use one client, because it fixes the checksum algorithm.
    let (bucket, id) = client.begin_upload(|bucket| bucket.create_multipart_opts(path, options.clone())).await?;
    let mut unfinished = Unfinished { client: client.clone(), path: path.clone(), id: Some(id.clone()) };
    let later = stream::try_unfold(cutter, |mut cutter| async {
        let part = cutter.next(client.part_bytes).await?;
        Ok::<_, StoreError>((part.content_length() > 0).then_some((part, cutter)))
    });
    let id = &id;
    let send = |(number, part): (usize, Result<PutPayload, StoreError>)| async move {
        let part = part?;
        client.send(|| client.transfer(put_part(bucket.clone(), path.clone(), id.clone(), number, part.clone()))).await
    };
    let parts = stream::iter([Ok(first)]).chain(later).enumerate().map(send).buffered(PARTS_IN_FLIGHT).boxed();
    let parts: Vec<_> = match parts.try_collect().await {
        // The parts are gone, so the caller repeats the put.
        Err(Failure::Rejected(answer)) if !Arc::ptr_eq(bucket, &client.plain) => {
            client.give_up_crc(&answer);
            return Err(StoreError::Failed(answer).into());
        }
        sent => sent?,
    };
    client.send(|| bucket.complete_multipart(path, id, parts.clone())).await?;
    unfinished.id = None;
    Ok(())
}

fn attributes(client: &Client) -> Attributes {
    client.storage_class.iter().map(|class| (Attribute::StorageClass, class.clone())).collect()
}

impl Cutter<'_> {
    async fn has_more(&mut self) -> Result<bool, StoreError> {
        while self.rest.is_empty() {
            let Some(piece) = self.pieces.next().await else { return Ok(false) };
            self.rest = piece?;
        }
        Ok(true)
    }

    /// Returns the next part. It is shorter than `size` only at the end.
    async fn next(&mut self, size: usize) -> Result<PutPayload, StoreError> {
        let mut part = Vec::new();
        let mut missing = size;
        while missing > 0 && self.has_more().await? {
            let piece = self.rest.split_to(missing.min(self.rest.len()));
            missing -= piece.len();
            part.push(piece);
        }
        Ok(part.into_iter().collect())
    }
}

impl Drop for Unfinished {
    fn drop(&mut self) {
        let Some(id) = self.id.take() else { return };
        let client = self.client.clone();
        let path = self.path.clone();
        let abort = async move {
            if let Err(failure) = client.send(|| client.bucket().abort_multipart(&path, &id)).await {
                tracing::debug!(?failure, "an unfinished upload stays until a lifecycle rule of the bucket removes it");
            }
        };
        self.client.host.tasks.spawn("abort upload", Box::pin(abort));
    }
}

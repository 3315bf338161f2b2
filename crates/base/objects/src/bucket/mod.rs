//! A store in a bucket of a cloud or of a compatible server. `object_store` signs and parses; the sockets, the
//! retries and the meaning of errors are ours.

mod client;
pub(crate) mod clouds;
mod http;
mod upload;

pub use upload::PARTS_IN_FLIGHT;

use crate::settings::StoreSettings;
use crate::store::{Head, Key, LISTED_MAX, Listed, Parts, Put, Store, StoreError};
use bytes::Bytes;
use client::Client;
use clouds::s3::{Encryption, S3Config};
use futures_util::{StreamExt, TryStreamExt};
use http::failure::Failure;
use object_store::path::Path;
use object_store::{GetOptions, ObjectMeta, ObjectStoreExt};
use ottla_host::setting::Fault;
use ottla_host::{BoxFuture, Host};
use std::fmt;
use std::future::ready;
use std::ops::Range;
use std::sync::Arc;

/// A store in a bucket, which Azure calls a container.
pub struct Bucket(Arc<Client>);

impl Bucket {
    /// Makes a store in S3 without contacting it.
    ///
    /// # Errors
    /// A name or the endpoint is unusable, or there is no source of credentials.
    pub fn s3(host: &Host, config: S3Config) -> Result<Bucket, Fault> {
        Bucket::encrypted(host, config, &Encryption::OfBucket)
    }

    /// Makes a store in S3 whose puts ask for an encryption.
    ///
    /// # Errors
    /// As for [`Bucket::s3`].
    pub fn encrypted(host: &Host, config: S3Config, encryption: &Encryption) -> Result<Bucket, Fault> {
        Ok(Bucket(Arc::new(config.into_client(host, encryption)?)))
    }

    pub(crate) fn gcs(host: &Host, name: &str, settings: &StoreSettings) -> Result<Bucket, Fault> {
        Ok(Bucket(Arc::new(clouds::gcs::client(host, name, settings)?)))
    }

    pub(crate) fn azure(host: &Host, name: &str, settings: &StoreSettings) -> Result<Bucket, Fault> {
        Ok(Bucket(Arc::new(clouds::azure::client(host, name, settings)?)))
    }

    /// Looks for the bucket by reading a key. Credentials that may only write are no error.
    ///
    /// # Errors
    /// The bucket is missing, or the server cannot be reached.
    pub async fn find_bucket(&self, key: &Key) -> Result<(), StoreError> {
        Ok(self.0.require_bucket(&path(key)).await?)
    }
}

impl Store for Bucket {
    fn put<'a>(&'a self, key: &'a Key, parts: Parts<'a>, how: Put) -> BoxFuture<'a, Result<(), StoreError>> {
        Box::pin(async move { Ok(upload::put(&self.0, &path(key), parts, how).await?) })
    }

    fn get<'a>(&'a self, key: &'a Key, range: Range<u64>) -> BoxFuture<'a, Result<Bytes, StoreError>> {
        Box::pin(async move {
            if range.is_empty() {
                return self.head(key).await.map(|_| Bytes::new());
            }
            let path = path(key);
            match self.0.send(|| self.0.transfer(download(self.0.clone(), path.clone(), range.clone()))).await {
                Err(Failure::BehindEnd) => Ok(Bytes::new()),
                result => Ok(result?),
            }
        })
    }

    fn head<'a>(&'a self, key: &'a Key) -> BoxFuture<'a, Result<Head, StoreError>> {
        Box::pin(async move {
            let path = path(key);
            let found = self.0.send(|| Box::pin(self.0.bucket().head(&path))).await?;
            Ok(Head { size: found.size, etag: found.e_tag })
        })
    }

    fn delete<'a>(&'a self, key: &'a Key) -> BoxFuture<'a, Result<(), StoreError>> {
        Box::pin(async move {
            let path = path(key);
            let attempt = || match &self.0.deleter {
                Some(deleter) => deleter.delete(&path),
                None => Box::pin(self.0.bucket().delete(&path)),
            };
            match self.0.send(attempt).await {
                Err(Failure::Other(StoreError::Missing)) => Ok(()),
                result => Ok(result?),
            }
        })
    }

    fn copy<'a>(&'a self, from: &'a Key, to: &'a Key) -> BoxFuture<'a, Result<(), StoreError>> {
        Box::pin(async move {
            let from = path(from);
            let to = path(to);
            Ok(self.0.send(|| Box::pin(self.0.bucket().copy(&from, &to))).await?)
        })
    }

    fn list<'a>(
        &'a self,
        folder: Option<&'a Key>,
        after: Option<&'a Key>,
    ) -> BoxFuture<'a, Result<Vec<Listed>, StoreError>> {
        Box::pin(async move {
            let folder = folder.map(path);
            let page = || match after {
                Some(after) => self.0.bucket().list_with_offset(folder.as_ref(), &path(after)),
                None => self.0.bucket().list(folder.as_ref()),
            };
            // Emulators ignore the beginning of a listing.
            let floor = after.filter(|_| self.0.lists_in_order).map_or("", Key::as_str);
            let later = || page().try_filter(|one| ready(one.location.as_ref() > floor));
            let found: Vec<ObjectMeta> = self.0.send(|| Box::pin(later().take(LISTED_MAX).try_collect())).await?;
            let listed = |one: &ObjectMeta| Some(Listed { key: Key::new(one.location.as_ref())?, size: one.size });
            Ok(found.iter().filter_map(listed).collect())
        })
    }
}

impl fmt::Display for Bucket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "bucket {} at {}", self.0.remedies.bucket, self.0.remedies.origin)
    }
}

fn path(key: &Key) -> Path {
    Path::parse(key.as_str()).expect("a key has no empty or relative part and no control character")
}

/// Reads a range into one buffer. `object_store` has checked that the announced range lies within the requested one.
async fn download(client: Arc<Client>, path: Path, range: Range<u64>) -> object_store::Result<Bytes> {
    let options = GetOptions { range: Some(range.into()), ..GetOptions::default() };
    let response = client.bucket().get_opts(&path, options).await?;
    let length = usize::try_from(response.range.end - response.range.start).unwrap_or(0);
    let wrong_length =
        || object_store::Error::Generic { store: "bucket", source: "the body differs from its range".into() };
    let mut bytes = client.buffers.take(length);
    let mut rest = &mut bytes[..];
    let mut body = response.into_stream();
    while let Some(piece) = body.try_next().await? {
        rest.split_off_mut(..piece.len()).ok_or_else(wrong_length)?.copy_from_slice(&piece);
    }
    if rest.is_empty() { Ok(bytes.freeze()) } else { Err(wrong_length()) }
}

#[cfg(test)]
mod tests;

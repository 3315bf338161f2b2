//! A store in a bucket of Amazon S3 or of a compatible server. `object_store` signs and parses; the sockets, the
//! retries and the meaning of errors are ours.

mod client;
mod config;
mod connector;
mod credentials;
mod driver;
mod failure;
mod pace;
mod signer;
mod upload;

pub use config::{ConfigError, Encryption, S3Config, SettingNames};
pub use credentials::{Credentials, Keys, Provider};
pub use ottla_net::http::Proxy;
pub use signer::Signer;
pub use upload::PARTS_IN_FLIGHT;

use crate::store::{Head, Key, LISTED_MAX, Listed, Parts, Put, Store, StoreError};
use bytes::Bytes;
use client::Client;
use failure::Failure;
use futures_util::{StreamExt, TryStreamExt};
use object_store::path::Path;
use object_store::{GetOptions, ObjectMeta, ObjectStore, ObjectStoreExt};
use ottla_host::{BoxFuture, Host};
use std::fmt;
use std::ops::Range;
use std::sync::Arc;

/// A store in an S3 bucket.
pub struct S3(Arc<Client>);

impl S3 {
    /// Makes the store without contacting it.
    ///
    /// # Errors
    /// A name or the endpoint is unusable, or there is no source of credentials.
    pub fn new(host: &Host, config: S3Config) -> Result<S3, ConfigError> {
        S3::encrypted(host, config, &Encryption::OfBucket)
    }

    /// Makes a store whose puts ask for an encryption.
    ///
    /// # Errors
    /// As for [`S3::new`].
    pub fn encrypted(host: &Host, config: S3Config, encryption: &Encryption) -> Result<S3, ConfigError> {
        Ok(S3(Arc::new(Client::new(host, config, encryption)?)))
    }

    /// Looks for the bucket by reading a key. Credentials that may only write are no error.
    ///
    /// # Errors
    /// The bucket is missing, or the server cannot be reached.
    pub async fn find_bucket(&self, key: &Key) -> Result<(), StoreError> {
        Ok(self.0.require_bucket(&path(key)).await?)
    }
}

impl Store for S3 {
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
            match self.0.send(|| Box::pin(self.0.bucket().delete(&path))).await {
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
            let found: Vec<ObjectMeta> = self.0.send(|| Box::pin(page().take(LISTED_MAX).try_collect())).await?;
            let listed = |one: &ObjectMeta| Some(Listed { key: Key::new(one.location.as_ref())?, size: one.size });
            Ok(found.iter().filter_map(listed).collect())
        })
    }
}

impl fmt::Display for S3 {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "bucket {} at {}", self.0.config.bucket, self.0.origin)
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
        || object_store::Error::Generic { store: "S3", source: "the body differs from its range".into() };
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

//! A store whose changes need the consent of a guard.

use crate::guard::Guard;
use bytes::Bytes;
use ottla_host::BoxFuture;
use ottla_objects::{Head, Key, Listed, Parts, Put, Store, StoreError};
use std::fmt;
use std::ops::Range;
use std::sync::Arc;

struct Protected {
    guard: Guard,
    inner: Arc<dyn Store>,
}

impl Guard {
    /// Returns a store that reads as `store` does, and calls [`Guard::confirm`] before each put, copy and deletion.
    #[must_use]
    pub fn protect(&self, store: Arc<dyn Store>) -> Arc<dyn Store> {
        Arc::new(Protected { guard: self.clone(), inner: store })
    }
}

impl Store for Protected {
    fn put<'a>(&'a self, key: &'a Key, parts: Parts<'a>, how: Put) -> BoxFuture<'a, Result<(), StoreError>> {
        Box::pin(async move {
            self.guard.confirm().await?;
            self.inner.put(key, parts, how).await
        })
    }

    fn delete<'a>(&'a self, key: &'a Key) -> BoxFuture<'a, Result<(), StoreError>> {
        Box::pin(async move {
            self.guard.confirm().await?;
            self.inner.delete(key).await
        })
    }

    fn copy<'a>(&'a self, from: &'a Key, to: &'a Key) -> BoxFuture<'a, Result<(), StoreError>> {
        Box::pin(async move {
            self.guard.confirm().await?;
            self.inner.copy(from, to).await
        })
    }

    fn get<'a>(&'a self, key: &'a Key, range: Range<u64>) -> BoxFuture<'a, Result<Bytes, StoreError>> {
        self.inner.get(key, range)
    }

    fn head<'a>(&'a self, key: &'a Key) -> BoxFuture<'a, Result<Head, StoreError>> {
        self.inner.head(key)
    }

    fn has_folder_of<'a>(&'a self, key: &'a Key) -> BoxFuture<'a, Result<bool, StoreError>> {
        self.inner.has_folder_of(key)
    }

    fn list<'a>(
        &'a self,
        folder: Option<&'a Key>,
        after: Option<&'a Key>,
    ) -> BoxFuture<'a, Result<Vec<Listed>, StoreError>> {
        self.inner.list(folder, after)
    }
}

impl fmt::Display for Protected {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.inner.fmt(f)
    }
}

//! The place outside of the cluster that keeps its token.

use bytes::Bytes;
use ottla_host::BoxFuture;
use ottla_objects::{Key, Put, Store, StoreError, whole};
use std::fmt;
use std::sync::Arc;

const TOKEN_BYTES_MAX: u64 = 4096;

/// A short text that all copies of a cluster see. `Display` names what it guards, such as "bucket archive".
pub trait TokenHome: Send + Sync + fmt::Display + 'static {
    /// Returns the text, or [`StoreError::Missing`].
    fn read(&self) -> BoxFuture<'_, Result<Bytes, StoreError>>;

    /// Writes the text. [`Put::Create`] is used only after a read was refused.
    fn write(&self, text: String, how: Put) -> BoxFuture<'_, Result<(), StoreError>>;

    /// Returns true if the guarded data proves that another cluster has written it. The guard calls this while the cluster
    /// has no notes, which it may have lost or never had.
    fn has_foreign_data(&self) -> BoxFuture<'_, Result<bool, StoreError>> {
        Box::pin(std::future::ready(Ok(false)))
    }
}

/// A token in an object. Its key must name the cluster's id, so that different clusters can share a store.
pub struct TokenObject {
    /// The store, without protection.
    pub store: Arc<dyn Store>,
    /// The object, which is replaced and never deleted.
    pub key: Key,
}

impl TokenHome for TokenObject {
    fn read(&self) -> BoxFuture<'_, Result<Bytes, StoreError>> {
        self.store.get(&self.key, 0..TOKEN_BYTES_MAX)
    }

    fn write(&self, text: String, how: Put) -> BoxFuture<'_, Result<(), StoreError>> {
        self.store.put(&self.key, whole(text.into()), how)
    }
}

impl fmt::Display for TokenObject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.store.fmt(f)
    }
}

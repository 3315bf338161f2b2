//! The interface of an object store.

use bytes::Bytes;
use futures_util::stream::{self, BoxStream};
use ottla_host::BoxFuture;
use std::fmt;
use std::ops::Range;

/// A call of [`Store::list`] that returns fewer objects has returned the last ones.
pub const LISTED_MAX: usize = 1000;
/// S3's limit on the length of a key.
const KEY_BYTES_MAX: usize = 1024;

/// The name of an object: a relative path that cannot leave its bucket or directory.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Key(String);

/// The bytes of an object, in pieces of any size. The store takes a piece only when it has room for it.
pub type Parts<'a> = BoxStream<'a, Result<Bytes, StoreError>>;

/// What a put does if the key has an object.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Put {
    /// Replaces it.
    Replace,
    /// Fails with [`StoreError::Exists`]. If a response was lost, the existing object may be the caller's own.
    /// This is meant for small objects, because S3 receives them in one request.
    Create,
}

/// What the store knows of an object.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Head {
    /// Bytes of the object.
    pub size: u64,
    /// A text that changes with the content, if the store has one.
    pub etag: Option<String>,
}

/// An entry of a listing.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Listed {
    /// Name of the object.
    pub key: Key,
    /// Bytes of the object.
    pub size: u64,
}

/// Why a request failed. After `Busy` and `Failed`, a write may have happened, or may still happen.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum StoreError {
    /// The key has no object.
    #[error("the object does not exist")]
    Missing,
    /// [`Put::Create`] found an object.
    #[error("the object exists already")]
    Exists,
    /// The store is overloaded. A retry after a pause is safe.
    #[error("the store asks for fewer requests")]
    Busy,
    /// A retry is useless until a person acts. The text names the remedy.
    #[error("{0}")]
    Refused(String),
    /// The store cannot be reached, or the exchange broke off. A retry is safe.
    #[error("{0}")]
    Failed(String),
}

/// An object store. An object is visible whole or not at all, and it is durable when its put returns.
/// `Display` names the store for messages, without secrets.
pub trait Store: Send + Sync + fmt::Display {
    /// Writes an object. An error among the parts ends the put and is returned.
    fn put<'a>(&'a self, key: &'a Key, parts: Parts<'a>, how: Put) -> BoxFuture<'a, Result<(), StoreError>>;

    /// Returns the bytes of a range. They are fewer if the object ends inside or before the range.
    fn get<'a>(&'a self, key: &'a Key, range: Range<u64>) -> BoxFuture<'a, Result<Bytes, StoreError>>;

    /// Returns size and ETag of an object.
    fn head<'a>(&'a self, key: &'a Key) -> BoxFuture<'a, Result<Head, StoreError>>;

    /// Deletes an object. A missing object is no error.
    fn delete<'a>(&'a self, key: &'a Key) -> BoxFuture<'a, Result<(), StoreError>>;

    /// Returns false if the store keeps folders after their objects are deleted, and lacks that of the key. The key then
    /// never had an object here, or the directory is not mounted.
    fn has_folder_of<'a>(&'a self, _key: &'a Key) -> BoxFuture<'a, Result<bool, StoreError>> {
        Box::pin(std::future::ready(Ok(true)))
    }

    /// Copies an object inside of the store, and replaces the target.
    fn copy<'a>(&'a self, from: &'a Key, to: &'a Key) -> BoxFuture<'a, Result<(), StoreError>>;

    /// Returns the first [`LISTED_MAX`] or more objects below a folder (None: all) that follow `after`, the last key of
    /// the page before. Most stores sort by key, but SeaweedFS sorts folder by folder.
    fn list<'a>(
        &'a self,
        folder: Option<&'a Key>,
        after: Option<&'a Key>,
    ) -> BoxFuture<'a, Result<Vec<Listed>, StoreError>>;
}

impl Key {
    /// Checks a name. Returns None if it is too long, has a control character, or has a part that is empty, `.` or `..`.
    #[must_use]
    pub fn new(name: impl Into<String>) -> Option<Key> {
        let name = name.into();
        let has_plain_parts = name.split('/').all(|part| !matches!(part, "" | "." | ".."));
        (has_plain_parts && name.len() <= KEY_BYTES_MAX && !name.contains(char::is_control)).then_some(Key(name))
    }

    /// Returns the name.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns whether the key lies below a folder.
    #[must_use]
    pub fn is_in(&self, folder: &Key) -> bool {
        self.0.strip_prefix(&folder.0).is_some_and(|rest| rest.starts_with('/'))
    }
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Returns the parts of an object that is in memory.
pub fn whole(bytes: Bytes) -> Parts<'static> {
    Box::pin(stream::iter([Ok(bytes)]))
}

#[cfg(test)]
mod tests {
    use super::Key;

    #[test]
    fn key_cannot_leave_its_root() {
        for name in ["", "/etc/passwd", "a//b", "a/../../b", "./a", "a/", "a\nb", &"a".repeat(1025)] {
            assert_eq!(Key::new(name), None, "{name}");
        }
        assert!(Key::new("..a/b c+ü.log").is_some());
    }
}

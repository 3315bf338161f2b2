//! Why work on a remote segment failed.

use crate::layout::{Malformed, SegmentRef};
use ottla_objects::StoreError;

/// Why work on a remote segment failed. [`RemoteStorage`](super::RemoteStorage) logs `Unavailable`, `Refused` and
/// `Damaged` itself.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum RemoteError {
    /// An object does not exist. The segment may have been deleted since it was looked up.
    #[error("{0}")]
    Missing(String),
    /// The store is away or overloaded. A retry is safe.
    #[error("{0}")]
    Unavailable(String),
    /// A retry is useless until a person acts. The text names the remedy.
    #[error("{0}")]
    Refused(String),
    /// An object is damaged, also in a second download.
    #[error("{0}")]
    Damaged(String),
    /// The local segment cannot be copied.
    #[error("{0}")]
    Local(String),
}

impl From<StoreError> for RemoteError {
    fn from(error: StoreError) -> RemoteError {
        match error {
            StoreError::Refused(remedy) => RemoteError::Refused(remedy),
            StoreError::Missing | StoreError::Exists | StoreError::Busy | StoreError::Failed(_) => {
                RemoteError::Unavailable(error.to_string())
            }
        }
    }
}

impl RemoteError {
    pub(super) fn of_store(segment: &SegmentRef, error: StoreError) -> RemoteError {
        match error {
            StoreError::Missing => RemoteError::Missing(format!("an object of {segment} is missing in the store")),
            StoreError::Refused(_) | StoreError::Exists | StoreError::Busy | StoreError::Failed(_) => error.into(),
        }
    }

    /// Returns the conversion of a fault in the objects of a segment.
    pub(super) fn damage_of(segment: &SegmentRef) -> impl Fn(Malformed) -> RemoteError {
        move |what| RemoteError::Damaged(format!("remote {segment} is damaged: {what}"))
    }
}

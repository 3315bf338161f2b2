//! Finds out what a store does with a conditional put.

use crate::store::{Key, Put, Store, StoreError, whole};
use bytes::Bytes;

/// What a store does with [`Put::Create`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Conditions {
    /// It keeps an existing object.
    Honoured,
    /// It replaces an existing object.
    Ignored,
    /// It refuses the request with this text, although it takes other puts.
    Refused(String),
}

impl Conditions {
    /// Probes a store with an object that always has this content. The object exists afterwards.
    ///
    /// # Errors
    /// The store takes no put of the object.
    pub async fn probe(store: &dyn Store, key: &Key, content: Bytes) -> Result<Conditions, StoreError> {
        for _ in 0..2 {
            match store.put(key, whole(content.clone()), Put::Create).await {
                Ok(()) => {}
                Err(StoreError::Exists) => return Ok(Conditions::Honoured),
                Err(StoreError::Refused(why)) => {
                    return store.put(key, whole(content), Put::Replace).await.map(|()| Conditions::Refused(why));
                }
                Err(error) => return Err(error),
            }
        }
        Ok(Conditions::Ignored)
    }
}

//! A login that may read, list and create, but not replace.

use super::Backups;
use bytes::Bytes;
use ottla_host::BoxFuture;
use ottla_objects::testing::MemoryStore;
use ottla_objects::{Conditions, Head, Key, Listed, Opened, Parts, Put, Store, StoreError};
use std::fmt;
use std::ops::Range;
use std::sync::Arc;

type Reply<'a, T> = BoxFuture<'a, Result<T, StoreError>>;

/// Like Azure, it checks the right to replace an object before the condition of the request.
#[derive(Default)]
struct CreateOnlyStore(MemoryStore);

impl Store for CreateOnlyStore {
    fn put<'a>(&'a self, key: &'a Key, parts: Parts<'a>, how: Put) -> Reply<'a, ()> {
        if self.0.keys().contains(key) { refused() } else { self.0.put(key, parts, how) }
    }

    fn get<'a>(&'a self, key: &'a Key, range: Range<u64>) -> Reply<'a, Bytes> {
        self.0.get(key, range)
    }

    fn head<'a>(&'a self, key: &'a Key) -> Reply<'a, Head> {
        self.0.head(key)
    }

    fn delete<'a>(&'a self, _: &'a Key) -> Reply<'a, ()> {
        refused()
    }

    fn copy<'a>(&'a self, _: &'a Key, _: &'a Key) -> Reply<'a, ()> {
        refused()
    }

    fn list<'a>(&'a self, folder: Option<&'a Key>, after: Option<&'a Key>) -> Reply<'a, Vec<Listed>> {
        self.0.list(folder, after)
    }
}

impl fmt::Display for CreateOnlyStore {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("memory")
    }
}

fn refused<'a>() -> Reply<'a, ()> {
    Box::pin(std::future::ready(Err(StoreError::Refused("AuthorizationPermissionMismatch".to_owned()))))
}

#[tokio::test]
async fn login_that_may_only_create_passes_the_probe_and_learns_that_an_object_exists() {
    let opened = Opened { store: Arc::new(CreateOnlyStore::default()), root: "memory".into(), prefix: String::new() };
    let backups = Backups::new(&ottla_host::real::host_of_caller().unwrap(), opened, Vec::new(), None).unwrap();
    let archive = backups.of("east");
    for _ in 0..2 {
        assert!(matches!(backups.announce(&archive).await, Ok(Conditions::Honoured)));
    }
    let key = Key::new("east/state").unwrap();
    archive.create(&key, "first".into()).await.unwrap();
    assert!(matches!(archive.create(&key, "second".into()).await, Err(StoreError::Exists)));
}

use super::target;
use crate::restore::{Bucket, Plan, RestoreError, SavedMetadata, Wish, prepare};
use crate::storage::{RemoteStorage, Resources, StorageSettings};
use bytes::Bytes;
use futures_util::future::join;
use ottla_host::BoxFuture;
use ottla_objects::testing::MemoryStore;
use ottla_objects::{Head, Key, Listed, Parts, Put, Store, StoreError};
use ottla_sim::Sim;
use std::fmt;
use std::ops::Range;
use std::sync::Arc;

/// A store that ignores the condition of a put.
#[derive(Default)]
struct Unconditional(MemoryStore);

impl fmt::Display for Unconditional {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl Store for Unconditional {
    fn put<'a>(&'a self, key: &'a Key, parts: Parts<'a>, _: Put) -> BoxFuture<'a, Result<(), StoreError>> {
        self.0.put(key, parts, Put::Replace)
    }

    fn get<'a>(&'a self, key: &'a Key, range: Range<u64>) -> BoxFuture<'a, Result<Bytes, StoreError>> {
        self.0.get(key, range)
    }

    fn head<'a>(&'a self, key: &'a Key) -> BoxFuture<'a, Result<Head, StoreError>> {
        self.0.head(key)
    }

    fn delete<'a>(&'a self, key: &'a Key) -> BoxFuture<'a, Result<(), StoreError>> {
        self.0.delete(key)
    }

    fn copy<'a>(&'a self, from: &'a Key, to: &'a Key) -> BoxFuture<'a, Result<(), StoreError>> {
        self.0.copy(from, to)
    }

    fn list<'a>(
        &'a self,
        folder: Option<&'a Key>,
        after: Option<&'a Key>,
    ) -> BoxFuture<'a, Result<Vec<Listed>, StoreError>> {
        self.0.list(folder, after)
    }
}

/// Runs a story on a store in which the cluster `old` has saved its metadata.
fn run(store: Arc<dyn Store>, story: impl AsyncFnOnce(RemoteStorage, Bucket)) {
    Sim::run(1, async |sim: Sim| {
        let given = [("rsm.config.storage.root".to_owned(), "/unused".to_owned())].into();
        let settings = StorageSettings::read(None, "rsm.config.", &given).unwrap();
        let resources = Resources { memory_bytes: 1 << 20, cache_dir: None };
        let storage = RemoteStorage::over(&sim.node("node").host(), store, &settings, resources).unwrap();
        let old = Bucket::new(&storage.archive().unwrap(), "old");
        old.save_metadata(&SavedMetadata::default()).await.unwrap();
        story(storage, old).await;
    });
}

/// Each node would make another plan.
async fn restore(storage: &RemoteStorage, cluster_id: &str, node: i32) -> Result<Plan, RestoreError> {
    prepare(storage, &Wish { source: None, cluster_id: cluster_id.into(), node, target: Some(target(&[node])) }).await
}

#[test]
fn nodes_that_are_formatted_at_once_get_one_plan() {
    run(Arc::new(MemoryStore::default()), async |storage, old| {
        let (one, other) = join(restore(&storage, "new", 1), restore(&storage, "new", 2)).await;
        assert_eq!(one.unwrap(), other.unwrap());
        assert_eq!(old.successor().await.unwrap().as_deref(), Some("new"));
    });
}

#[test]
fn restore_that_ended_after_its_claim_is_completed_only_under_its_id() {
    run(Arc::new(MemoryStore::default()), async |storage, old| {
        old.archive.create_text("ottla/old/claim", "first").await.unwrap();
        assert!(restore(&storage, "second", 1).await.unwrap_err().to_string().ends_with("--cluster-id=first"));
        restore(&storage, "first", 1).await.unwrap();
        assert!(restore(&storage, "second", 1).await.unwrap().report[0].starts_with("Restoring cluster first."));
        assert!(matches!(restore(&storage, "first", 2).await, Err(RestoreError::UsedId(_))));
    });
}

#[test]
fn store_without_conditional_puts_takes_saves_and_refuses_a_restore() {
    run(Arc::new(Unconditional::default()), async |storage, old| {
        assert!(matches!(restore(&storage, "new", 1).await, Err(RestoreError::Unconditional)));
        assert_eq!(old.successor().await, Ok(None));
    });
}

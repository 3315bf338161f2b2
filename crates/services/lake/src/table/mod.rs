//! One table on a store: its state, the rows on their way into it, and its maintenance.

mod deletes;
mod garbage;
mod index;
mod reader;
mod recreated;
mod retype;
mod rewrite;
mod staging;
mod state;
pub(crate) mod status;
mod tidy;
mod upserts;
mod writer;

pub(crate) use index::Indexes;
pub(crate) use writer::{Caches, Writer};

use crate::catalog::Catalog;
use crate::error::TableError;
use crate::format::progress::Cluster;
use crate::settings::TableSettings;
use ottla_guard::Guard;
use ottla_host::Host;
use ottla_objects::StoreError;
use std::collections::BTreeMap;
use std::sync::atomic::AtomicUsize;

/// What the tables of a process share.
pub(crate) struct Context {
    pub(crate) host: Host,
    pub(crate) catalog: Catalog,
    pub(crate) guard: Option<Guard>,
    pub(crate) cluster: Cluster,
    /// The settings of the registry's client.
    pub(crate) registry: Option<BTreeMap<String, String>>,
    pub(crate) memory_bytes: usize,
    /// The bytes of all rows that are in no file yet.
    pub(crate) buffered: AtomicUsize,
    /// The tables that this process writes.
    pub(crate) tables: AtomicUsize,
    pub(crate) indexes: Indexes,
    /// One merge runs at a time, because it holds row groups in memory.
    pub(crate) merging: tokio::sync::Mutex<()>,
}

/// A topic and the part of it that one writer reads.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Job {
    pub(crate) topic: String,
    pub(crate) topic_id: String,
    pub(crate) partitions: i32,
    /// Whether the topic itself has `ottla.lake.enable`.
    pub(crate) is_named: bool,
    /// Whether a mirror fills the topic.
    pub(crate) is_copy: bool,
    /// Whether the topic has come back from a backup, under a new id.
    pub(crate) is_restored: bool,
    /// `delete.retention.ms`, if the topic is compacted.
    pub(crate) tombstone_ms: Option<i64>,
    pub(crate) settings: TableSettings,
    /// Its number among the writers of the table. The first one also maintains the table.
    pub(crate) writer: i32,
}

impl Job {
    /// Returns the partitions that this writer reads.
    pub(crate) fn share(&self) -> impl Iterator<Item = i32> + '_ {
        (0..self.partitions).filter(|partition| partition % self.settings.writers == self.writer)
    }
}

impl Context {
    /// Returns the most bytes of values that are collected for one row group.
    fn group_bytes(&self) -> usize {
        (self.memory_bytes / 8).min(16 << 20)
    }

    /// Fails unless this cluster may change its tables now.
    async fn confirm(&self) -> Result<(), TableError> {
        let Some(guard) = &self.guard else { return Ok(()) };
        guard.confirm().await.map_err(|error| match error {
            StoreError::Refused(why) => TableError::Refused(why),
            other => TableError::Unavailable(other.to_string()),
        })
    }

    pub(crate) fn new(
        host: &Host,
        catalog: Catalog,
        cluster: Cluster,
        registry: Option<BTreeMap<String, String>>,
        memory_bytes: usize,
        indexes: Indexes,
    ) -> Context {
        let [buffered, tables] = [0; 2].map(AtomicUsize::new);
        Context {
            host: host.clone(),
            catalog,
            guard: None,
            cluster,
            registry,
            memory_bytes,
            buffered,
            tables,
            indexes,
            merging: tokio::sync::Mutex::new(()),
        }
    }
}

#[cfg(test)]
mod tests;

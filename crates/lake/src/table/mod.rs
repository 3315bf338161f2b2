//! One table on a store: its state, the rows on their way into it, and its maintenance.

mod deletes;
mod garbage;
mod index;
mod reader;
mod rewrite;
mod staging;
mod state;
pub(crate) mod status;
mod tidy;
mod upserts;
mod writer;

pub(crate) use index::Indexes;
pub(crate) use writer::{Caches, Job, Writer};

use crate::catalog::Catalog;
use ottla_host::Host;
use std::collections::BTreeMap;
use std::sync::atomic::AtomicUsize;

/// What the tables of a process share.
pub(crate) struct Context {
    pub(crate) host: Host,
    pub(crate) catalog: Catalog,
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

impl Context {
    pub(crate) fn new(
        host: &Host,
        catalog: Catalog,
        registry: Option<BTreeMap<String, String>>,
        memory_bytes: usize,
        indexes: Indexes,
    ) -> Context {
        let [buffered, tables] = [0; 2].map(AtomicUsize::new);
        Context {
            host: host.clone(),
            catalog,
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

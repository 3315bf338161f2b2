//! The lake of one process: its threads, its part of the tables, and an owner for each of them.

mod gaps;
mod group;
mod guard;
mod owner;
mod positions;
mod report;
mod supervisor;

use crate::LakeConfig;
use crate::table::status::Board;
use ottla_host::real::Runtime;
use ottla_host::{Host, Loggers};
use ottla_wire::Uuid;
use std::collections::BTreeMap;
use std::io;
use std::num::NonZero;
use std::sync::Arc;
use tokio::sync::{oneshot, watch};

/// The niceness of the lake's threads, so that producers and consumers come first.
const NICENESS: i32 = 10;

/// A topic that has a table.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LakeTopic {
    /// Its name.
    pub name: String,
    /// Its id.
    pub id: Uuid,
    /// The number of its partitions.
    pub partitions: i32,
    /// Whether it has `ottla.lake.enable` itself, and is not chosen by a default or a pattern.
    pub is_named: bool,
    /// Whether a mirror fills it.
    pub is_copy: bool,
    /// Whether it has come back from a backup, under a new id.
    pub is_restored: bool,
    /// Its `delete.retention.ms`, if `cleanup.policy` has `compact`.
    pub tombstone_ms: Option<i64>,
    /// Its `retention.ms`; negative for no limit.
    pub retention_ms: i64,
    /// The value of each of the lake's topic settings.
    pub settings: BTreeMap<String, String>,
}

/// What the lake of a cluster has to do.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct Wanted {
    /// The topics with a table.
    pub topics: Vec<LakeTopic>,
    /// Whether no other process can write tables, so that this one needs no group.
    pub is_alone: bool,
}

/// This process among those that write the tables of a cluster.
#[derive(Clone)]
pub struct Member {
    /// A name that stays when it is restarted.
    pub name: String,
    /// The group of all processes that have the same tables.
    pub group: String,
    /// A name for its index directory that no other process on this machine has.
    pub directory: String,
    /// The settings of its Kafka client.
    pub client: BTreeMap<String, String>,
    /// Where it runs, by which a copy of the cluster differs from its original.
    pub place: ottla_guard::Place,
}

/// The threads that write tables.
pub struct Lake {
    wanted: watch::Sender<Wanted>,
    ended: oneshot::Receiver<()>,
}

impl Lake {
    /// Starts the threads and returns at once.
    ///
    /// # Errors
    /// The system has no thread.
    pub fn start(config: LakeConfig, member: Member, board: Board, loggers: Arc<dyn Loggers>) -> io::Result<Lake> {
        let (wanted, changes) = watch::channel(Wanted::default());
        let (ends, ended) = oneshot::channel();
        let half = std::thread::available_parallelism().map_or(1, NonZero::get).div_ceil(2);
        let work = move || {
            ottla_host::real::platform::set_thread_niceness(NICENESS);
            match Runtime::start(if config.rows.threads == 0 { half } else { config.rows.threads }) {
                Ok(runtime) => {
                    let host = Host { loggers, ..runtime.host() };
                    runtime.block_on(Box::pin(supervisor::run(host, config, member, board, changes)));
                    runtime.abandon();
                }
                Err(error) => tracing::error!(%error, "no table is written, because the lake's threads cannot start"),
            }
            let _ = ends.send(());
        };
        std::thread::Builder::new().name("lake".to_owned()).spawn(work)?;
        Ok(Lake { wanted, ended })
    }

    /// Starts and stops tables.
    pub fn set(&self, wanted: Wanted) {
        self.wanted.send_if_modified(|known| std::mem::replace(known, wanted) != *known);
    }

    /// Commits what has been read, for a few seconds at most, and leaves the group. The brokers must still serve.
    pub async fn stop(self) {
        drop(self.wanted);
        let _ = self.ended.await;
    }
}

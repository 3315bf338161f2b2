//! The records that are being loaded from disks for one connection.
//!
//! A load outlives the fetch that began it. So a fetch can return its warm partitions at once, and a later fetch finds the
//! others in the page cache.

use crate::api::context::{Partition, ReadOptions, Rest};
use crate::partitions::reads::{self, LocalRead};
use crate::timings::clients::Presence;
use ottla_host::Watched;
use ottla_host::cold::READER_THREADS;
use ottla_host::tasks::TaskHandle;
use ottla_wire::ids::Offset;
use parking_lot::Mutex;
use std::sync::{Arc, OnceLock};

/// The loads of a connection. They end with it.
pub(crate) struct ColdLoads {
    /// Lock order: before the locks of the runtime.
    running: Mutex<Vec<RunningLoad>>,
    /// The number of loads that have ended.
    pub(crate) ended: Watched<u64>,
}

struct RunningLoad {
    load: Arc<ColdLoad>,
    task: Arc<dyn TaskHandle>,
}

/// One read of one partition.
pub(crate) struct ColdLoad {
    partition: Arc<Partition>,
    reading: ReadOptions,
    /// The number of the log's truncations at the start.
    generation: u64,
    /// The limits of readers at the start.
    ends: [Offset; 3],
    pub(crate) result: OnceLock<LocalRead>,
}

impl ColdLoad {
    /// Returns whether this is the same read, of a log that was not truncated since. A result that is empty or reaches the end
    /// holds only while the log stands still. It would hide new records, and backups skip to the high watermark of an empty one.
    pub(crate) fn is_of(&self, partition: &Arc<Partition>, reading: ReadOptions) -> bool {
        let is_at_end = matches!(self.result.get(), Some(Ok(records)) if records.slice.is_empty() || records.slice.rest == Rest::None);
        Arc::ptr_eq(&self.partition, partition)
            && (!is_at_end || self.ends == ends_of(partition))
            && self.reading == reading
            && self.generation == partition.view().generation()
    }
}

impl ColdLoads {
    pub(crate) fn new() -> Arc<ColdLoads> {
        Arc::new(ColdLoads { running: Mutex::default(), ended: Watched::new(0) })
    }

    /// Begins or joins a load. Returns None if another load must end first: a connection has one for each partition, and
    /// one for each thread of a directory. So connections take turns, however many partitions they read.
    pub(crate) fn begin(
        self: &Arc<Self>,
        partition: &Arc<Partition>,
        reading: ReadOptions,
        presence: &Arc<Presence>,
    ) -> Option<Arc<ColdLoad>> {
        let mut running = self.running.lock();
        let loads = || running.iter().map(|running| &running.load);
        if let Some(load) = loads().find(|load| Arc::ptr_eq(&load.partition, partition)) {
            return load.is_of(partition, reading).then(|| load.clone());
        }
        let dir = partition.view().log_dir();
        if loads().filter(|load| Arc::ptr_eq(load.partition.view().log_dir(), dir)).count() >= READER_THREADS as usize {
            return None;
        }
        let generation = partition.view().generation();
        let load = Arc::new(ColdLoad {
            partition: partition.clone(),
            reading,
            generation,
            ends: ends_of(partition),
            result: OnceLock::new(),
        });
        let task = dir.host().tasks.spawn("cold read", Box::pin(self.run(load.clone(), presence.clone())));
        running.push(RunningLoad { load: load.clone(), task });
        Some(load)
    }

    fn run(self: &Arc<Self>, load: Arc<ColdLoad>, presence: Arc<Presence>) -> impl Future<Output = ()> + use<> {
        let loads = Arc::downgrade(self);
        async move {
            let result = reads::load(&load.partition, load.reading).await;
            presence.add_loaded(result.as_ref().map_or(0, |records| records.slice.length.into()));
            load.result.get_or_init(|| result);
            if let Some(loads) = loads.upgrade() {
                loads.running.lock().retain(|running| !Arc::ptr_eq(&running.load, &load));
                loads.ended.change(|count| count + 1);
            }
        }
    }
}

impl Drop for ColdLoads {
    fn drop(&mut self) {
        self.running.get_mut().iter().for_each(|running| running.task.abort());
    }
}

fn ends_of(partition: &Partition) -> [Offset; 3] {
    [partition.stable(), partition.watermark(), partition.view().end()]
}

//! Shared state and metrics of the compaction workers (`LogCleaner` and `LogCleanerManager` in Kafka).

use super::Storage;
use ottla_host::Monotonic;
use ottla_host::metric::{Metric, Scrape, Unit};
use ottla_log::compact::{Plan, Stats};
use ottla_metadata::Image;
use ottla_metadata::condition::DeletionHold;
use ottla_replica::Partition;
use ottla_wire::Uuid;
use parking_lot::Mutex;
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

const fn gauge(name: &'static str, unit: Unit, doc: &'static str) -> Metric {
    Metric::gauge(name, unit, doc)
}

const UNCLEANABLE: Metric = gauge(
    "kafka_log_logcleanermanager_uncleanable_partitions_count",
    Unit::Count,
    "Partitions that cannot be compacted because their logs are damaged",
)
.with_labels(&["logDirectory"]);
const UNCLEANABLE_BYTES: Metric = gauge(
    "kafka_log_logcleanermanager_uncleanable_bytes",
    Unit::Bytes,
    "Uncompacted bytes in partitions that cannot be compacted",
)
.with_labels(&["logDirectory"]);
const DIRTY: Metric = gauge(
    "kafka_log_logcleanermanager_max_dirty_percent",
    Unit::Count,
    "Largest share of a log that was not compacted yet, in percent",
);
const SINCE_LAST_RUN: Metric = gauge(
    "kafka_log_logcleanermanager_time_since_last_run_ms",
    Unit::Millis,
    "Time since the log cleaner last checked for logs to compact",
);
const BUFFER_USED: Metric = gauge(
    "kafka_log_logcleaner_max_buffer_utilization_percent",
    Unit::Count,
    "Share of the room for keys that the last compaction has used, in percent",
);
const RECOPIED: Metric = gauge(
    "kafka_log_logcleaner_cleaner_recopy_percent",
    Unit::Count,
    "Share of the bytes that stayed in the last compaction, in percent",
);
const CLEAN_TIME: Metric =
    gauge("kafka_log_logcleaner_max_clean_time_secs", Unit::Seconds, "Time that the last compaction took");
const DELAY: Metric = gauge(
    "kafka_log_logcleaner_max_compaction_delay_secs",
    Unit::Seconds,
    "Longest time by which records are older than max.compaction.lag.ms and not compacted",
);
const DEAD_THREADS: Metric =
    gauge("kafka_log_logcleaner_deadthreadcount", Unit::Count, "Threads of log compaction that have died");

/// Identifies a partition by topic id, because a topic may be deleted and recreated.
type Id = (Uuid, i32);

fn id_of(partition: &Partition) -> Id {
    (partition.topic_id(), partition.index().0)
}

/// Result of a scan of all logs.
#[derive(Default)]
pub(crate) struct Look {
    dirty_ppm: u32,
    overdue_ms: i64,
}

impl Look {
    pub(crate) fn note(&mut self, plan: &Plan) {
        self.dirty_ppm = self.dirty_ppm.max(plan.dirty_ppm());
        self.overdue_ms = self.overdue_ms.max(plan.overdue_ms);
    }
}

#[derive(Default)]
struct State {
    taken: BTreeSet<Id>,
    /// Uncleanable partitions, with their directories and dirty bytes.
    uncleanable: BTreeMap<Id, (String, u64)>,
    look: Look,
    looked: Monotonic,
    last: (Stats, Duration),
}

/// State shared by all compaction workers.
#[derive(Default)]
pub(crate) struct Cleaner {
    /// Lock order: a leaf.
    state: Mutex<State>,
}

/// A log that one worker compacts, until this is dropped.
pub(crate) struct Taken {
    cleaner: Arc<Cleaner>,
    id: Id,
    dir: String,
}

impl Drop for Taken {
    fn drop(&mut self) {
        self.cleaner.state.lock().taken.remove(&self.id);
    }
}

impl Taken {
    /// Records the statistics of a finished compaction.
    pub(crate) fn done(&self, stats: Stats, took: Duration) {
        self.cleaner.state.lock().last = (stats, took);
    }

    /// Marks the log as uncleanable.
    pub(crate) fn is_uncleanable(&self, dirty_bytes: u64) {
        self.cleaner.state.lock().uncleanable.insert(self.id, (self.dir.clone(), dirty_bytes));
    }
}

impl Cleaner {
    /// Returns whether a partition is neither being compacted nor uncleanable.
    pub(crate) fn is_free(&self, partition: &Partition) -> bool {
        let (state, id) = (self.state.lock(), id_of(partition));
        !state.taken.contains(&id) && !state.uncleanable.contains_key(&id)
    }

    /// Claims a partition. Returns None if another worker has claimed it.
    pub(crate) fn take(self: &Arc<Cleaner>, partition: &Partition) -> Option<Taken> {
        let id = id_of(partition);
        let is_first = self.state.lock().taken.insert(id);
        let dir = partition.view().log_dir().path().display().to_string();
        is_first.then(|| Taken { cleaner: self.clone(), id, dir })
    }

    pub(crate) fn looked(&self, look: &Look, now: Monotonic) {
        let mut state = self.state.lock();
        state.look = Look { ..*look };
        state.looked = now;
    }

    /// Forgets a partition that is gone or repaired.
    pub(crate) fn forget(&self, partition: &Partition) {
        self.state.lock().uncleanable.remove(&id_of(partition));
    }

    /// Returns the number of partitions whose compaction has failed for good.
    pub(crate) fn uncleanable(&self) -> usize {
        self.state.lock().uncleanable.len()
    }

    /// Returns the number of uncleanable partitions in a log directory, and their dirty bytes.
    fn uncleanable_in(&self, dir: &str) -> (usize, u64) {
        let state = self.state.lock();
        let here = || state.uncleanable.values().filter(|(of, _)| of == dir);
        (here().count(), here().map(|(_, bytes)| *bytes).sum())
    }

    fn collect(&self, now: Monotonic, scrape: &mut Scrape<'_>) {
        let state = self.state.lock();
        scrape.put(&DIRTY, &[], f64::from(state.look.dirty_ppm / 10_000));
        scrape.put(&SINCE_LAST_RUN, &[], (now - state.looked).as_millis() as f64);
        let (stats, took) = &state.last;
        scrape.put(&BUFFER_USED, &[], stats.keys_percent as f64);
        scrape.put(&RECOPIED, &[], (100 * stats.bytes_written / stats.bytes_read.max(1)) as f64);
        scrape.put(&CLEAN_TIME, &[], took.as_secs() as f64);
        scrape.put(&DELAY, &[], (state.look.overdue_ms / 1000) as f64);
        // Always zero, because a panic in a worker ends the process.
        scrape.put(&DEAD_THREADS, &[], 0.0);
    }
}

impl Storage {
    /// Returns the brokers that have been out of sync for longer than `delete.retention.ms` in compacted partitions led here.
    pub(crate) fn deletion_holds(&self, image: &Image) -> Vec<DeletionHold> {
        let now = self.host.clock.monotonic();
        let mut examples = BTreeMap::new();
        self.registry.each_topic(|hosted| {
            let Some(topic) = image.topic_by_id(&hosted.id).filter(|_| hosted.rules.is_compacted()) else { return };
            let retention = LazyCell::new(|| {
                Duration::from_millis(self.topic_config(image, topic).delete_retention_ms.unsigned_abs())
            });
            for partition in hosted.open().filter(|partition| partition.leads().is_ok()) {
                for (broker, _) in partition.absences().into_iter().filter(|(_, since)| now.since(*since) > *retention)
                {
                    examples.entry(broker.0).or_insert_with(|| partition.view().name().to_string());
                }
            }
        });
        examples.into_iter().map(|(broker, example)| DeletionHold { broker, example }).collect()
    }

    /// Exports the compaction metrics.
    pub(crate) fn collect_cleaner(&self, scrape: &mut Scrape<'_>) {
        for dir in self.dirs() {
            let path = dir.path().display().to_string();
            let (partitions, bytes) = self.cleaner.uncleanable_in(&path);
            scrape.put(&UNCLEANABLE, &[&path], partitions as f64);
            scrape.put(&UNCLEANABLE_BYTES, &[&path], bytes as f64);
        }
        self.cleaner.collect(self.host.clock.monotonic(), scrape);
    }
}

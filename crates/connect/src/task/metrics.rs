//! The metrics of tasks. They count on across the restarts of a task.

use ottla_connector::plugin::PluginType;
use ottla_host::metric::{Counter, Metric, Scrape, Unit};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, OnceLock, Weak};

/// The numbers of one task.
#[derive(Default)]
pub(super) struct Counts {
    /// Whether it is a source or a sink, once its class is known.
    pub(super) kind: OnceLock<PluginType>,
    pub(super) is_in_java: AtomicBool,
    /// Records before the transforms.
    pub(super) read: Counter,
    /// Those of them that a sink has read again, after its target refused them.
    pub(super) repeated: Counter,
    /// Records that were given to the producer or to a writer.
    pub(super) written: Counter,
    pub(super) commits: Counter,
    pub(super) errors: Counter,
    pub(super) skipped: Counter,
    pub(super) logged: Counter,
    pub(super) retries: Counter,
    pub(super) dead_letters: Counter,
    pub(super) rejected: Counter,
    pub(super) dropped: Counter,
    pub(super) restarts: Counter,
    pub(super) partitions: AtomicU64,
    pub(super) behind_ms: AtomicU64,
    /// The newest values of the connector's own metrics, by name. Lock order: after the lock of [`Tasks`].
    pub(super) own: Mutex<BTreeMap<&'static str, (&'static Metric, f64)>>,
}

impl Counts {
    /// Adds to counters of the connector's own.
    pub(super) fn add_own(&self, counts: impl Iterator<Item = (&'static Metric, u64)>) {
        for (metric, more) in counts {
            self.own.lock().entry(metric.name).or_insert((metric, 0.0)).1 += more as f64;
        }
    }
}

/// The kind of task that has a metric, if not all do, and its value.
type Reading = (Option<PluginType>, fn(&Counts) -> u64);

const SOURCE: Option<PluginType> = Some(PluginType::Source);
const SINK: Option<PluginType> = Some(PluginType::Sink);
/// The ends of the metrics that Apache's worker does not measure. A Java task lacks them, because 0 would look healthy.
const UNKNOWN_IN_JAVA: [&str; 2] = ["_seconds_behind", "_rejected_records_total"];

macro_rules! metrics {
    ($($kind:ident $name:literal $unit:ident $of:ident $value:expr, $doc:literal;)+) => {
        /// The metrics that tasks have.
        pub const METRICS: &[Metric] =
            &[$(Metric::$kind(concat!("kafka_connect_", $name), Unit::$unit, $doc).with_labels(&["connector", "task"])),+];
        const READINGS: &[Reading] = &[$(($of, $value)),+];
    };
}

metrics! {
    counter "source_task_source_record_poll_total" Records SOURCE |it| it.read.get(),
        "Records that a source has polled";
    counter "source_task_source_record_write_total" Records SOURCE |it| it.written.get(),
        "Records that a source has given to its producer";
    counter "sink_task_sink_record_read_total" Records SINK |it| it.read.get(),
        "Records that a sink has consumed";
    counter "sink_task_sink_record_send_total" Records SINK |it| it.written.get(),
        "Records that a sink has given to its writers";
    counter "sink_task_offset_commit_completion_total" Count SINK |it| it.commits.get(),
        "Commits of a sink's offsets";
    gauge "sink_task_partition_count" Count SINK |it| it.partitions.load(Relaxed),
        "Partitions of a sink task";
    gauge "task_error_total_record_errors" Records None |it| it.errors.get(), "Bad records";
    gauge "task_error_total_record_failures" Count None |it| it.errors.get() + it.retries.get(),
        "Bad records and repeated lookups";
    gauge "task_error_total_records_skipped" Records None |it| it.skipped.get(),
        "Bad records that were skipped";
    gauge "task_error_total_errors_logged" Records None |it| it.logged.get(), "Bad records that were logged";
    gauge "task_error_total_retries" Count None |it| it.retries.get(), "Repeated lookups of converters";
    gauge "task_error_deadletterqueue_produce_requests" Records SINK |it| it.dead_letters.get(),
        "Dead letters";
    counter "task_error_rejected_records_total" Records SINK |it| it.rejected.get(),
        "Records that the target has rejected";
    counter "sink_task_ignored_records_total" Records SINK |it| it.dropped.get(),
        "Records that an SQL query has left out, because they came too late or had no key";
    counter "connector_task_restarts_total" Count None |it| it.restarts.get(), "Restarts after a fault";
    gauge "sink_task_seconds_behind" Seconds SINK |it| it.behind_ms.load(Relaxed) / 1000,
        "Age of the last batch in the slowest partition that has more, else 0";
}

/// The counts of all tasks by connector and number.
#[derive(Default)]
pub(super) struct Tasks(Mutex<BTreeMap<(String, u32), Weak<Counts>>>);

impl Tasks {
    /// Returns the counts of a new task. They are shown until they are dropped.
    pub(super) fn add(&self, connector: &str, id: u32) -> Arc<Counts> {
        let (counts, mut tasks) = (Arc::default(), self.0.lock());
        tasks.retain(|_, counts| counts.strong_count() > 0);
        tasks.insert((connector.to_owned(), id), Arc::downgrade(&counts));
        counts
    }

    pub(super) fn scrape(&self, scrape: &mut Scrape<'_>) {
        for ((connector, id), counts) in self.0.lock().iter() {
            let (Some(counts), id) = (counts.upgrade(), id.to_string()) else { continue };
            let kind = &counts.kind.get().copied();
            for (metric, (_, value)) in METRICS.iter().zip(READINGS).filter(|(_, (of, _))| of.is_none() || of == kind) {
                if !counts.is_in_java.load(Relaxed) || !UNKNOWN_IN_JAVA.iter().any(|end| metric.name.ends_with(end)) {
                    scrape.put(metric, &[connector, &id], value(&counts) as f64);
                }
            }
            counts.own.lock().values().for_each(|(metric, value)| scrape.put(metric, &[connector, &id], *value));
        }
    }
}

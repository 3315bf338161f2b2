//! A sink that consumes its topics itself, as a Streams application does. The worker only spreads and supervises its tasks.

use crate::{Done, Properties};
use ottla_host::BoxFuture;

/// An open connector whose tasks have their own clients.
pub trait Application: Send + Sync {
    /// Runs one task until [`TaskObserver::stopping`] ends, or until a fault.
    fn run<'a>(&'a self, task: ApplicationTask, observer: &'a dyn TaskObserver) -> BoxFuture<'a, Done>;
}

/// The settings of the worker for one task.
pub struct ApplicationTask {
    pub id: u32,
    /// The consumer group of the sink.
    pub group: String,
    /// The settings of its clients, under the prefixes `consumer.`, `producer.` and `admin.`.
    pub clients: Properties,
    /// The settings of the value converter, which may name a schema registry and its login.
    pub registry: Properties,
    /// `ottla.state.dir`, or an empty text.
    pub state_dir: String,
}

/// Numbers of records since the last report.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct RecordCounts {
    pub read: u64,
    /// Bad records that were skipped or became dead letters.
    pub skipped: u64,
    /// Records that came too late or had no key.
    pub dropped: u64,
}

/// The worker's side of a running task.
pub trait TaskObserver: Send + Sync {
    /// Shows the task as running, with the topics that it reads and writes.
    fn running(&self, topics: &[String]);

    /// Adds to the metrics of the task.
    fn count(&self, counts: RecordCounts);

    /// Ends when the task should commit and return.
    fn stopping(&self) -> BoxFuture<'_, ()>;
}

//! A sink that consumes its topics itself, as a Streams application does. The worker only spreads and supervises its tasks.

use crate::{Done, Properties, TopicPartition};
use ottla_client::Client;
use ottla_host::BoxFuture;
use serde_json::Value as Json;
use std::sync::Weak;
use std::time::Duration;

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
    /// A directory that only this task uses. It outlasts the task, until the connector is deleted or the task has long been elsewhere.
    pub state_dir: String,
}

/// The copy that an application keeps of its group's offsets, because those expire. It has to follow an operator's changes.
pub trait OffsetCopy: Send + Sync {
    /// Copies the offsets that an operator has set.
    fn keep_resets<'a>(&'a self, group: &'a SinkGroup) -> BoxFuture<'a, Done>;

    /// Deletes the offsets of these partitions, or of all.
    fn forget<'a>(&'a self, group: &'a SinkGroup, partitions: Option<&'a [TopicPartition]>) -> BoxFuture<'a, Done>;
}

/// The group of a sink, and clients with the logins of its tasks.
pub struct SinkGroup {
    pub name: String,
    pub consuming: Client,
    pub producing: Client,
}

/// Knows where the records of a key are in the topic that an application writes.
pub trait KeyLocator: Send + Sync {
    fn topic(&self) -> &str;

    /// Returns the response of `GET /connectors/{name}/tasks/{task}/locations`, or None if the task cannot tell now. It may block.
    fn locate(&self, key: &[u8]) -> Option<Json>;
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

    /// Sets for how long the oldest unprocessed record has waited.
    fn behind(&self, _age: Duration) {}

    /// Serves the locations of keys for as long as the locator exists. By default, it serves none, and readers scan the topic.
    fn serve(&self, _locator: Weak<dyn KeyLocator>) {}

    /// Returns the memory that all such tasks of the worker share.
    fn memory_bytes(&self) -> usize {
        128 << 20
    }

    /// Ends when the task should commit and return.
    fn stopping(&self) -> BoxFuture<'_, ()>;
}

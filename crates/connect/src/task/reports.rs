//! What connectors and tasks need of their worker.

use crate::store::status::FlowProblems;
use crate::{Done, Properties};
use ottla_host::BoxFuture;
use serde_json::Value as Json;

/// The state of a connector or a task.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum State {
    /// It has opened.
    Running,
    /// It moves no records until it is resumed.
    Paused,
    /// It opens again soon.
    Restarting,
    /// It has failed with this trace. It may still restart by itself.
    Failed(String),
}

/// How records have moved since a task has last started.
#[derive(Clone, Default, Debug, serde::Serialize)]
#[non_exhaustive]
pub struct TaskFlow {
    /// The mean of the last 30 s. None in the first seconds.
    pub records_per_second: Option<f64>,
    /// The records that it has polled or consumed.
    pub read: u64,
    /// The bad records that it has left out or written as dead letters.
    pub skipped: u64,
    /// Why it has skipped the last of them. A Java task does not report that.
    pub last_error: Option<String>,
    #[serde(skip)]
    pub(crate) problems: FlowProblems,
}

/// Receives the news of one connector or task. No call may block.
pub trait Reports: Send + Sync {
    /// The state has changed.
    fn state(&self, state: State);

    /// The reasons for which it waits have changed. None means that it does not wait.
    fn waits(&self, _reasons: Option<String>) {}

    /// Its figures are measured anew, every few seconds.
    fn flow(&self, _flow: &TaskFlow) {}

    /// A task has read or written a batch of this topic.
    fn topic(&self, topic: &str);

    /// A task can tell where keys are, for as long as the locator exists.
    fn locator(&self, _locator: std::sync::Weak<dyn ottla_connector::plugin::KeyLocator>) {}

    /// A connector needs these tasks. A source repeats this each minute.
    fn tasks(&self, configs: Vec<Properties>);
}

/// A bad record: Kafka's name of the stage, the class that ran, and its reason.
pub(super) struct Refusal {
    pub(super) stage: &'static str,
    pub(super) class: &'static str,
    pub(super) why: String,
}

/// A record of the offsets topic.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct OffsetRecord {
    /// The connector and its source partition.
    pub key: Vec<u8>,
    /// The cursor; None deletes the key.
    pub value: Option<Vec<u8>>,
}

/// The cursors of one source task.
pub trait OffsetStore: Send + Sync {
    /// Returns once the producers of earlier task configs are fenced. Fails if the task is not this worker's any more.
    /// It is called before and after the transactional producer starts.
    fn fence(&self) -> BoxFuture<'_, Done>;

    /// Returns a cursor for each partition, after all transactions that are open in the offsets topic have ended.
    fn read<'a>(&'a self, partitions: &'a [Json]) -> BoxFuture<'a, Done<Vec<Option<Json>>>>;

    /// Returns all partitions of the connector with their cursors, as of the last [`OffsetStore::read`] or later.
    fn stored(&self) -> Vec<(Json, Json)> {
        Vec::new()
    }

    /// Deletes the cursor of a partition that [`OffsetStore::stored`] has returned.
    fn delete<'a>(&'a self, partition: &'a Json) -> BoxFuture<'a, Done> {
        Box::pin(async move { Err(crate::Fault::Stuck(format!("the offset of {partition} cannot be deleted"))) })
    }

    /// Returns the topic for [`OffsetStore::records`].
    fn topic(&self) -> &str;

    /// Returns the records that store a cursor in the task's transaction.
    fn records(&self, partition: &Json, cursor: &Json) -> Vec<OffsetRecord>;

    /// Stores partitions with their cursors durably, outside of a transaction.
    fn write<'a>(&'a self, cursors: &'a [(Json, Json)]) -> BoxFuture<'a, Done>;
}

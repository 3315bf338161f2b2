//! What a source task needs from its worker to write each record once (KIP-618).
//!
//! 1. The leader fences the producers of the connector's earlier tasks.
//! 2. The task starts its producer, which fences an earlier run of the same task and ends its transaction.
//! 3. The task checks that no newer set of tasks exists. A set that comes later fences this producer in its step 1.
//! 4. The task reads the offsets to their end. No other producer can still commit offsets of its partitions.

use super::job::Instance;
use crate::herd::Herd;
use crate::herd::stores::ConnectorOffsets;
use crate::store::Job;
use crate::task::{OffsetRecord, OffsetStore};
use crate::{Done, Fault};
use ottla_host::BoxFuture;
use serde_json::Value as Json;
use std::sync::Arc;

pub(super) struct TaskOffsets {
    herd: Arc<Herd>,
    job: Job,
    /// The revision of the set of tasks to which this one belongs.
    revision: i64,
    offsets: ConnectorOffsets,
}

impl TaskOffsets {
    pub(super) fn new(herd: &Arc<Herd>, job: &Job, instance: &Instance) -> TaskOffsets {
        let offsets = ConnectorOffsets::new(herd, &job.connector, instance.connector.clone());
        TaskOffsets { herd: herd.clone(), job: job.clone(), revision: instance.revision, offsets }
    }
}

impl OffsetStore for TaskOffsets {
    fn fence(&self) -> BoxFuture<'_, Done> {
        Box::pin(async move {
            let (herd, name) = (&self.herd, &self.job.connector);
            if !herd.configs.image().is_fenced(name) {
                herd.request_fencing(name).await?;
            }
            herd.configs.catch_up().await?;
            let is_owned = herd.jobs.lock().get(&self.job).is_some_and(|orders| !orders.borrow().is_released);
            if !is_owned || herd.connector(name)?.tasks.revision != self.revision {
                return Err(Fault::Retry(format!("{} was replaced while it started", self.job)));
            }
            Ok(())
        })
    }

    fn read<'a>(&'a self, partitions: &'a [Json]) -> BoxFuture<'a, Done<Vec<Option<Json>>>> {
        Box::pin(async move {
            self.offsets.catch_up().await?;
            Ok(partitions.iter().map(|partition| self.offsets.get(partition)).collect())
        })
    }

    fn stored(&self) -> Vec<(Json, Json)> {
        self.offsets.all()
    }

    fn delete<'a>(&'a self, partition: &'a Json) -> BoxFuture<'a, Done> {
        Box::pin(async move { Ok(self.offsets.write(&[(partition.clone(), None)]).await?) })
    }

    fn topic(&self) -> &str {
        self.offsets.topic()
    }

    fn records(&self, partition: &Json, cursor: &Json) -> Vec<OffsetRecord> {
        let entries = self.offsets.entries(partition, Some(cursor)).into_iter();
        entries.map(|entry| OffsetRecord { key: entry.key, value: entry.value }).collect()
    }

    fn write<'a>(&'a self, cursors: &'a [(Json, Json)]) -> BoxFuture<'a, Done> {
        let offsets: Vec<_> =
            cursors.iter().map(|(partition, cursor)| (partition.clone(), Some(cursor.clone()))).collect();
        Box::pin(async move { Ok(self.offsets.write(&offsets).await?) })
    }
}

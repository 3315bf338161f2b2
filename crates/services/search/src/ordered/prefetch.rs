//! Fetches for many partitions with one request to each leader, while the reader works on earlier records.

use ottla_client::consume::{RangeRecords, ReadRange};
use ottla_client::{Client, TopicPartition, Wait};
use ottla_host::tasks::TaskHandle;
use std::sync::Arc;
use tokio::sync::oneshot;

/// A fetch that is under way. It ends when this is dropped.
pub(super) struct Prefetch {
    /// The reader's index of each partition.
    pub(super) indexes: Vec<usize>,
    results: oneshot::Receiver<Vec<Option<RangeRecords>>>,
    task: Arc<dyn TaskHandle>,
}

impl Prefetch {
    pub(super) fn start(client: &Client, wanted: Vec<(usize, (TopicPartition, ReadRange))>) -> Prefetch {
        let (indexes, ranges): (Vec<_>, Vec<_>) = wanted.into_iter().unzip();
        let (sender, results) = oneshot::channel();
        let own = client.clone();
        let fetch = async move { drop(sender.send(own.read_ranges(&ranges).await)) };
        Prefetch { indexes, results, task: client.host().tasks.spawn("fetch ahead", Box::pin(fetch)) }
    }

    /// Waits for the records, and returns them by index.
    pub(super) fn finish(mut self) -> impl Iterator<Item = (usize, Option<RangeRecords>)> {
        let results = (&mut self.results).wait().unwrap_or_default();
        std::mem::take(&mut self.indexes).into_iter().zip(results)
    }

    /// Returns whether [`Prefetch::finish`] would return at once.
    pub(super) fn has_arrived(&self) -> bool {
        !self.results.is_empty()
    }
}

impl Drop for Prefetch {
    fn drop(&mut self) {
        self.task.abort();
    }
}

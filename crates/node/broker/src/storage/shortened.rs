//! Logs that have come back shorter than they were. As leaders they would make intact replicas remove records.

use super::Storage;
use crate::storage::threads::on_directory_thread;
use ottla_host::planted::{self, Bug};
use ottla_log::{PartitionName, shortened};
use ottla_metadata::image::Partition as Fact;
use std::io;

impl Storage {
    /// Returns the partitions whose logs are shortened, empty or gone. Call it before the broker registers. If there are any, no
    /// later process presents the former broker epoch either.
    pub(crate) async fn find_shortened(&self) -> io::Result<Vec<PartitionName>> {
        let mut names = Vec::new();
        if planted::active(Bug::ShortenedLeader) {
            return Ok(names);
        }
        for dir in self.dirs() {
            let own = dir.clone();
            let logs = on_directory_thread(&self.host, &dir, move || shortened::find(&own)).await?;
            if !logs.is_empty() {
                dir.forget_broker_epoch();
            }
            for log in logs {
                tracing::warn!(
                    partition = %log.name, end = %log.end, former_end = %log.former_end,
                    "a log is shorter than it was, so this broker starts as after a power loss and lets intact replicas \
                     lead; check the disk"
                );
                if let Some(found) = self.found.lock().get_mut(&log.name) {
                    found.is_torn = log.is_torn;
                }
                names.push(log.name);
            }
        }
        Ok(names)
    }

    /// Returns whether a damaged end of the log is removed and fetched again. No acknowledged record depends on it if only
    /// other replicas can win a clean election. The image is recent enough: it contains the registration of this process.
    ///
    /// A part of a batch is removed in any case. If it were kept, the log would seem as long as the intact ones.
    pub(super) fn can_refetch(&self, name: &PartitionName, fact: &Fact) -> bool {
        let node = self.config.node_id;
        let is_eligible = fact.isr.contains(node) || fact.elr().contains(&node.0);
        let has_eligible = !fact.isr.as_slice().is_empty() || !fact.elr().is_empty();
        let is_torn = self.found.lock().get(name).is_some_and(|log| log.is_torn);
        (has_eligible && !is_eligible) || (is_torn && fact.replicas.as_slice().len() > 1)
    }
}

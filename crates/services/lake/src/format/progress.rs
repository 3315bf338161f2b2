//! How far a table has its topic. It is part of each of our snapshots, so a commit has rows and offsets, or neither.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Its name in the summary of a snapshot, and among the properties of the table.
pub(crate) const OFFSETS: &str = "ottla.offsets";
/// The progress before one of our snapshots, in its summary if another program has written its parent.
pub(crate) const OFFSETS_BEFORE: &str = "ottla.offsets-before";

#[derive(Clone, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) struct Progress {
    /// The cluster of the topic. It is empty before the first commit.
    #[serde(default)]
    pub(crate) cluster_id: String,
    pub(crate) topic_id: String,
    pub(crate) partitions: BTreeMap<i32, Next>,
    /// The records that could not become rows.
    #[serde(default)]
    pub(crate) bad_records: u64,
    /// The offsets that the topic had deleted before they were read.
    #[serde(default)]
    pub(crate) lost_offsets: u64,
    /// Whether compaction has removed unread records so late that tombstones may have been among them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) may_lack_deletes: bool,
}

/// The next offset of a partition, and the leader epoch of the record before it, or -1.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(from = "(i64, i32)", into = "(i64, i32)")]
pub(crate) struct Next {
    pub(crate) offset: i64,
    pub(crate) epoch: i32,
}

impl From<(i64, i32)> for Next {
    fn from((offset, epoch): (i64, i32)) -> Next {
        Next { offset, epoch }
    }
}

impl From<Next> for (i64, i32) {
    fn from(next: Next) -> (i64, i32) {
        (next.offset, next.epoch)
    }
}

/// The cluster whose topics a process reads.
#[derive(Clone, Default)]
pub(crate) struct Cluster {
    pub(crate) id: String,
    /// The cluster from which the topics were mirrored with their offsets, if its tables are taken over.
    pub(crate) former_id: Option<String>,
}

impl Progress {
    /// Returns a table's progress as that of a topic of `cluster`, or else the id of the cluster that has the table.
    ///
    /// Without this check, two clusters would each take the other's topic for one that was created anew,
    /// and write their own topic again at each commit.
    pub(crate) fn claimed(self, cluster: &Cluster, topic_id: &str) -> Result<Progress, String> {
        let cluster_id = cluster.id.clone();
        match &self.cluster_id {
            owner if owner.is_empty() || *owner == cluster.id => Ok(Progress { cluster_id, ..self }),
            owner if Some(owner) == cluster.former_id.as_ref() => {
                Ok(Progress { cluster_id, topic_id: topic_id.to_owned(), ..self })
            }
            _ => Err(self.cluster_id),
        }
    }

    /// Returns the position in a partition of the topic with this id.
    pub(crate) fn next(&self, topic_id: &str, partition: i32) -> Option<Next> {
        self.partitions.get(&partition).copied().filter(|_| self.topic_id == topic_id)
    }

    /// Returns whether `step`, which was read from `base` on, continues this progress in each of its partitions.
    pub(crate) fn is_continued_by(&self, step: &Progress, base: &Progress) -> bool {
        let id = &step.topic_id;
        let is_known_topic = self.topic_id == *id || self.topic_id == base.topic_id;
        is_known_topic && step.partitions.keys().all(|partition| self.next(id, *partition) == base.next(id, *partition))
    }

    /// Adds the positions and the counts of a step.
    pub(crate) fn advance(&mut self, step: &Progress) {
        if self.topic_id != step.topic_id {
            self.topic_id.clone_from(&step.topic_id);
            self.partitions.clear();
        }
        self.partitions.extend(&step.partitions);
        self.bad_records += step.bad_records;
        self.lost_offsets += step.lost_offsets;
        self.may_lack_deletes |= step.may_lack_deletes;
    }
}

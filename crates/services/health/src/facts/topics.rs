//! Topics and their partitions.

use super::{Pace, Total};
use ottla_balance::tiering::{Rules, Standing};
use ottla_host::WallClock;
use ottla_wire::Uuid;
use ottla_wire::ids::BrokerId;
use std::sync::Arc;

/// A topic.
#[derive(Clone, Default, Debug)]
pub struct TopicFacts {
    /// Its name.
    pub name: Arc<str>,
    /// Its id.
    pub id: Uuid,
    /// Whether brokers call it so, or its name begins with two underscores.
    pub is_internal: bool,
    /// The index is the number of the partition.
    pub partitions: Vec<PartitionFacts>,
    /// None if the settings cannot be read.
    pub settings: Option<TopicSettings>,
    /// Whether a round has seen a transaction in it, whose markers take offsets.
    pub is_transactional: bool,
    /// Whether the login lacks the right to read its settings.
    pub are_settings_refused: bool,
    /// If its copies to tiered storage lag, the time from which no burst of writes explains that.
    pub copies_overdue_at: Option<WallClock>,
}

/// The settings of a topic that pages and findings need.
#[derive(Clone, Copy, Default, PartialEq, Debug)]
pub struct TopicSettings {
    /// `retention.ms` and `retention.bytes`, if they delete records.
    pub retention_ms: Option<i64>,
    /// The limit of each partition.
    pub retention_bytes: Option<i64>,
    /// Whether `cleanup.policy` has `compact`.
    pub is_compacted: bool,
    /// Whether `cleanup.policy` has `delete`. Brokers refuse DeleteRecords otherwise.
    pub deletes: bool,
    /// Some with `remote.storage.enable`. Brokers report the size of only the local segments.
    pub tiering: Option<Rules>,
    /// `ottla.lake.enable`.
    pub has_table: bool,
    /// `ottla.lake.hold.ms`, if retention waits for a table.
    pub hold_ms: Option<i64>,
    /// `min.insync.replicas`.
    pub min_isr: usize,
}

/// A partition.
#[derive(Clone, Default, Debug)]
pub struct PartitionFacts {
    /// The node that leads.
    pub leader: Option<BrokerId>,
    /// The preferred leader comes first.
    pub replicas: Vec<BrokerId>,
    /// The in-sync replicas, as the metadata lists them.
    pub isr: Vec<BrokerId>,
    /// The replicas that lie on a full disk.
    pub full: Vec<BrokerId>,
    /// None if no leader has responded.
    pub log: Option<LogFacts>,
    /// The first offset on the leader's disk, if the topic is tiered.
    pub local_start: Option<i64>,
    /// Size of its largest replica on a disk.
    pub bytes: Option<i64>,
    /// Its size and end in the first round since its size last shrank.
    pub growth_start: Option<Extent>,
    /// Size of the leader's replica.
    pub leader_bytes: Option<i64>,
    /// How its copies stand, if the topic is tiered.
    pub copies: Standing,
    /// Records written per second. None until two rounds in a row have seen its end.
    pub rate: Option<f32>,
    /// The readings behind its rate.
    pub pace: Pace,
}

/// The offsets of a partition: `start ≤ stable ≤ end`.
#[derive(Clone, Copy, Default, Debug)]
pub struct LogFacts {
    /// The first kept offset.
    pub start: i64,
    /// The first offset of the oldest open transaction, or the end.
    pub stable: i64,
    /// The high watermark.
    pub end: i64,
    /// For how long the transaction at `stable` has been open at least, if there is one.
    pub held_ms: Option<i64>,
    /// Whether no coordinator has shown that transaction. `held_ms` then counts from the timestamp of its last record.
    pub is_orphaned: bool,
}

impl TopicFacts {
    /// Returns the number of kept records.
    pub fn records(&self) -> Total<i64> {
        Total::sum(self.partitions.iter().map(PartitionFacts::offsets)).sparse_if(self.is_sparse())
    }

    /// Returns whether compaction or transaction markers may have left offsets without a record.
    pub fn is_sparse(&self) -> bool {
        self.is_transactional || self.settings.is_some_and(|settings| settings.is_compacted)
    }

    /// Returns the size of one replica of each partition.
    pub fn bytes(&self) -> Total<i64> {
        let has_remote = self.partitions.iter().any(|it| it.local_offsets() != it.offsets());
        Total::sum(self.partitions.iter().map(|partition| partition.bytes)).partial_if(has_remote)
    }

    /// Returns whether it has `remote.storage.enable`.
    pub fn is_tiered(&self) -> bool {
        self.settings.is_some_and(|settings| settings.tiering.is_some())
    }

    /// Returns the records written per second.
    pub fn rate(&self) -> Total<f64> {
        Total::sum(self.partitions.iter().map(|partition| partition.rate.map(f64::from)))
    }

    /// Returns the replicas that must be in sync for a write with `acks=all`.
    pub fn min_isr(&self, partition: &PartitionFacts) -> usize {
        self.settings.map_or(1, |settings| settings.min_isr).min(partition.replicas.len())
    }

    /// Returns the smallest replication factor of its partitions.
    pub fn replicas(&self) -> usize {
        self.partitions.iter().map(|partition| partition.replicas.len()).min().unwrap_or(0)
    }
}

/// The size of a log and its end offset, or the growth of both.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Extent {
    /// The size.
    pub bytes: i64,
    /// The end offset.
    pub offsets: i64,
}

impl PartitionFacts {
    /// Returns its size and its end.
    pub fn extent(&self) -> Option<Extent> {
        Some(Extent { bytes: self.bytes?, offsets: self.log?.end })
    }

    /// Returns what was written since `growth_start`, or None if nothing was.
    pub fn growth(&self) -> Option<Extent> {
        let now = self.extent()?;
        let start = self.growth_start?;
        let grown = Extent { bytes: now.bytes - start.bytes, offsets: now.offsets - start.offsets };
        (grown.bytes > 0 && grown.offsets > 0).then_some(grown)
    }

    /// Returns the number of kept offsets.
    pub fn offsets(&self) -> Option<i64> {
        self.log.map(|log| log.end - log.start)
    }

    /// Returns the number of offsets that `bytes` covers.
    pub fn local_offsets(&self) -> Option<i64> {
        self.log.map(|log| log.end - self.local_start.unwrap_or(log.start).clamp(log.start, log.end))
    }
}

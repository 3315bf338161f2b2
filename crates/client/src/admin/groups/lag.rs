//! How far groups are behind.

use crate::admin::groups::offsets::Offsets;
use crate::admin::topics::log_offsets::{At, LogOffset, LogOffsets};
use crate::admin::{Admin, ByPartition, Describe};
use crate::cluster::RequestError;
use crate::group::Committed;
use crate::partition::TopicPartition;
use std::collections::BTreeMap;

/// How far a group is behind the end of each partition.
#[derive(Clone, Debug)]
pub struct Lag {
    group: String,
}

/// How far a group is behind in a partition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PartitionLag {
    /// The topic.
    pub topic: String,
    /// The partition's number.
    pub partition: i32,
    /// The next offset that the group reads.
    pub committed: i64,
    /// The offset behind the last record.
    pub end: i64,
    /// Offsets between both. Some may be of deleted records or of markers.
    pub records: i64,
}

impl Lag {
    /// The lag of this group.
    pub fn of(group: impl Into<String>) -> Lag {
        Lag { group: group.into() }
    }
}

impl Describe for Lag {
    /// Partitions for which the group has committed an offset.
    type Description = Vec<PartitionLag>;

    async fn describe(self, admin: &Admin) -> Result<Vec<PartitionLag>, RequestError> {
        let offsets = admin.describe(Offsets::of(self.group)).await?;
        let ends = admin.describe(LogOffsets::of(offsets.keys().cloned(), At::Latest)).await?;
        lags(offsets, &ends)
    }
}

impl Describe for Vec<Lag> {
    type Description = Vec<Result<Vec<PartitionLag>, RequestError>>;

    /// Reads the end of a partition once, however many groups read it.
    async fn describe(self, admin: &Admin) -> Result<Self::Description, RequestError> {
        let offsets = admin.describe(self.into_iter().map(|lag| Offsets::of(lag.group)).collect::<Vec<_>>()).await?;
        let places: Vec<TopicPartition> = offsets.iter().flatten().flat_map(BTreeMap::keys).cloned().collect();
        let ends = admin.describe(LogOffsets::of(places, At::Latest)).await?;
        Ok(offsets.into_iter().map(|offsets| lags(offsets?, &ends)).collect())
    }
}

fn lags(
    offsets: BTreeMap<TopicPartition, Committed>,
    ends: &ByPartition<Option<LogOffset>>,
) -> Result<Vec<PartitionLag>, RequestError> {
    let mut lags = Vec::new();
    for (place, Committed { offset: committed, .. }) in offsets {
        let end = ends.get(&place).cloned().transpose()?.flatten().map_or(committed, |position| position.offset);
        let records = end.saturating_sub(committed).max(0);
        lags.push(PartitionLag { topic: place.topic, partition: place.partition, committed, end, records });
    }
    Ok(lags)
}

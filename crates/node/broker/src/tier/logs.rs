//! The remote segments of all partitions, as far as this broker has read the metadata topic.

use ottla_client::partition_of_key;
use ottla_host::Watched;
use ottla_tier::RemoteLog;
use ottla_tier::record::{Record, partitioning_key};
use ottla_tier::shard::{Entry, Position, Shard};
use ottla_wire::Uuid;
use ottla_wire::ids::{Offset, PartitionIndex};
use parking_lot::Mutex;
use std::sync::Arc;

/// The state of each partition of the metadata topic. Only the task that reads the topic changes it.
pub(crate) struct RemoteLogs {
    slots: Box<[Slot]>,
    /// The log of every partition without segments.
    empty: Arc<RemoteLog>,
}

struct Slot {
    /// Lock order: a leaf.
    shard: Mutex<Shard>,
    /// The offset before which all records are applied. None until the end of the partition was reached once.
    loaded: Watched<Option<Offset>>,
}

impl RemoteLogs {
    pub(super) fn new(count: i32) -> RemoteLogs {
        let slot = |_| Slot { shard: Mutex::default(), loaded: Watched::new(None) };
        RemoteLogs { slots: (0..count.max(1)).map(slot).collect(), empty: Arc::default() }
    }

    fn slot(&self, shard: PartitionIndex) -> &Slot {
        &self.slots[shard.0.unsigned_abs() as usize]
    }

    /// Returns the partitions of the metadata topic.
    pub(crate) fn shards(&self) -> impl ExactSizeIterator<Item = PartitionIndex> + use<> {
        (0..self.count()).map(PartitionIndex)
    }

    fn count(&self) -> i32 {
        i32::try_from(self.slots.len()).unwrap_or(i32::MAX)
    }

    /// Returns the partition of the metadata topic that has the records of a tiered partition.
    pub(crate) fn shard_of(&self, topic_id: Uuid, index: PartitionIndex) -> PartitionIndex {
        PartitionIndex(partition_of_key(&partitioning_key(topic_id, index), self.count()).unwrap_or(0))
    }

    /// Returns the remote segments of a partition, or None while its metadata is not loaded.
    pub(crate) fn get(&self, topic_id: Uuid, index: PartitionIndex) -> Option<Arc<RemoteLog>> {
        let slot = self.slot(self.shard_of(topic_id, index));
        let shard = slot.shard.lock();
        slot.loaded.get()?;
        Some(shard.log(topic_id, index).unwrap_or(&self.empty).clone())
    }

    /// Returns whether a partition of the metadata topic was read to its end once.
    pub(crate) fn is_loaded(&self, shard: PartitionIndex) -> bool {
        self.slot(shard).loaded.get().is_some()
    }

    /// Visits the partitions of every loaded shard.
    pub(crate) fn each(&self, mut visit: impl FnMut(&Entry)) {
        for slot in self.slots.iter().filter(|slot| slot.loaded.get().is_some()) {
            slot.shard.lock().entries().for_each(&mut visit);
        }
    }

    pub(super) async fn until_read(&self, shard: PartitionIndex, end: Offset) {
        self.slot(shard).loaded.until(|next| next >= Some(end)).await;
    }

    /// Returns where the reading of a shard goes on.
    pub(crate) fn position(&self, shard: PartitionIndex) -> Position {
        self.slot(shard).shard.lock().position
    }

    /// Applies the records before `position`. The shard is loaded once that has reached `end`.
    pub(crate) fn apply(&self, shard: PartitionIndex, records: Vec<Record>, position: Position, end: Offset) {
        let slot = self.slot(shard);
        let mut state = slot.shard.lock();
        records.into_iter().for_each(|record| state.apply(record));
        state.position = position;
        slot.loaded.change(|loaded| (loaded.is_some() || position.next >= end).then_some(position.next));
    }

    /// Takes a shard out of use until it is read to its end again.
    pub(crate) fn unload(&self, shard: PartitionIndex) {
        self.slot(shard).loaded.change(|_| None);
    }

    /// Replaces the state of a shard, which is then not loaded.
    pub(crate) fn replace(&self, shard: PartitionIndex, state: Shard) {
        self.unload(shard);
        *self.slot(shard).shard.lock() = state;
    }

    /// Returns the state of all shards. Their segments are shared, not copied.
    pub(crate) fn snapshot(&self) -> Vec<Shard> {
        self.slots.iter().map(|slot| slot.shard.lock().clone()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::RemoteLogs;
    use ottla_wire::Uuid;
    use ottla_wire::ids::PartitionIndex;

    /// The numbers are those of `RemoteLogMetadataTopicPartitioner` in Apache Kafka 4.4.
    #[test]
    fn partitions_have_their_records_where_kafka_reads_them() {
        let topic_id = Uuid(0xf1f2_f3f4_f5f6_f7f8_8182_8384_8586_8701_u128.to_be_bytes());
        let logs = RemoteLogs::new(50);
        assert_eq!(
            [0, 1, 2, 3, 4, 5].map(|index| logs.shard_of(topic_id, PartitionIndex(index)).0),
            [10, 47, 36, 9, 13, 49]
        );
    }
}

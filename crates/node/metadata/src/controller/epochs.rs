//! Leader epochs above those of records that come from elsewhere.

use crate::image::{Image, Partition, Topic};
use crate::mirror::EPOCH_JUMP;
use ottla_messages::records::metadata::{MetadataRecord, PartitionRecord};
use ottla_wire::Uuid;
use ottla_wire::ids::{LeaderEpoch, PartitionIndex};

/// Decides about a value of [`crate::tier_notes::EPOCH`]. Returns None if the partition is gone or has such an epoch.
pub(super) fn above_store(image: &Image, wish: &str) -> Option<MetadataRecord<'static>> {
    let mut words = wish.split(' ');
    let topic = image.topic_by_id(&Uuid::parse(words.next()?)?)?;
    let index = PartitionIndex(words.next()?.parse().ok()?);
    let stored: i32 = words.next()?.parse().ok().filter(|epoch| *epoch < i32::MAX / 2)?;
    let epoch = LeaderEpoch(stored + EPOCH_JUMP);
    let partition = topic.partitions.get(&index).filter(|partition| partition.leader_epoch < epoch)?;
    Some(raised(image, topic, index, partition, epoch))
}

/// Returns the whole record of a partition in a new leader epoch. A PartitionChangeRecord could only add one to it.
pub(super) fn raised(
    image: &Image,
    topic: &Topic,
    index: PartitionIndex,
    partition: &Partition,
    epoch: LeaderEpoch,
) -> MetadataRecord<'static> {
    MetadataRecord::Partition(PartitionRecord {
        leader_epoch: epoch.0,
        partition_epoch: partition.partition_epoch.saturating_add(1),
        ..partition.to_record(topic.id, index, image.metadata_version())
    })
}

//! The timestamp of the record at an offset, from a replica on this broker or from the leader. That of a remote record is
//! estimated, so that a scrape downloads nothing.

use crate::context::{Partition, ReadLimit, ReadOptions, RequestContext};
use crate::partitions::read_ahead;
use crate::tier::fetch::estimate_time;
use ottla_host::Monotonic;
use ottla_host::disk::read_exact_at;
use ottla_messages::fetch::{FetchPartition, FetchRequest, FetchTopic};
use ottla_wire::batch::{StoredBatches, ValidBatch};
use ottla_wire::ids::{Offset, PartitionIndex};
use ottla_wire::{ApiVersion, Records};
use std::sync::Arc;

/// Bytes of a log that are read for one look-up, unless the batch is larger.
const LOOK_BYTES: u32 = 4096;
/// Maximum decompressed batch size for a timestamp lookup. For a larger batch, the first record's timestamp is used.
const UNFOLDED_BYTES_MAX: usize = 1 << 20;
/// The last version of Fetch that names topics.
const FETCH_BY_NAME: ApiVersion = ApiVersion(12);

/// Like [`time_at`], for any partition of the cluster. If no replica here has the record, the leader has until `deadline`.
pub(super) async fn time_in_cluster(
    cx: &RequestContext,
    (topic, index): (&str, i32),
    offset: Offset,
    deadline: Monotonic,
) -> Option<i64> {
    let hosted = cx.partitions.topic(topic);
    if let Some(partition) = hosted.as_ref().and_then(|hosted| hosted.partition(index))
        && partition.is_readable().is_ok()
        && (partition.view().start()..partition.watermark()).contains(&offset)
    {
        return time_at(cx, partition, offset).await;
    }
    let image = cx.cluster.image();
    let fact = image.topic(topic)?;
    // The leader may have a copied record in remote storage only. Without metadata that is unknown, and so is the time.
    if let Some(tier) = cx.partitions.storage.tier()
        && cx.partitions.storage.topic_config(&image, fact).tiering.is_some()
        && let Some(time) = estimate_time(&*tier.logs.get(fact.id, PartitionIndex(index))?, offset)
    {
        return Some(time);
    }
    let leader = fact.partitions.get(&PartitionIndex(index))?.leader;
    if leader == cx.config.node_id {
        return None;
    }
    let bytes_max = LOOK_BYTES.cast_signed();
    let wanted = FetchPartition {
        partition: index,
        fetch_offset: offset.0,
        partition_max_bytes: bytes_max,
        ..Default::default()
    };
    let topics = vec![FetchTopic { topic: topic.into(), partitions: vec![wanted], ..FetchTopic::default() }];
    let request = FetchRequest { max_bytes: bytes_max, topics, ..FetchRequest::default() };
    let connection = cx.coordinators.lookups.connection_until(leader, deadline).await?;
    let reply = connection.call(&request, Some(FETCH_BY_NAME), deadline).await.ok()?;
    let response = reply.body().ok()?;
    let Records::Bytes(bytes) = response.responses.first()?.partitions.first()?.records? else { return None };
    first_time(bytes, offset)
}

/// Returns the timestamp of the first record at or after `offset` in ms since 1970, or None if it cannot be read.
pub(super) async fn time_at(cx: &RequestContext, partition: &Arc<Partition>, offset: Offset) -> Option<i64> {
    if partition.view().is_remote(offset) {
        return estimate_time(&*cx.partitions.storage.tier()?.remote_log(partition)?, offset);
    }
    let reading = ReadOptions { from: offset, max_bytes: LOOK_BYTES, at_least_one: true, upto: ReadLimit::Watermark };
    let slice = partition.read(reading).ok()?;
    read_ahead(&cx.host, partition, &slice).await;
    let file = slice.file.as_ref().filter(|_| slice.length > 0)?;
    let mut bytes = vec![0; slice.length as usize];
    read_exact_at(&**file, &mut bytes, slice.position).ok()?;
    if slice.is_valid() { first_time(&bytes, offset) } else { None }
}

fn first_time(bytes: &[u8], offset: Offset) -> Option<i64> {
    for batch in StoredBatches::new(bytes) {
        let bytes = batch.and_then(|(header, bytes)| header.to_current(bytes)).ok()?;
        let batch = ValidBatch::trusted(&bytes).ok()?;
        if batch.next_offset() <= offset {
            continue;
        }
        let mut unfolded = Vec::new();
        let Ok(records) = batch.records(&mut unfolded, UNFOLDED_BYTES_MAX) else { return Some(batch.base_timestamp()) };
        let mut unread = records.filter_map(Result::ok).filter(|record| record.offset >= offset);
        return Some(unread.next().map_or(batch.base_timestamp(), |record| record.timestamp));
    }
    None
}

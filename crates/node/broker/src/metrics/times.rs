//! The timestamp of the record at an offset, from a replica on this broker or from the leader.

use crate::api::context::RequestContext;
use crate::tier::fetch::estimate_time;
use crate::tier::record_time::{LOOK_BYTES, first_time, time_at};
use ottla_host::Monotonic;
use ottla_messages::fetch::{FetchPartition, FetchRequest, FetchTopic};
use ottla_wire::ids::{Offset, PartitionIndex};
use ottla_wire::{ApiVersion, Records};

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
        return time_at(cx.partitions.remote.as_deref(), partition, offset).await;
    }
    let image = cx.cluster.image();
    let fact = image.topic(topic)?;
    // The leader may have a copied record in remote storage only. Without metadata that is unknown, and so is the time.
    if let Some(remote) = &cx.partitions.remote
        && cx.partitions.storage.topic_config(&image, fact).tiering.is_some()
        && let Some(time) = estimate_time(&*remote.tier.logs.get(fact.id, PartitionIndex(index))?, offset)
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

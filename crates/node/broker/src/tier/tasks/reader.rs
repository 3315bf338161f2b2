//! Reads the partitions of the metadata topic that one broker leads, and applies their committed records.

use super::work::Work;
use crate::partitions::reads;
use crate::peers::brokers::Brokers;
use crate::tier::TopicError;
use futures_util::future::join_all;
use ottla_messages::fetch::{FetchPartition, FetchRequest, FetchTopic, PartitionData};
use ottla_metadata::image::NO_LEADER;
use ottla_metadata::internal::REMOTE_LOG_METADATA;
use ottla_replica::fetch::{self, Found, leader_finds};
use ottla_replica::{ChangeSignal, Partition, ReadLimit, ReadOptions};
use ottla_tier::record::Record;
use ottla_tier::shard::{Position, Shard};
use ottla_wire::batch::{Batches, ValidBatch};
use ottla_wire::ids::{BrokerId, LeaderEpoch, Offset, PartitionIndex};
use ottla_wire::{ErrorCode, Uuid};
use std::sync::Arc;
use std::time::Duration;

/// Time for which a leader holds a fetch that finds nothing.
const FETCH_WAIT: Duration = Duration::from_secs(5);
/// Wait after a failure.
const PAUSE: Duration = Duration::from_millis(250);
/// Bytes of one partition in a read.
const READ_BYTES_MAX: u32 = 256 << 10;
/// Bytes of a response, and of a batch after decompression.
const RESPONSE_BYTES_MAX: u32 = 16 << 20;

/// What the leader of a partition has returned.
enum Fetched<'a> {
    /// Batches from the position on, and the high watermark.
    Batches { bytes: &'a [u8], end: Offset },
    /// The leader's log does not continue at the position. It starts at this offset.
    Elsewhere { start: Offset },
}

/// Runs until it is dropped.
pub(super) async fn read(work: &Work, topic_id: Uuid, leader: BrokerId, shards: &[PartitionIndex]) {
    if leader == work.cluster.config.node_id {
        join_all(shards.iter().map(|shard| read_here(work, topic_id, *shard))).await;
        return;
    }
    let brokers = Brokers::new(&work.host, &work.cluster.config, work.cluster.control.outgoing(), "tier-reader");
    loop {
        let fetched = if leader == NO_LEADER {
            Err(TopicError::Leaderless)
        } else {
            fetch(work, &brokers, leader, topic_id, shards).await
        };
        if let Err(error) = fetched {
            shards.iter().for_each(|shard| work.tier.topic.note_read(*shard, Some(&error)));
            work.host.sleep(PAUSE).await;
        }
    }
}

async fn fetch(
    work: &Work,
    brokers: &Brokers,
    leader: BrokerId,
    topic_id: Uuid,
    shards: &[PartitionIndex],
) -> Result<(), TopicError> {
    brokers.follow(&work.cluster.image_cell.load_full());
    let connection = brokers.connection(leader).await.map_err(TopicError::Unreachable)?;
    let reply =
        connection.call(&request(work, topic_id, shards), None, work.host.clock.monotonic() + 3 * FETCH_WAIT).await?;
    let response = reply.body()?;
    TopicError::check(response.error_code)?;
    let mut has_failed = response.responses.is_empty();
    for data in response.responses.iter().flat_map(|topic| &topic.partitions) {
        let shard = PartitionIndex(data.partition_index);
        if shards.contains(&shard) {
            let taken = fetched(work, data).await.and_then(|fetched| take(work, shard, &fetched));
            work.tier.topic.note_read(shard, taken.as_ref().err());
            has_failed |= taken.is_err();
        }
    }
    if has_failed {
        work.host.sleep(PAUSE).await;
    }
    Ok(())
}

fn request(work: &Work, topic_id: Uuid, shards: &[PartitionIndex]) -> FetchRequest<'static> {
    let logs = &work.tier.logs;
    let wanted = |shard: &PartitionIndex| {
        let position = logs.position(*shard);
        FetchPartition {
            partition: shard.0,
            fetch_offset: position.next.0,
            last_fetched_epoch: position.epoch.0,
            partition_max_bytes: READ_BYTES_MAX.cast_signed(),
            ..FetchPartition::default()
        }
    };
    let topic =
        FetchTopic { topic: REMOTE_LOG_METADATA.into(), topic_id, partitions: shards.iter().map(wanted).collect() };
    let wait = if shards.iter().all(|shard| logs.is_loaded(*shard)) { FETCH_WAIT } else { Duration::ZERO };
    FetchRequest {
        max_wait_ms: i32::try_from(wait.as_millis()).unwrap_or(i32::MAX),
        min_bytes: 1,
        max_bytes: RESPONSE_BYTES_MAX.cast_signed(),
        topics: vec![topic],
        ..FetchRequest::default()
    }
}

async fn fetched<'a>(work: &Work, data: &PartitionData<'a>) -> Result<Fetched<'a>, TopicError> {
    if data.error_code == ErrorCode::OFFSET_OUT_OF_RANGE.code() || data.diverging_epoch.end_offset >= 0 {
        return Ok(Fetched::Elsewhere { start: work.tier.topic.start(PartitionIndex(data.partition_index)).await? });
    }
    TopicError::check(data.error_code)?;
    let bytes = data.records.as_ref().map(|records| records.bytes()).unwrap_or_default();
    Ok(Fetched::Batches { bytes, end: Offset(data.high_watermark) })
}

async fn read_here(work: &Work, topic_id: Uuid, shard: PartitionIndex) {
    loop {
        let error = match work.tier.topic.led_here(topic_id, shard) {
            Some(partition) => follow_here(work, &partition).await,
            None => TopicError::Leaderless,
        };
        work.tier.topic.note_read(shard, Some(&error));
        work.host.sleep(PAUSE).await;
    }
}

async fn follow_here(work: &Work, partition: &Arc<Partition>) -> TopicError {
    let signal = ChangeSignal::new();
    let _ringing = partition.ring_on_change(&signal);
    let logs = &work.tier.logs;
    loop {
        if let Err(error) = read_once(work, partition).await {
            return error;
        }
        work.tier.topic.note_read(partition.index(), None);
        if logs.is_loaded(partition.index()) && logs.position(partition.index()).next >= partition.watermark() {
            signal.rung().await;
        }
    }
}

async fn read_once(work: &Work, partition: &Arc<Partition>) -> Result<(), TopicError> {
    partition.leads().map_err(TopicError::local)?;
    let view = partition.view();
    let shard = partition.index();
    let position = work.tier.logs.position(shard);
    let last_epoch = Some(position.epoch).filter(|epoch| *epoch != LeaderEpoch::UNKNOWN);
    let at = fetch::Position { start: Offset(0), end: position.next, last_epoch };
    if leader_finds(&view.epochs(), (view.start(), view.end()), at) != Found::Records {
        return take(work, shard, &Fetched::Elsewhere { start: view.start() });
    }
    let end = partition.watermark();
    let options =
        ReadOptions { from: position.next, max_bytes: READ_BYTES_MAX, at_least_one: true, upto: ReadLimit::Watermark };
    let bytes = reads::copy(partition, options).await.map_err(TopicError::local)?.ok_or(TopicError::Leaderless)?;
    take(work, shard, &Fetched::Batches { bytes: &bytes, end })
}

fn take(work: &Work, shard: PartitionIndex, fetched: &Fetched<'_>) -> Result<(), TopicError> {
    let logs = &work.tier.logs;
    let position = logs.position(shard);
    match *fetched {
        Fetched::Batches { bytes, end } => {
            // Decisions must not go by a state that lacks a record.
            let (records, position) = decode(shard, bytes, position).inspect_err(|_| logs.unload(shard))?;
            logs.apply(shard, records, position, end);
        }
        Fetched::Elsewhere { start } if start > position.next => {
            tracing::warn!(
                "{REMOTE_LOG_METADATA}-{shard} starts at offset {start}; segments of earlier records are unknown"
            );
            logs.unload(shard);
            logs.apply(shard, Vec::new(), Position { next: start, ..Position::default() }, start.plus(1));
        }
        Fetched::Elsewhere { .. } if position == Position::default() => {
            return Err(TopicError::Refused(ErrorCode::OFFSET_OUT_OF_RANGE));
        }
        Fetched::Elsewhere { .. } => {
            tracing::warn!(
                "{REMOTE_LOG_METADATA}-{shard} lacks records that this broker has read, so it is read from its start"
            );
            logs.replace(shard, Shard::default());
        }
    }
    Ok(())
}

/// Returns the records from `position` on, and the position after them. The last batch of a response may be cut off.
fn decode(shard: PartitionIndex, bytes: &[u8], mut position: Position) -> Result<(Vec<Record>, Position), TopicError> {
    let mut records = Vec::new();
    let mut scratch = Vec::new();
    for batch in Batches::new(bytes) {
        let (header, bytes) = batch?;
        let batch = ValidBatch::trusted(bytes)?;
        for record in batch.records(&mut scratch, RESPONSE_BYTES_MAX as usize)? {
            let record = record?;
            let Some(value) = record.value.filter(|_| record.offset >= position.next && !header.is_control()) else {
                continue;
            };
            match Record::decode(value) {
                Ok(decoded) => records.push(decoded),
                Err(error) if Record::is_framed(value) => {
                    return Err(TopicError::Unknown { offset: record.offset, error });
                }
                Err(_) => tracing::warn!(
                    offset = %record.offset,
                    "a record in {REMOTE_LOG_METADATA}-{shard} is ignored, because no broker has written it"
                ),
            }
        }
        position = Position { next: header.next_offset().max(position.next), epoch: header.leader_epoch() };
    }
    Ok((records, position))
}

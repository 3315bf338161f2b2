//! Finds where a table goes on in the partitions of its topic.

use crate::error::TableError;
use crate::format::progress::Next;
use crate::table::{Job, Writer};
use ottla_client::admin::{Brokers, LogEpoch, LogOffsets};
use ottla_client::{At, Client, Route, TopicPartition};
use ottla_host::Host;
use ottla_messages::metadata::{MetadataRequest, MetadataRequestTopic};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::time::Duration;

const PROBE_TIMEOUT: Duration = Duration::from_secs(10);
const ANY_EPOCH: i32 = -1;

pub(super) fn unreadable(error: impl Display) -> TableError {
    TableError::Unavailable(format!("the topic cannot be read: {error}"))
}

/// Moves the writer past what retention has deleted, and back to where a truncated log differs from what it has read.
/// Returns the offset of each partition, and commits if the table's offsets have moved.
pub(super) async fn locate(
    client: &Client,
    job: &Job,
    writer: &mut Writer<'_>,
) -> Result<BTreeMap<i32, i64>, TableError> {
    let starts = offsets(client, job, At::Earliest).await?;
    let mut found = BTreeMap::new();
    for (partition, start) in starts {
        let Some(next) = writer.position(partition) else {
            found.insert(partition, start);
            continue;
        };
        let place = format!("{}-{partition}", job.topic);
        let table = &job.settings.name;
        let end = if next.offset > start {
            Box::pin(confirmed_end(client, job, partition, next)).await?
        } else {
            next.offset
        };
        let offset = end.min(next.offset).max(start);
        if offset > next.offset {
            tracing::error!(
                "{place} has deleted the offsets {} to {} before the table {table} had them; raise its retention",
                next.offset,
                offset - 1
            );
        } else if offset < next.offset {
            tracing::warn!(
                "{place} was truncated from {} to {offset}; the table {table} keeps its rows and goes on there",
                next.offset
            );
        }
        if offset != next.offset {
            writer.skip_to(partition, Next { offset, epoch: -1 }, (offset - next.offset).max(0).unsigned_abs());
        }
        found.insert(partition, offset);
    }
    writer.commit().await?;
    Ok(found)
}

/// Fails unless the leaders of the topic respond. A consumer waits for them in silence.
pub(super) async fn probe(host: &Host, client: &Client, job: &Job) -> Result<(), TableError> {
    let found = host.within(PROBE_TIMEOUT, Box::pin(offsets(client, job, At::Latest))).await;
    found
        .unwrap_or_else(|| Err(unreadable(format!("its leaders have not responded within {PROBE_TIMEOUT:?}"))))
        .map(drop)
}

pub(super) async fn offsets(client: &Client, job: &Job, at: At) -> Result<BTreeMap<i32, i64>, TableError> {
    let places = job.share().map(|partition| TopicPartition::new(&job.topic, partition));
    let found =
        Box::pin(client.admin().describe(LogOffsets::of(places.collect::<Vec<_>>(), at))).await.map_err(unreadable)?;
    found
        .into_iter()
        .map(|(place, found)| Ok((place.partition, found.map_err(unreadable)?.map_or(0, |found| found.offset))))
        .collect()
}

/// Returns the offset up to which the log has what the table has read.
///
/// A broker that is cut off still leads in its former epoch, and lacks the later records. The table would take those twice.
/// So an end before the table's position counts only after all brokers have named the same leader epoch.
pub(super) async fn confirmed_end(client: &Client, job: &Job, partition: i32, next: Next) -> Result<i64, TableError> {
    let end = epoch_end(client, job, partition, next, ANY_EPOCH).await?;
    if end >= next.offset {
        return Ok(end);
    }
    let topics = Some(vec![MetadataRequestTopic { name: Some(job.topic.as_str().into()), ..Default::default() }]);
    let request = MetadataRequest { topics, allow_auto_topic_creation: false, ..Default::default() };
    let mut epochs = BTreeSet::new();
    for broker in client.admin().list(Brokers::all()).await.map_err(unreadable)? {
        let reply = client.call(&Route::Broker(broker.id), &request).await.map_err(unreadable)?;
        let mut partitions = reply.body().map_err(unreadable)?.topics.into_iter().flat_map(|topic| topic.partitions);
        epochs.insert(partitions.find(|one| one.partition_index == partition).map(|one| one.leader_epoch));
    }
    let Some(epoch) = epochs.pop_first().flatten().filter(|_| epochs.is_empty()) else {
        return Err(unreadable(format!("the brokers disagree on the leader of partition {partition}")));
    };
    client.refresh_metadata().await.map_err(unreadable)?;
    epoch_end(client, job, partition, next, epoch).await
}

/// Returns the end of the leader epoch of the last record that was read (KIP-320), or else the end of the log.
/// A leader whose epoch is not `current_leader_epoch` refuses.
async fn epoch_end(
    client: &Client,
    job: &Job,
    partition: i32,
    next: Next,
    current_leader_epoch: i32,
) -> Result<i64, TableError> {
    let wanted = LogEpoch::of(TopicPartition::new(&job.topic, partition), next.epoch).led_in(current_leader_epoch);
    if let Some(end) = client.admin().describe(wanted).await.map_err(unreadable)? {
        return Ok(end.offset);
    }
    Ok(offsets(client, job, At::Latest).await?.get(&partition).copied().unwrap_or(next.offset))
}

//! Finds where a table goes on in the partitions of its topic.

use crate::error::TableError;
use crate::format::progress::Next;
use crate::table::{Job, Writer};
use ottla_client::admin::{LogOffsets, TrueEnds};
use ottla_client::{At, Client, Position, TopicPartition};
use ottla_host::Host;
use std::collections::BTreeMap;
use std::fmt::Display;
use std::time::Duration;

const PROBE_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) fn unreadable(error: impl Display) -> TableError {
    TableError::Unavailable(format!("the topic cannot be read: {error}"))
}

/// Moves the writer into the offsets that the logs have. The consumer checks the positions that have an epoch.
/// Returns the position of each partition, and commits if the table's offsets have moved.
pub(super) async fn locate(
    client: &Client,
    job: &Job,
    writer: &mut Writer<'_>,
) -> Result<BTreeMap<i32, Position>, TableError> {
    let mut found = BTreeMap::new();
    for (partition, start) in offsets(client, job, At::Earliest).await? {
        match writer.position(partition) {
            Some(next) if next.offset < start => move_to(job, writer, partition, start),
            Some(next) if next.epoch < 0 && next.offset > start => {
                let place = TopicPartition::new(&job.topic, partition);
                let offset = Box::pin(limit_to_end(client, place, next.offset)).await?;
                move_to(job, writer, partition, offset);
            }
            Some(_) | None => {}
        }
        let position =
            |next: Next| Position { offset: next.offset, leader_epoch: (next.epoch >= 0).then_some(next.epoch) };
        found.insert(partition, writer.position(partition).map_or(Position::at(start), position));
    }
    writer.commit().await?;
    Ok(found)
}

/// Lets the table go on at an offset, whatever the epoch of the record before it.
pub(super) fn move_to(job: &Job, writer: &mut Writer<'_>, partition: i32, offset: i64) {
    let Some(Next { offset: next, epoch }) = writer.position(partition) else { return };
    let place = TopicPartition::new(&job.topic, partition);
    let table = &job.settings.name;
    if offset > next {
        let last = offset - 1;
        tracing::error!(
            "{place} has deleted the offsets {next} to {last} before the table {table} had them; raise its retention"
        );
    } else if offset < next {
        tracing::warn!(
            "{place} was truncated from {next} to {offset}; the table {table} keeps its rows and goes on there"
        );
    }
    if (offset, -1) != (next, epoch) {
        writer.skip_to(partition, Next { offset, epoch: -1 }, (offset - next).max(0).unsigned_abs());
    }
}

/// Returns the end of a log if it is below `offset`. The end of a leader in doubt is an error, because the table would take the
/// records of its successor twice.
async fn limit_to_end(client: &Client, place: TopicPartition, offset: i64) -> Result<i64, TableError> {
    let mut ends = client.admin().describe(TrueEnds::of([place.clone()])).await.map_err(unreadable)?;
    let end = ends.remove(&place).expect("each partition has a result").map_err(unreadable)?;
    end.doubt.filter(|_| end.offset < offset).map_or(Ok(end.offset.min(offset)), |doubt| Err(unreadable(doubt)))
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
    let found = Box::pin(client.admin().describe(LogOffsets::of(places.collect::<Vec<_>>(), at).checked()))
        .await
        .map_err(unreadable)?;
    found
        .into_iter()
        .map(|(place, found)| Ok((place.partition, found.map_err(unreadable)?.map_or(0, |found| found.offset))))
        .collect()
}

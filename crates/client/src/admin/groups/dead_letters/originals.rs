//! Reads the records that now lie at the offsets which dead letters name.

use super::letter::{Content, Original};
use super::outcome::RedriveError;
use crate::admin::Admin;
use crate::admin::topics::ranges::{RangeError, RangeReader};
use crate::admin::topics::{Topic, TopicDescription};
use crate::cluster::RequestError;
use crate::consume::Record;
use crate::partition::TopicPartition;
use ottla_wire::error::ErrorCode;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::time::Duration;

/// Offsets between two wanted records from which on a new fetch is cheaper than reading on.
const GAP_MAX: i64 = 1000;
/// Time between two looks at an open transaction.
const TRANSACTION_PAUSE: Duration = Duration::from_millis(100);

/// It is not known yet whether readers with `read_committed` get a record.
#[derive(Debug, thiserror::Error)]
#[error(
    "offset {offset} of {place} lies behind an open transaction; `ottla transactions find-hanging` finds stuck ones"
)]
struct OpenTransaction {
    place: TopicPartition,
    offset: i64,
}

/// Reads records with both isolation levels, which tells aborted records from deleted ones.
pub(super) struct Originals<'a> {
    admin: &'a Admin,
    committed: RangeReader,
    all: RangeReader,
    /// How long an open transaction is awaited.
    timeout: Duration,
}

impl<'a> Originals<'a> {
    pub(super) async fn open(admin: &'a Admin, timeout: Duration) -> Result<Originals<'a>, RangeError> {
        let committed = RangeReader::open_at_level(admin, timeout, "read_committed").await?;
        Ok(Originals { admin, committed, all: RangeReader::open(admin, timeout).await?, timeout })
    }

    /// Returns those of the records at `offsets` that the partition holds.
    pub(super) async fn read(
        &mut self,
        place: &TopicPartition,
        offsets: &BTreeSet<i64>,
    ) -> Result<BTreeMap<i64, Original>, RedriveError> {
        let extent = self.all.extent(place).await?;
        let mut wanted: Vec<i64> = offsets.iter().copied().filter(|offset| extent.contains(offset)).collect();
        let Some(last) = wanted.last() else { return Ok(BTreeMap::new()) };
        self.wait_until_stable(place, *last).await?;
        let mut found = scan(&mut self.committed, place, &wanted).await?;
        wanted.retain(|offset| !found.contains_key(offset));
        let aborted = scan(&mut self.all, place, &wanted).await?;
        found.extend(aborted.into_iter().map(|(offset, record)| (offset, Original { is_aborted: true, ..record })));
        // A topic that has a letter's id now has had it since the letter was written, and so during the reads.
        let topic_id = find_topic(self.admin, &place.topic).await?.map(|topic| topic.id);
        found.values_mut().for_each(|record| record.topic_id = topic_id);
        Ok(found)
    }

    async fn wait_until_stable(&mut self, place: &TopicPartition, offset: i64) -> Result<(), RedriveError> {
        let cluster = self.admin.cluster();
        let begin = cluster.now();
        while self.all.stable_end(place).await? <= offset {
            if cluster.now().since(begin) > self.timeout {
                return Err(RedriveError::Write(Box::new(OpenTransaction { place: place.clone(), offset })));
            }
            cluster.host().sleep(TRANSACTION_PAUSE).await;
        }
        Ok(())
    }
}

/// `offsets` are sorted.
async fn scan(
    log: &mut RangeReader,
    place: &TopicPartition,
    offsets: &[i64],
) -> Result<BTreeMap<i64, Original>, RangeError> {
    let mut found = BTreeMap::new();
    let near = offsets.chunk_by(|before, after| after - before <= GAP_MAX);
    let ranges: Vec<_> = near.map(|near| near[0]..near[near.len() - 1] + 1).collect();
    for range in ranges {
        log.scan(place, range, &mut |record| {
            if offsets.binary_search(&record.offset).is_ok() {
                found.insert(record.offset, original(&record));
            }
            ControlFlow::<()>::Continue(())
        })
        .await?;
    }
    Ok(found)
}

fn original(record: &Record<'_>) -> Original {
    Original {
        content: Content::of(record),
        topic_id: None,
        leader_epoch: record.leader_epoch,
        timestamp: record.timestamp,
        is_aborted: false,
    }
}

/// Returns None if the topic does not exist.
pub(super) async fn find_topic(admin: &Admin, topic: &str) -> Result<Option<TopicDescription>, RequestError> {
    match admin.describe(Topic::named(topic)).await {
        Ok(found) => Ok(Some(found)),
        Err(error) if error.code() == Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION) => Ok(None),
        Err(error) => Err(error),
    }
}

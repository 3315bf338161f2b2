//! Records at known offsets, read without a group.

use super::log_offsets::{At, LogOffsets};
use crate::admin::Admin;
use crate::cluster::RequestError;
use crate::consume::{ConsumeError, Consumer, Event, Record, Start, StartError};
use crate::group::Partitions;
use crate::partition::TopicPartition;
use ottla_host::CollectTree;
use std::collections::BTreeMap;
use std::ops::{ControlFlow, Range};
use std::time::Duration;

/// The wait of a fetch at the end of a log, behind which the next fetch queues.
const FETCH_WAIT_MS: u64 = 10;

/// A range of offsets in each of some partitions.
pub(crate) type PartitionRanges = BTreeMap<TopicPartition, Range<i64>>;

/// Reads ranges of partitions, with the records of aborted transactions.
pub struct RangeReader {
    admin: Admin,
    reader: Consumer,
    /// How long a partition may take to yield its next record.
    timeout: Duration,
}

/// Why a range was not read to its end.
#[derive(Debug, thiserror::Error)]
pub enum RangeError {
    /// The reader cannot start.
    #[error(transparent)]
    Start(#[from] StartError),
    /// The records cannot be fetched.
    #[error(transparent)]
    Consume(#[from] ConsumeError),
    /// The partition has sent nothing for the reader's timeout.
    #[error("{0} has sent no records for {1:?}")]
    Silent(TopicPartition, Duration),
}

impl RangeReader {
    /// Starts a reader that waits up to `timeout` for each next record.
    ///
    /// # Errors
    /// The client's settings do not suit a consumer.
    pub async fn open(admin: &Admin, timeout: Duration) -> Result<RangeReader, RangeError> {
        RangeReader::open_at_level(admin, timeout, "read_uncommitted").await
    }

    /// Starts a reader with this `isolation.level`.
    pub(crate) async fn open_at_level(
        admin: &Admin,
        timeout: Duration,
        level: &str,
    ) -> Result<RangeReader, RangeError> {
        let reader = admin.client.reader().start_at(Start::Earliest).set("fetch.max.wait.ms", FETCH_WAIT_MS);
        let reader = reader.set("isolation.level", level).start().await?;
        Ok(RangeReader { admin: admin.clone(), reader, timeout })
    }

    /// Returns the offset at a place in a partition; None if no record is that late.
    ///
    /// # Errors
    /// The leader refuses or does not answer.
    pub async fn offset(&mut self, place: &TopicPartition, at: At) -> Result<Option<i64>, RequestError> {
        Ok(self.offsets(LogOffsets::of([place.clone()], at)).await?.remove(place))
    }

    /// Returns the offset of the first open transaction, or the end.
    ///
    /// # Errors
    /// As for [`offset`](RangeReader::offset).
    pub async fn stable_end(&mut self, place: &TopicPartition) -> Result<i64, RequestError> {
        Ok(self.offsets(LogOffsets::of([place.clone()], At::Latest).committed()).await?.remove(place).unwrap_or(0))
    }

    /// Returns the offsets that a partition holds.
    ///
    /// # Errors
    /// As for [`offset`](RangeReader::offset).
    pub async fn extent(&mut self, place: &TopicPartition) -> Result<Range<i64>, RequestError> {
        Ok(self.extents(&Partitions::from([place.clone()])).await?.remove(place).unwrap_or_default())
    }

    /// Returns the offsets that each partition holds.
    pub(crate) async fn extents(&mut self, places: &Partitions) -> Result<PartitionRanges, RequestError> {
        let starts = self.offsets(LogOffsets::of(places.iter().cloned(), At::Earliest)).await?;
        let ends = self.offsets(LogOffsets::of(places.iter().cloned(), At::Latest)).await?;
        let of = |offsets: &BTreeMap<TopicPartition, i64>, place| offsets.get(place).copied().unwrap_or(0);
        Ok(places.iter().map(|place| (place.clone(), of(&starts, place)..of(&ends, place))).collect_tree())
    }

    /// Returns the offsets of those partitions that have one.
    pub(crate) async fn offsets(&mut self, wanted: LogOffsets) -> Result<BTreeMap<TopicPartition, i64>, RequestError> {
        let mut offsets = BTreeMap::new();
        for (place, found) in self.admin.describe(wanted).await? {
            offsets.extend(found?.map(|found| (place, found.offset)));
        }
        Ok(offsets)
    }

    /// Shows `visit` the records of a range until it breaks. The range must not reach beyond the log's end.
    ///
    /// # Errors
    /// The leader refuses, or sends nothing for the reader's timeout.
    pub async fn scan<T>(
        &mut self,
        place: &TopicPartition,
        range: Range<i64>,
        visit: &mut (dyn FnMut(Record<'_>) -> ControlFlow<T> + Send),
    ) -> Result<Option<T>, RangeError> {
        self.scan_all([(place.clone(), range)].into(), visit).await
    }

    /// Like [`RangeReader::scan`], for partitions that are fetched together.
    pub(crate) async fn scan_all<T>(
        &mut self,
        mut ranges: PartitionRanges,
        visit: &mut (dyn FnMut(Record<'_>) -> ControlFlow<T> + Send),
    ) -> Result<Option<T>, RangeError> {
        ranges.retain(|_, range| !range.is_empty());
        for (place, range) in &ranges {
            if !self.reader.seek(place, Start::Offset(range.start)) {
                self.reader.assign(&Partitions::from([place.clone()]), Start::Offset(range.start));
            }
        }
        let mut progress = self.admin.cluster().now();
        loop {
            ranges
                .retain(|place, range| self.reader.position(place).is_none_or(|position| position.offset < range.end));
            let Some(first) = ranges.keys().next() else { return Ok(None) };
            if self.admin.cluster().now().since(progress) > self.timeout {
                return Err(RangeError::Silent(first.clone(), self.timeout));
            }
            let finished: Partitions =
                self.reader.assignment().into_iter().filter(|it| !ranges.contains_key(it)).collect_tree();
            if !finished.is_empty() {
                self.reader.unassign(&finished);
            }
            let event = self.reader.next_event_within(Duration::from_millis(FETCH_WAIT_MS)).await?;
            let Some(Event::Records(held)) = event else { continue };
            let range = ranges.get(held.place()).cloned().unwrap_or_default();
            let flow = held.records().filter(|record| range.contains(&record.offset)).try_for_each(&mut *visit);
            held.done();
            if let ControlFlow::Break(found) = flow {
                return Ok(Some(found));
            }
            progress = self.admin.cluster().now();
        }
    }
}

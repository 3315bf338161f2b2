//! Records at known offsets, read without a group.

use super::log_offsets::{At, LogOffsets};
use crate::admin::Admin;
use crate::cluster::RequestError;
use crate::consume::{ConsumeError, Consumer, Event, Record, Start, StartError};
use crate::group::Partitions;
use crate::partition::TopicPartition;
use std::ops::{ControlFlow, Range};
use std::time::Duration;

/// The wait of a fetch at the end of a log, behind which the next fetch queues.
const FETCH_WAIT_MS: u64 = 10;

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
        self.find(place, LogOffsets::of([place.clone()], at)).await
    }

    /// Returns the offset of the first open transaction, or the end.
    ///
    /// # Errors
    /// As for [`offset`](RangeReader::offset).
    pub async fn stable_end(&mut self, place: &TopicPartition) -> Result<i64, RequestError> {
        Ok(self.find(place, LogOffsets::of([place.clone()], At::Latest).committed()).await?.unwrap_or(0))
    }

    /// Returns the offsets that a partition holds.
    ///
    /// # Errors
    /// As for [`offset`](RangeReader::offset).
    pub async fn extent(&mut self, place: &TopicPartition) -> Result<Range<i64>, RequestError> {
        Ok(self.offset(place, At::Earliest).await?.unwrap_or(0)..self.offset(place, At::Latest).await?.unwrap_or(0))
    }

    async fn find(&mut self, place: &TopicPartition, offsets: LogOffsets) -> Result<Option<i64>, RequestError> {
        let found = self.admin.describe(offsets).await?.remove(place).transpose()?;
        Ok(found.flatten().map(|found| found.offset))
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
        if range.is_empty() {
            return Ok(None);
        }
        if !self.reader.seek(place, Start::Offset(range.start)) {
            self.reader.unassign(&self.reader.assignment());
            self.reader.assign(&Partitions::from([place.clone()]), Start::Offset(range.start));
        }
        let mut progress = self.admin.cluster().now();
        while self.reader.position(place).is_none_or(|position| position.offset < range.end) {
            if self.admin.cluster().now().since(progress) > self.timeout {
                return Err(RangeError::Silent(place.clone(), self.timeout));
            }
            let event = self.reader.next_event_within(Duration::from_millis(FETCH_WAIT_MS)).await?;
            let Some(Event::Records(held)) = event else { continue };
            let flow = held.records().filter(|record| range.contains(&record.offset)).try_for_each(&mut *visit);
            held.done();
            if let ControlFlow::Break(found) = flow {
                return Ok(Some(found));
            }
            progress = self.admin.cluster().now();
        }
        Ok(None)
    }
}

//! Records at known offsets, read without a group.

use crate::failure::Failure;
use crate::tools::share::member::failure;
use ottla_client::admin::LogOffsets;
use ottla_client::{At, Client, Consumer, Event, Partitions, Record, RequestError, Start, TopicPartition, Wait};
use std::ops::{ControlFlow, Range};
use std::time::{Duration, Instant};

/// The wait of a fetch at the end of a log, behind which the next fetch queues.
const FETCH_WAIT_MS: u64 = 10;

/// Reads ranges of partitions.
pub(super) struct Log {
    client: Client,
    reader: Consumer,
    /// How long a partition may take to yield its next record.
    timeout: Duration,
}

impl Log {
    pub(super) fn open(client: &Client, timeout: Duration) -> Result<Log, Failure> {
        let reader = client.reader().start_at(Start::Earliest).set("fetch.max.wait.ms", FETCH_WAIT_MS);
        let reader = reader.set("isolation.level", "read_uncommitted").start().wait().map_err(failure)?;
        Ok(Log { client: client.clone(), reader, timeout })
    }

    /// Returns the offset at a place in a partition; None if no record is that late.
    pub(super) fn offset(&self, place: &TopicPartition, at: At) -> Result<Option<i64>, RequestError> {
        self.find(place, LogOffsets::of([place.clone()], at))
    }

    /// Returns the offset of the first open transaction, or the end.
    pub(super) fn stable_end(&self, place: &TopicPartition) -> Result<i64, RequestError> {
        Ok(self.find(place, LogOffsets::of([place.clone()], At::Latest).committed())?.unwrap_or(0))
    }

    /// Returns the offsets that a partition holds.
    pub(super) fn extent(&self, place: &TopicPartition) -> Result<Range<i64>, RequestError> {
        Ok(self.offset(place, At::Earliest)?.unwrap_or(0)..self.offset(place, At::Latest)?.unwrap_or(0))
    }

    fn find(&self, place: &TopicPartition, offsets: LogOffsets) -> Result<Option<i64>, RequestError> {
        let found = self.client.admin().describe(offsets).wait()?.remove(place).transpose()?;
        Ok(found.flatten().map(|found| found.offset))
    }

    /// Shows `visit` the records of a range, also aborted ones, until it breaks. The range must not reach beyond the log's end.
    pub(super) fn scan<T>(
        &mut self,
        place: &TopicPartition,
        range: Range<i64>,
        mut visit: impl FnMut(Record<'_>) -> ControlFlow<T>,
    ) -> Result<Option<T>, Failure> {
        if range.is_empty() {
            return Ok(None);
        }
        if !self.reader.seek(place, Start::Offset(range.start)) {
            self.reader.unassign(&self.reader.assignment());
            self.reader.assign(&Partitions::from([place.clone()]), Start::Offset(range.start));
        }
        let mut progress = Instant::now();
        while self.reader.position(place).is_none_or(|position| position.offset < range.end) {
            if progress.elapsed() > self.timeout {
                return Err(Failure::new(format!(
                    "{place} has sent no records for {:?}; --timeout allows more",
                    self.timeout
                )));
            }
            let event = self.reader.next_event_within(Duration::from_millis(FETCH_WAIT_MS)).wait().map_err(failure)?;
            let Some(Event::Records(held)) = event else { continue };
            let flow = held.records().filter(|record| range.contains(&record.offset)).try_for_each(&mut visit);
            held.done();
            if let ControlFlow::Break(found) = flow {
                return Ok(Some(found));
            }
            progress = Instant::now();
        }
        Ok(None)
    }
}

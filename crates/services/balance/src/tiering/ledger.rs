//! Reads the remote segments of a cluster from its metadata topic, as a consumer.

use super::RemoteSegment;
use ottla_client::admin::{At, LogOffsets};
use ottla_client::consume::{RangeRecords, ReadRange};
use ottla_client::{Client, RequestError, TopicPartition};
use ottla_host::WallClock;
use ottla_messages::records::storage::{
    RemoteLogSegmentMetadataRecord as SegmentRecord, RemoteLogSegmentMetadataUpdateRecord as UpdateRecord,
};
use ottla_wire::{ApiVersion, Cursor, DecodeError, Uuid};
use std::collections::BTreeMap;

/// The topic in which brokers record their remote segments.
pub const METADATA_TOPIC: &str = "__remote_log_metadata";
const FETCH_BYTES: i32 = 1 << 20;
/// The first fetch of each partition, which all partitions of a leader share.
const FIRST_FETCH_BYTES: i32 = 64 << 10;
/// Kafka's numbers of COPY_SEGMENT_STARTED and COPY_SEGMENT_FINISHED. Higher ones belong to a deletion.
const STARTED: i8 = 0;
const FINISHED: i8 = 1;

/// The segments whose deletion has not begun.
#[derive(Default, Debug)]
pub struct Ledger {
    topic_id: Uuid,
    /// The next offset in each partition of the metadata topic.
    next: BTreeMap<i32, i64>,
    /// By topic id and partition, then by the id of the segment.
    logs: BTreeMap<(Uuid, i32), BTreeMap<Uuid, RemoteSegment>>,
}

/// Why the metadata topic was not read to its end.
#[derive(Debug, thiserror::Error)]
pub enum LedgerError {
    /// A request failed.
    #[error(transparent)]
    Request(#[from] RequestError),
    /// A record cannot be read.
    #[error("{0} is unreadable at offset {1}: {2}")]
    Unreadable(TopicPartition, i64, String),
}

impl Ledger {
    /// Reads what is new in the metadata topic, which has this id and so many partitions. If the future is dropped, the
    /// next call continues.
    pub async fn catch_up(&mut self, client: &Client, topic_id: Uuid, partitions: usize) -> Result<(), LedgerError> {
        if self.topic_id != topic_id {
            *self = Ledger { topic_id, ..Ledger::default() };
        }
        let admin = client.admin();
        let places = || (0..).take(partitions).map(|number| TopicPartition::new(METADATA_TOPIC, number));
        let starts = Box::pin(admin.describe(LogOffsets::of(places(), At::Earliest))).await?;
        let ends = Box::pin(admin.describe(LogOffsets::of(places(), At::Latest))).await?;
        let mut unread = Vec::new();
        for ((place, start), end) in starts.into_iter().zip(ends.into_values()) {
            let start = start?.map_or(0, |found| found.offset);
            let next = self.next.get(&place.partition).map_or(start, |next| start.max(*next));
            let offsets = next..end?.map_or(0, |found| found.offset);
            unread.push((place, ReadRange { offsets, bytes_max: FIRST_FETCH_BYTES, is_committed: false }));
        }
        unread.retain(|(_, range)| !range.offsets.is_empty());
        let first = Box::pin(client.read_ranges(&unread)).await;
        for ((place, mut range), mut first) in unread.into_iter().zip(first) {
            range.bytes_max = FETCH_BYTES;
            while !range.offsets.is_empty() {
                let fetched = match first.take() {
                    Some(fetched) => fetched,
                    None => Box::pin(client.read_range(&place, &range)).await?,
                };
                range.offsets.start = self.read(&place, &range, fetched)?;
                self.next.insert(place.partition, range.offsets.start);
            }
        }
        Ok(())
    }

    /// Applies the records of one fetch, and returns the offset after them.
    fn read(
        &mut self,
        place: &TopicPartition,
        range: &ReadRange,
        mut fetched: RangeRecords,
    ) -> Result<i64, LedgerError> {
        let from = range.offsets.start;
        let unreadable = |offset, why: String| LedgerError::Unreadable(place.clone(), offset, why);
        let mut next = from;
        for batch in fetched.by_ref() {
            let batch = batch.map_err(|error| unreadable(next, error.to_string()))?;
            for record in batch.records().filter(|record| record.offset >= from) {
                let applied = record.value.map_or(Ok(()), |value| self.apply(value));
                applied.map_err(|error| unreadable(record.offset, error.to_string()))?;
                next = record.offset + 1;
            }
        }
        let next = next.max(fetched.reached);
        if next > from { Ok(next) } else { Err(unreadable(from, "the leader has sent no record".to_owned())) }
    }

    /// Applies the value of a record. Like a broker, it ignores the end of a copy whose deletion has begun.
    pub(super) fn apply(&mut self, value: &[u8]) -> Result<(), DecodeError> {
        let mut cursor = Cursor::new(value);
        let _frame_version = cursor.uvarint()?;
        let key = i16::try_from(cursor.uvarint()?);
        let version = ApiVersion(i16::try_from(cursor.uvarint()?).unwrap_or(i16::MAX));
        match key {
            Ok(SegmentRecord::KEY) => self.start(&SegmentRecord::decode(&mut cursor, version)?),
            Ok(UpdateRecord::KEY) => self.update(&UpdateRecord::decode(&mut cursor, version)?),
            Ok(_) | Err(_) => {}
        }
        Ok(())
    }

    fn start(&mut self, record: &SegmentRecord<'_>) {
        let id = &record.remote_log_segment_id;
        let segment = RemoteSegment {
            start: record.start_offset,
            end: record.end_offset.saturating_add(1),
            bytes: record.segment_size_in_bytes.max(0).into(),
            max_timestamp: record.max_timestamp_ms,
            is_finished: false,
            at: WallClock(record.event_timestamp_ms),
        };
        if record.remote_log_segment_state == STARTED && (0..segment.end).contains(&segment.start) {
            let log = self.logs.entry((id.topic_id_partition.id, id.topic_id_partition.partition)).or_default();
            log.entry(id.id).or_insert(segment);
        }
    }

    fn update(&mut self, record: &UpdateRecord<'_>) {
        let id = &record.remote_log_segment_id;
        let place = (id.topic_id_partition.id, id.topic_id_partition.partition);
        let Some(log) = self.logs.get_mut(&place) else { return };
        if record.remote_log_segment_state > FINISHED {
            log.remove(&id.id);
        } else if let Some(segment) = log.get_mut(&id.id).filter(|_| record.remote_log_segment_state == FINISHED) {
            segment.is_finished = true;
            segment.at = WallClock(record.event_timestamp_ms);
        }
        if log.is_empty() {
            self.logs.remove(&place);
        }
    }

    /// Returns the segments of a partition, sorted by start.
    #[must_use]
    pub fn segments(&self, topic_id: Uuid, partition: i32) -> Vec<RemoteSegment> {
        let log = self.logs.get(&(topic_id, partition));
        let mut segments: Vec<RemoteSegment> = log.into_iter().flat_map(BTreeMap::values).copied().collect();
        segments.sort_by_key(|segment| segment.start);
        segments
    }
}

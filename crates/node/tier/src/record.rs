//! The records of `__remote_log_metadata`, in Kafka's bytes.
//!
//! A Kafka broker that cannot decode a record stops tiering, so only Kafka's types and versions are written.

use crate::segment::{RemoteSegment, SegmentState, TierPartition};
use ottla_host::WallClock;
use ottla_log::epochs::EpochStart;
use ottla_messages::records::storage::{
    RemoteLogSegmentMetadataRecord as SegmentRecord, RemoteLogSegmentMetadataUpdateRecord as UpdateRecord,
    RemotePartitionDeleteMetadataRecord as DeletionRecord, remote_log_segment_metadata_record as segments,
    remote_log_segment_metadata_update_record as updates, remote_partition_delete_metadata_record as deletions,
};
use ottla_wire::ids::{BrokerId, LeaderEpoch, Offset, PartitionIndex};
use ottla_wire::{ApiVersion, Cursor, DecodeError, EncodeError, Encoder, Uuid};
use std::borrow::Cow;

/// Version of the frame before each record.
const FRAME_VERSION: u32 = 1;
/// The only version of each record.
const VERSION: ApiVersion = ApiVersion(0);

/// A record of the metadata topic.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Record {
    /// The partition that it describes.
    pub partition: TierPartition,
    /// What has happened.
    pub change: Change,
}

/// What a record changes in a partition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Change {
    /// A copy has started.
    Segment(RemoteSegment),
    /// A segment has a new state.
    Update(Update),
    /// The deletion of the whole partition has a new state.
    Deletion(Deletion),
}

/// A new state of a segment.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Update {
    /// Id of the segment.
    pub id: Uuid,
    /// The state.
    pub state: SegmentState,
    /// The writer.
    pub broker: BrokerId,
    /// When it was written.
    pub event_time: WallClock,
    /// Replaces the segment's custom metadata.
    pub custom: Option<Box<[u8]>>,
}

/// A state of the deletion of a partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Deletion {
    /// The state.
    pub state: DeletionState,
    /// The writer.
    pub broker: BrokerId,
    /// When it was written.
    pub event_time: WallClock,
}

/// How far the deletion of a partition has come, with Kafka's number.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum DeletionState {
    /// DELETE_PARTITION_MARKED: a broker has not found the topic.
    Marked = 0,
    /// DELETE_PARTITION_STARTED: its segments are being deleted.
    Started = 1,
    /// DELETE_PARTITION_FINISHED: nothing of it is left.
    Finished = 2,
}

impl Record {
    /// Returns whether a value begins like a record of a broker, even if this release cannot read it.
    #[must_use]
    pub fn is_framed(value: &[u8]) -> bool {
        Cursor::new(value).uvarint() == Ok(FRAME_VERSION)
    }

    /// Reads the value of a record.
    pub fn decode(value: &[u8]) -> Result<Record, DecodeError> {
        let mut cursor = Cursor::new(value);
        let frame = cursor.uvarint()?;
        if frame != FRAME_VERSION {
            return Err(invalid("frame version", frame));
        }
        let key = cursor.uvarint()?;
        let version = cursor.uvarint()?;
        let version = ApiVersion(i16::try_from(version).map_err(|_| invalid("record version", version))?);
        let record = match i16::try_from(key) {
            Ok(SegmentRecord::KEY) => read_segment(SegmentRecord::decode(&mut cursor, version)?)?,
            Ok(UpdateRecord::KEY) => read_update(UpdateRecord::decode(&mut cursor, version)?)?,
            Ok(DeletionRecord::KEY) => read_deletion(&DeletionRecord::decode(&mut cursor, version)?)?,
            Ok(_) | Err(_) => return Err(invalid("record type", key)),
        };
        cursor.finish("record of remote log metadata")?;
        Ok(record)
    }

    /// Returns the value of the record. Its key is null.
    pub fn encode(&self) -> Result<Vec<u8>, EncodeError> {
        let mut out = Encoder::new();
        let key = match self.change {
            Change::Segment(_) => SegmentRecord::KEY,
            Change::Update(_) => UpdateRecord::KEY,
            Change::Deletion(_) => DeletionRecord::KEY,
        };
        out.uvarint(FRAME_VERSION);
        out.uvarint(key.unsigned_abs().into());
        out.uvarint(VERSION.0.unsigned_abs().into());
        match &self.change {
            Change::Segment(segment) => segment_record(&self.partition, segment)?.encode(&mut out, VERSION)?,
            Change::Update(update) => update_record(&self.partition, update).encode(&mut out, VERSION)?,
            Change::Deletion(deletion) => deletion_record(&self.partition, *deletion).encode(&mut out, VERSION)?,
        }
        Ok(out.into_parts().0)
    }
}

/// Returns the bytes that choose the partition of the metadata topic, in the way of a record's key. They are Java's
/// `Objects.hash` of the low half of the topic id, its high half and the index.
#[must_use]
pub fn partitioning_key(topic_id: Uuid, index: PartitionIndex) -> [u8; 4] {
    let id = u128::from_be_bytes(topic_id.0);
    let of_long = |half: u64| (half ^ (half >> 32)) as u32;
    let parts = [of_long(id as u64), of_long((id >> 64) as u64), index.0.cast_unsigned()];
    parts.into_iter().fold(1_u32, |hash, part| hash.wrapping_mul(31).wrapping_add(part)).to_be_bytes()
}

fn invalid(what: &'static str, value: impl Into<i64>) -> DecodeError {
    DecodeError::Invalid { what, value: value.into() }
}

fn partition(topic: &str, topic_id: Uuid, index: i32) -> TierPartition {
    TierPartition { topic: topic.into(), topic_id, index: PartitionIndex(index) }
}

fn segment_state(number: i8) -> Result<SegmentState, DecodeError> {
    match number {
        0 => Ok(SegmentState::CopyStarted),
        1 => Ok(SegmentState::CopyFinished),
        2 => Ok(SegmentState::DeleteStarted),
        3 => Ok(SegmentState::DeleteFinished),
        other => Err(invalid("state of a remote segment", other)),
    }
}

fn read_segment(record: SegmentRecord<'_>) -> Result<Record, DecodeError> {
    if record.start_offset < 0 {
        return Err(invalid("start offset of a remote segment", record.start_offset));
    }
    let end = record.end_offset.checked_add(1).filter(|end| *end > record.start_offset);
    let entries = record.segment_leader_epochs.iter();
    let mut epochs: Box<[_]> = entries
        .map(|entry| EpochStart { epoch: LeaderEpoch(entry.leader_epoch), start: Offset(entry.offset) })
        .collect();
    if epochs.is_empty() {
        return Err(invalid("number of leader epochs of a remote segment", 0));
    }
    epochs.sort_by_key(|entry| entry.epoch);
    let size = record.segment_size_in_bytes;
    let segment = RemoteSegment {
        id: record.remote_log_segment_id.id,
        start: Offset(record.start_offset),
        end: Offset(end.ok_or(invalid("end offset of a remote segment", record.end_offset))?),
        max_timestamp: record.max_timestamp_ms,
        broker: BrokerId(record.broker_id),
        event_time: WallClock(record.event_timestamp_ms),
        epochs,
        size: u32::try_from(size).map_err(|_| invalid("size of a remote segment", size))?,
        custom: record.custom_metadata.map(Box::from),
        state: segment_state(record.remote_log_segment_state)?,
        txn_index_empty: record.txn_index_empty,
    };
    let place = record.remote_log_segment_id.topic_id_partition;
    Ok(Record { partition: partition(&place.name, place.id, place.partition), change: Change::Segment(segment) })
}

fn read_update(record: UpdateRecord<'_>) -> Result<Record, DecodeError> {
    let update = Update {
        id: record.remote_log_segment_id.id,
        state: segment_state(record.remote_log_segment_state)?,
        broker: BrokerId(record.broker_id),
        event_time: WallClock(record.event_timestamp_ms),
        custom: record.custom_metadata.map(Box::from),
    };
    let place = record.remote_log_segment_id.topic_id_partition;
    Ok(Record { partition: partition(&place.name, place.id, place.partition), change: Change::Update(update) })
}

fn read_deletion(record: &DeletionRecord<'_>) -> Result<Record, DecodeError> {
    let state = match record.remote_partition_delete_state {
        0 => DeletionState::Marked,
        1 => DeletionState::Started,
        2 => DeletionState::Finished,
        other => return Err(invalid("state of a partition's deletion", other)),
    };
    let deletion =
        Deletion { state, broker: BrokerId(record.broker_id), event_time: WallClock(record.event_timestamp_ms) };
    let place = &record.topic_id_partition;
    Ok(Record { partition: partition(&place.name, place.id, place.partition), change: Change::Deletion(deletion) })
}

fn segment_record<'a>(of: &'a TierPartition, segment: &'a RemoteSegment) -> Result<SegmentRecord<'a>, EncodeError> {
    let place =
        segments::TopicIdPartitionEntry { name: Cow::Borrowed(&of.topic), id: of.topic_id, partition: of.index.0 };
    let entry =
        |entry: &EpochStart| segments::SegmentLeaderEpochEntry { leader_epoch: entry.epoch.0, offset: entry.start.0 };
    let too_long = EncodeError::TooLong { length: segment.size as usize };
    Ok(SegmentRecord {
        remote_log_segment_id: segments::RemoteLogSegmentIdEntry { topic_id_partition: place, id: segment.id },
        start_offset: segment.start.0,
        end_offset: segment.last().0,
        broker_id: segment.broker.0,
        max_timestamp_ms: segment.max_timestamp,
        event_timestamp_ms: segment.event_time.0,
        segment_leader_epochs: segment.epochs.iter().map(entry).collect(),
        segment_size_in_bytes: i32::try_from(segment.size).map_err(|_| too_long)?,
        custom_metadata: segment.custom.as_deref().map(Cow::Borrowed),
        remote_log_segment_state: segment.state as i8,
        txn_index_empty: segment.txn_index_empty,
    })
}

fn update_record<'a>(of: &'a TierPartition, update: &'a Update) -> UpdateRecord<'a> {
    let place =
        updates::TopicIdPartitionEntry { name: Cow::Borrowed(&of.topic), id: of.topic_id, partition: of.index.0 };
    UpdateRecord {
        remote_log_segment_id: updates::RemoteLogSegmentIdEntry { topic_id_partition: place, id: update.id },
        broker_id: update.broker.0,
        event_timestamp_ms: update.event_time.0,
        custom_metadata: update.custom.as_deref().map(Cow::Borrowed),
        remote_log_segment_state: update.state as i8,
    }
}

fn deletion_record(of: &TierPartition, deletion: Deletion) -> DeletionRecord<'_> {
    let place =
        deletions::TopicIdPartitionEntry { name: Cow::Borrowed(&of.topic), id: of.topic_id, partition: of.index.0 };
    DeletionRecord {
        topic_id_partition: place,
        broker_id: deletion.broker.0,
        event_timestamp_ms: deletion.event_time.0,
        remote_partition_delete_state: deletion.state as i8,
    }
}

#[cfg(test)]
mod tests;

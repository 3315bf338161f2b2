//! What one partition of the metadata topic says, and the checkpoint that saves a restart from reading all of it.

use crate::record::{Change, DeletionState, Record};
use crate::remote_log::RemoteLog;
use crate::segment::TierPartition;
use ottla_wire::batch::crc;
use ottla_wire::ids::{LeaderEpoch, Offset, PartitionIndex};
use ottla_wire::{Cursor, DecodeError, EncodeError, Encoder, Uuid};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Version of the checkpoint's layout.
const VERSION: i16 = 0;

/// How far a partition of the metadata topic was read.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Position {
    /// Offset of the next record.
    pub next: Offset,
    /// Leader epoch of the record before it, by which a leader finds out whether its log has diverged.
    pub epoch: LeaderEpoch,
}

impl Default for Position {
    fn default() -> Position {
        Position { next: Offset(0), epoch: LeaderEpoch::UNKNOWN }
    }
}

/// A partition with its remote segments.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Entry {
    /// The partition.
    pub partition: TierPartition,
    /// Its segments. A change copies them only while a reader holds the former state.
    pub log: Arc<RemoteLog>,
}

/// The remote logs whose records are in one partition of the metadata topic.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Shard {
    /// All records before it are applied.
    pub position: Position,
    entries: BTreeMap<(Uuid, PartitionIndex), Entry>,
}

impl Shard {
    /// Applies the next record.
    pub fn apply(&mut self, record: Record) {
        let key = (record.partition.topic_id, record.partition.index);
        if let Change::Segment(_) = record.change {
            self.entries.entry(key).or_insert_with(|| Entry { partition: record.partition, log: Arc::default() });
        }
        let Some(entry) = self.entries.get_mut(&key) else { return };
        match record.change {
            // A copy that started late keeps the partition in the collector's sight.
            Change::Deletion(deletion) if deletion.state == DeletionState::Finished => {
                if entry.log.segments().len() == 0 {
                    self.entries.remove(&key);
                }
            }
            change @ (Change::Segment(_) | Change::Update(_) | Change::Deletion(_)) => {
                Arc::make_mut(&mut entry.log).apply(change);
            }
        }
    }

    /// Returns the remote log of a partition, if it ever had a segment.
    #[must_use]
    pub fn log(&self, topic_id: Uuid, index: PartitionIndex) -> Option<&Arc<RemoteLog>> {
        self.entries.get(&(topic_id, index)).map(|entry| &entry.log)
    }

    /// Returns all partitions that ever had a segment.
    pub fn entries(&self) -> impl Iterator<Item = &Entry> {
        self.entries.values()
    }

    fn encode(&self, out: &mut Encoder) -> Result<(), EncodeError> {
        out.i64(self.position.next.0);
        out.i32(self.position.epoch.0);
        out.count(true, Some(self.entries.len()))?;
        self.entries().try_for_each(|entry| entry.encode(out))
    }

    fn decode(cursor: &mut Cursor<'_>) -> Result<Shard, DecodeError> {
        let position = Position { next: Offset(cursor.i64()?), epoch: LeaderEpoch(cursor.i32()?) };
        let mut entries = BTreeMap::new();
        for _ in 0..cursor.count_required(true, 1, "partitions")? {
            let entry = Entry::decode(cursor)?;
            entries.insert((entry.partition.topic_id, entry.partition.index), entry);
        }
        Ok(Shard { position, entries })
    }
}

impl Entry {
    fn encode(&self, out: &mut Encoder) -> Result<(), EncodeError> {
        out.string(true, &self.partition.topic)?;
        out.uuid(self.partition.topic_id);
        out.i32(self.partition.index.0);
        out.i64(self.log.deleted_end().0);
        let segments = self.log.segments().cloned().map(Change::Segment);
        for change in segments.chain(self.log.deletion().map(Change::Deletion)) {
            out.nullable_bytes(true, Some(&Record { partition: self.partition.clone(), change }.encode()?))?;
        }
        out.nullable_bytes(true, None)
    }

    fn decode(cursor: &mut Cursor<'_>) -> Result<Entry, DecodeError> {
        let topic = cursor.string(true, "topic")?.into();
        let partition = TierPartition { topic, topic_id: cursor.uuid()?, index: PartitionIndex(cursor.i32()?) };
        let mut log = RemoteLog::after_deletions(Offset(cursor.i64()?));
        while let Some(value) = cursor.nullable_bytes(true, "record")? {
            match Record::decode(value)?.change {
                Change::Segment(segment) => log.restore(segment),
                change @ (Change::Update(_) | Change::Deletion(_)) => log.apply(change),
            }
        }
        Ok(Entry { partition, log: Arc::new(log) })
    }
}

/// The state of all partitions of the metadata topic.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Checkpoint {
    /// Id of the metadata topic.
    pub topic_id: Uuid,
    /// Its partitions in order.
    pub shards: Vec<Shard>,
}

impl Checkpoint {
    /// Returns the bytes of the file, which end with their CRC-32C.
    pub fn encode(&self) -> Result<Vec<u8>, EncodeError> {
        let mut out = Encoder::new();
        out.i16(VERSION);
        out.uuid(self.topic_id);
        out.count(true, Some(self.shards.len()))?;
        self.shards.iter().try_for_each(|shard| shard.encode(&mut out))?;
        let mut bytes = out.into_parts().0;
        bytes.extend(crc(&bytes).to_be_bytes());
        Ok(bytes)
    }

    /// Returns None if the file is damaged or of another version. The topic is then read from its start.
    #[must_use]
    pub fn decode(bytes: &[u8]) -> Option<Checkpoint> {
        let (body, sum) = bytes.split_last_chunk::<4>()?;
        let mut cursor = Cursor::new(body);
        if crc(body) != u32::from_be_bytes(*sum) || cursor.i16().ok()? != VERSION {
            return None;
        }
        let topic_id = cursor.uuid().ok()?;
        let count = cursor.count_required(true, 1, "shards").ok()?;
        let shards = (0..count).map(|_| Shard::decode(&mut cursor).ok()).collect::<Option<_>>()?;
        Some(Checkpoint { topic_id, shards })
    }
}

//! The acquired records of one partition in a response, decompressed and indexed.

use super::session::{Acknowledged, Kind};
use crate::consume::Record;
use crate::partition::TopicPartition;
use bytes::Bytes;
use ottla_messages::share_fetch::AcquiredRecords;
use ottla_wire::batch::{BatchError, Mark, SharedBatch, StoredBatches, ValidBatch};
use std::borrow::Cow;

/// Records that the member holds. A response may hold others beside them, which are left out.
#[derive(Debug)]
pub(super) struct Delivery {
    pub(super) partition: TopicPartition,
    /// The batches with their decompressed records, which are empty if a batch is not compressed.
    batches: Vec<(SharedBatch, Vec<u8>)>,
    /// By ascending offset.
    slots: Vec<Slot>,
}

#[derive(Debug)]
struct Slot {
    offset: i64,
    delivery_count: i16,
    batch: usize,
    mark: Mark,
}

/// What a response holds of one partition.
#[derive(Debug)]
pub(super) struct Opened {
    pub(super) delivery: Delivery,
    /// Acquired offsets without a record for the application.
    pub(super) others: Vec<Acknowledged>,
    /// The offset at which reading stopped, and why.
    pub(super) damage: Option<(i64, BatchError)>,
}

impl Delivery {
    /// Reads the `acquired` records out of `bytes`, which lie in `frame`. At most `room` bytes are decompressed.
    pub(super) fn open(
        partition: TopicPartition,
        (frame, bytes): (&Bytes, &[u8]),
        acquired: &[AcquiredRecords],
        room: usize,
    ) -> Opened {
        let mut delivery = Delivery { partition, batches: Vec::new(), slots: Vec::new() };
        let mut read_until = acquired.first().map_or(0, |range| range.first_offset);
        let damage = delivery.read((frame, bytes), acquired, room, &mut read_until).err();
        // Only an offset that was read past is known to be a gap. A gap is finished for good, so the others are released.
        let others = delivery.others(acquired, read_until);
        Opened { delivery, others, damage: damage.map(|error| (read_until, error)) }
    }

    fn read(
        &mut self,
        (frame, bytes): (&Bytes, &[u8]),
        acquired: &[AcquiredRecords],
        mut room: usize,
        read_until: &mut i64,
    ) -> Result<(), BatchError> {
        for stored in StoredBatches::new(bytes) {
            let converted;
            let (frame, bytes) = match stored.and_then(|(header, bytes)| header.to_current(bytes))? {
                Cow::Borrowed(bytes) => (frame, bytes),
                Cow::Owned(bytes) => {
                    converted = Bytes::from(bytes);
                    (&converted, &converted[..])
                }
            };
            let batch = ValidBatch::trusted(bytes)?;
            let header = batch.header();
            let ranges = &acquired[acquired.partition_point(|range| range.last_offset < header.base_offset().0)..];
            if !header.is_control() && ranges.first().is_some_and(|range| range.first_offset <= header.last_offset().0)
            {
                let mut inflated = Vec::new();
                batch.records(&mut inflated, room)?;
                room = room.saturating_sub(inflated.len());
                let slots = self.slots_of(&batch, &inflated, ranges)?;
                self.slots.extend(slots);
                self.batches.push((SharedBatch::new(frame, &batch), inflated));
            }
            *read_until = header.next_offset().0.max(*read_until);
        }
        Ok(())
    }

    /// Checks the records of the next batch, and returns those within `ranges`.
    fn slots_of(
        &self,
        batch: &ValidBatch<'_>,
        inflated: &[u8],
        ranges: &[AcquiredRecords],
    ) -> Result<Vec<Slot>, BatchError> {
        let (mut slots, mut records) = (Vec::new(), batch.records_in(inflated));
        loop {
            let mark = records.mark();
            let Some(record) = records.next().transpose()? else { return Ok(slots) };
            let offset = record.offset.0;
            let range = ranges.get(ranges.partition_point(|range| range.last_offset < offset));
            let is_new = slots.last().or(self.slots.last()).is_none_or(|last: &Slot| last.offset < offset);
            if let Some(range) = range.filter(|range| is_new && range.first_offset <= offset) {
                slots.push(Slot { offset, delivery_count: range.delivery_count, batch: self.batches.len(), mark });
            }
        }
    }

    /// Returns the acquired offsets without a slot: gaps below `read_until`, to be released from there on.
    fn others(&self, acquired: &[AcquiredRecords], read_until: i64) -> Vec<Acknowledged> {
        let mut others = Vec::new();
        let mut add = |first: i64, last: i64| {
            let gap = Acknowledged { first, last: last.min(read_until.saturating_sub(1)), kind: Kind::Gap };
            let unread = Acknowledged { first: first.max(read_until), last, kind: Kind::Release };
            others.extend([gap, unread].into_iter().filter(|range| range.first <= range.last));
        };
        let mut offsets = self.offsets().peekable();
        for range in acquired {
            let mut next = range.first_offset;
            while let Some(offset) = offsets.next_if(|offset| *offset <= range.last_offset) {
                add(next, offset.saturating_sub(1));
                next = offset.saturating_add(1);
            }
            add(next, range.last_offset);
        }
        others
    }

    pub(super) fn offsets(&self) -> impl Iterator<Item = i64> {
        self.slots.iter().map(|slot| slot.offset)
    }

    /// Returns how often the record at an index was delivered, this time included.
    pub(super) fn delivery_count(&self, index: usize) -> i16 {
        self.slots[index].delivery_count
    }

    pub(super) fn record(&self, index: usize) -> Record<'_> {
        let slot = &self.slots[index];
        let (batch, inflated) = &self.batches[slot.batch];
        let batch = batch.get();
        let record = batch.records_in(inflated).resume(slot.mark).next().and_then(Result::ok);
        let record = record.expect("the record was read at this mark when the delivery was opened");
        Record {
            topic: &self.partition.topic,
            partition: self.partition.partition,
            offset: slot.offset,
            leader_epoch: batch.header().leader_epoch().0,
            timestamp: record.timestamp,
            timestamp_type: batch.header().timestamp_type(),
            key: record.key,
            value: record.value,
            headers: record.headers,
        }
    }
}

#[cfg(test)]
mod tests;

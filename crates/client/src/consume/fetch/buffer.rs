//! Fetched records that wait for the application, by partition.

use crate::consume::Position;
use crate::consume::error::ConsumeError;
use crate::consume::fetch::batch::Part;
use crate::partition::TopicPartition;
use std::collections::{BTreeMap, VecDeque};
use std::ops::Bound;

/// The buffers of one consumer.
#[derive(Default, Debug)]
pub(in crate::consume) struct Buffers {
    partitions: BTreeMap<TopicPartition, Buffer>,
    /// Partition that was served last. The one behind it is next, so that none waits for ever.
    last: Option<TopicPartition>,
}

/// The buffer of one partition.
#[derive(Default, Debug)]
struct Buffer {
    /// Version of the positions that the parts were fetched for.
    version: u64,
    parts: VecDeque<Part>,
    bytes: usize,
    /// Whether parts were taken and are neither handed out nor put back yet.
    is_out: bool,
    /// Position behind markers and aborted records that follow all parts.
    passed: Option<Position>,
    /// Why the batch behind all parts cannot be read.
    damage: Option<ConsumeError>,
}

impl Buffers {
    /// Adds fetched parts behind those that wait. Parts of another version are dropped.
    pub(in crate::consume) fn push(&mut self, place: &TopicPartition, version: u64, parts: Vec<Part>) {
        if parts.is_empty() {
            return;
        }
        let buffer = self.of_version(place, version);
        buffer.bytes += parts.iter().map(Part::size).sum::<usize>();
        buffer.parts.extend(parts);
        (buffer.passed, buffer.damage) = (None, None);
    }

    /// Nothing up to `end` is for the application. The position passes it when the parts before it are handed out.
    pub(in crate::consume) fn pass(&mut self, place: &TopicPartition, version: u64, end: Position) {
        let buffer = self.of_version(place, version);
        (buffer.passed, buffer.damage) = (Some(end), None);
    }

    /// Notes that the batch behind all parts is damaged.
    pub(in crate::consume) fn push_damage(&mut self, place: &TopicPartition, version: u64, error: ConsumeError) {
        self.of_version(place, version).damage = Some(error);
    }

    /// Takes the error of a damaged batch once all records before it are handed out. A seek behind it then skips no good record.
    pub(in crate::consume) fn take_damage(
        &mut self,
        is_readable: impl Fn(&TopicPartition, u64) -> bool,
    ) -> Option<ConsumeError> {
        let mut next = self.partitions.iter_mut().filter(|(_, buffer)| buffer.parts.is_empty() && !buffer.is_out);
        next.find_map(|(place, buffer)| buffer.damage.take_if(|_| is_readable(place, buffer.version)))
    }

    /// Returns the buffer of a partition, emptied if it belongs to another version.
    fn of_version(&mut self, place: &TopicPartition, version: u64) -> &mut Buffer {
        let buffer = self.partitions.entry(place.clone()).or_default();
        if buffer.version != version {
            *buffer = Buffer { version, ..Buffer::default() };
        }
        buffer
    }

    /// Returns the position that a partition has reached without a record, if nothing before it waits.
    pub(in crate::consume) fn passed(&mut self, place: &TopicPartition, version: u64) -> Option<Position> {
        let buffer = self.partitions.get_mut(place)?;
        let is_next = buffer.version == version && buffer.parts.is_empty() && !buffer.is_out;
        if is_next { buffer.passed.take() } else { None }
    }

    /// Parts that were taken are handed out or put back.
    pub(in crate::consume) fn settle(&mut self, place: &TopicPartition) {
        if let Some(buffer) = self.partitions.get_mut(place) {
            buffer.is_out = false;
        }
    }

    /// Puts parts back that were taken and are not wanted yet.
    pub(in crate::consume) fn put_back(&mut self, place: &TopicPartition, version: u64, parts: Vec<Part>) {
        let buffer = self.partitions.entry(place.clone()).or_default();
        if buffer.version == version {
            buffer.bytes += parts.iter().map(Part::size).sum::<usize>();
            parts.into_iter().rev().for_each(|part| buffer.parts.push_front(part));
        }
    }

    /// Takes up to `max` parts of the next partition for which `is_readable` is true.
    pub(in crate::consume) fn take(
        &mut self,
        max: usize,
        is_readable: impl Fn(&TopicPartition, u64) -> bool,
    ) -> Option<(TopicPartition, u64, Vec<Part>)> {
        let after = self.last.as_ref().map_or(Bound::Unbounded, Bound::Excluded);
        let behind = self.partitions.range((after, Bound::Unbounded));
        let others = behind.chain(&self.partitions);
        let has_some = |(place, buffer): &(&TopicPartition, &Buffer)| {
            !buffer.parts.is_empty() && is_readable(place, buffer.version)
        };
        let place = others.into_iter().find(has_some)?.0.clone();
        let buffer = self.partitions.get_mut(&place)?;
        let parts: Vec<Part> = buffer.parts.drain(..max.min(buffer.parts.len())).collect();
        buffer.bytes -= parts.iter().map(Part::size).sum::<usize>();
        buffer.is_out = true;
        self.last = Some(place.clone());
        Some((place, buffer.version, parts))
    }

    /// Forgets partitions that are read no more.
    pub(in crate::consume) fn retain(&mut self, is_wanted: impl Fn(&TopicPartition, u64) -> bool) {
        self.partitions.retain(|place, buffer| is_wanted(place, buffer.version));
    }

    /// Bytes that wait in a partition.
    pub(in crate::consume) fn size(&self, place: &TopicPartition, version: u64) -> usize {
        let buffer = self.partitions.get(place).filter(|buffer| buffer.version == version);
        buffer.map_or(0, |buffer| buffer.bytes)
    }

    /// Bytes that wait in partitions for which `counts` is true.
    pub(in crate::consume) fn total(&self, counts: impl Fn(&TopicPartition, u64) -> bool) -> usize {
        let counted = self.partitions.iter().filter(|(place, buffer)| counts(place, buffer.version));
        counted.map(|(_, buffer)| buffer.bytes).sum()
    }
}

//! What a committed offset records of the application's topics. It is one entry in the map of Kafka Streams' metadata.
//!
//! The entry's name is `ottla1 LINEAGE INPUT MARK…`, and its value is the offset. A mark is `KEY.ID.START.FIRST.REACH,REACH…`.
//! All numbers are hexadecimal. Kafka Streams carries unknown entries to later offsets and to other inputs of the task, so a
//! seal counts only beside its own input and offset.

use crate::runtime::engine::{Progress, SEAL_PREFIX};
use ottla_client::{Committed, TopicPartition};
use std::fmt::Write;

/// The default of the brokers' `offset.metadata.max.bytes`.
const METADATA_MAX: usize = 4096;

/// How far a partition was written or read.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct LogReach {
    pub(super) offset: i64,
    /// Whether the application has written the record before the offset.
    pub(super) is_own: bool,
}

/// Consecutive partitions of a topic at a commit.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct TopicMark {
    /// The digest of the topic's name and role.
    pub(super) key: u32,
    /// The digest of the topic's id, or 0.
    pub(super) id: u32,
    /// The log start of a changelog's partition.
    pub(super) start: i64,
    pub(super) first_partition: usize,
    /// It is empty if the metadata has no room for all partitions.
    pub(super) reaches: Vec<Option<LogReach>>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct OffsetSeal {
    /// It changes when any topic of the application is replaced, or changes between a mirror and its source.
    pub(super) lineage: u32,
    /// The offset that was committed. A mirror or a restore lowers the group's offset if the partition ends before it.
    pub(super) offset: i64,
    pub(super) marks: Vec<TopicMark>,
}

pub(super) fn digest(bytes: &[u8]) -> u32 {
    ottla_wire::batch::crc(bytes)
}

impl TopicMark {
    pub(super) fn text(&self) -> String {
        let mut text = format!(" {:x}.{:x}.{:x}.{:x}.", self.key, self.id, self.start, self.first_partition);
        for reach in &self.reaches {
            if let Some(LogReach { offset, is_own }) = reach {
                _ = write!(text, "{:x}", offset.cast_unsigned() << 1 | u64::from(*is_own));
            }
            text.push(',');
        }
        text
    }

    fn parse(text: &str) -> Option<TopicMark> {
        let [key, id, start, first, reaches] = text.split('.').collect::<Vec<_>>().try_into().ok()?;
        let reach = |text: &str| {
            let number = u64::from_str_radix(text, 16).ok()?;
            Some(LogReach { offset: (number >> 1).cast_signed(), is_own: number & 1 == 1 })
        };
        Some(TopicMark {
            key: u32::from_str_radix(key, 16).ok()?,
            id: u32::from_str_radix(id, 16).ok()?,
            start: i64::from_str_radix(start, 16).ok()?,
            first_partition: usize::from_str_radix(first, 16).ok()?,
            reaches: reaches.split_terminator(',').map(reach).collect(),
        })
    }

    pub(super) fn reach(&self, partition: usize) -> Option<LogReach> {
        *self.reaches.get(partition.checked_sub(self.first_partition)?)?
    }
}

impl OffsetSeal {
    /// Returns None if an operator, Kafka Streams or an earlier release has committed the offset.
    pub(super) fn read(place: &TopicPartition, committed: &Committed) -> Option<OffsetSeal> {
        let entries = Progress::decode(&committed.metadata).seals;
        let mut current = entries.iter().filter(|(_, offset)| **offset >= committed.offset);
        current.find_map(|(name, offset)| OffsetSeal::parse(place, name, *offset))
    }

    pub(super) fn parse(place: &TopicPartition, text: &str, offset: i64) -> Option<OffsetSeal> {
        let mut words = text.strip_prefix(SEAL_PREFIX)?.split(' ');
        let mut number = || u32::from_str_radix(words.next()?, 16).ok();
        let lineage = number()?;
        number().filter(|input| *input == digest(place.topic.as_bytes()))?;
        Some(OffsetSeal { lineage, offset, marks: words.map(TopicMark::parse).collect::<Option<_>>()? })
    }

    pub(super) fn text(&self, place: &TopicPartition) -> String {
        let mut text = format!("{SEAL_PREFIX}{:x} {:x}", self.lineage, digest(place.topic.as_bytes()));
        text.extend(self.marks.iter().map(TopicMark::text));
        text
    }

    /// Returns whether the partitions of a topic were left out. A topic that could not be described has no id either.
    pub(super) fn is_cut(&self) -> bool {
        self.marks.iter().any(|mark| mark.reaches.is_empty() && mark.id != 0)
    }

    /// Adds the seal to the metadata of an offset. Returns false if the metadata has no room for it.
    pub(super) fn write(&self, place: &TopicPartition, committed: &mut Committed) -> bool {
        let seals = [(self.text(place), self.offset)].into();
        let sealed = Progress { seals, ..Progress::decode(&committed.metadata) }.encode();
        let fits = sealed.len() <= METADATA_MAX;
        if fits {
            committed.metadata = sealed;
        }
        fits
    }
}

#[cfg(test)]
mod tests {
    use super::{Committed, LogReach, OffsetSeal, Progress, TopicMark, TopicPartition};

    #[test]
    fn seal_counts_only_beside_its_input_and_offset() {
        let reaches = vec![None, Some(LogReach { offset: 70, is_own: true }), None];
        let marks = vec![TopicMark { key: 1, id: 2, start: 3, first_partition: 4, reaches }];
        let seal = OffsetSeal { lineage: 5, offset: 6, marks };
        let place = TopicPartition::new("in", 0);
        let mut committed = Committed { offset: 6, leader_epoch: None, metadata: "AgAAAAAAAAPo".to_owned() };
        seal.write(&place, &mut committed);
        assert_eq!(Progress::decode(&committed.metadata).time, Some(1000));
        assert_eq!(OffsetSeal::read(&place, &committed), Some(seal));
        assert_eq!(OffsetSeal::read(&TopicPartition::new("other", 0), &committed), None);
        assert_eq!(OffsetSeal::read(&place, &Committed { offset: 7, ..committed }), None);
    }
}

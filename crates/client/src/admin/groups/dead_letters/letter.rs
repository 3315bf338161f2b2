//! Dead letters (KIP-1191), and the records that they stand for.

use crate::admin::topics::ranges::{RangeError, RangeReader};
use crate::consume::Record;
use crate::partition::TopicPartition;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::{ControlFlow, Range};

/// The header that counts how often a record was sent back.
pub(super) const COUNT: &str = "redrive.count";
/// The header that names the letter for which a record was sent back.
pub(super) const LETTER: &str = "redrive.letter";
/// Letters of a partition among which a second letter for the same record is recognised.
pub(super) const REMEMBERED: usize = 10_000;
/// Offsets between two wanted records from which on a new fetch is cheaper than reading on.
const GAP_MAX: i64 = 1000;

/// A record by its partition and offset.
pub(super) type Origin = (TopicPartition, i64);

/// The parts of a record that are sent back.
#[derive(Clone, Default)]
pub(super) struct Content {
    pub(super) key: Option<Vec<u8>>,
    pub(super) value: Option<Vec<u8>>,
    /// Without those of an earlier redrive.
    pub(super) headers: Vec<(Vec<u8>, Option<Vec<u8>>)>,
    /// How often the record was sent back before.
    pub(super) count: u32,
}

/// A dead letter of the group.
pub(super) struct Letter {
    /// `dlq.jobs-0@17`.
    pub(super) name: String,
    pub(super) origin: Origin,
    /// The key and value that the broker has copied, if it has.
    copy: Option<Content>,
}

impl Letter {
    /// Returns None for a record that is no dead letter of `group`.
    pub(super) fn read(record: &Record<'_>, group: &str) -> Option<Letter> {
        let text = |name| header(record, &format!("__dlq.errors.{name}"));
        if text("group")? != group {
            return None;
        }
        let origin =
            (TopicPartition::new(text("topic")?, text("partition")?.parse().ok()?), text("offset")?.parse().ok()?);
        let copy = record.key.or(record.value).map(|_| Content { headers: Vec::new(), ..Content::of(record) });
        Some(Letter { name: format!("{}-{}@{}", record.topic, record.partition, record.offset), origin, copy })
    }

    /// Returns the original, which has its headers, or else the copy. A record that differs from the copy is not the original:
    /// its topic was deleted and created again.
    pub(super) fn content(&self, original: Option<Content>) -> Option<Content> {
        let is_same = |found: &Content| {
            self.copy.as_ref().is_none_or(|copy| (&copy.key, &copy.value) == (&found.key, &found.value))
        };
        original.filter(is_same).or_else(|| self.copy.clone())
    }
}

impl Content {
    fn of(record: &Record<'_>) -> Content {
        let headers = record.headers.iter().filter(|header| ![COUNT, LETTER].map(str::as_bytes).contains(&header.key));
        Content {
            key: record.key.map(<[u8]>::to_vec),
            value: record.value.map(<[u8]>::to_vec),
            headers: headers.map(|header| (header.key.to_vec(), header.value.map(<[u8]>::to_vec))).collect(),
            count: header(record, COUNT).and_then(|text| text.parse().ok()).unwrap_or(0),
        }
    }
}

/// Returns the text of the last header of this name.
pub(super) fn header<'r>(record: &Record<'r>, name: &str) -> Option<&'r str> {
    let found = record.headers.iter().filter(|header| header.key == name.as_bytes()).last()?;
    std::str::from_utf8(found.value?).ok()
}

/// Reads those of the records at `offsets` that the partition still holds, within its `extent`.
pub(super) async fn originals(
    log: &mut RangeReader,
    place: &TopicPartition,
    offsets: &BTreeSet<i64>,
    extent: Range<i64>,
) -> Result<BTreeMap<Origin, Content>, RangeError> {
    let held: Vec<i64> = offsets.iter().copied().filter(|offset| extent.contains(offset)).collect();
    let mut found = BTreeMap::new();
    let near = held.chunk_by(|before, after| after - before <= GAP_MAX);
    let ranges: Vec<Range<i64>> = near.map(|near| near[0]..near[near.len() - 1] + 1).collect();
    for range in ranges {
        log.scan(place, range, &mut |record| {
            if offsets.contains(&record.offset) {
                found.insert((place.clone(), record.offset), Content::of(&record));
            }
            ControlFlow::<()>::Continue(())
        })
        .await?;
    }
    Ok(found)
}

/// The records of the last letters of a partition. A new leader may write a letter again that its predecessor has written.
#[derive(Default)]
pub(super) struct Seen {
    origins: BTreeSet<Origin>,
    order: VecDeque<Origin>,
}

impl Seen {
    /// Remembers a record, and returns whether it is new.
    pub(super) fn insert(&mut self, origin: &Origin) -> bool {
        if !self.origins.insert(origin.clone()) {
            return false;
        }
        self.order.push_back(origin.clone());
        if self.order.len() > REMEMBERED
            && let Some(oldest) = self.order.pop_front()
        {
            self.origins.remove(&oldest);
        }
        true
    }
}

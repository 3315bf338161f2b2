//! Dead letters (KIP-1191), and the records that they stand for.

use super::outcome::Obstacle;
use crate::consume::Record;
use crate::partition::TopicPartition;
use ottla_wire::Uuid;
use std::collections::{BTreeMap, VecDeque};

/// The header that counts how often a record was sent back.
pub(super) const COUNT: &str = "redrive.count";
/// The header that names the letter for which a record was sent back.
pub(super) const LETTER: &str = "redrive.letter";
/// Begins the names of the headers that the broker adds to a letter.
const ERROR_PREFIX: &str = "__dlq.errors.";
/// Letters of a partition among which a second letter for the same record is recognised.
pub(super) const REMEMBERED: usize = 10_000;
/// How far a producer's clock may be ahead of the broker's. A topic is not deleted, created and filled in this time.
const CLOCK_SKEW_MS: i64 = 500;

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

/// The record that lies at the offset which a letter names. It may be another than the letter was written for: the topic
/// may have been created anew, or its log may have lost its end.
pub(super) struct Original {
    pub(super) content: Content,
    pub(super) topic_id: Option<Uuid>,
    /// Negative if it is not known.
    pub(super) leader_epoch: i32,
    pub(super) timestamp: i64,
    pub(super) is_aborted: bool,
}

/// What tells a letter's record from others at the same offset.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Identity {
    /// From the header `__dlq.errors.ottla.record`. One leader epoch writes an offset of a topic once.
    Exact { topic_id: Uuid, leader_epoch: i32 },
    /// The letter lacks that header, as those of Apache Kafka do. Its record is older than this time of the letter.
    Before(i64),
}

impl Identity {
    fn admits(self, record: &Original) -> bool {
        match self {
            Identity::Exact { topic_id, leader_epoch } => {
                record.topic_id == Some(topic_id) && epochs_agree(leader_epoch, record.leader_epoch)
            }
            Identity::Before(time) => record.timestamp <= time.saturating_add(CLOCK_SKEW_MS),
        }
    }
}

fn epochs_agree(one: i32, other: i32) -> bool {
    one == other || one < 0 || other < 0
}

/// A dead letter of the group.
pub(super) struct Letter {
    /// `dlq.jobs-0@17`.
    pub(super) name: String,
    /// Its own offset.
    pub(super) offset: i64,
    pub(super) origin: Origin,
    identity: Identity,
    /// The record that the broker has copied, if it has.
    copy: Option<Content>,
    /// The copy is of a transaction that was open or aborted when the letter was written.
    is_uncommitted: bool,
}

impl Letter {
    /// Returns None for a record that is no dead letter of `group`.
    pub(super) fn read(record: &Record<'_>, group: &str) -> Option<Letter> {
        let text = |name| header(record, &format!("{ERROR_PREFIX}{name}"));
        if text("group")? != group {
            return None;
        }
        let place = TopicPartition::new(text("topic")?, text("partition")?.parse().ok()?);
        let mark = text("ottla.record").unwrap_or_default();
        Some(Letter {
            name: format!("{}-{}@{}", record.topic, record.partition, record.offset),
            offset: record.offset,
            origin: (place, text("offset")?.parse().ok()?),
            identity: exact_identity(mark).unwrap_or(Identity::Before(record.timestamp)),
            copy: record.key.or(record.value).map(|_| Content::copied_in(record)),
            is_uncommitted: mark.ends_with(":uncommitted"),
        })
    }

    pub(super) fn has_copy(&self) -> bool {
        self.copy.is_some()
    }

    /// Returns the record that the letter was written for, or else the copy.
    pub(super) fn content(&self, original: Option<&Original>) -> Result<Content, Obstacle> {
        match (original.filter(|record| self.stands_for(record)), &self.copy) {
            (Some(record), _) if record.is_aborted => Err(Obstacle::Aborted),
            (Some(record), _) => Ok(record.content.clone()),
            (None, Some(_)) if self.is_uncommitted => Err(Obstacle::Aborted),
            (None, Some(copy)) => Ok(copy.clone()),
            (None, None) if original.is_some() => Err(Obstacle::Replaced),
            (None, None) => Err(Obstacle::Gone),
        }
    }

    fn stands_for(&self, record: &Original) -> bool {
        match (self.identity, &self.copy) {
            (Identity::Before(_), Some(copy)) => copy.key == record.content.key && copy.value == record.content.value,
            (Identity::Before(_), None) | (Identity::Exact { .. }, _) => self.identity.admits(record),
        }
    }
}

/// Parses `topicId:leaderEpoch`, which more fields may follow.
fn exact_identity(mark: &str) -> Option<Identity> {
    let mut fields = mark.split(':');
    Some(Identity::Exact { topic_id: Uuid::parse(fields.next()?)?, leader_epoch: fields.next()?.parse().ok()? })
}

impl Content {
    pub(super) fn of(record: &Record<'_>) -> Content {
        let headers = record.headers.iter().filter(|header| ![COUNT, LETTER].map(str::as_bytes).contains(&header.key));
        Content {
            key: record.key.map(<[u8]>::to_vec),
            value: record.value.map(<[u8]>::to_vec),
            headers: headers.map(|header| (header.key.to_vec(), header.value.map(<[u8]>::to_vec))).collect(),
            count: header(record, COUNT).and_then(|text| text.parse().ok()).unwrap_or(0),
        }
    }

    fn copied_in(letter: &Record<'_>) -> Content {
        let mut copy = Content::of(letter);
        copy.headers.retain(|(name, _)| !name.starts_with(ERROR_PREFIX.as_bytes()));
        copy
    }
}

/// Returns the text of the last header of this name.
pub(super) fn header<'r>(record: &Record<'r>, name: &str) -> Option<&'r str> {
    let found = record.headers.iter().filter(|header| header.key == name.as_bytes()).last()?;
    std::str::from_utf8(found.value?).ok()
}

/// The records of the last letters of a partition. A new leader may write a letter again that its predecessor has written.
#[derive(Default)]
pub(super) struct Seen {
    /// With the identity in the newest letter for each.
    origins: BTreeMap<Origin, Identity>,
    order: VecDeque<Origin>,
}

impl Seen {
    /// Returns whether an earlier letter stands for the same record. `original` lies at the offset that both name.
    pub(super) fn has(&self, letter: &Letter, original: Option<&Original>) -> bool {
        let Some(earlier) = self.origins.get(&letter.origin) else { return false };
        if let Identity::Exact { topic_id, leader_epoch } = *earlier
            && let Identity::Exact { topic_id: other_id, leader_epoch: other_epoch } = letter.identity
        {
            return topic_id == other_id && epochs_agree(leader_epoch, other_epoch);
        }
        original.is_none_or(|record| earlier.admits(record) || !letter.identity.admits(record))
    }

    pub(super) fn insert(&mut self, letter: &Letter) {
        if self.origins.insert(letter.origin.clone(), letter.identity).is_some() {
            return;
        }
        self.order.push_back(letter.origin.clone());
        if self.order.len() > REMEMBERED
            && let Some(oldest) = self.order.pop_front()
        {
            self.origins.remove(&oldest);
        }
    }
}

//! What a record says about its schema: the id, and for a dead letter the topic that it came from.

use crate::frame::SchemaId;
use ottla_client::data::Part;

/// The header with the origin of a share group's dead letter.
pub const SHARE_GROUP_ORIGIN: &str = "__dlq.errors.topic";
/// Spring's retry topics can add this header at each step, so only the first one names the topic of the listener.
const RETRY_ORIGIN: &str = "kafka_original-topic";
/// The headers with which share groups, Kafka Connect, Kafka Streams, Spring and Quarkus name the origin of a dead letter.
const ORIGINS: [&str; 7] = [
    SHARE_GROUP_ORIGIN,
    "__connect.errors.topic",
    "__streams.errors.topic",
    "kafka_dlt-original-topic",
    RETRY_ORIGIN,
    "x-original-topic",
    "dead-letter-topic",
];
const TOPIC_BYTES_MAX: usize = 249;

/// An id within a topic. Each schema context has its own ids, and keys, values and dead letters may be of different contexts.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct PartSchemaId {
    is_of_key: bool,
    /// The id in the bytes of the record.
    pub id: SchemaId,
    /// The topic from which a dead letter came.
    pub(super) origin: Option<Box<str>>,
}

impl PartSchemaId {
    /// Returns the id as a key or a value names it.
    #[inline]
    #[must_use]
    pub fn new(part: Part, id: SchemaId) -> PartSchemaId {
        PartSchemaId { is_of_key: part == Part::Key, id, origin: None }
    }

    /// Returns this id as a record with these headers names it.
    #[must_use]
    pub fn with_headers<'h>(self, headers: impl Iterator<Item = (&'h [u8], Option<&'h [u8]>)>) -> PartSchemaId {
        self.with_origin(origin_header(headers).and_then(|(_, topic)| topic))
    }

    /// Returns this id as a record with this value of its [`origin_header`] names it.
    #[inline]
    #[must_use]
    pub fn with_origin(self, topic: Option<&[u8]>) -> PartSchemaId {
        let topic = topic.filter(|topic| (1..=TOPIC_BYTES_MAX).contains(&topic.len()));
        PartSchemaId { origin: topic.and_then(|topic| str::from_utf8(topic).ok()).map(Box::from), ..self }
    }

    pub(super) fn part(&self) -> Part {
        if self.is_of_key { Part::Key } else { Part::Value }
    }
}

/// Returns the header that names the topic from which a dead letter came. After several failures, the last one is the newest.
pub fn origin_header<'h, V>(headers: impl Iterator<Item = (&'h [u8], V)>) -> Option<(&'h [u8], V)> {
    let mut first_retry = None;
    let mut newest = None;
    for header in headers.filter(|(name, _)| ORIGINS.iter().any(|origin| origin.as_bytes() == *name)) {
        if header.0 == RETRY_ORIGIN.as_bytes() {
            first_retry.get_or_insert(header);
            newest = None;
        } else {
            newest = Some(header);
        }
    }
    newest.or(first_retry)
}

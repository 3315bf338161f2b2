//! What a search looks for, read from the parameters of a URL.

use super::cursor::Cursor;
use super::error::{InputError, SearchError};
use crate::display::Format;
use crate::filter::hint;
use crate::value::{Audience, ChosenSchema};
use ottla_client::partition_of_key;
use ottla_schema::value::calendar;

/// One search in one topic.
#[derive(Clone, Debug, Default)]
pub struct Query {
    /// The topic to search.
    pub topic: String,
    /// Where the search begins.
    pub start: Start,
    /// Records with an earlier timestamp are no hits. Producers set the times, so such records can follow `start`.
    pub earliest_ms: Option<i64>,
    /// Records with this timestamp or a later one are no hits.
    pub until_ms: Option<i64>,
    /// The only partition to search.
    pub partition: Option<i32>,
    /// The whole key, as it is typed in `key_format`.
    pub key: Option<String>,
    /// Where the key is looked for, if `partition` names none.
    pub key_scope: KeyScope,
    /// Plain text or an expression. The empty filter takes every record.
    pub filter: String,
    /// How keys are decoded.
    pub key_format: Format,
    /// How values are decoded.
    pub value_format: Format,
    /// The schema of keys that name none.
    pub key_schema: Option<ChosenSchema>,
    /// The schema of values that name none.
    pub value_schema: Option<ChosenSchema>,
    /// Whether records of aborted and open transactions are left out.
    pub is_committed: bool,
    /// Whether records that only tiered storage has are left out, unless `start` names a time or an offset.
    pub stays_local: bool,
    /// Whether the order across partitions also holds at the time limit. The search then returns no hit whose place is in doubt.
    /// It may end without progress, and the caller must then give it more time.
    pub keeps_order: bool,
    /// What an earlier search has left.
    pub rest: Option<Cursor>,
    /// The ends that an earlier search has seen. Only later records are searched.
    pub since: Option<Cursor>,
    /// Who reads the hits.
    pub audience: Audience,
}

/// The partitions in which a key is looked for. Its likely partition is the one that Java's partitioner (murmur2) chooses.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum KeyScope {
    /// The likely partition, and the others if that has no hit.
    #[default]
    LikelyFirst,
    /// Only the likely partition.
    Likely,
    /// All partitions at once.
    All,
}

/// Where a search begins. Only a search from the newest record goes backwards.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Start {
    #[default]
    /// At the end, going backwards.
    Newest,
    /// At the log start.
    Oldest,
    /// In ms since 1970.
    Time(i64),
    /// At this offset of each partition.
    Offset(i64),
}

impl Query {
    /// Reads the parameters. An empty one counts as absent.
    pub fn parse(topic: &str, parameter: &dyn Fn(&str) -> Option<String>) -> Result<Query, SearchError> {
        let given = |name| parameter(name).filter(|value| !value.is_empty());
        let text = |name| given(name).unwrap_or_default();
        let partition = |text: String| {
            text.trim().parse().map_err(|_| InputError::NotNumber { typed: text, kind: "partition's number" })
        };
        Ok(Query {
            key_schema: None,
            value_schema: None,
            keeps_order: false,
            earliest_ms: None,
            until_ms: None,
            topic: topic.to_owned(),
            start: start(&text("from"), text("at").trim())?,
            partition: given("partition").map(partition).transpose()?,
            key: given("key"),
            key_scope: match text("partitions").as_str() {
                "all" => KeyScope::All,
                "key" => KeyScope::Likely,
                _ => KeyScope::LikelyFirst,
            },
            filter: text("filter").trim().to_owned(),
            key_format: Format::named(&text("key_format"))?,
            value_format: Format::named(&text("value_format"))?,
            is_committed: match text("isolation").as_str() {
                "" | "read_committed" => true,
                "read_uncommitted" => false,
                other => Err(InputError::UnknownIsolation(other.to_owned()))?,
            },
            stays_local: false,
            rest: given("rest").map(|text| text.parse()).transpose()?,
            since: given("since").map(|text| text.parse()).transpose()?,
            audience: Audience::Programs,
        })
    }

    /// Returns the bytes of the key that is looked for. A person may also paste a key as a page shows it, which has none.
    pub(super) fn key_bytes(&self) -> Result<Option<Vec<u8>>, InputError> {
        match (self.encoded_key(), self.audience) {
            (Err(_), Audience::People) => Ok(None),
            (key, _) => key,
        }
    }

    fn encoded_key(&self) -> Result<Option<Vec<u8>>, InputError> {
        self.key.as_deref().map(|key| self.key_format.encode(key)).transpose()
    }

    /// Returns sentences about a key or a filter that is probably not read as it was meant.
    pub fn hints(&self) -> Vec<String> {
        let key = self.encoded_key().err().map(|why| format!("{why} Keys are compared as the list shows them."));
        key.into_iter().chain(hint(&self.filter)).collect()
    }

    /// Returns true if it has a key, a filter or a limit for timestamps.
    pub fn is_narrowed(&self) -> bool {
        self.key.is_some() || !self.filter.is_empty() || self.earliest_ms.is_some() || self.until_ms.is_some()
    }

    /// Returns whether a record with this timestamp can be a hit.
    pub fn covers(&self, timestamp: i64) -> bool {
        self.earliest_ms.is_none_or(|earliest| timestamp >= earliest)
            && self.until_ms.is_none_or(|until| timestamp < until)
    }

    /// Returns the partition that is searched first for the key, of a topic that has `count`.
    pub(super) fn likely_partition(&self, count: i32) -> Result<Option<i32>, InputError> {
        let is_by_key = self.key_scope != KeyScope::All && self.partition.is_none();
        Ok(self.key_bytes()?.filter(|_| is_by_key).and_then(|key| partition_of_key(&key, count)))
    }

    /// Returns the partitions to search first, of a topic that has `count`.
    pub fn partitions(&self, count: i32) -> Result<Vec<i32>, SearchError> {
        match self.partition.or(self.likely_partition(count)?) {
            None => Ok((0..count).collect()),
            Some(partition) if (0..count).contains(&partition) => Ok(vec![partition]),
            Some(partition) => {
                Err(InputError::UnknownPartition { topic: self.topic.clone(), partition, last: count - 1 }.into())
            }
        }
    }
}

fn start(from: &str, at: &str) -> Result<Start, InputError> {
    let offset = || at.replace(',', "").parse().ok().filter(|offset| *offset >= 0).map(Start::Offset);
    match from {
        "newest" => Ok(Start::Newest),
        "oldest" => Ok(Start::Oldest),
        "time" => time(at).map(Start::Time).ok_or(InputError::Time),
        "offset" => offset().ok_or(InputError::Offset),
        "" if at.is_empty() => Ok(Start::Newest),
        "" => offset().or_else(|| time(at).map(Start::Time)).ok_or(InputError::Time),
        other => Err(InputError::UnknownStart(other.to_owned())),
    }
}

/// Reads ms since 1970, a time with a zone, or a day or time in UTC.
pub fn time(text: &str) -> Option<i64> {
    text.parse().ok().or_else(|| calendar::parse_ms(text))
}

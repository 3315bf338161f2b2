//! How a topic is written. The terminal, the console, the proxy and SQL all pass their records through [`TopicStyle::frame`].
//!
//! A registry knows the rules of a schema, but not where the records of a topic have its id. The newest records show that.

use crate::export::OwnedHeader;
use ottla_client::admin::{Authorized, LogOffsets, Operation, TopicDescription};
use ottla_client::consume::ReadRange;
use ottla_client::data::Part;
use ottla_client::{Admin, At, Client, Record, RequestError, Topic, TopicPartition, pipelined};
use ottla_schema::Format;
use ottla_schema::client::{SchemaId, UnrunRules, WriteContract, id_header, read_message_path};
use ottla_wire::ErrorCode;
use std::cmp::Reverse;
use std::ops::Range;
use std::time::Duration;

/// So many offsets at the end of a partition are read, until they have more than markers and tombstones.
const NEWEST_OFFSETS: [i64; 4] = [8, 256, 8192, 262_144];
const READ_TIMEOUT: Duration = Duration::from_secs(5);

/// Where the newest key and the newest value of a topic have the id of their schema.
#[derive(Clone, Debug, Default)]
pub struct TopicStyle {
    key: Option<IdPosition>,
    value: Option<IdPosition>,
    has_seen_value: bool,
    /// A sentence for the user if the records could not be read.
    pub doubt: Option<String>,
}

/// Where a record has the id of a schema.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum IdPosition {
    /// Before the payload, as Confluent's serializers write it by default.
    Prefix,
    /// In the header `__key_schema_id` or `__value_schema_id`.
    Header,
}

/// Returns the value of the header in which a record names the schema of its key or value.
pub fn id_in_header<'a>(record: &Record<'a>, part: Part) -> Option<&'a [u8]> {
    record.headers.iter().filter(|header| header.key == id_header(part).as_bytes()).last()?.value
}

/// Returns the id that a key or a value begins with.
pub fn id_in_prefix(mut bytes: &[u8]) -> Option<i32> {
    if let Ok(SchemaId::Number(id @ 1..)) = SchemaId::read(&mut bytes) { Some(id) } else { None }
}

impl TopicStyle {
    /// Reads the ends of partitions until one has a value. A topic that is missing or empty, or that the user may not read, shows nothing.
    pub async fn read(client: &Client, topic: &str) -> TopicStyle {
        let why = match client.host().within(READ_TIMEOUT, Box::pin(TopicStyle::of_newest(client, topic))).await {
            Some(Ok(style)) => return style,
            Some(Err(error)) if is_hidden(&error) => return TopicStyle::default(),
            Some(Err(error)) => error.to_string(),
            None => format!("no response within {READ_TIMEOUT:?}"),
        };
        let doubt =
            format!("The newest records of {topic} were not read ({why}), so ids of schemas precede the payload.");
        TopicStyle { doubt: Some(doubt), ..TopicStyle::default() }
    }

    /// Returns None if the newest key or value names no schema.
    pub fn position(&self, part: Part) -> Option<IdPosition> {
        if part == Part::Key { self.key } else { self.value }
    }

    /// Gives a key or value, which begins with the id of its schema, the form of the topic. Returns the header that it needs.
    ///
    /// # Errors
    /// The schema has rules that would check or change the record.
    pub fn frame(
        &self,
        part: Part,
        contract: &WriteContract,
        bytes: &mut Vec<u8>,
    ) -> Result<Option<OwnedHeader>, UnrunRules> {
        contract.check_rules()?;
        let mut rest = bytes.as_slice();
        if self.position(part) != Some(IdPosition::Header) || SchemaId::read(&mut rest).is_err() {
            return Ok(None);
        }
        let id_end = bytes.len() - rest.len();
        if contract.format == Format::Protobuf && read_message_path(&mut rest).is_err() {
            return Ok(None);
        }
        let frame_end = bytes.len() - rest.len();
        let mut value: Vec<u8> = bytes.drain(..frame_end).collect();
        if let Some(guid) = contract.guid {
            value.splice(..id_end, [1].into_iter().chain(guid.to_be_bytes()));
        }
        Ok(Some(OwnedHeader { name: id_header(part).into(), value: Some(value) }))
    }

    /// Like [`TopicStyle::frame`], for a copy of a record that had this header. A topic that shows no style gets a header too.
    ///
    /// # Errors
    /// The schema has rules that would check or change the record.
    pub fn frame_copy(
        &self,
        (part, former): (Part, &OwnedHeader),
        contract: &WriteContract,
        bytes: &mut Vec<u8>,
    ) -> Result<Option<OwnedHeader>, UnrunRules> {
        let position = self.position(part).or(Some(IdPosition::Header));
        let had_number = former.value.as_deref().and_then(id_in_prefix).is_some();
        let contract = WriteContract { guid: contract.guid.filter(|_| !had_number), ..contract.clone() };
        TopicStyle { key: position, value: position, ..TopicStyle::default() }.frame(part, &contract, bytes)
    }

    async fn of_newest(client: &Client, topic: &str) -> Result<TopicStyle, RequestError> {
        let mut style = TopicStyle::default();
        let admin = client.admin();
        let (rights, described, ()) = tokio::join!(
            admin.describe(Authorized::topic(topic)),
            admin.describe(Topic::named(topic)),
            client.look_up_leaders(topic),
        );
        // Without this check, an audit log would count the fetch of a user who may only write as a denial.
        if !rights?.allows(Operation::Read) {
            return Ok(style);
        }
        for (partition, log) in newest_first(&admin, &described?).await? {
            style.follow_end(client, &partition, log).await?;
            if style.has_seen_value {
                break;
            }
        }
        Ok(style)
    }

    async fn follow_end(
        &mut self,
        client: &Client,
        partition: &TopicPartition,
        log: Range<i64>,
    ) -> Result<(), RequestError> {
        for count in NEWEST_OFFSETS {
            let mut range =
                ReadRange { offsets: log.start.max(log.end - count)..log.end, bytes_max: 1 << 20, is_committed: false };
            let is_whole = range.offsets.start == log.start;
            while !range.offsets.is_empty() {
                let fetched = client.read_range(partition, &range).await?;
                range.offsets.start = if fetched.reached > range.offsets.start { fetched.reached } else { log.end };
                fetched.flatten().for_each(|batch| batch.records().for_each(|record| self.follow(&record)));
            }
            if is_whole || self.has_seen_value {
                break;
            }
        }
        Ok(())
    }

    fn follow(&mut self, record: &Record<'_>) {
        self.key = record.key.map_or(self.key, |key| position(record, Part::Key, key));
        self.value = record.value.map_or(self.value, |value| position(record, Part::Value, value));
        self.has_seen_value |= record.value.is_some();
    }
}

/// Returns the partitions that have a leader and records, with their offsets, beginning with that of the newest record.
async fn newest_first(
    admin: &Admin,
    topic: &TopicDescription,
) -> Result<Vec<(TopicPartition, Range<i64>)>, RequestError> {
    let led = topic.partitions.iter().filter(|it| it.leader.is_some());
    let partitions: Vec<_> = led.map(|it| TopicPartition::new(&topic.name, it.partition)).collect();
    let wanted = [At::Earliest, At::Latest, At::Newest]
        .map(|at| admin.describe(LogOffsets::of(partitions.clone(), at).via_known_leaders()));
    let mut found = pipelined(wanted).await.into_iter();
    let mut next = || found.next().expect("each call has a result");
    let starts = next()?;
    let ends = next()?;
    // Brokers before Kafka 3.0 do not know their newest timestamps. Any partition with records serves then.
    let newest = next().unwrap_or_default();
    let logs = starts
        .into_iter()
        .zip(ends)
        .filter_map(|((partition, start), (_, end))| Some((partition, start.ok()??.offset..end.ok()??.offset)));
    let time_of = |partition: &TopicPartition| newest.get(partition)?.as_ref().ok()?.as_ref()?.timestamp;
    let mut logs: Vec<_> = logs.filter(|(_, log)| !log.is_empty()).collect();
    logs.sort_by_key(|(partition, _)| Reverse(time_of(partition)));
    Ok(logs)
}

fn is_hidden(error: &RequestError) -> bool {
    matches!(error.code(), Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION | ErrorCode::TOPIC_AUTHORIZATION_FAILED))
}

fn position(record: &Record<'_>, part: Part, bytes: &[u8]) -> Option<IdPosition> {
    id_in_header(record, part).map(|_| IdPosition::Header).or(id_in_prefix(bytes).map(|_| IdPosition::Prefix))
}

#[cfg(test)]
mod tests {
    use super::{Format, IdPosition, Part, TopicStyle, WriteContract};

    /// Returns the header and the payload of a value whose message is the second one of schema 7.
    fn framed(value: IdPosition, guid: Option<u128>) -> (Option<Vec<u8>>, Vec<u8>) {
        let contract = WriteContract { format: Format::Protobuf, guid, rules: Vec::new() };
        let mut bytes = b"\0\0\0\0\x07\x02\x02ab".to_vec();
        let header =
            TopicStyle { value: Some(value), ..TopicStyle::default() }.frame(Part::Value, &contract, &mut bytes);
        (header.unwrap().and_then(|header| header.value), bytes)
    }

    #[test]
    fn id_and_message_move_into_a_header_only_if_the_topic_has_them_there() {
        assert_eq!(framed(IdPosition::Prefix, Some(9)), (None, b"\0\0\0\0\x07\x02\x02ab".to_vec()));
        assert_eq!(framed(IdPosition::Header, None), (Some(b"\0\0\0\0\x07\x02\x02".to_vec()), b"ab".to_vec()));
        assert_eq!(framed(IdPosition::Header, Some(9)).0.unwrap(), [&[1][..], &[0; 15], &[9, 2, 2]].concat());
    }
}

//! The topic that is written, and what it would refuse.

use super::arguments::Arguments;
use super::draft::{Draft, Fault};
use crate::clients::wait_for_topic;
use crate::connection::Properties;
use crate::failure::Failure;
use crate::{output, when};
use ottla_client::admin::{Authorized, Configs, LogOffsets, Operation, Operations};
use ottla_client::consume::ReadRange;
use ottla_client::{At, Client, RequestError, Topic, TopicPartition, Wait};
use ottla_schema::client::SchemaId;
use ottla_wire::ErrorCode;
use std::cell::Cell;

/// Kafka's default of `max.message.bytes`.
const USUAL_BYTES_MAX: usize = 1_048_588;
/// The most bytes that a batch of one record takes besides its content, and the same for a header.
const BATCH_OVERHEAD: usize = 61 + 21;
const HEADER_OVERHEAD: usize = 10;
/// The offsets at the end of a partition among which a value is looked for. Some may be markers or tombstones.
const NEWEST_OFFSETS: i64 = 8;

/// What is known of the topic.
pub(super) struct Destination<'a> {
    arguments: &'a Arguments,
    /// None until the topic exists.
    partitions: Option<i32>,
    /// What the user may do. A check that needs more is left out, so that no audit log counts it as a denial.
    rights: Operations,
    /// The largest batch that the topic takes.
    pub(super) batch_bytes_max: usize,
    /// The largest record that is sent.
    pub(super) record_bytes_max: usize,
    is_compacted: bool,
    /// The time before which retention deletes records, until the user has been warned of that.
    kept_from_ms: Cell<Option<i64>>,
    /// Whether values without a schema are refused, because the readers of the topic expect one.
    needs_schema: bool,
}

impl<'a> Destination<'a> {
    pub(super) fn describe(
        client: &Client,
        arguments: &'a Arguments,
        settings: &Properties,
    ) -> Result<Destination<'a>, Failure> {
        let partitions = match partition_count(client, &arguments.topic) {
            Err(error) if error.code() == Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION) => None,
            count => Some(count.map_err(Failure::of)?),
        };
        let rights = partitions.map(|_| client.admin().describe(Authorized::topic(&arguments.topic)).wait());
        let rights = rights.transpose().map_err(Failure::of)?.unwrap_or(Operations::NONE);
        let described = rights
            .allows(Operation::DescribeConfigs)
            .then(|| client.admin().describe(Configs::topic(&arguments.topic)).wait());
        let of_topic = described.map(if_permitted).transpose()?.unwrap_or_default();
        let setting = |name: &str| of_topic.iter().find(|setting| setting.name == name)?.value.as_deref();
        let of_batch = setting("max.message.bytes").and_then(|bytes| bytes.parse().ok());
        let of_request = settings.get("max.request.size").and_then(|bytes| bytes.trim().parse().ok());
        // The limit of the topic applies after compression.
        let is_compressed = settings.get("compression.type").is_some_and(|codec| codec != "none");
        let limits = of_request.into_iter().chain(of_batch.filter(|_| !is_compressed || of_request.is_none()));
        let expires =
            setting("cleanup.policy") != Some("compact") && setting("message.timestamp.type") == Some("CreateTime");
        let retention_ms =
            setting("retention.ms").and_then(|ms| ms.parse::<i64>().ok()).filter(|ms| expires && *ms >= 0);
        Ok(Destination {
            arguments,
            partitions,
            rights,
            batch_bytes_max: of_batch.unwrap_or(USUAL_BYTES_MAX),
            record_bytes_max: limits.min().unwrap_or(USUAL_BYTES_MAX),
            is_compacted: setting("cleanup.policy").is_some_and(|policy| policy.contains("compact")),
            kept_from_ms: Cell::new(retention_ms.map(|ms| when::now_ms() - ms)),
            needs_schema: false,
        })
    }

    /// Looks whether the newest values name a schema, for a topic whose schema was not found.
    pub(super) fn look_for_schema(&mut self, client: &Client) -> Result<(), Failure> {
        if !self.rights.allows(Operation::Read) {
            return Ok(());
        }
        let places =
            || (0..self.partitions.unwrap_or(0)).map(|number| TopicPartition::new(&self.arguments.topic, number));
        let offsets = |at| client.admin().describe(LogOffsets::of(places(), at)).wait().map_err(Failure::of);
        let mut logs =
            offsets(At::Earliest)?.into_iter().zip(offsets(At::Latest)?).filter_map(|((place, start), (_, end))| {
                let end = end.ok()??.offset;
                Some((place, start.ok()??.offset.max(end - NEWEST_OFFSETS)..end))
            });
        let Some((place, offsets)) = logs.find(|(_, offsets)| !offsets.is_empty()) else { return Ok(()) };
        let range = ReadRange { offsets, bytes_max: 1 << 20, is_committed: false };
        for batch in if_permitted(client.read_range(&place, &range).wait().map(Some))?.into_iter().flatten().flatten() {
            self.needs_schema =
                batch.records().filter_map(|record| record.value).last().map_or(self.needs_schema, names_schema);
        }
        Ok(())
    }

    /// Has the brokers create the topic if it is missing, as any producer does.
    pub(super) fn create(&mut self, client: &Client, settings: &Properties) -> Result<(), Failure> {
        let topic = &self.arguments.topic;
        if self.partitions.is_none() {
            output::note(format_args!("The topic {topic} does not exist, so the brokers are asked to create it."));
            let cluster = self.arguments.endpoints.bootstrap.as_typed();
            let advice =
                |why| Failure::new(format!("{why}\nCreate it with: ottla topics{cluster} --create --topic {topic}"));
            wait_for_topic(client, topic, None).map_err(advice)?;
            *self = Destination::describe(client, self.arguments, settings)?;
        }
        Ok(())
    }

    /// Gives a record the headers of the options and its partition, unless the topic would refuse it.
    pub(super) fn admit<'d>(&self, mut draft: Draft<'d>) -> Result<Draft<'d>, Fault> {
        let topic = &self.arguments.topic;
        if self.needs_schema && draft.partitions.is_none() && draft.value.as_deref().is_some_and(|it| !names_schema(it))
        {
            return Err(Fault::Run(Failure::new(format!(
                "the values of {topic} have a schema, which was not found; name it with --registry or --subject, \
                 or write without it by --value-format text"
            ))));
        }
        if self.is_compacted && draft.key.is_none() {
            return Err(Fault::Line(format!(
                "The record has no key, which the compacted topic {topic} needs. Use --key or --literal-key."
            )));
        }
        if draft.timestamp.zip(self.kept_from_ms.get()).is_some_and(|(time, kept_from)| (0..kept_from).contains(&time))
        {
            self.kept_from_ms.set(None);
            output::note(format_args!("WARN Some records are older than retention.ms of {topic}, and may go at once."));
        }
        draft.headers.extend_from_slice(&self.arguments.header);
        let size = |bytes: Option<&[u8]>| bytes.map_or(0, <[u8]>::len);
        let headers = draft.headers.iter().map(|it| HEADER_OVERHEAD + it.name.len() + size(it.value.as_deref()));
        let bytes = BATCH_OVERHEAD + size(draft.key.as_deref()) + size(draft.value.as_deref()) + headers.sum::<usize>();
        if bytes > self.record_bytes_max {
            let max = self.record_bytes_max;
            return Err(Fault::Line(format!(
                "The record takes {bytes} bytes, and max.message.bytes or max.request.size allows {max}."
            )));
        }
        draft.partition = self.partition(&draft)?;
        Ok(draft)
    }

    /// An exported record keeps its partition in a topic with as many. In any other, its key must choose, as it does
    /// for later producers. Records without a key that shared a partition still do, and so keep their order.
    fn partition(&self, draft: &Draft<'_>) -> Result<Option<i32>, Fault> {
        let Some(count) = self.partitions else { return Ok(self.arguments.partition) };
        match self.arguments.partition {
            Some(named) if (0..count).contains(&named) => Ok(Some(named)),
            Some(named) => Err(Fault::Run(Failure::new(format!("{} has no partition {named}", self.arguments.topic)))),
            None if draft.key.is_some() && draft.partitions != Some(count) => Ok(None),
            None => Ok(draft.partition.and_then(|partition| partition.checked_rem_euclid(count))),
        }
    }
}

fn partition_count(client: &Client, topic: &str) -> Result<i32, RequestError> {
    Ok(client.admin().describe(Topic::named(topic)).wait()?.partitions.len().try_into().unwrap_or(i32::MAX))
}

/// A user who may only write gets the refusals of the brokers instead of the checks that need further rights.
fn if_permitted<T: Default>(result: Result<T, RequestError>) -> Result<T, Failure> {
    match result {
        Err(error) if error.code() == Some(ErrorCode::TOPIC_AUTHORIZATION_FAILED) => Ok(T::default()),
        result => result.map_err(Failure::of),
    }
}

fn names_schema(mut value: &[u8]) -> bool {
    matches!(SchemaId::read(&mut value), Ok(SchemaId::Number(1..)))
}

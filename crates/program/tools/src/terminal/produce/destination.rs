//! The topic that is written, and what it would refuse.

use super::arguments::Arguments;
use super::draft::{Draft, Fault};
use crate::clients::wait_for_topic;
use crate::connection::Properties;
use crate::failure::Failure;
use crate::{output, when};
use futures_util::future::join;
use ottla_client::admin::{Authorized, Configs, Operation, Operations};
use ottla_client::{Admin, Client, RequestError, Topic, Wait};
use ottla_wire::ErrorCode;
use std::cell::Cell;

/// Kafka's default of `max.message.bytes`.
const USUAL_BYTES_MAX: usize = 1_048_588;
/// The most bytes that a batch of one record takes besides its content, and the same for a header.
const BATCH_OVERHEAD: usize = 61 + 21;
const HEADER_OVERHEAD: usize = 10;

/// What is known of the topic.
pub(super) struct Destination<'a> {
    arguments: &'a Arguments,
    /// None until the topic exists.
    partitions: Option<i32>,
    /// The largest batch that the topic takes.
    pub(super) batch_bytes_max: usize,
    /// The largest record that is sent.
    pub(super) record_bytes_max: usize,
    is_compacted: bool,
    /// The time before which retention deletes records, until the user has been warned of that.
    kept_from_ms: Cell<Option<i64>>,
}

impl<'a> Destination<'a> {
    pub(super) fn describe(
        client: &Client,
        arguments: &'a Arguments,
        settings: &Properties,
    ) -> Result<Destination<'a>, Failure> {
        let (partitions, rights) = match partitions_and_rights(&client.admin(), &arguments.topic) {
            Ok((count, rights)) => (Some(count), rights),
            Err(error) if error.code() == Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION) => (None, Operations::NONE),
            Err(error) => return Err(Failure::of(error)),
        };
        // A check that needs more rights is left out, so that no audit log counts it as a denial.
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
            batch_bytes_max: of_batch.unwrap_or(USUAL_BYTES_MAX),
            record_bytes_max: limits.min().unwrap_or(USUAL_BYTES_MAX),
            is_compacted: setting("cleanup.policy").is_some_and(|policy| policy.contains("compact")),
            kept_from_ms: Cell::new(retention_ms.map(|ms| when::now_ms() - ms)),
        })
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

    /// Gives a record its partition, unless the topic would refuse it.
    pub(super) fn admit<'d>(&self, mut draft: Draft<'d>) -> Result<Draft<'d>, Fault> {
        let topic = &self.arguments.topic;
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

fn partitions_and_rights(admin: &Admin, topic: &str) -> Result<(i32, Operations), RequestError> {
    let (described, rights) =
        join(admin.describe(Topic::named(topic)), admin.describe(Authorized::topic(topic))).wait();
    Ok((described?.partitions.len().try_into().unwrap_or(i32::MAX), rights?))
}

/// A user who may only write gets the refusals of the brokers instead of the checks that need further rights.
fn if_permitted<T: Default>(result: Result<T, RequestError>) -> Result<T, Failure> {
    match result {
        Err(error) if error.code() == Some(ErrorCode::TOPIC_AUTHORIZATION_FAILED) => Ok(T::default()),
        result => result.map_err(Failure::of),
    }
}

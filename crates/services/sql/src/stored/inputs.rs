//! Checks that the topics of a query still have what it needs. The Streams library would begin with an empty store, skip deleted
//! records, or wait for a deleted topic, and the query would look healthy with a wrong result.

use super::query::StoredQuery;
use crate::settings::TOLERANCE;
use ottla_client::admin::LogOffsets;
use ottla_client::{At, Client, Offsets, RequestError, Topic};
use ottla_connector::plugin::ApplicationTask;
use ottla_connector::{Done, Fault, host};
use ottla_wire::{ErrorCode, Uuid};
use std::time::Duration;

const CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// A broker may lack a topic that has just been created.
const LOOKS_MAX: usize = 3;
const LOOK_PAUSE: Duration = Duration::from_secs(1);

/// The id of a topic, and its number of partitions.
type TopicIdentity = (Uuid, usize);

pub(super) struct TopicChecks<'a> {
    query: &'a StoredQuery,
    client: Client,
    group: String,
}

impl<'a> TopicChecks<'a> {
    pub(super) async fn connect(query: &'a StoredQuery, task: &ApplicationTask) -> Done<TopicChecks<'a>> {
        let settings = task.clients.iter().filter_map(|(name, value)| Some((name.strip_prefix("consumer.")?, value)));
        let client = Client::config().host(host()).set_all(settings).connect().await?;
        Ok(TopicChecks { query, client, group: task.group.clone() })
    }

    /// Checks the topics, the state in `changelogs`, and that retention has deleted no record which the query has not read.
    pub(super) async fn before_start(&self, changelogs: Vec<String>) -> Done<Vec<TopicIdentity>> {
        let topics = self.own_topics().await?;
        let mut offsets = self.client.admin().describe(Offsets::of(&self.group)).await?;
        // Only a task that has run commits metadata, and it has created the changelogs before.
        offsets.retain(|_, committed| !committed.metadata.is_empty());
        if !offsets.is_empty()
            && let Some(topic) = self.first_missing(changelogs).await?
        {
            return Err(Fault::stuck(format!(
                "its state was deleted with the topic {topic}; DROP the query, and create it anew"
            )));
        }
        let skips = self.query.settings.is(&TOLERANCE, "all");
        offsets.retain(|place, _| !skips && self.query.sources.iter().any(|source| source.topic == place.topic));
        for (place, start) in
            self.client.admin().describe(LogOffsets::of(offsets.keys().cloned(), At::Earliest)).await?
        {
            let (next, start) = (offsets[&place].offset, start?.map_or(0, |start| start.offset));
            if next < start {
                return Err(Fault::stuck(format!(
                    "the offsets {next} to {} of {place} were deleted before the query has read them. To go on without them, SET '{}'='all', and repeat the statement of the query with OR REPLACE",
                    start - 1,
                    TOLERANCE.name
                )));
            }
        }
        Ok(topics)
    }

    /// Returns when a source or the result is no longer as it was at the start. The library reports an outage itself.
    pub(super) async fn until_changed(&self, at_start: &[TopicIdentity]) -> Fault {
        loop {
            host().sleep(CHECK_INTERVAL).await;
            let now = match self.own_topics().await {
                Err(fault @ Fault::Stuck(_)) => return fault,
                now => now.unwrap_or_default(),
            };
            for ((topic, (id, partitions)), (old_id, old_partitions)) in
                self.query.topics().iter().zip(now).zip(at_start)
            {
                if id != *old_id {
                    return Fault::stuck(format!("the topic {topic} was deleted and created again"));
                } else if partitions > *old_partitions {
                    // The library finds the partitions of its tasks only at its start.
                    return Fault::Retry(format!("the topic {topic} has got more partitions"));
                }
            }
        }
    }

    /// Returns the sources, and then the result.
    async fn own_topics(&self) -> Done<Vec<TopicIdentity>> {
        let names = self.query.topics();
        if let Some(topic) = self.first_missing(names.clone()).await? {
            return Err(Fault::stuck(format!("the topic {topic} does not exist; create it, or DROP the query")));
        }
        let found = self.client.admin().describe(Vec::from_iter(names.iter().map(Topic::named))).await?;
        let found = found
            .into_iter()
            .map(|topic| topic.map(|it| (it.id, it.partitions.len())))
            .collect::<Result<Vec<_>, _>>()?;
        // Brokers create a deleted result again as soon as the query writes to it, with their own number of partitions.
        let target = &self.query.target;
        if found
            .last()
            .is_some_and(|(_, partitions)| i32::try_from(*partitions).is_ok_and(|has| has < target.partitions))
        {
            return Err(Fault::stuck(format!(
                "the topic {} was deleted with its results; DROP the query, and create it anew",
                target.topic
            )));
        }
        Ok(found)
    }

    async fn first_missing(&self, mut names: Vec<String>) -> Result<Option<String>, RequestError> {
        for look in 0..LOOKS_MAX {
            if names.is_empty() {
                break;
            }
            host().sleep(if look == 0 { Duration::ZERO } else { LOOK_PAUSE }).await;
            let mut found =
                self.client.admin().describe(Vec::from_iter(names.iter().map(Topic::named))).await?.into_iter();
            let is_unknown = |error: RequestError| error.code() == Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION);
            names.retain(|_| found.next().and_then(Result::err).is_some_and(is_unknown));
        }
        Ok(names.into_iter().next())
    }
}

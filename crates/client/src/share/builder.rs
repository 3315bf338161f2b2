//! The settings of a share consumer, and its start.

use super::consumer::ShareConsumer;
use super::membership;
use super::shared::Shared;
use crate::client::{Client, Finish};
use crate::config::{Given, Settings, client, consumer};
use crate::consume::StartError;
use ottla_host::BoxFuture;
use ottla_host::setting::Setting;
use ottla_wire::Uuid;
use ottla_wire::batch::INFLATED_BYTES_MAX;
use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

/// Settings of consumers that a share consumer refuses as Kafka's does, each with the remedy.
const REFUSED: [(&str, &str); 9] = [
    ("auto.offset.reset", "set share.auto.offset.reset on the group"),
    ("isolation.level", "set share.isolation.level on the group"),
    ("session.timeout.ms", "set share.session.timeout.ms on the group"),
    ("heartbeat.interval.ms", "set share.heartbeat.interval.ms on the group"),
    ("enable.auto.commit", "each record is acknowledged by itself"),
    ("group.instance.id", "share groups have no static members"),
    ("partition.assignment.strategy", "the broker assigns the partitions"),
    ("group.remote.assignor", "share groups have one assignor"),
    ("group.protocol", "share groups have one protocol"),
];

/// The settings of a share consumer.
#[must_use = "a share consumer is made by start()"]
pub struct ShareConsumerBuilder {
    client: Client,
    group: String,
    topics: Vec<String>,
    given: Given,
    until: Option<BoxFuture<'static, ()>>,
}

/// The settings, read once. Each field is the setting of nearly the same name.
pub(super) struct Options {
    pub(super) group: String,
    /// The id that the member has chosen for its lifetime.
    pub(super) member: String,
    pub(super) topics: Vec<String>,
    pub(super) rack: Option<String>,
    pub(super) creates_topics: bool,
    pub(super) poll_interval: Duration,
    pub(super) fetch_wait: Duration,
    pub(super) fetch_min_bytes: i32,
    pub(super) fetch_max_bytes: i32,
    /// Most decompressed bytes of one partition in one response: four times `fetch.max.bytes`, but at least 64 MiB.
    pub(super) inflated_bytes_max: usize,
    /// `max.poll.records`, and whether it was given.
    records_max: (usize, bool),
    /// `share.acquire.mode` is `record_limit`; None if it was not given.
    is_exact: Option<bool>,
}

impl Client {
    /// Returns a consumer to set up that reads topics as a queue, as a member of a share group.
    ///
    /// ```no_run
    /// # async fn doc(client: ottla_client::Client) -> Result<(), Box<dyn std::error::Error>> {
    /// let mut queue = client.share_consumer("workers").topics(["jobs"]).start().await?;
    /// while let Some(record) = queue.next().await? {
    ///     match record.value::<&str>() {
    ///         Ok(job) => println!("{job}"), // accepted by the next call
    ///         Err(_) => record.reject(),
    ///     }
    /// }
    /// # Ok(()) }
    /// ```
    pub fn share_consumer(&self, group: &str) -> ShareConsumerBuilder {
        let (topics, given) = (Vec::new(), Given::default());
        ShareConsumerBuilder { client: self.clone(), group: group.to_owned(), topics, given, until: None }
    }
}

impl ShareConsumerBuilder {
    /// Reads these topics.
    pub fn topics<T: Into<String>>(mut self, topics: impl IntoIterator<Item = T>) -> ShareConsumerBuilder {
        self.topics = topics.into_iter().map(Into::into).collect();
        self
    }

    /// Sets a value by Kafka's name.
    pub fn set(mut self, name: &str, value: impl Display) -> ShareConsumerBuilder {
        self.given.set(name, value);
        self
    }

    /// Ends the loop when `future` does, after the records in hand.
    pub fn until(mut self, future: impl Future + Send + 'static) -> ShareConsumerBuilder {
        self.until = Some(Box::pin(async move { drop(future.await) }));
        self
    }

    /// Starts the consumer. It joins its group in the background.
    ///
    /// # Errors
    /// A setting is wrong, or no topic is named.
    pub async fn start(self) -> Result<ShareConsumer, StartError> {
        // The client's own settings may be meant for its other consumers, so only those of the builder are refused.
        if let Some((name, remedy)) = REFUSED.iter().find(|(name, _)| self.given.text(name).is_some()) {
            return Err(StartError::Conflict(format!("{name} cannot be set when using a share group: {remedy}")));
        }
        if self.topics.is_empty() {
            return Err(StartError::Conflict("a share consumer needs a topic: name it with topics([…])".to_owned()));
        }
        let settings = self.client.settings(consumer::ROWS, &self.given)?;
        let cluster = self.client.cluster().clone();
        let mut id = [0; 16];
        cluster.host().chance.fill("member id", &mut id);
        let options = Options::read(&settings, self.group, Uuid::from_chance(id).to_string(), self.topics);
        let shared = Arc::new(Shared::new(cluster.clone(), options));
        // Both tasks end by themselves when the consumer closes.
        drop(cluster.host().tasks.spawn("share group member", membership::keep(shared.clone())));
        drop(cluster.host().tasks.spawn("share group leaders", Box::pin(membership::route(shared.clone()))));
        let finish: Arc<dyn Finish> = shared.clone();
        self.client.finish_at_close(&finish);
        Ok(ShareConsumer::new(self.client, shared, self.until))
    }
}

impl Options {
    fn read(settings: &Settings, group: String, member: String, topics: Vec<String>) -> Options {
        let bytes = |row: &Setting| i32::try_from(settings.number(row)).unwrap_or(i32::MAX);
        let (mode, records) = (&consumer::SHARE_ACQUIRE_MODE, &consumer::MAX_POLL_RECORDS);
        Options {
            group,
            member,
            topics,
            rack: Some(settings.text(&client::CLIENT_RACK)).filter(|rack| !rack.is_empty()),
            creates_topics: settings.flag(&consumer::ALLOW_AUTO_CREATE_TOPICS),
            poll_interval: settings.ms(&consumer::MAX_POLL_INTERVAL_MS),
            fetch_wait: settings.ms(&consumer::FETCH_MAX_WAIT_MS),
            fetch_min_bytes: bytes(&consumer::FETCH_MIN_BYTES),
            fetch_max_bytes: bytes(&consumer::FETCH_MAX_BYTES),
            inflated_bytes_max: settings.bytes(&consumer::FETCH_MAX_BYTES).saturating_mul(4).max(INFLATED_BYTES_MAX),
            records_max: (settings.bytes(records), settings.is_given(records)),
            is_exact: settings.is_given(mode).then(|| settings.text(mode).eq_ignore_ascii_case("record_limit")),
        }
    }

    /// Returns the most records of a fetch, and whether that limit is exact. Unless the settings say otherwise, `run` takes no
    /// more than it works on in `parallel`, and leaves the rest to other members.
    pub(super) fn appetite(&self, parallel: Option<usize>) -> (usize, bool) {
        let (records_max, is_given) = self.records_max;
        (parallel.filter(|_| !is_given).unwrap_or(records_max), self.is_exact.unwrap_or(parallel.is_some()))
    }
}

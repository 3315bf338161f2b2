//! The requests of a view's task. Each blocks the task's thread, and ends early when the task has to stop.

use ottla_client::admin::{Configs, LogOffsets, TopicDescription};
use ottla_client::consume::ReadRange;
use ottla_client::{At, Client, Record, RequestError, Topic, TopicPartition, Wait};
use ottla_connector::{Done, Fault, Properties};
use ottla_host::Host;
use ottla_wire::ErrorCode;
use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;
use tokio::sync::watch;

const FETCH_BYTES: i32 = 4 << 20;

/// The time between two requests while a transaction is open, or a topic is unknown.
const RETRY_PAUSE: Duration = Duration::from_millis(50);
/// Brokers learn of a new topic one after the other, so a topic counts as missing only after this time.
const UNKNOWN_TOPIC_MAX: Duration = Duration::from_secs(3);

/// The most bytes of a request, unless the worker sets `producer.max.request.size`.
pub(super) const REQUEST_BYTES_MAX: u32 = 16 << 20;
/// The most bytes that a batch with one record has beside its key and its value.
const BATCH_OVERHEAD_BYTES: usize = 80;

/// Fires when its sender is dropped.
#[derive(Clone)]
pub(super) struct StopSignal(pub(super) watch::Receiver<()>);

/// A client with each of the worker's logins.
#[derive(Clone)]
pub(super) struct ViewCluster {
    pub(super) consuming: Client,
    pub(super) producing: Client,
    pub(super) administering: Client,
    pub(super) stop: StopSignal,
    request_bytes_max: usize,
    is_compressed: bool,
}

impl StopSignal {
    pub(super) fn has_fired(&self) -> bool {
        self.0.has_changed().is_err()
    }

    /// Fails if the task has to stop.
    pub(super) fn check(&self) -> Done {
        if self.has_fired() { Err(stopping()) } else { Ok(()) }
    }

    pub(super) fn wait<T, E: Into<Fault>>(&self, work: impl IntoFuture<Output = Result<T, E>>) -> Done<T> {
        let mut stopped = self.0.clone();
        let work = Box::pin(work.into_future());
        async {
            tokio::select! {
                biased;
                _ = stopped.changed() => Err(stopping()),
                result = work => result.map_err(Into::into),
            }
        }
        .wait()
    }
}

fn stopping() -> Fault {
    Fault::Retry("the task is stopping".to_owned())
}

impl ViewCluster {
    /// `settings` has the prefixes of the three roles. Roles with equal settings share their connections.
    pub(super) fn connect(host: &Host, client_id: &str, settings: &Properties, stop: StopSignal) -> Done<ViewCluster> {
        let mut clients: Vec<(Vec<(&str, &String)>, Client)> = Vec::new();
        let mut client = |prefix: &str| {
            let own =
                Vec::from_iter(settings.iter().filter_map(|(name, value)| Some((name.strip_prefix(prefix)?, value))));
            if let Some((_, client)) = clients.iter().find(|(known, _)| *known == own) {
                return Ok(client.clone());
            }
            let config = Client::config().host(host.clone()).set("client.id", client_id).set_all(own.clone());
            let client = stop.wait(config.set("allow.auto.create.topics", false).connect())?;
            clients.push((own, client.clone()));
            Done::Ok(client)
        };
        let [consuming, producing, administering] = [client("consumer.")?, client("producer.")?, client("admin.")?];
        let request_bytes_max = settings.get("producer.max.request.size").and_then(|bytes| bytes.parse().ok());
        Ok(ViewCluster {
            consuming,
            producing,
            administering,
            stop,
            request_bytes_max: request_bytes_max.unwrap_or(REQUEST_BYTES_MAX as usize),
            is_compressed: settings.get("producer.compression.type").is_some_and(|codec| codec != "none"),
        })
    }

    pub(super) fn now_ms(&self) -> i64 {
        self.consuming.host().clock.wall().0
    }

    /// Returns None for each topic that does not exist.
    pub(super) fn describe(&self, topics: &[&str]) -> Done<Vec<Option<TopicDescription>>> {
        self.until_known(|| self.describe_once(topics), |found| found.iter().all(Option::is_some))
    }

    /// Like [`ViewCluster::describe`], but also returns None for a topic that one broker does not know yet.
    pub(super) fn describe_once(&self, topics: &[&str]) -> Done<Vec<Option<TopicDescription>>> {
        let described = self
            .stop
            .wait(self.consuming.admin().describe(Vec::from_iter(topics.iter().map(|it| Topic::named(*it)))))?;
        described.into_iter().map(|topic| Ok(if is_unknown(&topic) { None } else { Some(topic?) })).collect()
    }

    fn until_known<T>(&self, request: impl Fn() -> Done<T>, is_known: impl Fn(&T) -> bool) -> Done<T> {
        let host = self.consuming.host();
        let deadline = host.clock.monotonic() + UNKNOWN_TOPIC_MAX;
        loop {
            let response = request()?;
            if is_known(&response) || host.clock.monotonic() >= deadline {
                return Ok(response);
            }
            host.sleep(RETRY_PAUSE).wait();
        }
    }

    /// Returns no settings if the login may not see them.
    pub(super) fn topic_settings(&self, topic: &str) -> Done<Properties> {
        let settings = self.stop.wait(async {
            match self.administering.admin().describe(Configs::topic(topic)).await {
                Err(error) if error.code() == Some(ErrorCode::TOPIC_AUTHORIZATION_FAILED) => Ok(Vec::new()),
                settings => settings,
            }
        })?;
        Ok(settings.into_iter().filter_map(|it| Some((it.name, it.value?))).collect())
    }

    /// Returns the bytes of a key and a value above which a topic certainly refuses a record. Its limit applies after compression.
    pub(super) fn record_bytes_max(&self, topic: &str) -> Done<usize> {
        let of_topic = self.topic_settings(topic)?.get("max.message.bytes").and_then(|bytes| bytes.parse().ok());
        let of_topic = of_topic.filter(|_| !self.is_compressed).unwrap_or(usize::MAX);
        Ok(self.request_bytes_max.min(of_topic).saturating_sub(BATCH_OVERHEAD_BYTES))
    }

    pub(super) fn offsets(&self, wanted: &LogOffsets) -> Done<BTreeMap<TopicPartition, i64>> {
        let request = || self.stop.wait(self.consuming.admin().describe(wanted.clone()));
        let found = self.until_known(request, |found| !found.values().any(is_unknown))?;
        found.into_iter().map(|(place, found)| Ok((place, found?.map_or(0, |found| found.offset)))).collect()
    }

    /// Returns the offsets that each partition has. A deposed leader, whose log lacks the newest records, is not believed.
    pub(super) fn logs(&self, places: &[TopicPartition]) -> Done<BTreeMap<TopicPartition, Range<i64>>> {
        let starts = self.offsets(&LogOffsets::of(places.to_vec(), At::Earliest))?;
        let ends = self.offsets(&LogOffsets::of(places.to_vec(), At::Latest).checked())?;
        Ok(starts.into_iter().zip(ends.into_values()).map(|((place, start), end)| (place, start..end)).collect())
    }

    /// Passes the committed records of some offsets to `take`. It waits for open transactions among them.
    pub(super) fn read(
        &self,
        place: &TopicPartition,
        mut offsets: Range<i64>,
        mut take: impl FnMut(&Record<'_>) -> Done,
    ) -> Done {
        while !offsets.is_empty() {
            let range = ReadRange { offsets: offsets.clone(), bytes_max: FETCH_BYTES, is_committed: true };
            let batches = self.stop.wait(self.consuming.read_range(place, &range))?;
            let reached = batches.reached;
            for batch in batches {
                batch?
                    .records()
                    .filter(|record| offsets.contains(&record.offset))
                    .try_for_each(|record| take(&record))?;
            }
            if std::mem::replace(&mut offsets.start, reached) == reached {
                self.consuming.host().sleep(RETRY_PAUSE).wait();
            }
        }
        Ok(())
    }
}

fn is_unknown<T>(result: &Result<T, RequestError>) -> bool {
    result.as_ref().is_err_and(|error| error.code() == Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION))
}

pub(super) fn places_of(topic: &TopicDescription) -> Vec<TopicPartition> {
    topic.partitions.iter().map(|it| TopicPartition::new(&topic.name, it.partition)).collect()
}

#[cfg(test)]
mod tests {
    use super::{ErrorCode, Properties, StopSignal, Topic, TopicPartition, ViewCluster, Wait, watch};
    use ottla_testing::{ApiKey, Broker};

    #[test]
    fn topic_that_a_broker_does_not_know_yet_is_not_missing() {
        let runtime = ottla_host::Runtime::start(1).unwrap();
        let broker = runtime.block_on(Broker::start());
        let server = |role| (format!("{role}.bootstrap.servers"), broker.address().to_owned());
        let settings = Properties::from(["consumer", "producer", "admin"].map(server));
        let (_running, stopped) = watch::channel(());
        let cluster = ViewCluster::connect(&runtime.host(), "view", &settings, StopSignal(stopped)).unwrap();
        cluster.administering.admin().create(Topic::named("new").partitions(1)).wait().unwrap();
        let lag = || broker.answer(ApiKey::Metadata, ErrorCode::UNKNOWN_TOPIC_OR_PARTITION);
        lag().times(3);
        assert!(cluster.describe(&["new"]).unwrap()[0].is_some());
        lag().times(5);
        let place = TopicPartition::new("new", 0);
        assert_eq!(cluster.logs(std::slice::from_ref(&place)).unwrap()[&place], 0..0);
        assert!(cluster.describe(&["absent"]).unwrap()[0].is_none());
    }
}

//! A consumer in one piece, for tools that only want records.

use super::options::Options;
use super::record::Record;
use super::stop::Stop;
use crate::connection::{self, Trouble};
use crate::failure::{Failure, While};
use crate::output;
use ottla_client::{Client, CommitError, Event, Held, Partitions, Route, Start, TopicPartition, Wait};
use ottla_java::pattern::Pattern;
use ottla_messages::metadata::{MetadataRequest, MetadataRequestTopic};
use ottla_wire::error::ErrorCode;
use std::time::{Duration, Instant};

/// How long to wait at a time for the positions of a new consumer.
const SETTLING: Duration = Duration::from_millis(10);
/// How long a topic that was just created may take to get its leaders.
const LEADERS_WAIT: Duration = Duration::from_secs(15);
/// Between two looks at it.
const LOOK_AGAIN: Duration = Duration::from_millis(20);

/// What is read.
pub(crate) enum Subscription {
    /// One topic; it is made if it does not exist and the broker makes topics by itself.
    Topic(String),
    /// All topics that a regular expression matches.
    Matching(String),
    /// One partition, without a group.
    Partition(TopicPartition, Start),
}

/// What happens to the partitions that a consumer reads.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Change {
    /// It reads them from now on.
    Assigned(Partitions),
    /// It does not read them any more.
    Revoked(Partitions),
}

/// Is handed every record, and returns whether it took it. The first one that it does not take ends the poll, and is not read.
pub(crate) type Taker<'a> = &'a mut dyn FnMut(&Record<'_>) -> bool;

/// Reads what a subscription matches until a signal ends it.
pub(crate) struct Consumer {
    consumer: ottla_client::Consumer,
    client: Client,
    listener: Box<dyn FnMut(Change)>,
    stop: Stop,
    group: Option<String>,
    poll_interval: Duration,
    /// The records of the last poll, and the first offset that was not taken.
    held: Option<(Held, Option<i64>)>,
}

impl Consumer {
    /// Begins to read. `listener` learns what the group gives and takes.
    pub(crate) fn start(
        brokers: &str,
        subscription: Subscription,
        mut options: Options,
        listener: impl FnMut(Change) + 'static,
    ) -> Result<Consumer, Failure> {
        connection::set_nodes(&mut options.settings, "bootstrap.servers", brokers);
        let client = connection::client(&options.settings, options.connect_timeout)?;
        // Up to here a signal ends the process at once, because there is nothing to commit.
        let stop = Stop::listen()?;
        let doing = || "start a consumer".to_owned();
        check(&client, &subscription)?;
        let builder = match &options.group {
            Some(group) => client.consumer(group),
            None => client.reader(),
        };
        let consumer = match subscription {
            Subscription::Topic(topic) => builder.topics([topic]).start().wait().during(doing)?,
            Subscription::Matching(pattern) => {
                builder.topics_where(matching(&pattern)?).start().wait().during(doing)?
            }
            Subscription::Partition(place, start) => {
                let mut reader = client.reader().start().wait().during(doing)?;
                reader.assign(&Partitions::from([place]), start);
                reader
            }
        };
        let (group, poll_interval) = (options.group, options.poll_interval);
        Ok(Consumer { consumer, client, listener: Box::new(listener), stop, group, poll_interval, held: None })
    }

    /// Whether a signal wants it to end.
    pub(crate) fn is_stopped(&self) -> bool {
        self.stop.is_asked()
    }

    /// Waits until every partition has a position, so that records that are written from now on arrive.
    pub(crate) fn settle(&mut self) -> Result<(), Failure> {
        let is_settled = |consumer: &ottla_client::Consumer| {
            let partitions = consumer.assignment();
            !partitions.is_empty() && partitions.iter().all(|place| consumer.position(place).is_some())
        };
        while !is_settled(&self.consumer) && !self.is_stopped() {
            self.poll(SETTLING, &mut |_| false)?;
        }
        Ok(())
    }

    /// Hands on the next records, for which it waits at most `wait`. Those of the poll before are read then.
    pub(crate) fn poll(&mut self, wait: Duration, take: Taker<'_>) -> Result<(), Failure> {
        self.finish();
        let event = self.consumer.next_event_within(wait).wait();
        match event.map_err(Failure::of)? {
            None => {}
            Some(Event::Records(held)) => {
                let refused = held.records().find(|record| !take(&Record::from(*record)));
                let refused = refused.map(|record| record.offset);
                self.held = Some((held, refused));
            }
            Some(Event::Assigned(partitions)) => (self.listener)(Change::Assigned(partitions)),
            Some(Event::Revoked(revocation)) => (self.listener)(Change::Revoked(revocation.partitions().clone())),
            Some(Event::Lost(partitions)) => {
                output::note(format_args!(
                    "WARN this member is out of group {}: the coordinator has removed it, or it took longer than \
                     max.poll.interval.ms={} to print what it had read. Joining again; what was not committed is read once more.",
                    self.group.as_deref().unwrap_or_default(),
                    self.poll_interval.as_millis()
                ));
                (self.listener)(Change::Revoked(partitions));
            }
        }
        Ok(())
    }

    /// The records that were taken are read.
    fn finish(&mut self) {
        match self.held.take() {
            Some((held, None)) => held.done(),
            Some((held, Some(refused))) => held.done_before(refused),
            None => {}
        }
    }

    /// The records of the last poll are not read: nobody has seen them.
    pub(crate) fn forget(&mut self) {
        if let Some((held, _)) = self.held.take() {
            held.done_before(0);
        }
    }

    /// Commits how far was read.
    pub(crate) fn commit(&mut self) -> Result<(), CommitError> {
        self.finish();
        self.consumer.commit().wait()
    }

    /// Commits how far was read, unless that does not happen by itself, and leaves the group. What goes wrong here is told and
    /// ends nothing.
    pub(crate) fn end(mut self) {
        self.finish();
        let partitions = self.consumer.assignment();
        if let Err(error) = self.consumer.close().wait() {
            output::note(format_args!("WARN could not commit: {error}"));
        }
        self.client.close().wait();
        (self.listener)(Change::Revoked(partitions));
    }
}

/// Returns the test for the topics that a regular expression of Java matches.
fn matching(text: &str) -> Result<impl Fn(&str) -> bool + use<>, Failure> {
    let pattern = Pattern::new(text).during(|| format!("read {text:?} as a regular expression"))?;
    Ok(move |topic: &str| {
        let warn = |error: &_| output::note(format_args!("WARN the topic {topic} is not read: {error}"));
        pattern.matches(topic).inspect_err(warn).unwrap_or(false)
    })
}

/// Checks that what is to be read exists, and waits for a topic that is being created.
fn check(client: &Client, subscription: &Subscription) -> Result<(), Failure> {
    match subscription {
        Subscription::Matching(_) => Ok(()),
        Subscription::Topic(topic) => wait_for_topic(client, topic, None),
        Subscription::Partition(place, _) => wait_for_topic(client, &place.topic, Some(place.partition)),
    }
}

/// Waits until each partition of a topic has a leader. Brokers that create topics by themselves create it.
pub(crate) fn wait_for_topic(client: &Client, topic: &str, partition: Option<i32>) -> Result<(), Failure> {
    let since = Instant::now();
    loop {
        let trouble = match look(client, topic) {
            Ok(partitions) => {
                let missing = partition.filter(|partition| !partitions.contains(partition));
                let refused = |partition| Err(Failure::new(format!("topic {topic} has no partition {partition}")));
                return missing.map_or(Ok(()), refused);
            }
            Err(trouble) => trouble,
        };
        if !trouble.code().is_none_or(ErrorCode::retriable) || since.elapsed() > LEADERS_WAIT {
            let code = trouble.code().map(|code| format!(" ({code})")).unwrap_or_default();
            return Err(Failure::new(format!("topic {topic}: {}{code}", trouble.text())));
        }
        std::thread::sleep(LOOK_AGAIN);
    }
}

/// The partitions of a topic, each of which has a leader. The topic is created if it does not exist and the broker makes topics
/// by itself.
fn look(client: &Client, name: &str) -> Result<Vec<i32>, Trouble> {
    let topic = MetadataRequestTopic { name: Some(name.into()), ..MetadataRequestTopic::default() };
    let request =
        MetadataRequest { topics: Some(vec![topic]), allow_auto_topic_creation: true, ..MetadataRequest::default() };
    let reply = client.call(&Route::Any, &request).wait()?;
    let response = reply.body().during(|| "read a metadata answer".to_owned())?;
    let topic = response.topics.first().ok_or_else(|| Trouble::refused(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION, None))?;
    let error = ErrorCode::from_code(topic.error_code);
    if error.is_error() {
        return Err(Trouble::refused(error, None));
    }
    if topic.partitions.is_empty() || topic.partitions.iter().any(|partition| partition.leader_id < 0) {
        return Err(Trouble::refused(ErrorCode::LEADER_NOT_AVAILABLE, None));
    }
    Ok(topic.partitions.iter().map(|partition| partition.partition_index).collect())
}

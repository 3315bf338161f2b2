//! What a consumer is asked to be before it starts.

use super::Start;
use super::consumer::Consumer;
use super::error::StartError;
use super::keep::keep;
use super::keep::subscribe::{Subscription, follow};
use super::options::{self, Options};
use super::positions::locate::locate;
use super::shared::Shared;
use crate::client::{Client, Finish};
use crate::config::{Given, consumer};
use crate::group::{Assignor, Desk, Member, Protocol, StreamsMember};
use ottla_host::{BoxFuture, CollectTree};
use ottla_java::pattern::Pattern;
use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

impl Client {
    /// Returns a consumer to set up that reads as a member of a group.
    ///
    /// ```no_run
    /// # async fn doc() -> Result<(), Box<dyn std::error::Error>> {
    /// use ottla_client::{Client, Start};
    ///
    /// let client = Client::connect("localhost:9092").await?;
    /// let mut consumer = client.consumer("readers").topics(["greetings"]).start_at(Start::Earliest).start().await?;
    /// while let Some(record) = consumer.next().await? {
    ///     println!("{}: {}", record.offset, record.value::<&str>()?);
    /// }
    /// # Ok(()) }
    /// ```
    pub fn consumer(&self, group: &str) -> ConsumerBuilder {
        ConsumerBuilder::new(self.clone(), Some(group.to_owned()))
    }

    /// Returns a consumer to set up that reads without a group: all partitions of its topics, or those that are assigned.
    pub fn reader(&self) -> ConsumerBuilder {
        ConsumerBuilder::new(self.clone(), None)
    }
}

/// The settings of a consumer.
#[must_use = "a consumer is made by start()"]
pub struct ConsumerBuilder {
    client: Client,
    group: Option<String>,
    subscription: Result<Subscription, StartError>,
    given: Given,
    start: Option<Start>,
    starts: BTreeMap<String, Option<Start>>,
    assignors: Vec<Arc<dyn Assignor>>,
    streams: Option<Arc<dyn StreamsMember>>,
    idle_wait: Option<Duration>,
    fetch_pause: Option<Duration>,
    ahead_bytes: Option<usize>,
    until: Option<BoxFuture<'static, ()>>,
}

impl ConsumerBuilder {
    fn new(client: Client, group: Option<String>) -> ConsumerBuilder {
        let (subscription, given) = (Ok(Subscription::Nothing), Given::default());
        let (starts, assignors) = (BTreeMap::new(), Vec::new());
        ConsumerBuilder {
            client,
            group,
            subscription,
            given,
            start: None,
            starts,
            assignors,
            streams: None,
            idle_wait: None,
            fetch_pause: None,
            ahead_bytes: None,
            until: None,
        }
    }

    /// Reads these topics.
    pub fn topics<T: Into<String>>(mut self, topics: impl IntoIterator<Item = T>) -> ConsumerBuilder {
        self.subscription = Ok(Subscription::Topics(topics.into_iter().map(Into::into).collect_tree()));
        self
    }

    /// Reads all topics whose whole name one of Java's regular expressions matches, also those that are created later.
    pub fn pattern(mut self, pattern: &str) -> ConsumerBuilder {
        let wrong = |error| StartError::Conflict(format!("{pattern:?} is no regular expression: {error}"));
        let subscription = |pattern: Pattern| {
            Subscription::Pattern(Arc::new(move |topic| {
                let matches = pattern.matches(topic);
                matches.inspect_err(|error| tracing::error!(topic, %error, "the topic is not read")) == Ok(true)
            }))
        };
        self.subscription = Pattern::with_named_classes(pattern).map(subscription).map_err(wrong);
        self
    }

    /// Reads all topics whose name `accepts`, also those that are created later. It runs for each topic whenever metadata arrives.
    pub fn topics_where(mut self, accepts: impl Fn(&str) -> bool + Send + Sync + 'static) -> ConsumerBuilder {
        self.subscription = Ok(Subscription::Pattern(Arc::new(accepts)));
        self
    }

    /// Sets a value by Kafka's name.
    pub fn set(mut self, name: &str, value: impl Display) -> ConsumerBuilder {
        self.given.set(name, value);
        self
    }

    /// Begins there in partitions of which the group has no offset (`auto.offset.reset`).
    pub fn start_at(mut self, start: Start) -> ConsumerBuilder {
        self.start = Some(start);
        self
    }

    /// Like [`start_at`](Self::start_at), for the partitions of one topic. None ends the consumer with an error if there is no offset.
    pub fn start_topic_at(mut self, topic: &str, start: Option<Start>) -> ConsumerBuilder {
        self.starts.insert(topic.to_owned(), start);
        self
    }

    /// Commits only when [`Consumer::commit`] is called (`enable.auto.commit=false`).
    pub fn manual_commit(self) -> ConsumerBuilder {
        self.set(consumer::ENABLE_AUTO_COMMIT.name, false)
    }

    /// Shares out the partitions by an assignor of one's own. The group has the classic protocol.
    pub fn assignor(mut self, assignor: Arc<dyn Assignor>) -> ConsumerBuilder {
        self.assignors.push(assignor);
        self
    }

    /// Joins a streams group (KIP-1071), whatever `group.protocol` is. The broker assigns tasks, which `member` turns into partitions.
    pub fn streams_member(mut self, member: Arc<dyn StreamsMember>) -> ConsumerBuilder {
        self.streams = Some(member);
        self
    }

    /// Lets brokers hold a fetch for `wait` after one that has brought nothing, so that an idle consumer costs less CPU.
    /// Records and new partitions are not delayed. It has no effect if `fetch.min.bytes` is not 1.
    pub fn idle_fetch_wait(mut self, wait: Duration) -> ConsumerBuilder {
        self.idle_wait = Some(wait);
        self
    }

    /// Pauses after a fetch that has brought the last records of its partitions, so that a steady flow arrives in portions.
    /// Neither a backlog nor the first record after a quiet time is delayed.
    #[doc(hidden)]
    pub fn fetch_pause(mut self, pause: Duration) -> ConsumerBuilder {
        self.fetch_pause = Some(pause);
        self
    }

    /// Fetches nothing while so many bytes wait for the application. Those of paused partitions count too, so they can
    /// hold up the others. With None, the limit is 64 MiB for the partitions that are not paused.
    #[doc(hidden)]
    pub fn fetch_ahead(mut self, bytes: Option<usize>) -> ConsumerBuilder {
        self.ahead_bytes = bytes;
        self
    }

    /// Ends the loop when `future` does, after the records in hand.
    pub fn until(mut self, future: impl Future + Send + 'static) -> ConsumerBuilder {
        self.until = Some(Box::pin(async move { drop(future.await) }));
        self
    }

    /// Starts the consumer. It joins its group in the background.
    ///
    /// # Errors
    /// A setting is wrong.
    pub async fn start(self) -> Result<Consumer, StartError> {
        let settings = self.client.settings(consumer::ROWS, &self.given)?;
        let mut options = Options::read(&settings)?;
        options.reset = self.start.or(options.reset);
        options.resets = self.starts;
        options.fetch_pause = self.fetch_pause;
        options.ahead_bytes = self.ahead_bytes;
        options.idle_wait = self.idle_wait.filter(|_| options.fetch_min_bytes == 1);
        let cluster = self.client.cluster().clone();
        let member = self.group.as_deref().map(|group| options::member(&settings, group, self.assignors));
        let mut member = member.transpose()?;
        if let Some((member, streams)) = member.as_mut().zip(self.streams) {
            (member.protocol, member.streams) = (Protocol::Consumer, Some(streams));
        }
        let desk = member.as_ref().map(|member| Arc::new(Desk::new(&member.group, member.instance.as_deref())));
        let subscription = self.subscription?;
        let shared = Arc::new(Shared::new(cluster.clone(), options, desk.clone(), subscription));
        let tasks = &cluster.host().tasks;
        let mut background = vec![tasks.spawn("consumer positions", locate(shared.clone()))];
        background.push(tasks.spawn("consumer topics", follow(shared.clone())));
        if let Some((desk, member)) = desk.zip(member) {
            let patience = member.poll_interval;
            background.push(tasks.spawn("consumer group", keep(shared.clone(), desk.clone(), patience)));
            let member = Member::new(cluster.clone(), member, desk);
            // The member ends by itself when it has left its group.
            drop(tasks.spawn("group member", member.run()));
        }
        let finish: Arc<dyn Finish> = shared.clone();
        self.client.finish_at_close(&finish);
        Ok(Consumer::new(self.client, shared, background, self.until))
    }
}

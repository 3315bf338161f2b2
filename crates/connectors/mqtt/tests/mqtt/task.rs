//! Calls the source as the worker does.

use crate::mock::{Mock, Peer};
use ottla_connector::context::Context;
use ottla_connector::plugin::{AnyReader, Instance};
use ottla_connector::{Done, Fault, Properties, Record, Room};
use serde_json::Value as Json;
use std::time::Duration;

/// A fixed client id leaves out the trial login.
const SETTINGS: &str = "mqtt.topics=a/# mqtt.qos=1 mqtt.clean.session.enabled=false mqtt.client.id=fixed";
const PATIENCE: Duration = Duration::from_secs(60);

pub(crate) struct Task {
    context: Context,
    reader: Box<dyn AnyReader>,
    pub(crate) records: Vec<Record>,
    pub(crate) cursor: Json,
    /// Whether Kafka takes the records of each poll.
    pub(crate) commits: bool,
}

impl Task {
    /// The settings are separated by spaces.
    pub(crate) async fn open(uri: &str, settings: &str, from: Option<&Json>) -> Done<Task> {
        let settings = format!("{SETTINGS} mqtt.server.uri={uri} {settings}");
        let pairs = settings.split_whitespace().map(|pair| pair.split_once('=').unwrap());
        let config: Properties = pairs.map(|(name, value)| (name.into(), value.into())).collect();
        let connector = ottla_mqtt::connector();
        let context = Context::current();
        let Instance::Source(source) = context.run(connector.code.open(&config)).await?.instance else {
            unreachable!()
        };
        let partitions = source.partitions().await?;
        let mut reader = context.run(source.read(&partitions[0], from)).await?;
        if let Some(cursor) = from {
            reader.committed(cursor).await?;
        }
        Ok(Task { context, reader, records: Vec::new(), cursor: from.cloned().unwrap_or_default(), commits: true })
    }

    /// Returns a task, and the connection on which it has subscribed.
    pub(crate) async fn subscribed(mock: &Mock, settings: &str) -> (Task, Peer) {
        let mut task = Task::open(&mock.uri(), settings, None).await.unwrap();
        let peer = task.during(mock.session(false, 1)).await;
        (task, peer)
    }

    pub(crate) async fn commit(&mut self, cursor: &Json) {
        self.context.run(self.reader.committed(cursor)).await.unwrap();
    }

    async fn poll(&mut self) -> Done {
        let mut room = Room::new(1 << 20);
        let moved = self.context.run(self.reader.poll(&mut room)).await?;
        self.records.extend(room.records);
        self.cursor = moved.unwrap_or_else(|| self.cursor.clone());
        if self.commits {
            self.commit(&self.cursor.clone()).await;
        }
        tokio::task::yield_now().await;
        Ok(())
    }

    /// Polls until `holds` returns true or a poll has a fault.
    async fn poll_until(&mut self, holds: impl Fn(&Task) -> bool) -> Done {
        let polls = async {
            while !holds(self) {
                self.poll().await?;
            }
            Ok(())
        };
        tokio::time::timeout(PATIENCE, polls).await.unwrap()
    }

    pub(crate) async fn until(&mut self, holds: impl Fn(&Task) -> bool) {
        self.poll_until(holds).await.unwrap();
    }

    /// Polls while the server runs its script. No poll is cancelled.
    pub(crate) async fn during<T>(&mut self, script: impl Future<Output = T>) -> T {
        let has_ended = std::cell::Cell::new(false);
        let script = async {
            let result = script.await;
            has_ended.set(true);
            result
        };
        tokio::join!(script, self.until(|_| has_ended.get())).0
    }

    /// Returns the text of the fault that needs an operator.
    pub(crate) async fn stuck<T>(&mut self, script: impl Future<Output = T>) -> String {
        let (_, Err(Fault::Stuck(why))) = tokio::join!(script, self.poll_until(|_| false)) else { panic!("not stuck") };
        why
    }

    pub(crate) async fn shows(&mut self, words: &str) {
        self.until(|task| task.waits().contains(words)).await;
    }

    pub(crate) fn waits(&self) -> String {
        self.context.waits.text().unwrap_or_default()
    }
}

//! Calls a sink as the worker does.

use ottla_connector::context::Context;
use ottla_connector::data::{Field, Type};
use ottla_connector::plugin::{AnySink, AnyWriter, Instance};
use ottla_connector::refusals::Refusals;
use ottla_connector::{Batch, Data, Done, Fault, Properties, Record, Schema, TopicPartition, Value};
use ottla_wire::Uuid;
use std::collections::BTreeMap;

/// The writer of partition 0 of the topic `t`.
pub(crate) struct Task {
    context: Context,
    sink: Box<dyn AnySink>,
    writer: Box<dyn AnyWriter>,
    pub(crate) batch: Batch,
    /// The last result of `put`.
    pub(crate) safe: i64,
}

/// Returns a record whose value is JSON without a schema.
pub(crate) fn record(key: &str, json: &str) -> Record {
    let value: Data = serde_json::from_str::<serde_json::Value>(json).unwrap().into();
    Record { partition: Some(0), timestamp: Some(7), ..Record::new("t", value).with_key(key) }
}

/// Returns a record with null in the optional field `n`, whose default is 10.
pub(crate) fn kept_null() -> Record {
    let field = Field::new("n", Schema { default: Value::Int32(10), ..Schema::of(Type::Int32).optional() });
    Record {
        value: Data::new(Schema::of(Type::Struct([field].into())), Value::Struct(vec![Value::Null])),
        ..record("a", "1")
    }
}

/// Returns the fault of a config that must have one.
pub(crate) async fn refusal(class: &str, settings: &str) -> String {
    Task::try_open(class, settings).await.err().unwrap().to_string()
}

impl Task {
    /// The settings are separated by spaces. Pauses are short, and `errors.tolerance=all` works as in a worker.
    pub(crate) async fn open(class: &str, settings: &str) -> Task {
        Task::try_open(class, settings).await.unwrap()
    }

    async fn try_open(class: &str, settings: &str) -> Done<Task> {
        crate::log::begin();
        let pairs = ["retry.backoff.ms=1"].into_iter().chain(settings.split_whitespace());
        let config: Properties =
            pairs.map(|pair| pair.split_once('=').unwrap()).map(|(name, value)| (name.into(), value.into())).collect();
        let connector = ottla_http_sinks::connectors().into_iter().find(|it| it.about.name == class).unwrap();
        let context = Context::current();
        let Instance::Sink(sink) = context.run(connector.code.open(&config)).await?.instance else { unreachable!() };
        let (writer, _) = context.run(sink.write(&TopicPartition::new("t", 0), None)).await?;
        let batch = Batch {
            may_reject: config.contains_key("errors.tolerance"),
            refusals: Refusals::up_to(Some(10)),
            ..Batch::new(Vec::new(), 0)
        };
        Ok(Task { context, sink, writer, batch, safe: 0 })
    }

    /// Replaces the writer by one for the topic with this id.
    pub(crate) async fn identify(&mut self, id: u8) {
        let place = TopicPartition::new("t", 0);
        self.writer = self.context.run(self.sink.write(&place, Some(Uuid([id; 16])))).await.unwrap().0;
    }

    /// Appends records with the next offsets.
    pub(crate) fn give(&mut self, records: impl IntoIterator<Item = Record>) {
        for record in records {
            self.batch.records.push((self.batch.end, record));
            self.batch.end += 1;
        }
    }

    /// Calls `put` once.
    pub(crate) async fn turn(&mut self) -> Done {
        self.safe = self.context.run(self.writer.put(&mut self.batch)).await?;
        Ok(())
    }

    /// Calls `put` until the writer has stored these records and all before them.
    pub(crate) async fn put(&mut self, records: impl IntoIterator<Item = Record>) -> Done {
        self.give(records);
        for _ in 0..200 {
            self.turn().await?;
            if !std::mem::take(&mut self.batch.is_put_off) {
                assert_eq!((self.safe, self.waits()), (self.batch.end, String::new()));
                return Ok(());
            }
        }
        panic!("the writer still waits: {}", self.waits());
    }

    /// Returns the text of the fault that needs an operator.
    pub(crate) async fn stuck(&mut self, records: impl IntoIterator<Item = Record>) -> String {
        let Err(Fault::Stuck(why)) = self.put(records).await else { panic!("the writer is not stuck") };
        why
    }

    /// Calls `put` until the status shows a wait, and returns it.
    pub(crate) async fn wait(&mut self, records: impl IntoIterator<Item = Record>) -> String {
        self.give(records);
        while self.waits().is_empty() {
            self.turn().await.unwrap();
            assert!(self.batch.is_put_off, "the writer has not waited");
        }
        self.waits()
    }

    pub(crate) fn waits(&self) -> String {
        self.context.waits.text().unwrap_or_default()
    }

    /// Returns the records that the sink has skipped by itself since the last call.
    pub(crate) fn skipped(&self) -> u64 {
        self.context.waits.take_skips().uncounted
    }

    pub(crate) fn letters(&self) -> BTreeMap<i64, String> {
        self.batch.rejected.lock().clone()
    }

    pub(crate) fn rejected(&self) -> Vec<i64> {
        self.letters().into_keys().collect()
    }

    pub(crate) fn count(&self, metric: &str) -> u64 {
        self.batch.counts.iter().filter(|(known, _)| known.name.ends_with(metric)).map(|(_, count)| count).sum()
    }
}

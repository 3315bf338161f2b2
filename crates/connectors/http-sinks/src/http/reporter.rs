//! Writes the service's response for each record to the topics of Confluent's `reporter.*` settings.

use ottla_connector::class::below;
use ottla_connector::client::{Client, NewRecord, Producer, Topic};
use ottla_connector::{Done, Fault, Properties, TopicPartition, host};
use std::sync::Arc;

#[derive(Clone)]
pub(super) struct Reports {
    pub(super) servers: String,
    /// The connector's settings under `reporter.`.
    pub(super) settings: Properties,
    pub(super) results: Option<Channel>,
    pub(super) errors: Option<Channel>,
    /// Whether the value of an error is the response, and not a sentence.
    pub(super) has_plain_errors: bool,
}

/// A topic for reports.
#[derive(Clone)]
pub(super) struct Channel {
    /// `result` or `error`, as in the names of its settings.
    pub(super) kind: &'static str,
    pub(super) topic: String,
    pub(super) partitions: i32,
    pub(super) replicas: i16,
    pub(super) is_json: bool,
}

/// What became of a request.
pub(super) enum Report {
    Result {
        response: Vec<u8>,
    },
    /// Its texts have no secrets.
    Error {
        why: String,
        headers: Vec<(&'static str, String)>,
        response: String,
    },
}

/// The record that a report is about.
pub(super) struct Subject<'a> {
    pub(super) place: &'a TopicPartition,
    pub(super) offset: i64,
    pub(super) timestamp: Option<i64>,
}

pub(super) struct Reporter {
    reports: Reports,
    producer: Producer,
}

impl Reporter {
    /// Creates the topics that are missing.
    pub(super) async fn start(reports: &Reports) -> Done<Arc<Reporter>> {
        let admin = Box::pin(connect(reports, "admin.")).await?;
        for channel in reports.results.iter().chain(&reports.errors) {
            Box::pin(channel.create(&admin)).await?;
        }
        admin.close().await;
        let producer = Box::pin(connect(reports, "producer.")).await?.producer().start().await?;
        Ok(Arc::new(Reporter { reports: reports.clone(), producer }))
    }

    /// Queues a report. Only [`Reporter::flush`] shows whether it was written.
    pub(super) async fn write(&self, subject: &Subject<'_>, report: &Report) -> Done {
        let (channel, value, more) = match report {
            Report::Result { response } => (&self.reports.results, &response[..], &[][..]),
            Report::Error { why, headers, response } => {
                let value = if self.reports.has_plain_errors { response } else { why };
                (&self.reports.errors, value.as_bytes(), &headers[..])
            }
        };
        let Some(channel) = channel else { return Ok(()) };
        let quoted = channel.is_json.then(|| serde_json::Value::from(String::from_utf8_lossy(value)).to_string());
        let headers = [
            ("input_record_offset", subject.offset.to_string()),
            ("input_record_timestamp", subject.timestamp.unwrap_or(-1).to_string()),
            ("input_record_partition", subject.place.partition.to_string()),
            ("input_record_topic", subject.place.topic.to_string()),
        ];
        let record = NewRecord::to(&channel.topic).value(quoted.as_ref().map_or(value, String::as_bytes));
        let record = headers.iter().chain(more).fold(record, |record, (name, value)| record.header(name, value));
        self.producer.enqueue(record).await.map(drop).map_err(unwritten)
    }

    pub(super) async fn flush(&self) -> Done {
        self.producer.flush().await.map_err(unwritten)
    }
}

impl Channel {
    /// Another task may create the topic at the same time, and a user may only be allowed to describe it.
    async fn create(&self, client: &Client) -> Done {
        let Channel { kind, topic, .. } = self;
        let admin = client.admin();
        if admin.describe(Topic::named(topic)).await.is_ok() {
            return Ok(());
        }
        match admin.create(Topic::named(topic).partitions(self.partitions).replicas(self.replicas)).await {
            Err(error) if admin.describe(Topic::named(topic)).await.is_err() => Err(Fault::Retry(format!(
                "cannot create the topic {topic}: {error}. See reporter.{kind}.topic.replication.factor"
            ))),
            Ok(_) | Err(_) => Ok(()),
        }
    }
}

async fn connect(reports: &Reports, role: &str) -> Done<Client> {
    let config = Client::config().host(host()).bootstrap(&reports.servers);
    let config = config.set_all(below(&reports.settings, role));
    config
        .connect()
        .await
        .map_err(|error| Fault::Retry(format!("cannot connect to reporter.bootstrap.servers: {error}")))
}

fn unwritten(error: impl std::fmt::Display) -> Fault {
    Fault::Retry(format!("cannot write a report to reporter.bootstrap.servers: {error}"))
}

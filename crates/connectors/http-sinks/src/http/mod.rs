//! The HTTP sink: records become requests to a service, at least once and in the order of their partition.

mod aiven;
mod body;
mod confluent;
mod headers;
mod login;
mod options;
mod poster;
mod reporter;
mod statuses;
mod template;

pub(crate) use aiven::Aiven;
pub(crate) use confluent::Confluent;

use crate::delivery::Paced;
use data_encoding::BASE64URL_NOPAD;
use options::Options;
use ottla_connector::class::Configured;
use ottla_connector::{About, Done, Properties, Settings, Sink, TopicPartition};
use ottla_net::http::escape;
use poster::Poster;
use reporter::Reporter;
use std::marker::PhantomData;
use std::sync::Arc;
use tokio::sync::OnceCell;

/// The settings of a Java connector, with its names.
pub(crate) trait Original: Settings + Send + Sync + 'static {
    const ABOUT: About;
    const TASK: &'static str;

    fn options(self, given: &Properties) -> Done<Options>;
}

pub(crate) struct HttpSink<O> {
    options: Arc<Options>,
    /// Begins each `Idempotency-Key`, so that a service does not take the requests of two connectors for repetitions.
    key_prefix: String,
    /// It starts with the first writer, because it creates topics.
    reporter: OnceCell<Arc<Reporter>>,
    original: PhantomData<O>,
}

impl<O: Original> Sink for HttpSink<O> {
    const ABOUT: About = O::ABOUT;
    const JAVA_TASK: Option<&'static str> = Some(O::TASK);
    type Settings = Configured<O>;
    type Writer = Paced<Poster>;

    /// Sends no request, because the service may act on any.
    async fn open(Configured { rows, given }: Configured<O>) -> Done<Self> {
        let options = Arc::new(rows.options(&given)?.checked()?);
        options.note_doubts();
        let key_prefix = given.get("name").map(|name| format!("{}:", escape(name))).unwrap_or_default();
        Ok(HttpSink { options, key_prefix, reporter: OnceCell::new(), original: PhantomData })
    }

    async fn write(&self, partition: &TopicPartition) -> Done<(Paced<Poster>, Option<i64>)> {
        self.writer(partition, partition.topic.to_string()).await
    }

    async fn write_identified(
        &self,
        partition: &TopicPartition,
        topic_id: [u8; 16],
    ) -> Done<(Paced<Poster>, Option<i64>)> {
        // A topic that is created again repeats its offsets, and its records must not pass for duplicates.
        self.writer(partition, format!("{}:{}", partition.topic, BASE64URL_NOPAD.encode(&topic_id))).await
    }
}

impl<O> HttpSink<O> {
    async fn writer(&self, partition: &TopicPartition, topic: String) -> Done<(Paced<Poster>, Option<i64>)> {
        self.options.warnings.log_noted();
        let reporter = match &self.options.reports {
            Some(reports) => Some(self.reporter.get_or_try_init(|| Box::pin(Reporter::start(reports))).await?.clone()),
            None => None,
        };
        let source = format!("{}{topic}:{}", self.key_prefix, partition.partition);
        let poster = Poster::new(self.options.clone(), partition.clone(), source, reporter);
        Ok((Paced::new(poster, self.options.first_pause), None))
    }
}

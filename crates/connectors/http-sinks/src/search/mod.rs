//! The search sink: records become documents of OpenSearch or Elasticsearch.
//!
//! Why a record that is written again changes nothing:
//! - If its key is the id, its offset is the document's external version, and the server refuses lower ones.
//! - If its place in the topic is the id, it replaces its own document.
//! - Upserts have no version. Those of one id are repeated in their order, from the first that has failed.

mod action;
mod aiven;
mod alias;
mod bulk;
mod cluster;
mod collision;
mod confluent;
mod document;
mod index;
mod mapping;
mod options;
mod outcome;

pub(crate) use aiven::Aiven;
pub(crate) use confluent::Confluent;

use crate::delivery::{Paced, Setback};
use bulk::Bulks;
use cluster::Cluster;
use collision::Collisions;
use options::{Ids, Options};
use ottla_connector::class::Configured;
use ottla_connector::{About, Done, Fault, Properties, Settings, Sink, TopicPartition};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::marker::PhantomData;
use std::sync::Arc;

/// The settings of a Java connector, with its names.
pub(crate) trait Original: Settings + Send + Sync + 'static {
    const ABOUT: About;
    const TASK: &'static str;
    /// Whether a config is invalid while no node can be reached.
    const NEEDS_SERVER: bool;

    fn options(self, given: &Properties) -> Done<Options>;
}

pub(crate) struct SearchSink<O> {
    options: Arc<Options>,
    /// The id that each topic had when the task first read it. The lock is a leaf.
    first_ids: Mutex<BTreeMap<String, [u8; 16]>>,
    original: PhantomData<O>,
}

impl<O: Original> Sink for SearchSink<O> {
    const ABOUT: About = O::ABOUT;
    const JAVA_TASK: Option<&'static str> = Some(O::TASK);
    type Settings = Configured<O>;
    type Writer = Paced<Bulks>;

    async fn open(Configured { rows, given }: Configured<O>) -> Done<Self> {
        let options = Arc::new(rows.options(&given)?.checked()?);
        options.note_doubts(&given);
        match Box::pin(Cluster::new(options.clone(), 0).check_login()).await {
            Err(Setback::Stuck(why)) => Err(Fault::Stuck(why)),
            Err(Setback::Later { why, .. }) if O::NEEDS_SERVER => {
                Err(Fault::Retry(format!("no node of connection.url is available: {why}")))
            }
            Ok(()) | Err(Setback::Later { .. }) => {
                Ok(SearchSink { options, first_ids: Mutex::default(), original: PhantomData })
            }
        }
    }

    async fn write(&self, partition: &TopicPartition) -> Done<(Paced<Bulks>, Option<i64>)> {
        Ok((self.writer(partition, false), None))
    }

    async fn write_identified(
        &self,
        partition: &TopicPartition,
        topic_id: [u8; 16],
    ) -> Done<(Paced<Bulks>, Option<i64>)> {
        let first_id = *self.first_ids.lock().entry(partition.topic.to_string()).or_insert(topic_id);
        Ok((self.writer(partition, first_id != topic_id), None))
    }

    fn is_exactly_once(&self) -> bool {
        !self.options.has_ids(Ids::Generated)
    }
}

impl<O> SearchSink<O> {
    fn writer(&self, partition: &TopicPartition, is_recreated: bool) -> Paced<Bulks> {
        self.options.warnings.log_noted();
        let cluster = Cluster::new(self.options.clone(), partition.partition.unsigned_abs() as usize);
        let collisions = Collisions::new(partition.clone(), is_recreated);
        Paced::new(Bulks::new(self.options.clone(), cluster, collisions), self.options.first_pause)
    }
}

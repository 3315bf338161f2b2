//! Lets a query with `AS OF NOW` begin only when the queries of its tables have processed the records that existed at its start.
//!
//! One round waits until those queries have committed the present ends of their inputs. That moves each record through one topic
//! at least. So all records have reached the tables after as many rounds as there are inputs, also if further records keep coming.

use super::query::{StoredQuery, group_of};
use crate::error::Checked;
use crate::formats::SchemaStore;
use ottla_client::admin::LogOffsets;
use ottla_client::{At, Client, RequestError, Topic, TopicPartition};
use ottla_connector::{Wait, begin_wait, host};
use ottla_streams::ProgressReader;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

const POLL_INTERVAL: Duration = Duration::from_millis(200);

type PartitionEnds = BTreeMap<TopicPartition, i64>;

/// A query whose rows reach a table that a stream joins.
pub(super) struct TableWriter {
    name: String,
    inputs: Vec<String>,
    pub(super) result: String,
}

impl TableWriter {
    pub(super) fn of(query: &StoredQuery, schemas: &Arc<dyn SchemaStore>) -> Checked<TableWriter> {
        let inputs = query.topology_as_writer(schemas)?.inputs(&group_of(&query.name));
        Ok(TableWriter { name: query.name.clone(), inputs, result: query.target.topic.clone() })
    }

    pub(super) fn reader(&self, client: &Client) -> ProgressReader {
        ProgressReader::new(client.clone(), group_of(&self.name), self.inputs.clone())
    }

    pub(super) fn wait(&self, purpose: &str, cause: &'static str) -> WriterWait {
        WriterWait { start: format!("{purpose}, it waits for the query {}", self.name), cause, shown: None }
    }

    /// Returns the present ends when the query has reached them.
    async fn catch_up(&self, client: &Client) -> PartitionEnds {
        let mut wait = self.wait("For AS OF NOW", "which has not processed its sources to their end");
        let ends = loop {
            match ends_of(client, &self.inputs).await {
                Ok(ends) => break ends,
                Err(error) => wait.pause(Some(error)).await,
            }
        };
        let mut reader = self.reader(client);
        loop {
            match reader.read().await {
                Ok(now) if ends.iter().all(|(place, end)| now.offsets.get(place).map_or(0, |it| it.offset) >= *end) => {
                    return ends;
                }
                read => wait.pause(read.err()).await,
            }
        }
    }
}

/// Names a query in the status of the task that waits for it.
pub(super) struct WriterWait {
    start: String,
    cause: &'static str,
    shown: Option<(String, Wait)>,
}

impl WriterWait {
    pub(super) async fn pause(&mut self, error: Option<RequestError>) {
        let cause =
            error.map_or_else(|| self.cause.to_owned(), |error| format!("whose progress cannot be read: {error}"));
        if self.shown.as_ref().is_none_or(|(old, _)| *old != cause) {
            let wait = begin_wait(&format!("{}, {cause}.", self.start));
            self.shown = Some((cause, wait));
        }
        host().sleep(POLL_INTERVAL).await;
    }
}

pub(super) async fn ends_of(client: &Client, topics: &[String]) -> Result<PartitionEnds, RequestError> {
    let mut places = BTreeSet::new();
    for topic in topics {
        let partitions = client.admin().describe(Topic::named(topic)).await?.partitions;
        places.extend(partitions.iter().map(|it| TopicPartition::new(topic, it.partition)));
    }
    let ends = client.admin().describe(LogOffsets::of(places, At::Latest)).await?;
    ends.into_iter().map(|(place, end)| Ok((place, end?.map_or(0, |end| end.offset)))).collect()
}

pub(super) async fn await_tables(client: &Client, writers: &[TableWriter]) {
    let mut last = Vec::new();
    for _ in writers.iter().flat_map(|writer| &writer.inputs) {
        let mut reached = Vec::new();
        for writer in writers {
            reached.push(writer.catch_up(client).await);
        }
        if std::mem::replace(&mut last, reached) == last {
            return;
        }
    }
}

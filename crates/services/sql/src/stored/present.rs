//! Lets a query with `AS OF NOW` begin only when the queries of its tables have processed the records that existed at its start.
//!
//! One round waits until those queries have committed the present ends of their inputs. That moves each record through one topic
//! at least. So all records have reached the tables after as many rounds as there are inputs, also if further records keep coming.

use super::query::{StoredQuery, group_of};
use crate::error::Checked;
use crate::formats::SchemaStore;
use ottla_client::admin::LogOffsets;
use ottla_client::{At, Client, Offsets, RequestError, Topic, TopicPartition};
use ottla_connector::{begin_wait, host};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

const POLL_INTERVAL: Duration = Duration::from_millis(200);

type PartitionEnds = BTreeMap<TopicPartition, i64>;

/// A query whose rows reach a table that a stream joins.
pub(super) struct TableWriter {
    pub(super) name: String,
    pub(super) inputs: Vec<String>,
    pub(super) result: String,
}

impl TableWriter {
    pub(super) fn of(query: &StoredQuery, schemas: &Arc<dyn SchemaStore>) -> Checked<TableWriter> {
        let inputs = query.topology_as_writer(schemas)?.inputs(&group_of(&query.name));
        Ok(TableWriter { name: query.name.clone(), inputs, result: query.target.topic.clone() })
    }

    /// Repeats `attempt` until it has a result. The status of the task names the query meanwhile.
    pub(super) async fn poll<T, F>(&self, purpose: &str, cause: &str, attempt: impl Fn() -> F) -> T
    where
        F: Future<Output = Result<Option<T>, RequestError>>,
    {
        let mut shown = None;
        loop {
            let cause = match attempt().await {
                Ok(Some(result)) => return result,
                Ok(None) => cause.to_owned(),
                Err(error) => format!("whose progress cannot be read: {error}"),
            };
            if shown.as_ref().is_none_or(|(old, _)| *old != cause) {
                let wait = begin_wait(&format!("{purpose}, it waits for the query {}, {cause}.", self.name));
                shown = Some((cause, wait));
            }
            host().sleep(POLL_INTERVAL).await;
        }
    }

    /// Returns the present ends when the query has reached them.
    async fn catch_up(&self, client: &Client) -> PartitionEnds {
        let (purpose, cause) = ("For AS OF NOW", "which has not processed its sources to their end");
        let ends = self.poll(purpose, cause, || async { ends_of(client, &self.inputs).await.map(Some) }).await;
        let reached = || async {
            let offsets = client.admin().describe(Offsets::of(group_of(&self.name))).await?;
            Ok(ends.iter().all(|(place, end)| offsets.get(place).map_or(0, |it| it.offset) >= *end).then_some(()))
        };
        self.poll(purpose, cause, reached).await;
        ends
    }
}

pub(super) async fn partitions_of(
    client: &Client,
    topics: &[String],
) -> Result<BTreeSet<TopicPartition>, RequestError> {
    let mut places = BTreeSet::new();
    for topic in topics {
        let partitions = client.admin().describe(Topic::named(topic)).await?.partitions;
        places.extend(partitions.iter().map(|it| TopicPartition::new(topic, it.partition)));
    }
    Ok(places)
}

pub(super) async fn ends_of(client: &Client, topics: &[String]) -> Result<PartitionEnds, RequestError> {
    let ends = client.admin().describe(LogOffsets::of(partitions_of(client, topics).await?, At::Latest)).await?;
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

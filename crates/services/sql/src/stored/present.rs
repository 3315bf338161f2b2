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

/// A query whose rows reach a table that is joined with `AS OF NOW`.
pub(super) struct TableWriter {
    name: String,
    inputs: Vec<String>,
}

impl TableWriter {
    pub(super) fn of(query: &StoredQuery, schemas: &Arc<dyn SchemaStore>) -> Checked<TableWriter> {
        let inputs = query.topology_as_writer(schemas)?.inputs(&group_of(&query.name));
        Ok(TableWriter { name: query.name.clone(), inputs })
    }

    async fn ends(&self, client: &Client) -> Result<PartitionEnds, RequestError> {
        let mut places = BTreeSet::new();
        for topic in &self.inputs {
            let partitions = client.admin().describe(Topic::named(topic)).await?.partitions;
            places.extend(partitions.iter().map(|it| TopicPartition::new(topic, it.partition)));
        }
        let ends = client.admin().describe(LogOffsets::of(places, At::Latest)).await?;
        ends.into_iter().map(|(place, end)| Ok((place, end?.map_or(0, |end| end.offset)))).collect()
    }

    /// Returns the ends that the query has reached. The status of the task names the query meanwhile.
    async fn catch_up(&self, client: &Client) -> PartitionEnds {
        let (mut ends, mut shown) = (None, None);
        loop {
            let cause = match (self.behind(client, &mut ends).await, &ends) {
                (Ok(None), Some(ends)) => return ends.clone(),
                (Ok(_), _) => "which has not processed its sources to their end".to_owned(),
                (Err(error), _) => format!("whose progress cannot be read: {error}"),
            };
            if shown.as_ref().is_none_or(|(old, _)| *old != cause) {
                let wait = begin_wait(&format!("For AS OF NOW, it waits for the query {}, {cause}.", self.name));
                shown = Some((cause, wait));
            }
            host().sleep(POLL_INTERVAL).await;
        }
    }

    /// Returns a partition whose committed offset is before its end. The first call that succeeds fixes the ends.
    async fn behind(
        &self,
        client: &Client,
        ends: &mut Option<PartitionEnds>,
    ) -> Result<Option<TopicPartition>, RequestError> {
        let ends = match ends {
            Some(ends) => ends,
            None => ends.insert(self.ends(client).await?),
        };
        let offsets = client.admin().describe(Offsets::of(group_of(&self.name))).await?;
        let is_behind = |(place, end): &(&TopicPartition, &i64)| offsets.get(*place).map_or(0, |it| it.offset) < **end;
        Ok(ends.iter().find(is_behind).map(|(place, _)| place.clone()))
    }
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

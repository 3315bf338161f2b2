//! The stored queries, from the catalog of SQL.

use super::ages::Found;
use super::{RESPONSE_MAX, find};
use crate::facts::{CATALOG_TOPIC, Facts, Gap, QueryFacts, TopicFacts};
use ottla_client::consume::ReadRange;
use ottla_client::{Client, TopicPartition, pipelined};
use ottla_host::{Host, WallClock};
use ottla_wire::Uuid;
use serde_json::Value;
use std::collections::BTreeMap;

const FETCH_BYTES: i32 = 1 << 20;

/// What the rounds have read of the catalog.
#[derive(Default)]
pub(super) struct CatalogReader {
    id: Uuid,
    next: i64,
    /// The entries that have a query, by their keys.
    queries: BTreeMap<Vec<u8>, QueryFacts>,
}

impl CatalogReader {
    pub(super) async fn fill(&mut self, host: &Host, client: &Client, facts: &mut Facts) {
        let Some(topic) = facts.topic(CATALOG_TOPIC).cloned() else {
            facts.queries = (!facts.gaps.contains(&Gap::Names)).then(Vec::new);
            return;
        };
        if host.within(RESPONSE_MAX, Box::pin(self.read(client, &topic))).await.flatten().is_none() {
            facts.lacks(Gap::Queries, true);
            return;
        }
        let mut queries: Vec<QueryFacts> = self.queries.values().cloned().collect();
        // A result that is not read in time is read in a later round.
        host.within(RESPONSE_MAX, Box::pin(read_results(client, facts, &mut queries))).await;
        facts.queries = Some(queries);
        facts.name_query_groups();
    }

    async fn read(&mut self, client: &Client, topic: &TopicFacts) -> Option<()> {
        let log = topic.partitions.first()?.log?;
        if self.id != topic.id || !(log.start..=log.end).contains(&self.next) {
            *self = CatalogReader { id: topic.id, next: log.start, queries: BTreeMap::new() };
        }
        let place = TopicPartition::new(CATALOG_TOPIC, 0);
        while self.next < log.end {
            let range = ReadRange { offsets: self.next..log.end, bytes_max: FETCH_BYTES, is_committed: false };
            let mut fetched = client.read_range(&place, &range).await.ok()?;
            for batch in fetched.by_ref() {
                for record in batch.ok()?.records().filter(|record| record.offset >= range.offsets.start) {
                    let key = record.key.unwrap_or_default().to_vec();
                    self.queries.remove(&key);
                    let found = record.value.and_then(|entry| query(entry, WallClock(record.timestamp)));
                    self.queries.extend(found.map(|found| (key, found)));
                }
            }
            self.next = Some(fetched.reached).filter(|reached| *reached > self.next)?;
        }
        Some(())
    }
}

/// Returns None for an entry without a query. The statements of a query end with its target and its `SELECT`.
fn query(entry: &[u8], defined_at: WallClock) -> Option<QueryFacts> {
    let entry: Value = serde_json::from_slice(entry).ok()?;
    let name = entry["query"]["name"].as_str()?.to_owned();
    let statements: Vec<String> = serde_json::from_str(entry["query"]["sql.statements"].as_str()?).unwrap_or_default();
    let target = statements.iter().nth_back(1);
    let topic = target.and_then(|target| target.rsplit_once("KAFKA_TOPIC='")?.1.split('\'').next());
    let title = target.and_then(|target| Some(target.split_once('`')?.1.split_once("` (")?.0.replace("``", "`")));
    let is_replaced = entry["statement"].as_str().is_some_and(|text| text.to_uppercase().contains("OR REPLACE"));
    Some(QueryFacts {
        title: title.unwrap_or_else(|| name.clone()),
        name,
        result_topic: topic.unwrap_or_default().to_owned(),
        created_at: (entry["definition"].is_string() && !is_replaced).then_some(defined_at),
        last_result_at: None,
    })
}

/// Reads the time of the last record in the longest partition of each result that has a retention. A marker follows that record.
async fn read_results(client: &Client, facts: &Facts, queries: &mut [QueryFacts]) {
    let results = pipelined(queries.iter_mut().map(|query| async move {
        let topic =
            facts.topic(&query.result_topic).filter(|it| it.settings.is_some_and(|it| it.retention_ms.is_some()));
        let logs =
            (0..).zip(topic.iter().flat_map(|it| &it.partitions)).filter_map(|(number, it)| Some((number, it.log?)));
        let Some((number, log)) = logs.filter(|(_, log)| log.start < log.end).max_by_key(|(_, log)| log.end) else {
            return;
        };
        let place = TopicPartition::new(&query.result_topic, number);
        if let Some(Found::Record { time_ms, .. }) = find(client, &place, log.start.max(log.end - 2)..log.end).await {
            query.last_result_at = Some(WallClock(time_ms));
        }
    }));
    results.await;
}

#[cfg(test)]
mod tests {
    use super::{WallClock, query};

    #[test]
    fn result_is_the_last_definition_of_the_query() {
        let statements = r#"["CREATE STREAM A WITH (KAFKA_TOPIC='a')", "CREATE STREAM `B``s` (`N` INTEGER) WITH (KAFKA_TOPIC='b', PARTITIONS=1)", "SELECT"]"#;
        let entry =
            serde_json::json!({"definition": "", "query": {"name": "sql-b-00000001", "sql.statements": statements}});
        let found = query(entry.to_string().as_bytes(), WallClock(5)).unwrap();
        assert_eq!((&*found.name, &*found.result_topic, found.created_at), ("sql-b-00000001", "b", Some(WallClock(5))));
        assert_eq!(found.title, "B`s");
        assert!(query(br#"{"definition": "", "query": null}"#, WallClock(5)).is_none());
    }
}

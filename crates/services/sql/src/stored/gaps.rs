//! Finds the times for which the stored tables of a join lack their rows, because they have run without their history.
//!
//! The query of a table begins to write every change when it sees the join in the catalog. Its gaps are final once each of its tasks
//! has committed in that way, so the join waits for those commits.

use super::chain::QueryChains;
use super::query::{StoredQuery, VERSION_WITH_STAMPS, group_of};
use crate::error::Checked;
use crate::formats::SchemaStore;
use crate::plan::{GapRule, HistoryGaps};
use crate::settings::HISTORY;
use crate::syntax::tree::RelationKind;
use ottla_client::admin::LogOffsets;
use ottla_client::{At, Client, RequestError, Topic, TopicPartition};
use ottla_connector::{Done, Fault, begin_wait, host};
use ottla_streams::{ApplicationProgress, ChangeHistory, ProgressReader};
use ottla_wire::ErrorCode;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// A query that only counts the rows in gaps waits so long for the offsets of their tables.
const READ_WAIT_MAX: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// The histories of tasks, and whether their gaps are final.
pub(crate) type TableHistories = (Vec<ChangeHistory>, bool);

/// The topic of a table, with all stored tables whose rows reach it.
pub(crate) struct TableOrigins {
    topic: String,
    /// Each with whether the `TIMESTAMP` of a later table gives its rows other times.
    writers: Vec<(TableWriter, bool)>,
    /// The gaps of those whose queries have ended.
    ended: Vec<ChangeHistory>,
}

/// A query whose rows reach a table that a stream joins.
struct TableWriter {
    name: String,
    inputs: Vec<String>,
    result: String,
}

impl TableWriter {
    fn of(query: &StoredQuery, schemas: &Arc<dyn SchemaStore>) -> Checked<TableWriter> {
        let inputs = query.topology_as_writer(schemas)?.inputs(&group_of(&query.name));
        Ok(TableWriter { name: query.name.clone(), inputs, result: query.target.topic.clone() })
    }

    fn reader(&self, client: &Client) -> ProgressReader {
        ProgressReader::new(client.clone(), group_of(&self.name), self.inputs.clone())
    }

    /// Returns the histories when the query writes every change. Until then, the status of the task names the query.
    async fn final_histories(&self, client: &Client) -> Vec<ChangeHistory> {
        let mut reader = self.reader(client);
        let mut shown = None;
        loop {
            let cause = match committed(client, self, &mut reader).await {
                Ok((histories, true)) => return histories,
                Ok((_, false)) => "which does not write every change yet".to_owned(),
                Err(error) => format!("whose progress cannot be read: {error}"),
            };
            if shown.as_ref().is_none_or(|(old, _)| *old != cause) {
                let wait = begin_wait(&format!("Before its join, it waits for the query {}, {cause}.", self.name));
                shown = Some((cause, wait));
            }
            host().sleep(POLL_INTERVAL).await;
        }
    }
}

impl StoredQuery {
    /// The table of a busy join has a gap at nearly every upgrade, and an upgrade must not stop a query of an earlier release.
    pub(crate) fn gap_rule(&self) -> GapRule {
        if self.version > VERSION_WITH_STAMPS { GapRule::Fail } else { GapRule::Count }.unless_set(&self.settings)
    }

    /// Whether the last commits of this table tell a join that its gaps are final. The table has to go on writing every change then,
    /// because a new join can read those commits before the table sees it in the catalog.
    pub(super) async fn has_promised_history(&self, client: &Client, schemas: &Arc<dyn SchemaStore>) -> Done<bool> {
        let is_turned_off = self.settings.is_set(&HISTORY) && self.settings.is(&HISTORY, "false");
        if self.target.kind != RelationKind::Table || is_turned_off {
            return Ok(false);
        }
        let own = TableWriter::of(self, schemas).map_err(Fault::stuck)?;
        match committed(client, &own, &mut own.reader(client)).await {
            // The instance reports a missing topic with its remedy.
            Err(error) if error.code() == Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION) => Ok(false),
            read => Ok(read.map(|(histories, is_final)| is_final && !histories.is_empty())?),
        }
    }
}

impl QueryChains<'_> {
    /// Returns the tables whose gaps matter to a query.
    pub(crate) fn checked_tables(
        &self,
        query: &StoredQuery,
        schemas: &Arc<dyn SchemaStore>,
    ) -> Checked<Vec<TableOrigins>> {
        let topics = query.joined_tables().into_iter().filter(|_| query.gap_rule() != GapRule::Ignore);
        let all: Vec<_> = topics.map(|topic| self.origins(topic, schemas)).collect::<Checked<_>>()?;
        Ok(all.into_iter().filter(|it| !it.writers.is_empty() || !it.ended.is_empty()).collect())
    }

    pub(crate) fn origins(&self, topic: String, schemas: &Arc<dyn SchemaStore>) -> Checked<TableOrigins> {
        let tables = self.tables_before(&topic);
        let retiming = tables.iter().filter(|table| table.target.time.is_some());
        let retimed: Vec<_> =
            retiming.flat_map(|it| self.tables_before(&it.target.topic)).flat_map(|it| &it.sources).collect();
        let is_retimed = |topic: &str| retimed.iter().any(|source| source.topic == topic);
        let topics = tables.iter().flat_map(|table| &table.sources).map(|source| &source.topic).chain([&topic]);
        let ended = topics.filter_map(|topic| placed(self.ended.history(topic), is_retimed(topic))).collect();
        let writers =
            tables.iter().map(|table| Ok((TableWriter::of(table, schemas)?, is_retimed(&table.target.topic))));
        Ok(TableOrigins { writers: writers.collect::<Checked<_>>()?, topic, ended })
    }
}

/// Returns None for an empty gap. After a new `TIMESTAMP`, a missing change can have any time before it has happened.
fn placed(mut history: ChangeHistory, is_retimed: bool) -> Option<ChangeHistory> {
    let has_gap = !history.gap.is_empty();
    if is_retimed {
        history.gap = 0..history.gap.end.max(history.grown_at);
    }
    has_gap.then_some(history)
}

/// Returns the histories that the tasks of a query have committed.
async fn committed(
    client: &Client,
    writer: &TableWriter,
    reader: &mut ProgressReader,
) -> Result<TableHistories, RequestError> {
    let ApplicationProgress { offsets, is_complete, .. } = Box::pin(reader.read()).await?;
    if offsets.is_empty() {
        // Results without offsets mean that somebody has deleted the offsets, and the gaps with them.
        let has_results = ends_of(client, std::slice::from_ref(&writer.result)).await?.values().any(|end| *end > 0);
        return Ok(if has_results { unknown_gaps(client) } else { (Vec::new(), false) });
    }
    let now = client.host().clock.wall().0;
    let histories: Vec<_> = offsets.values().filter_map(|offset| ChangeHistory::committed(offset, now)).collect();
    let is_final = histories.iter().all(|history| !history.is_merging) && is_complete;
    Ok((histories, is_final))
}

pub(super) async fn ends_of(client: &Client, topics: &[String]) -> Result<BTreeMap<TopicPartition, i64>, RequestError> {
    let mut places = BTreeSet::new();
    for topic in client.admin().describe(Vec::from_iter(topics.iter().map(Topic::named))).await? {
        let topic = topic?;
        places.extend(topic.partitions.iter().map(|it| TopicPartition::new(&topic.name, it.partition)));
    }
    let ends = client.admin().describe(LogOffsets::of(places, At::Latest)).await?;
    ends.into_iter().map(|(place, end)| Ok((place, end?.map_or(0, |end| end.offset)))).collect()
}

impl TableOrigins {
    /// Returns the gaps so far.
    pub(crate) async fn gaps(&self, client: &Client) -> Result<TableHistories, RequestError> {
        let (mut all, mut are_final) = (self.ended.clone(), true);
        for (writer, is_retimed) in &self.writers {
            let (histories, is_final) = committed(client, writer, &mut writer.reader(client)).await?;
            all.extend(histories.into_iter().filter_map(|history| placed(history, *is_retimed)));
            are_final &= is_final;
        }
        Ok((all, are_final))
    }

    /// Like `gaps`, for a reader that has to go on during an outage.
    pub(crate) async fn present_gaps(&self, client: &Client) -> TableHistories {
        let read = client.host().within(READ_WAIT_MAX, Box::pin(self.gaps(client))).await;
        read.and_then(Result::ok).unwrap_or_else(|| unknown_gaps(client))
    }

    async fn final_gaps(&self, client: &Client) -> Vec<ChangeHistory> {
        let mut all = self.ended.clone();
        for (writer, is_retimed) in &self.writers {
            let histories = writer.final_histories(client).await;
            all.extend(histories.into_iter().filter_map(|history| placed(history, *is_retimed)));
        }
        all
    }
}

/// If the gaps of a table cannot be read, all time until now is one.
pub(crate) fn unknown_gaps(client: &Client) -> TableHistories {
    let now = client.host().clock.wall().0;
    (vec![ChangeHistory::merging(0..now, now)], false)
}

pub(super) async fn await_gaps(client: &Client, tables: &[TableOrigins], rule: GapRule) -> HistoryGaps {
    let mut found = HistoryGaps { rule, ..HistoryGaps::default() };
    for table in tables {
        let all =
            if rule == GapRule::Fail { table.final_gaps(client).await } else { table.present_gaps(client).await.0 };
        found.times.insert(table.topic.clone(), all.into_iter().map(|history| history.gap).collect());
    }
    found
}

#[cfg(test)]
mod tests {
    use super::{Arc, GapRule, HistoryGaps, StoredQuery, VERSION_WITH_STAMPS};
    use crate::formats::MemorySchemas;
    use crate::testing::TestBench;
    use crate::topology::TaskAdditions;

    /// A gap can appear between two starts of a query, which then has to find its state.
    #[test]
    fn check_for_gaps_changes_no_topic_of_a_query() {
        let mut bench = TestBench::default();
        bench.run_all(
            "CREATE STREAM s (k STRING KEY, v STRING) WITH (VALUE_FORMAT='JSON');
            CREATE STREAM z (k STRING KEY, x STRING) WITH (VALUE_FORMAT='JSON');
            CREATE TABLE t (k STRING PRIMARY KEY, w STRING) WITH (VALUE_FORMAT='JSON');
            CREATE TABLE u (k STRING PRIMARY KEY, y STRING) WITH (VALUE_FORMAT='JSON');
            CREATE STREAM a AS SELECT w, y FROM s JOIN t ON s.v = t.k LEFT JOIN u ON t.w = u.k;
            CREATE STREAM b AS SELECT w, x FROM s JOIN t ON s.k = t.k LEFT JOIN z WITHIN 1 HOUR GRACE PERIOD 1 HOUR ON t.w = z.k;
            CREATE TABLE c AS SELECT w, COUNT_DISTINCT(v) n FROM s JOIN t ON s.k = t.k GROUP BY w;
            CREATE TABLE d AS SELECT w, COUNT(*) n FROM s JOIN t ON s.k = t.k WINDOW SESSION (1 HOUR) GROUP BY w EMIT FINAL",
        );
        assert_eq!(bench.catalog.queries().count(), 4);
        for (_, new) in bench.catalog.queries() {
            for query in [new.clone(), StoredQuery { version: VERSION_WITH_STAMPS, ..new.clone() }] {
                let times = query.joined_tables().into_iter().map(|topic| (topic, vec![0..1, 2..3])).collect();
                let [plain, checked] =
                    [HistoryGaps::default(), HistoryGaps { rule: GapRule::Count, times }].map(|gaps| {
                        query.task_topology(Arc::new(MemorySchemas::default()), TaskAdditions::default(), gaps).unwrap()
                    });
                assert!(checked.svg().contains("join-1-gaps"), "{}", query.text);
                assert_eq!(checked.changelogs("q"), plain.changelogs("q"));
                assert_eq!(checked.inputs("q"), plain.inputs("q"));
            }
        }
    }
}

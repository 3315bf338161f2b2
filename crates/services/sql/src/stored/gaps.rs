//! Finds the times for which the stored tables of a join lack their rows, because they have run without their history.
//!
//! The query of a table begins to write every change when it sees the join in the catalog. Its gaps are final once each of its tasks
//! has committed in that way, so the join waits for those commits.

use super::chain::QueryChains;
use super::present::TableWriter;
use super::query::{StoredQuery, VERSION_WITH_STAMPS, group_of};
use crate::error::Checked;
use crate::formats::SchemaStore;
use crate::settings::HISTORY_CHECK;
use crate::topology::HistoryGaps;
use ottla_client::{Client, Offsets, RequestError};
use ottla_streams::ChangeHistory;
use std::ops::Range;
use std::sync::Arc;

type TimeRanges = Vec<Range<i64>>;

/// The topic of a table, with all stored tables whose rows reach it.
pub(crate) struct TableOrigins {
    topic: String,
    /// Each with whether the `TIMESTAMP` of a later table gives its rows other times.
    writers: Vec<(TableWriter, bool)>,
    /// The gaps of those whose queries have ended.
    ended: TimeRanges,
}

impl StoredQuery {
    /// A query of an earlier release goes on with the rows that its tables have written.
    pub(super) fn checks_history(&self) -> bool {
        self.version > VERSION_WITH_STAMPS && self.settings.is(&HISTORY_CHECK, "true")
    }
}

impl QueryChains<'_> {
    /// Returns the tables whose gaps stop a query.
    pub(crate) fn checked_tables(
        &self,
        query: &StoredQuery,
        schemas: &Arc<dyn SchemaStore>,
    ) -> Checked<Vec<TableOrigins>> {
        let topics = query.joined_tables().into_iter().filter(|_| query.checks_history());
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
        let ended = topics.filter_map(|topic| placed(self.ended.gap(topic), is_retimed(topic))).collect();
        let writers =
            tables.iter().map(|table| Ok((TableWriter::of(table, schemas)?, is_retimed(&table.target.topic))));
        Ok(TableOrigins { writers: writers.collect::<Checked<_>>()?, topic, ended })
    }
}

/// Returns None for an empty gap. After a new `TIMESTAMP`, the missing changes can have any time.
fn placed(gap: Range<i64>, is_retimed: bool) -> Option<Range<i64>> {
    (!gap.is_empty()).then_some(if is_retimed { 0..i64::MAX } else { gap })
}

/// Returns the gaps that the tasks of a query have committed, and whether they are final.
async fn committed(
    client: &Client,
    (writer, is_retimed): &(TableWriter, bool),
) -> Result<(TimeRanges, bool), RequestError> {
    let offsets = client.admin().describe(Offsets::of(group_of(&writer.name))).await?;
    let is_whole = |place| offsets.get(place).is_some_and(|it| !ChangeHistory::committed(it).is_merging);
    let is_final = !offsets.is_empty() && writer.places(client).await?.iter().all(is_whole);
    Ok((offsets.values().filter_map(|it| placed(ChangeHistory::committed(it).gap, *is_retimed)).collect(), is_final))
}

impl TableOrigins {
    /// Returns the gaps so far, and whether they are final.
    pub(crate) async fn gaps(&self, client: &Client) -> Result<(TimeRanges, bool), RequestError> {
        let (mut all, mut are_final) = (self.ended.clone(), true);
        for writer in &self.writers {
            let (gaps, is_final) = committed(client, writer).await?;
            all.extend(gaps);
            are_final &= is_final;
        }
        Ok((all, are_final))
    }
}

pub(super) async fn await_gaps(client: &Client, tables: &[TableOrigins]) -> HistoryGaps {
    let mut found = HistoryGaps::new();
    for table in tables {
        let mut all = table.ended.clone();
        for writer in &table.writers {
            let last = || async { committed(client, writer).await.map(|(gaps, is_final)| is_final.then_some(gaps)) };
            all.extend(writer.0.poll("Before its join", "which does not write every change yet", last).await);
        }
        found.insert(table.topic.clone(), all);
    }
    found
}

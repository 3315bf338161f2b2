//! Finds the times for which the stored tables of a join lack their rows, because they have run without their history.
//!
//! The query of a table begins to write every change when it sees the join in the catalog. Its gaps are final once each of its tasks
//! has committed in that way, so the join waits for those commits.

use super::chain::QueryChains;
use super::present::TableWriter;
use super::query::{StoredQuery, group_of};
use crate::error::Checked;
use crate::formats::SchemaStore;
use crate::settings::HISTORY_CHECK;
use crate::topology::HistoryGap;
use ottla_client::{Client, Offsets, RequestError};
use ottla_streams::ChangeHistory;
use std::sync::Arc;

/// A stored table whose rows reach a join with a stream.
pub(crate) struct JoinedTable {
    name: String,
    writer: TableWriter,
    /// Whether a `TIMESTAMP` column gives the rows other times on their way, so that the start of a gap is unknown.
    is_retimed: bool,
}

impl<'a> QueryChains<'a> {
    /// Returns the queries of the tables whose gaps stop a query.
    pub(super) fn checked_by(&self, query: &StoredQuery) -> Vec<&'a StoredQuery> {
        if query.settings.is(&HISTORY_CHECK, "true") { self.joined_by(query) } else { Vec::new() }
    }

    pub(crate) fn checked_tables(
        &self,
        query: &StoredQuery,
        schemas: &Arc<dyn SchemaStore>,
    ) -> Checked<Vec<JoinedTable>> {
        let tables = self.checked_by(query);
        let is_retimed = tables.iter().any(|table| table.target.time.is_some());
        let joined = |table: &StoredQuery| {
            Ok(JoinedTable { name: table.target.name.clone(), writer: TableWriter::of(table, schemas)?, is_retimed })
        };
        tables.into_iter().map(joined).collect()
    }
}

impl JoinedTable {
    /// Returns None while the gaps can grow.
    pub(crate) async fn final_gaps(&self, client: &Client) -> Result<Option<Vec<HistoryGap>>, RequestError> {
        let places = self.writer.places(client).await?;
        let offsets = client.admin().describe(Offsets::of(group_of(&self.writer.name))).await?;
        let of_task = |place| Some(ChangeHistory::committed(offsets.get(place)?)).filter(|it| !it.is_merging);
        let Some(tasks) = places.iter().map(of_task).collect::<Option<Vec<_>>>() else { return Ok(None) };
        let gaps = tasks.into_iter().map(|task| task.gap).filter(|gap| !gap.is_empty());
        let times = gaps.map(|gap| if self.is_retimed { 0..gap.end } else { gap });
        Ok(Some(times.map(|times| HistoryGap { table: self.name.clone(), times }).collect()))
    }
}

pub(super) async fn await_gaps(client: &Client, tables: &[JoinedTable]) -> Vec<HistoryGap> {
    let mut gaps = Vec::new();
    for table in tables {
        let cause = "which does not write every change yet";
        gaps.extend(table.writer.poll("Before its join", cause, || table.final_gaps(client)).await);
    }
    gaps
}

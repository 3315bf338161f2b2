//! What `CREATE` refuses or says about the joins of a new query whose rows may not meet the partners that its creator expects.

use super::chain::QueryChains;
use super::query::StoredQuery;
use crate::error::Checked;
use crate::plan::{GapRule, JoinMethod, PlannedJoin, QueryPlan};
use crate::settings::HISTORY;
use crate::syntax::tree::JoinKind;

impl<'a> QueryChains<'a> {
    /// Refuses a stream that joins a table whose changes come after their time.
    pub(crate) fn check_joined_tables(&self, query: &StoredQuery) -> Checked<()> {
        let is_late = |plan: QueryPlan| {
            !plan.has_timely_foreign_joins && plan.joins.iter().any(|join| join.method == JoinMethod::ForeignKey)
        };
        let Some(table) = self.joined_by(query).into_iter().find(|table| table.plan().is_ok_and(is_late)) else {
            return Ok(());
        };
        let name = &table.target.name;
        Err(query.select.span.error(format!(
            "an earlier release has created {name}, whose join by a foreign key writes changes after their time; DROP {name} and create it anew, or join the table AS OF NOW"
        )))
    }

    /// `has_records` returns whether a topic may have records.
    pub(crate) fn join_warnings(&self, query: &StoredQuery, has_records: &dyn Fn(&str) -> bool) -> Vec<String> {
        let of_tables = self
            .joined_by(query)
            .into_iter()
            .filter(|_| query.gap_rule() == GapRule::Fail)
            .filter_map(|table| self.inexact_history(table, has_records));
        eager_joins(query).into_iter().chain(of_tables).collect()
    }

    /// Returns why the stream of a new query will not meet exactly the rows of its time in a table.
    fn inexact_history(&self, table: &'a StoredQuery, has_records: &dyn Fn(&str) -> bool) -> Option<String> {
        let name = &table.target.name;
        // The table's query may not have committed yet what it has read.
        let has_run = table.sources.iter().any(|source| has_records(&source.topic));
        (has_run && !self.needs_history(table)).then(|| format!(
            "Until now, {name} has written only the last change of each row at each commit. The query stops at a row of the stream for whose time a change is missing. To have all changes, create {name} anew after SET '{}'='true'.",
            HISTORY.name
        ))
    }
}

fn eager_joins(query: &StoredQuery) -> Vec<String> {
    let Ok(plan) = query.plan() else { return Vec::new() };
    let is_eager = |join: &PlannedJoin| {
        matches!(join.method, JoinMethod::Streams(window) if window.grace_ms.is_none()) && join.kind != JoinKind::Inner
    };
    let eager = plan.joins.iter().zip(&plan.sources[1..]).filter(|(join, _)| is_eager(join));
    let warning = |name: &str| {
        format!(
            "The join with {name} has no GRACE PERIOD, so it writes a row without a partner at once, and again if the partner comes. With GRACE PERIOD, it waits for the partner."
        )
    };
    eager.map(|(_, source)| warning(&source.relation.name)).collect()
}

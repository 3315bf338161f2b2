//! The earlier rows of a table, for a stream whose rows come long after their time.
//!
//! An outer join of streams emits a row without a partner only when its window closes. A later join with a table has applied newer
//! changes by then. So a store keeps each replaced row under its key and the time of the change, for as long as a row can be delayed.
//! The first change after a time has replaced the row of that time. Without such a change, the table's present row is the right one.

use super::builder::QueryBuilder;
use super::joins::{ENDLESS_MS, duration};
use super::row::SqlRow;
use super::steps::{RowSink, RowStream, RowTable};
use crate::plan::{JoinMethod, PlannedJoin};
use crate::syntax::tree::JoinKind;
use ottla_connector::Value;
use ottla_streams::{KeyValueStore, Record, StateStore, TimeWindows, Windowed};

type ReplacedRows<'a> = KeyValueStore<'a, Windowed<SqlRow>, SqlRow>;

pub(super) struct TableHistory {
    /// Each row has one value: the replaced row as a struct, or null if the key had none.
    replaced: StateStore<Windowed<SqlRow>, SqlRow>,
    name: String,
    delay_ms: i64,
}

/// Returns the name of the store of the join with the source at a position.
pub(crate) fn history_store(at: usize) -> String {
    format!("join-{at}-history")
}

impl QueryBuilder<'_> {
    /// Returns how long after their time the rows of the stream can meet the table at a position.
    pub(super) fn join_delay_ms(&self, at: usize) -> i64 {
        let plan = &self.evaluator.plan;
        let is_outer =
            |join: &PlannedJoin| matches!(join.method, JoinMethod::Streams(_)) && join.kind != JoinKind::Inner;
        let is_delayed =
            plan.joins[..at].iter().any(is_outer) || plan.sources[..at].iter().any(|it| it.relation.has_delayed_rows);
        // Without stamps, nothing bounds the delay.
        let is_endless = self.additions.input_delay_ms.is_none() && is_delayed;
        if is_endless { ENDLESS_MS } else { self.added_grace_ms(at - 1) }
    }

    /// Returns None if the rows of the stream meet the table at a position without a delay.
    pub(super) fn table_history(&self, at: usize) -> Option<TableHistory> {
        let delay_ms = self.join_delay_ms(at);
        (delay_ms > 0 && !self.evaluator.plan.sources[at].is_present).then(|| {
            let (name, kept) = (history_store(at), TimeWindows::tumbling(duration(1)).grace(duration(delay_ms)));
            TableHistory { replaced: self.streams.window_store(&name, kept), name, delay_ms }
        })
    }
}

impl TableHistory {
    /// Notes the row that each change replaces. `changes` must get a change before the table does.
    pub(super) fn record(&self, changes: &RowStream, table: &RowTable) {
        let note = |change: Record<'_, SqlRow, SqlRow>,
                    (mut rows, mut replaced): (KeyValueStore<'_, SqlRow, SqlRow>, ReplacedRows<'_>),
                    out: &mut RowSink| {
            let at = Windowed { key: change.key.clone(), start: out.stream_time(), end: out.stream_time() + 1 };
            if at.key != SqlRow::Null && replaced.get(&at).is_none() {
                let old = rows.get(change.key).map_or(Value::Null, |row| Value::Struct(row.values().to_vec()));
                replaced.put(&at, SqlRow::Values(vec![old]));
            }
        };
        changes.process(&(table.clone(), self.replaced), note).named(&format!("{}-record", self.name));
    }

    /// Appends one value to each row whose partner has changed since the row's time. [`earlier_partner`] reads it.
    pub(super) fn look_back(&self, records: &RowStream) -> RowStream {
        let delay_ms = self.delay_ms;
        let look = move |record: Record<'_, SqlRow, SqlRow>, mut replaced: ReplacedRows<'_>, out: &mut RowSink| {
            // The store may have lost older changes, depending on the moments of the commits.
            let time = record.timestamp.max(out.stream_time().saturating_sub(delay_ms));
            let mut row = record.value.clone();
            if let SqlRow::Values(values) = &mut row
                && let Some(SqlRow::Values(earlier)) = replaced.fetch_first(record.key, time.saturating_add(1)..)
            {
                values.extend(earlier);
            }
            out.forward(record.key.clone(), row);
        };
        records.process(&self.replaced, look).named(&format!("{}-read", self.name)).mark_as_partitioned()
    }
}

/// Returns None if the present row of the table is the partner of a row with `width` values of its own.
pub(super) fn earlier_partner(row: &SqlRow, width: usize) -> Option<Option<SqlRow>> {
    let earlier = row.values().get(width)?;
    Some(if let Value::Struct(values) = earlier { Some(SqlRow::Values(values.clone())) } else { None })
}

//! The earlier rows of a table, for a stream whose rows come after their time.
//!
//! A row can come out of order, and an outer join of streams emits a row without a partner only when its window closes. The table has
//! newer changes by then. So a store keeps each replaced row under its key and the time of the change, for as long as a row can be late.
//! The first change after a time has replaced the row of that time. Without such a change, the table's present row is the right one.

use super::builder::QueryBuilder;
use super::early_rows::EarlyRows;
use super::joins::{ENDLESS_MS, duration};
use super::row::SqlRow;
use super::steps::{RowSink, RowStream, RowTable};
use crate::plan::{JoinMethod, PlannedJoin};
use crate::syntax::tree::JoinKind;
use ottla_connector::Value;
use ottla_streams::{KeyValueStore, Record, StateStore, TimeWindows, Windowed};
use std::sync::Arc;

type ReplacedRows<'a> = KeyValueStore<'a, Windowed<SqlRow>, SqlRow>;

#[derive(Clone)]
pub(super) struct TableHistory {
    /// The first value of each entry is the replaced row as a struct, or null if the key had none. The second is whether the change
    /// was a deletion.
    replaced: StateStore<Windowed<SqlRow>, SqlRow>,
    /// The position of the table among the sources.
    at: usize,
    delay_ms: i64,
    /// How much later than the time of the task a change can be.
    lead_ms: i64,
    order: ChangeOrder,
    doubts: Arc<EarlyRows>,
}

/// From when the changes of a key hold.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ChangeOrder {
    Stamps,
    /// A deletion has no time column, so its time cannot show that a later record is older.
    TimesBetweenDeletions,
    /// Each change that a query writes includes the earlier ones, so it holds no earlier than they do. The same holds
    /// without a time column: the last record of a key is its row, whatever the clocks of its producers say.
    RisingTimes,
}

/// Returns the name of the store of the join with the source at a position.
pub(crate) fn history_store(at: usize) -> String {
    format!("join-{at}-history")
}

impl QueryBuilder {
    /// Returns how long after their time the rows of the stream can meet the table at a position.
    pub(super) fn join_delay_ms(&self, at: usize) -> i64 {
        let plan = &self.evaluator.plan;
        let is_outer =
            |join: &PlannedJoin| matches!(join.method, JoinMethod::Streams(_)) && join.kind != JoinKind::Inner;
        let is_delayed =
            plan.joins[..at].iter().any(is_outer) || plan.sources[..at].iter().any(|it| it.relation.has_delayed_rows);
        // Without stamps, nothing bounds the delay.
        let is_endless = self.additions.input_delay_ms.is_none() && is_delayed;
        if is_endless { ENDLESS_MS } else { self.added_grace_ms(at - 1) + self.additions.join_grace_ms }
    }

    /// Returns None if the rows of the stream meet the table at a position without a delay.
    pub(super) fn table_history(&self, at: usize) -> Option<TableHistory> {
        let delay_ms = self.join_delay_ms(at);
        let source = &self.evaluator.plan.sources[at];
        let lead_ms = self.additions.table_lead_ms;
        let order = match source.relation.time {
            _ if self.additions.join_grace_ms + lead_ms == 0 => ChangeOrder::Stamps,
            _ if self.additions.derived_topics.contains(&source.relation.topic) => ChangeOrder::RisingTimes,
            Some(_) => ChangeOrder::TimesBetweenDeletions,
            None => ChangeOrder::RisingTimes,
        };
        (delay_ms + lead_ms > 0 && !source.is_present).then(|| {
            let kept = TimeWindows::tumbling(duration(1)).grace(duration(delay_ms));
            let replaced = self.streams.window_store(&history_store(at), kept);
            TableHistory { replaced, at, delay_ms, lead_ms, order, doubts: self.additions.early_rows.clone() }
        })
    }
}

impl TableHistory {
    /// Returns the changes that replace the present row, each at the time from which it holds. Older ones only enter the history.
    pub(super) fn newest_changes(&self, changes: &RowStream) -> RowStream {
        let history = self.clone();
        let place = move |change: Record<'_, SqlRow, SqlRow>, mut replaced: ReplacedRows<'_>, out: &mut RowSink| {
            if let Some(time) = history.place(&change, &mut replaced, out.stream_time()) {
                out.forward_at(change.key.clone(), change.value.clone(), time);
            }
        };
        changes.process(&self.replaced, place).named(&format!("{}-place", history_store(self.at))).mark_as_partitioned()
    }

    /// Returns the time from which a change holds, or None if it was put before a newer change.
    fn place(&self, change: &Record<'_, SqlRow, SqlRow>, replaced: &mut ReplacedRows<'_>, now: i64) -> Option<i64> {
        if self.order == ChangeOrder::Stamps || *change.key == SqlRow::Null {
            return Some(now);
        }
        let latest = now.saturating_add(self.lead_ms);
        let has_time = self.order != ChangeOrder::TimesBetweenDeletions || *change.value != SqlRow::Null;
        let earliest = if has_time { now.saturating_sub(self.delay_ms) } else { now };
        let time = change.timestamp.clamp(earliest, latest);
        if self.order == ChangeOrder::TimesBetweenDeletions && has_time && change.timestamp < earliest {
            self.doubts.note_change_beyond_grace();
        }
        if time < now {
            self.doubts.note_late_change(self.at, change.key, time);
        }
        let newer = if time < latest { replaced.fetch(change.key, time + 1..) } else { Vec::new() };
        let Some(((next, of_next), (last, of_last))) = newer.first().zip(newer.last()) else { return Some(time) };
        if self.order == ChangeOrder::RisingTimes
            || self.order == ChangeOrder::TimesBetweenDeletions && is_deletion(of_last)
        {
            return Some(last.start);
        }
        note_change(replaced, change, time, || replaced_row(of_next));
        replaced.put(next, entry(as_struct(change.value), is_deletion(of_next)));
        None
    }

    /// Notes the row that each of the newest changes replaces. `changes` must get a change before the table does.
    pub(super) fn record(&self, changes: &RowStream, table: &RowTable) {
        let note = |change: Record<'_, SqlRow, SqlRow>,
                    (mut rows, mut replaced): (KeyValueStore<'_, SqlRow, SqlRow>, ReplacedRows<'_>),
                    _: &mut RowSink| {
            if *change.key != SqlRow::Null {
                let present = || rows.get(change.key).map_or(Value::Null, as_struct);
                note_change(&mut replaced, &change, change.timestamp, present);
            }
        };
        changes.process(&(table.clone(), self.replaced), note).named(&format!("{}-record", history_store(self.at)));
    }

    /// Appends one value to each row whose partner has changed since the row's time. [`earlier_partner`] reads it.
    pub(super) fn look_back(&self, records: &RowStream) -> RowStream {
        let TableHistory { at, delay_ms, lead_ms, order, doubts, .. } = self.clone();
        let look = move |record: Record<'_, SqlRow, SqlRow>, mut replaced: ReplacedRows<'_>, out: &mut RowSink| {
            // The store may have lost older changes, depending on the moments of the commits.
            let time = record.timestamp.max(out.stream_time().saturating_sub(delay_ms));
            if order != ChangeOrder::Stamps {
                doubts.note_lookup(at, record.key, record.timestamp, time);
            }
            let mut row = record.value.clone();
            // No change is later than the task's time and the lead, so a row that comes in order needs no search.
            if let (SqlRow::Values(values), true) = (&mut row, time < out.stream_time().saturating_add(lead_ms)) {
                values.extend(replaced.fetch_first(record.key, time.saturating_add(1)..).as_ref().map(replaced_row));
            }
            out.forward(record.key.clone(), row);
        };
        records.process(&self.replaced, look).named(&format!("{}-read", history_store(at))).mark_as_partitioned()
    }
}

/// Of several changes with one time, the first has replaced the row of earlier times.
fn note_change(
    replaced: &mut ReplacedRows<'_>,
    change: &Record<'_, SqlRow, SqlRow>,
    time: i64,
    former: impl FnOnce() -> Value,
) {
    let at = Windowed { key: change.key.clone(), start: time, end: time.saturating_add(1) };
    let former = replaced.get(&at).map_or_else(former, replaced_row);
    replaced.put(&at, entry(former, *change.value == SqlRow::Null));
}

fn entry(replaced: Value, is_deletion: bool) -> SqlRow {
    SqlRow::Values(vec![replaced, Value::Boolean(is_deletion)])
}

fn replaced_row(entry: &SqlRow) -> Value {
    entry.values().first().cloned().unwrap_or_default()
}

fn is_deletion(entry: &SqlRow) -> bool {
    entry.values().get(1) == Some(&Value::Boolean(true))
}

pub(super) fn as_struct(row: &SqlRow) -> Value {
    if let SqlRow::Values(values) = row { Value::Struct(values.clone()) } else { Value::Null }
}

/// Returns None if the present row of the table is the partner of a row with `width` values of its own.
pub(super) fn earlier_partner(row: &SqlRow, width: usize) -> Option<Option<SqlRow>> {
    let earlier = row.values().get(width)?;
    Some(if let Value::Struct(values) = earlier { Some(SqlRow::Values(values.clone())) } else { None })
}

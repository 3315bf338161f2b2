//! The values of `COUNT_DISTINCT`, each in a row of its own, so that a record costs the same in a small and in a large group.
//!
//! Each such call has a store whose key is that of the group with the value behind it. The store has the window of the groups, so
//! both agree on which rows are late and when state ends. Its row has the arguments of the last record, in which the value is
//! `TRUE` the first time and null afterwards. The group then only counts. A row of hopping windows or of a session has no single group
//! in which its value could be looked up, so those have files of their own.

mod hopping;
mod sessions;

use super::builder::{Execution, QueryBuilder};
use super::joins::{ENDLESS_MS, duration};
use super::row::SqlRow;
use super::steps::{RowSink, RowStream, step};
use crate::syntax::tree::WindowShape;
use hopping::HoppingShape;
use ottla_connector::Value;
use ottla_streams::{Data, KTable, Record, TimeWindows};
use std::time::Duration;

impl QueryBuilder {
    /// A finite query reads all partitions in one task, whose order would decide which rows are late. So none is.
    pub(super) fn grace(&self) -> Duration {
        let is_endless = self.execution == Execution::Finite;
        let grace_ms = self.evaluator.grouping().grace_ms().filter(|_| !is_endless);
        duration(grace_ms.map_or(ENDLESS_MS, |grace_ms| grace_ms.saturating_add(self.added_grace_ms(usize::MAX))))
    }

    /// Takes and returns the arguments of each row under the key of its group.
    pub(super) fn without_repeated_members(&self, rows: RowStream) -> RowStream {
        let grouping = self.evaluator.grouping();
        let mut positions = Vec::new();
        let mut next = 0;
        for call in grouping.aggregates.iter().filter(|_| grouping.has_member_rows) {
            positions.extend(call.site().is_some_and(|site| site.counts_members()).then_some(next));
            next += call.operands.len();
        }
        match grouping.window.filter(|_| !positions.is_empty()).map(|window| (window, window.shape)) {
            None => positions.into_iter().fold(rows, |rows, at| self.marked_if_new(&rows, at, None)),
            Some((_, WindowShape::Fixed { size_ms, advance_ms })) if size_ms == advance_ms => {
                positions.into_iter().fold(rows, |rows, at| self.marked_if_new(&rows, at, Some(size_ms)))
            }
            Some((_, WindowShape::Fixed { size_ms, advance_ms })) => {
                let shape = HoppingShape { size_ms, advance_ms };
                positions.into_iter().fold(rows, |rows, at| self.marked_with_windows(&rows, at, shape))
            }
            Some((window, WindowShape::Session { gap_ms })) => {
                self.marked_in_sessions(&rows, positions, window, gap_ms)
            }
        }
    }

    fn marked_if_new(&self, rows: &RowStream, position: usize, size_ms: Option<i64>) -> RowStream {
        let name = format!("members-{position}");
        let mark = move |_: &SqlRow, arguments: &SqlRow, last: &mut Option<SqlRow>| {
            let mut arguments = arguments.values().to_vec();
            if let Some(value) = arguments.get_mut(position).filter(|value| **value != Value::Null) {
                *value = if last.is_none() { Value::Boolean(true) } else { Value::Null };
            }
            *last = Some(SqlRow::Values(arguments));
        };
        let members = by_member(rows, position, &name).group_by_key();
        let Some(size) = size_ms.map(duration) else { return by_group(members.update(mark), &name, |key| key) };
        let windows = TimeWindows::hopping(size, size).grace(self.grace());
        by_group(members.windowed_by(windows).update(mark), &name, |windowed| &windowed.key)
    }
}

fn member_at(arguments: &[Value], position: usize) -> Value {
    Value::Struct(SqlRow::key(vec![arguments.get(position).cloned().unwrap_or_default()]).values().to_vec())
}

fn by_member(rows: &RowStream, position: usize, name: &str) -> RowStream {
    let rekey = move |record: Record<'_, SqlRow, SqlRow>, out: &mut RowSink| {
        let key = [record.key.values(), &[member_at(record.value.values(), position)]].concat();
        out.forward(if *record.key == SqlRow::Null { SqlRow::Null } else { SqlRow::Values(key) }, record.value.clone());
        Ok(())
    };
    step(rows, &format!("{name}-key"), Box::new(rekey))
}

/// Appends the time of each row to its values, because the change of a window has the newest time of that window.
fn with_time(rows: &RowStream, name: &str) -> RowStream {
    let append = |record: Record<'_, SqlRow, SqlRow>, out: &mut RowSink| {
        out.forward(
            record.key.clone(),
            SqlRow::Values([record.value.values(), &[Value::Int64(record.timestamp)]].concat()),
        );
        Ok(())
    };
    step(rows, &format!("{name}-time"), Box::new(append))
}

/// Takes the arguments and the time apart that [`with_time`] has joined.
fn split_time(timed: &[Value]) -> (&[Value], i64) {
    timed.split_last().map_or((&[], 0), |(time, arguments)| (arguments, time.as_i64().unwrap_or(0)))
}

fn group_of(member_key: &SqlRow) -> SqlRow {
    SqlRow::Values(member_key.values().split_last().map_or(&[][..], |(_, group)| group).to_vec())
}

/// Returns each change of the store under the key of its group. A cache would swallow all but the last record of a value.
fn by_group<K: Data>(members: KTable<K, SqlRow>, name: &str, key: fn(&K) -> &SqlRow) -> RowStream {
    let regroup = move |own: &K, arguments: &SqlRow| (group_of(key(own)), arguments.clone());
    members.named(name).cached(false).updates().map(regroup).mark_as_partitioned()
}

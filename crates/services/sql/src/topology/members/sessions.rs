//! Finds how each row changes the number of different values in its session.
//!
//! ```text
//! rows ─► member-sessions ─► members ─┬─► groups
//!                                     └─► member-sets ─► delete from members
//! ```
//! `member-sessions` has the same sessions as the groups, and gives each a set of values in the store `members`. A set is named by the
//! time of its first row. When sessions merge, the values of those with fewer rows move, so that no value moves often. `member-sets`
//! closes later than all of them, and then their values are deleted.

use super::{member_at, split_time, with_time};
use crate::syntax::tree::WindowClause;
use crate::topology::builder::{Execution, QueryBuilder};
use crate::topology::joins::duration;
use crate::topology::row::{SqlRow, row_prefix};
use crate::topology::steps::{RowSink, RowStream};
use ottla_connector::Value;
use ottla_streams::{KStream, KeyValueStore, Record, Session, SessionWindows, StateStore};

/// A key of the store has the group, the name of the set, the position of the call's argument, and the value.
const KEY_WIDTH: usize = 4;

type MemberStore<'a> = KeyValueStore<'a, SqlRow, SqlRow>;

/// The row of a session in `member-sessions`.
#[derive(Default)]
struct SessionSet {
    /// Null until the session has a row.
    name: Value,
    rows: i64,
    /// The sets of the sessions that the last row has merged into this one.
    absorbed: Vec<Value>,
    /// The arguments and the time of the last row.
    timed: Vec<Value>,
}

impl SessionSet {
    fn of(row: &SqlRow) -> SessionSet {
        let [name, Value::Int64(rows), Value::Array(absorbed), timed @ ..] = row.values() else {
            return SessionSet::default();
        };
        SessionSet { name: name.clone(), rows: *rows, absorbed: absorbed.clone(), timed: timed.to_vec() }
    }

    fn row(self) -> SqlRow {
        let first = [self.name, Value::Int64(self.rows), Value::Array(self.absorbed)];
        SqlRow::Values(first.into_iter().chain(self.timed).collect())
    }

    /// For each row, the library begins with an empty session, merges the stored ones into it, and adds the row.
    fn merged(mut self, stored: SessionSet) -> SessionSet {
        let smaller =
            if stored.rows > self.rows { std::mem::replace(&mut self.name, stored.name) } else { stored.name };
        self.absorbed.extend(Some(smaller).filter(|name| *name != Value::Null));
        SessionSet { rows: self.rows + stored.rows, ..self }
    }

    fn with_row(self, timed: &[Value]) -> SessionSet {
        let name = if self.name == Value::Null { Value::Int64(split_time(timed).1) } else { self.name };
        SessionSet { name, rows: self.rows + 1, timed: timed.to_vec(), ..self }
    }

    /// Updates the store, and returns the arguments of the last row with the change of each count.
    fn marked(&self, group: &SqlRow, positions: &[usize], store: &mut MemberStore<'_>) -> Vec<Value> {
        let arguments = split_time(&self.timed).0;
        let mut changes = vec![0; arguments.len()];
        let moved: Vec<SqlRow> = self.absorbed.iter().flat_map(|name| take_set(store, group, name)).collect();
        let mut is_new = |position: &Value, member: &Value| {
            let group = Value::Struct(group.values().to_vec());
            let key = SqlRow::Values(vec![group, self.name.clone(), position.clone(), member.clone()]);
            store.get(&key).is_none().then(|| store.put(&key, SqlRow::Values(Vec::new()))).is_some()
        };
        for key in &moved {
            if let [_, _, position @ Value::Int64(at), member] = key.values()
                && let Some(change) = usize::try_from(*at).ok().and_then(|at| changes.get_mut(at))
            {
                *change -= i64::from(!is_new(position, member));
            }
        }
        let mut marked = arguments.to_vec();
        for &at in positions.iter().filter(|at| **at < arguments.len()) {
            let is_counted =
                arguments[at] != Value::Null && is_new(&Value::Int64(at as i64), &member_at(arguments, at));
            marked[at] = Value::Int64(changes[at] + i64::from(is_counted));
        }
        marked
    }
}

/// Deletes a set, and returns its keys.
fn take_set(store: &mut MemberStore<'_>, group: &SqlRow, name: &Value) -> Vec<SqlRow> {
    let prefix = row_prefix(KEY_WIDTH, &[Value::Struct(group.values().to_vec()), name.clone()]);
    let keys: Vec<SqlRow> = store.prefix_scan(prefix).into_iter().map(|(key, _)| key).collect();
    keys.iter().for_each(|key| store.delete(key));
    keys
}

impl QueryBuilder {
    pub(super) fn marked_in_sessions(
        &self,
        rows: &RowStream,
        positions: Vec<usize>,
        window: WindowClause,
        gap_ms: i64,
    ) -> RowStream {
        let store = self.streams.store::<SqlRow, SqlRow>("members");
        let sessions = with_time(rows, "members").group_by_key();
        let sessions = sessions.windowed_by(SessionWindows::gap(duration(gap_ms)).grace(self.grace())).aggregate(
            SqlRow::default,
            |_, timed: &SqlRow, row| *row = SessionSet::of(row).with_row(timed.values()).row(),
            |_, row, stored| SessionSet::of(&row).merged(SessionSet::of(&stored)).row(),
        );
        let changes = self.retained(sessions.named("member-sessions"), window).cached(false).updates();
        if self.execution == Execution::Stored {
            let later = duration(gap_ms.saturating_add(window.retention_ms.unwrap_or(0)));
            delete_closed_sets(&changes, SessionWindows::gap(duration(gap_ms)).grace(self.grace() + later), &store);
        }
        let mark = move |record: Record<'_, Session<SqlRow>, SqlRow>, mut store: MemberStore<'_>, out: &mut RowSink| {
            let (group, set) = (&record.key.key, SessionSet::of(record.value));
            out.forward_at(
                group.clone(),
                SqlRow::Values(set.marked(group, &positions, &mut store)),
                split_time(&set.timed).1,
            );
        };
        changes.process(&store, mark).named("members-mark").mark_as_partitioned()
    }
}

/// The row of each of these sessions has the names of its sets.
fn delete_closed_sets(
    changes: &KStream<Session<SqlRow>, SqlRow>,
    windows: SessionWindows,
    store: &StateStore<SqlRow, SqlRow>,
) {
    let retime = |record: Record<'_, Session<SqlRow>, SqlRow>, (), out: &mut RowSink| {
        out.forward_at(record.key.key.clone(), record.value.clone(), split_time(record.value.values()).1);
    };
    let add = |_: &SqlRow, change: &SqlRow, names: &mut SqlRow| {
        let SessionSet { name, absorbed, .. } = SessionSet::of(change);
        let others = names.values().iter().filter(|other| **other != name && !absorbed.contains(other));
        *names = SqlRow::Values(others.chain([&name]).cloned().collect());
    };
    let merge = |_: &SqlRow, names: SqlRow, more: SqlRow| SqlRow::Values([names.values(), more.values()].concat());
    let delete = |record: Record<'_, Session<SqlRow>, SqlRow>, mut store: MemberStore<'_>, _: &mut RowSink| {
        record.value.values().iter().for_each(|name| drop(take_set(&mut store, &record.key.key, name)));
    };
    let sets = changes.process(&(), retime).mark_as_partitioned().group_by_key().windowed_by(windows);
    let closed = sets.aggregate(SqlRow::default, add, merge).named("member-sets").emit_final();
    closed.updates().process(store, delete).named("members-delete");
}

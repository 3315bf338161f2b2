//! The operators of `GROUP BY`.
//!
//! An input row becomes the arguments of all aggregates, one behind the other. The stored row of a group has their states.

use super::builder::{Execution, QueryBuilder};
use super::joins::duration;
use super::row::SqlRow;
use super::steps::{Evaluator, RowFlow, RowSink, RowStream, RowTable, changes, recomputed, step, without_failed};
use crate::functions::{Aggregator, CallSite, count_in_window};
use crate::plan::Grouping;
use crate::syntax::tree::{RelationKind, WindowClause, WindowShape};
use crate::types::{Computed, bad};
use ottla_connector::Value;
use ottla_streams::{Closes, Data, KTable, Record, SessionWindows, TimeWindows};

const STORE: &str = "groups";

impl QueryBuilder {
    /// Returns the changes of the result.
    pub(super) fn group(&self, rows: RowFlow) -> RowStream {
        if self.evaluator.plan.input_kind == RelationKind::Table {
            return self.projected(&self.group_table(&rows.table("rows")), SqlRow::clone);
        }
        let [own, adding, merging] = [(); 3].map(|()| self.evaluator.clone());
        let add = move |_: &SqlRow, arguments: &SqlRow, states: &mut SqlRow| adding.add(states, arguments);
        let groups = self.without_repeated_members(self.arguments(&rows.records())).group_by_key();
        let Some(window) = own.grouping().window else {
            return self.projected(&groups.aggregate(SqlRow::default, add).named(STORE), SqlRow::clone);
        };
        let grace = self.grace();
        match window.shape {
            WindowShape::Fixed { size_ms, advance_ms } => {
                let windows = TimeWindows::hopping(duration(size_ms), duration(advance_ms)).grace(grace);
                let table = groups.windowed_by(windows).aggregate(SqlRow::default, add);
                self.projected(&self.closing(table, window), |it| with_bounds(&it.key, [it.start, it.end]))
            }
            WindowShape::Session { gap_ms } => {
                let merge = move |_: &SqlRow, states, later: SqlRow| merging.merged(states, later.values());
                let sessions = groups.windowed_by(SessionWindows::gap(duration(gap_ms)).grace(grace));
                let table = sessions.aggregate(SqlRow::default, add, merge);
                self.projected(&self.closing(table, window), |it| with_bounds(&it.key, [it.start, it.end]))
            }
        }
    }

    /// Returns the arguments of each row of a stream under the key of its group, in the partition of that key.
    fn arguments(&self, rows: &RowStream) -> RowStream {
        let evaluator = self.evaluator.clone();
        let mut keyed = step(
            rows,
            "group-key",
            Box::new(move |record, out| {
                if let SqlRow::Values(row) = record.value
                    && let Some((key, arguments)) = evaluator.grouped(row)?
                {
                    if key == SqlRow::Null {
                        out.count_as_dropped()
                    } else {
                        out.forward(key, SqlRow::Values(arguments))
                    }
                }
                Ok(())
            }),
        );
        let grouping = self.evaluator.grouping();
        if grouping.is_repartitioned && self.execution == Execution::Stored {
            // With a number of its own, the topic and the state stay as they are when a source gets more partitions.
            let partitions = self.evaluator.plan.sources.iter().map(|source| source.relation.partitions).max();
            keyed = keyed
                .repartition()
                .named(STORE)
                .partitions(partitions.and_then(|it| it.try_into().ok()).unwrap_or(u16::MAX));
        }
        let compares_origins = grouping.compares_origins;
        if !compares_origins && !grouping.has_sessions() {
            return keyed;
        }
        step(
            &keyed,
            "group-offset",
            Box::new(move |record, out| {
                let position = if compares_origins {
                    Value::Array(out.row_order().into_iter().flatten().map(Value::Int64).collect())
                } else {
                    Value::Int64(out.sequence().unwrap_or(record.offset))
                };
                let arguments = record.value.values().iter().cloned().chain([position]);
                out.forward(record.key.clone(), SqlRow::Values(arguments.collect()));
                Ok(())
            }),
        )
    }

    /// A changed row leaves its old group before it enters the new one. Its key stands behind its arguments until then.
    fn group_table(&self, rows: &RowTable) -> RowTable {
        let [preparing, adding, removing] = [(); 3].map(|()| self.evaluator.clone());
        let prepare = move |_: &SqlRow, row: &[Value]| {
            let with_key = |(key, mut arguments): (SqlRow, Vec<Value>)| {
                arguments.push(Value::Struct(key.values().to_vec()));
                SqlRow::Values(arguments)
            };
            Ok(preparing.grouped(row)?.map(with_key))
        };
        let prepared = without_failed(&recomputed(rows, prepare, true), "group-key");
        let count = |record: Record<'_, SqlRow, SqlRow>, out: &mut RowSink| {
            if matches!(record.value.values().last(), Some(Value::Struct(key)) if key.is_empty()) {
                out.count_as_dropped();
            }
            Ok(())
        };
        step(&prepared.updates(), "group-keyless", Box::new(count));
        let groups = prepared.group_by(|_, row| match row.values().split_last() {
            Some((Value::Struct(key), arguments)) => (SqlRow::key(key.clone()), SqlRow::Values(arguments.to_vec())),
            _ => (SqlRow::Null, SqlRow::Null),
        });
        let add = move |_: &SqlRow, arguments: &SqlRow, states: &mut SqlRow| adding.add(states, arguments);
        let remove = move |_: &SqlRow, arguments: &SqlRow, states: &mut SqlRow| removing.remove(states, arguments);
        groups.named(STORE).aggregate(SqlRow::default, add, remove).named(STORE)
    }

    fn closing<K: Data + Closes>(&self, table: KTable<K, SqlRow>, window: WindowClause) -> KTable<K, SqlRow> {
        let table = self.retained(table.named(STORE), window);
        if self.evaluator.grouping().is_final { table.emit_final() } else { table }
    }

    pub(super) fn retained<K: Data + Closes>(
        &self,
        table: KTable<K, SqlRow>,
        window: WindowClause,
    ) -> KTable<K, SqlRow> {
        match window.retention_ms.filter(|_| self.execution == Execution::Stored) {
            Some(retention_ms) => {
                table.retention(duration(retention_ms.saturating_add(self.added_grace_ms(usize::MAX))))
            }
            None => table,
        }
    }

    /// Applies `HAVING` and the list of `SELECT` to the groups.
    fn projected<K: Data>(&self, groups: &KTable<K, SqlRow>, key: fn(&K) -> SqlRow) -> RowStream {
        let evaluator = self.evaluator.clone();
        let result = move |own: &K, states: &[Value]| evaluator.result(key(own).values(), states);
        let Grouping { is_final, is_having_replaced, .. } = *self.evaluator.grouping();
        let changes = if is_having_replaced {
            // The former state of a group does not show whether its row was written, so each change that fails deletes the row.
            let has_failed = |row: &SqlRow| matches!(row, SqlRow::Values(values) if values.is_empty());
            changes(&recomputed(groups, result, false), key)
                .map_values(move |_, row| if has_failed(row) { SqlRow::Null } else { row.clone() })
        } else {
            changes(&recomputed(groups, result, self.evaluator.plan.having.is_some()), key)
        };
        // A final result that fails HAVING was never written, so there is nothing to delete.
        if is_final { changes.filter(|_, row| *row != SqlRow::Null) } else { changes }
    }
}

fn with_bounds(key: &SqlRow, bounds: [i64; 2]) -> SqlRow {
    SqlRow::Values(key.values().iter().cloned().chain(bounds.map(Value::Int64)).collect())
}

impl Evaluator {
    /// Returns the key and the arguments of a row that passes `WHERE`. If a part of the key is null, the row gets no key, and is
    /// left out and counted. Only a `SELECT` that ends has such groups.
    fn grouped(&self, row: &[Value]) -> Computed<Option<(SqlRow, Vec<Value>)>> {
        if !self.holds(self.plan.filter.as_ref(), row)? {
            return Ok(None);
        }
        let Grouping { keys, aggregates, .. } = self.grouping();
        let key = self.values(keys, row)?;
        let key = match (key.contains(&Value::Null), self.has_null_groups) {
            (false, _) => SqlRow::key(key),
            (true, true) => SqlRow::Values(key),
            (true, false) => SqlRow::Null,
        };
        self.null_groups.note_row(key != SqlRow::Null);
        Ok(Some((key, self.values(aggregates.iter().flat_map(|call| &call.operands), row)?)))
    }

    /// Returns the state of one row for each aggregate. The position of the row may follow its arguments.
    fn states_of_row<'a>(&'a self, arguments: &'a SqlRow) -> impl Iterator<Item = Value> {
        let grouping = self.grouping();
        let mut rest = arguments.values();
        let count: usize = grouping.aggregates.iter().map(|call| call.operands.len()).sum();
        let position = rest.get(count).unwrap_or(&Value::Int64(0));
        grouping.aggregators().zip(&grouping.aggregates).map(move |((site, aggregator), call)| {
            rest.split_off(..call.operands.len()).map_or(Value::Null, |own| (aggregator.of_row)(site, own, position))
        })
    }

    fn add(&self, states: &mut SqlRow, arguments: &SqlRow) {
        self.combine(states, self.states_of_row(arguments), |site, aggregator, state, more| {
            aggregator.add(site, state, more)
        });
    }

    fn merged(&self, mut states: SqlRow, later: &[Value]) -> SqlRow {
        self.combine(&mut states, later.iter().cloned(), |site, aggregator, state, more| {
            aggregator.add(site, state, more)
        });
        states
    }

    fn remove(&self, states: &mut SqlRow, arguments: &SqlRow) {
        self.combine(states, self.states_of_row(arguments), |site, aggregator, state, less| {
            aggregator.remove.into_iter().for_each(|remove| remove(site, state, less.clone()));
        });
    }

    fn combine(
        &self,
        states: &mut SqlRow,
        others: impl Iterator<Item = Value>,
        change: fn(&CallSite, &Aggregator, &mut Value, Value),
    ) {
        let mut all = if let SqlRow::Values(all) = std::mem::take(states) { all } else { Vec::new() };
        all.resize(self.grouping().aggregates.len(), Value::Null);
        for (((site, aggregator), state), other) in self.grouping().aggregators().zip(&mut all).zip(others) {
            if !matches!(other, Value::Null) {
                change(site, aggregator, state, other);
            }
        }
        *states = SqlRow::Values(all);
    }

    /// Returns the outputs of a group that passes `HAVING`.
    fn result(&self, key: &[Value], states: &[Value]) -> Computed<Option<SqlRow>> {
        let mut row = Vec::with_capacity(key.len() + states.len());
        row.extend_from_slice(key);
        for (at, (site, aggregator)) in self.grouping().aggregators().enumerate() {
            let result = match (states.get(at).unwrap_or(&Value::Null), key.get(self.grouping().keys.len())) {
                (Value::Map(changes), Some(start)) if site.counts_members() => Ok(count_in_window(changes, start)),
                (state, _) => (aggregator.result)(site, state),
            };
            row.push(self.tolerated(result).map_err(|why| bad(format!("{}: {why}", site.function.name)))?);
        }
        self.holds(self.plan.having.as_ref(), &row)?.then(|| self.outputs(&row)).transpose()
    }
}

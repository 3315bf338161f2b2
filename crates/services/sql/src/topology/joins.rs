//! The operators of joins.

use super::builder::{Execution, QueryBuilder};
use super::history::{as_struct, earlier_partner};
use super::null_parts::{marked, unmarked};
use super::row::SqlRow;
use super::steps::{RowFlow, RowSink, RowStream, RowTable, recomputed, step, without_failed};
use crate::catalog::Partitioner;
use crate::formats::{MemorySchemas, PartWriter};
use crate::plan::{JoinMethod, JoinSide, KeyPlacement, PlannedJoin};
use crate::syntax::tree::{JoinKind, JoinWindow};
use crate::types::Computed;
use crate::types::time::DAY_MS;
use ottla_client::data::Part;
use ottla_connector::Value;
use ottla_streams::{JoinWindows, Record};
use parking_lot::Mutex;
use std::time::Duration;

/// A grace that no time reaches, and that can be added to any time.
pub(super) const ENDLESS_MS: i64 = i64::MAX / 4;

/// The numbers of fields in the left and the right row.
#[derive(Clone, Copy)]
struct JoinWidths([usize; 2]);

/// Computes the partitions of keys as the producers of a source do.
pub(super) struct KeyPartitioner {
    pub(super) partitioner: Partitioner,
    partitions: i32,
    /// Lock order: a leaf.
    writer: Mutex<PartWriter>,
}

impl JoinWidths {
    fn row(self, left: Option<&SqlRow>, right: Option<&SqlRow>) -> SqlRow {
        let mut values = Vec::with_capacity(self.0[0] + self.0[1]);
        for (row, width) in [left, right].into_iter().zip(self.0) {
            let own = row.map_or(&[][..], SqlRow::values).iter().cloned();
            values.extend(own.chain(std::iter::repeat(Value::Null)).take(width));
        }
        SqlRow::Values(values)
    }
}

impl KeyPartitioner {
    pub(super) fn of(placement: &KeyPlacement) -> Option<KeyPartitioner> {
        let (partitioner, layout) = placement.of_source.as_ref()?;
        let writer =
            PartWriter::new(("", Part::Key), layout, &MemorySchemas::default()).expect("such a key needs no schema");
        Some(KeyPartitioner { partitioner: *partitioner, partitions: placement.partitions, writer: writer.into() })
    }

    /// Returns None for a key that no record of the source can have.
    pub(super) fn partition(&self, key: &SqlRow) -> Option<i32> {
        let bytes = self.writer.lock().write(key.values()).ok()??;
        self.partitioner.partition(&bytes, self.partitions)
    }
}

pub(super) fn duration(ms: i64) -> Duration {
    Duration::from_millis(ms.unsigned_abs())
}

impl QueryBuilder {
    /// Joins the rows so far with those of the source at a position.
    pub(super) fn join(&self, at: usize, left: RowFlow, right: RowFlow) -> RowFlow {
        let plan = &self.evaluator.plan;
        let join = &plan.joins[at - 1];
        let widths =
            JoinWidths([plan.sources[..at].iter().map(|it| it.fields.len()).sum(), plan.sources[at].fields.len()]);
        let name = format!("join-{at}");
        let [left_name, right_name] = ["left", "right"].map(|side| format!("{name}-{side}"));
        let is_foreign = join.method == JoinMethod::ForeignKey;
        let left = if is_foreign { left } else { self.by_key(left, &join.left, &left_name) };
        let right = self.by_key(right, &join.right, &right_name);
        let [left, right] = without_null_parts([left, right], join);
        let [left, right] = if join.shares_topic && self.execution == Execution::Stored {
            self.repartitioned_together([left, right], &join.placement, &name)
        } else {
            let left = self.repartitioned(left, join.left.is_repartitioned, &join.placement, &left_name);
            [left, self.repartitioned(right, join.right.is_repartitioned, &join.placement, &right_name)]
        };
        match join.method {
            JoinMethod::Streams(window) => {
                let joined = join_streams(
                    join.kind,
                    [left.records(), right.records()],
                    self.windows(window, self.added_grace_ms(at - 1)),
                    widths,
                );
                RowFlow::Records(unmarked(joined.named(&name).store_named(&name), join))
            }
            JoinMethod::StreamTable => {
                RowFlow::Records(self.join_table(at, [left.records(), right.records()], widths, &right_name))
            }
            JoinMethod::Tables => {
                let joined = join_tables(join.kind, &left.table(&left_name), &right.table(&right_name), widths);
                // If both sides of a key change between two commits, each reports the change, with an old row that never existed.
                // A store has the real one, which a later step needs to take it out of its result.
                let needs_old_rows = plan.filter.is_some() || plan.grouping.is_some() || at < plan.joins.len();
                RowFlow::Table(if needs_old_rows { joined.named(&name) } else { joined })
            }
            JoinMethod::ForeignKey => {
                let joined = self.join_foreign(join, [left.table(&left_name), right.table(&right_name)], widths, &name);
                let joined = if plan.has_timely_foreign_joins { joined.in_time_order() } else { joined };
                RowFlow::Table(joined.named(&name).operator_named(&name))
            }
        }
    }

    /// Joins a stream with a table, and counts the rows whose partner comes only later. Only a left join sees such rows.
    fn join_table(&self, at: usize, [records, changes]: [RowStream; 2], widths: JoinWidths, store: &str) -> RowStream {
        let plan = &self.evaluator.plan;
        let (is_inner, is_by_time) = (plan.joins[at - 1].kind == JoinKind::Inner, !plan.sources[at].is_present);
        let (filling, joining) = (self.additions.early_rows.clone(), self.additions.early_rows.clone());
        let history = self.table_history(at);
        let changes = history.as_ref().map_or(changes.clone(), |history| history.newest_changes(&changes));
        // This branch is the first, so it gets each change before the table does.
        let announced = changes.peek(move |key, row| {
            if *row != SqlRow::Null {
                filling.note_table_row(at, key);
            }
        });
        let table = RowFlow::Records(changes).table(store);
        let records = self.outside_of_gaps(records, at);
        history.iter().for_each(|history| history.record(&announced, &table));
        let records = history.map_or(records.clone(), |history| history.look_back(&records));
        let joined = records.left_join_table(&table, move |key, own, present| {
            let earlier = earlier_partner(own, widths.0[0]);
            let row = earlier.as_ref().map_or(present, Option::as_ref);
            if row.is_none() && present.is_some() {
                joining.note_early_row();
            } else if row.is_none() && is_by_time {
                joining.note_unmatched(at, key);
            }
            if row.is_none() && is_inner { SqlRow::Null } else { widths.row(Some(own), row) }
        });
        if !is_inner {
            return joined;
        }
        let count = |_: Record<'_, SqlRow, SqlRow>, out: &mut RowSink| {
            out.count_as_dropped();
            Ok(())
        };
        step(&joined.filter(|key, _| *key == SqlRow::Null), &format!("join-{at}-keyless"), Box::new(count));
        joined.filter(|_, row| *row != SqlRow::Null).named(&format!("join-{at}-matched"))
    }

    /// Gives the records of one side the key of the join.
    fn by_key(&self, rows: RowFlow, side: &JoinSide, name: &str) -> RowFlow {
        if side.has_key {
            return rows;
        }
        let (evaluator, keys) = (self.evaluator.clone(), side.keys.clone());
        let rekey = move |record: Record<'_, SqlRow, SqlRow>, out: &mut RowSink| {
            if let SqlRow::Values(row) = record.value {
                let values = keys.iter().map(|key| evaluator.value(key, row)).collect::<Computed<_>>()?;
                out.forward(SqlRow::key(values), record.value.clone());
            }
            Ok(())
        };
        RowFlow::Records(step(&rows.records(), &format!("{name}-key"), Box::new(rekey)))
    }

    /// Sends both sides through one topic, in which a row has two values: whether it is of the right side, and its own values or null.
    fn repartitioned_together(
        &self,
        [left, right]: [RowFlow; 2],
        placement: &KeyPlacement,
        name: &str,
    ) -> [RowFlow; 2] {
        let tagged = |rows: RowFlow, is_right: bool| {
            rows.records().map_values(move |_, row| SqlRow::Values(vec![Value::Boolean(is_right), as_struct(row)]))
        };
        let both = RowFlow::Records(tagged(left, false).merge(&tagged(right, true)));
        let both = self.repartitioned(both, true, placement, name).records();
        [false, true].map(|is_right| {
            let own = both.filter(move |_, row| row.values().first() == Some(&Value::Boolean(is_right)));
            RowFlow::Records(own.map_values(|_, row| match row.values() {
                [_, Value::Struct(values)] => SqlRow::Values(values.clone()),
                _ => SqlRow::Null,
            }))
        })
    }

    fn repartitioned(&self, rows: RowFlow, is_needed: bool, placement: &KeyPlacement, name: &str) -> RowFlow {
        if !is_needed || self.execution != Execution::Stored {
            return rows;
        }
        let moved =
            rows.records().repartition().named(name).partitions(placement.partitions.try_into().unwrap_or(u16::MAX));
        RowFlow::Records(match KeyPartitioner::of(placement) {
            Some(source) => moved.partitioned_by(move |key, _, count| source.partition(key).unwrap_or(0) % count),
            None => moved,
        })
    }

    /// Without `GRACE PERIOD`, ksqlDB keeps records for a day, and emits one without a partner at once. A finite query has no
    /// late records, and knows at its end which records have no partner.
    fn windows(
        &self,
        JoinWindow { before_ms, after_ms, grace_ms }: JoinWindow,
        added_ms: i64,
    ) -> impl Fn(bool) -> JoinWindows {
        let grace_ms = (self.execution == Execution::Finite).then_some(ENDLESS_MS).or(grace_ms);
        move |is_turned| {
            let [before, after] = if is_turned { [after_ms, before_ms] } else { [before_ms, after_ms] }.map(duration);
            let windows = JoinWindows::within(before).after(after);
            match grace_ms {
                Some(grace_ms) => windows.grace(duration(grace_ms.saturating_add(added_ms))),
                None => windows.grace(duration((DAY_MS - before_ms - after_ms).max(0) + added_ms)).eager(),
            }
        }
    }

    /// The foreign key is appended to each left row, because the library's closure for it cannot fail.
    fn join_foreign(
        &self,
        join: &PlannedJoin,
        [left, right]: [RowTable; 2],
        widths: JoinWidths,
        name: &str,
    ) -> RowTable {
        let (evaluator, keys) = (self.evaluator.clone(), join.left.keys.clone());
        let key_width = keys.len();
        let append = move |_: &SqlRow, row: &[Value]| {
            let values = row.iter().cloned().map(Ok).chain(keys.iter().map(|key| evaluator.value(key, row)));
            Ok(Some(SqlRow::Values(values.collect::<Computed<_>>()?)))
        };
        let left = without_failed(&recomputed(&left, append, false), &format!("{name}-key"));
        let foreign = move |_: &SqlRow, row: &SqlRow| {
            SqlRow::key(row.values().rchunks(key_width).next().unwrap_or_default().to_vec())
        };
        match join.kind {
            JoinKind::Inner => {
                left.join_foreign(&right, foreign, move |_, own, other| widths.row(Some(own), Some(other)))
            }
            _ => left.left_join_foreign(&right, foreign, move |_, own, other| widths.row(Some(own), other)),
        }
    }
}

/// A key of several columns equals no other if one of them is null. The side whose rows count only with a partner loses such rows.
fn without_null_parts([left, right]: [RowFlow; 2], join: &PlannedJoin) -> [RowFlow; 2] {
    let is_whole = |key: &SqlRow, _: &SqlRow| !key.values().contains(&Value::Null);
    let filtered = |rows: RowFlow| match rows {
        RowFlow::Records(records) => RowFlow::Records(records.filter(is_whole)),
        RowFlow::Table(table) => RowFlow::Table(table.filter(is_whole)),
    };
    match join.kind {
        _ if join.left.keys.len() == 1 => [left, right],
        JoinKind::Right => [filtered(left), right],
        JoinKind::Inner | JoinKind::Left => [left, filtered(right)],
        JoinKind::Outer => [left, RowFlow::Records(marked(&right.records()))],
    }
}

fn join_streams(
    kind: JoinKind,
    [left, right]: [RowStream; 2],
    windows: impl Fn(bool) -> JoinWindows,
    widths: JoinWidths,
) -> RowStream {
    match kind {
        JoinKind::Inner => left.join(&right, windows(false), move |_, own, other| widths.row(Some(own), Some(other))),
        JoinKind::Left => left.left_join(&right, windows(false), move |_, own, other| widths.row(Some(own), other)),
        JoinKind::Right => right.left_join(&left, windows(true), move |_, own, other| widths.row(other, Some(own))),
        JoinKind::Outer => left.outer_join(&right, windows(false), move |_, own, other| widths.row(own, other)),
    }
}

fn join_tables(kind: JoinKind, left: &RowTable, right: &RowTable, widths: JoinWidths) -> RowTable {
    match kind {
        JoinKind::Inner => left.join(right, move |_, own, other| widths.row(Some(own), Some(other))),
        JoinKind::Left => left.left_join(right, move |_, own, other| widths.row(Some(own), other)),
        JoinKind::Right => right.left_join(left, move |_, own, other| widths.row(other, Some(own))),
        JoinKind::Outer => left.outer_join(right, move |_, own, other| widths.row(own, other)),
    }
}

//! `OVER`, with all rows in memory. They keep their order.

use super::executor::{Flow, HeldMemory, RowExecutor, RowTaker};
use super::frames::MovingFrame;
use super::sorted_frames::{SORTED_ROW_BYTES, SortedFrame};
use crate::expression::{Expression, Operator};
use crate::finite::operators::RowOperator;
use crate::functions::{CallSite, FunctionBody, RankFunction};
use crate::syntax::tree::{OverClause, SortOrder};
use crate::types::{compare_sorted, row_bytes};
use ottla_connector::Value;
use std::ops::Range;

/// The position of a row in the input, and the operands of a call for it.
type RankedRow = (usize, Vec<Value>);

/// The rows with the same keys of `PARTITION BY`, in their order.
struct RankedPartition<'a> {
    rows: &'a [RankedRow],
    site: &'a CallSite,
    clause: &'a OverClause,
}

impl RowExecutor<'_> {
    pub(super) fn over(&self, input: &RowOperator, calls: &[Expression], take: RowTaker<'_>) -> Flow {
        let mut held = self.memory();
        let mut rows: Vec<Vec<Value>> = Vec::new();
        let mut operands: Vec<Vec<RankedRow>> = vec![Vec::new(); calls.len()];
        self.run(input, &mut |row| {
            let own = calls.iter().map(|call| self.values(&call.operands, &row)).collect::<Result<Vec<_>, _>>()?;
            held.add(own.iter().chain([&row]).map(|values| row_bytes(values)).sum())?;
            operands.iter_mut().zip(own).for_each(|(all, own)| all.push((rows.len(), own)));
            rows.push(row);
            Ok(())
        })?;
        for (call, mut ranked) in calls.iter().zip(operands) {
            let Operator::Over(site, clause) = &call.operator else {
                unreachable!("the planner has chosen these calls")
            };
            let orders = [vec![SortOrder::default(); clause.partition_keys], clause.order.clone()].concat();
            ranked.sort_by(|(_, left), (_, right)| compare_sorted(left, right, &orders));
            for own in ranked
                .chunk_by(|(_, left), (_, right)| compare_sorted(left, right, &orders[..clause.partition_keys]).is_eq())
            {
                self.append_values(&RankedPartition { rows: own, site, clause }, &orders, &mut rows, &mut held)?;
            }
        }
        rows.into_iter().try_for_each(|row| {
            held.remove(row_bytes(&row));
            self.settle(take(row))
        })
    }

    fn append_values(
        &self,
        partition: &RankedPartition<'_>,
        orders: &[SortOrder],
        rows: &mut [Vec<Value>],
        held: &mut HeldMemory<'_>,
    ) -> Flow {
        let arguments = |at| partition.arguments(at);
        let mut frame = MovingFrame::new(self, partition.site, &arguments);
        let statistic = partition.site.order_statistic();
        let mut sorted_memory = self.memory();
        sorted_memory.add(statistic.map_or(0, |_| partition.rows.len() * SORTED_ROW_BYTES))?;
        let values = || Vec::from_iter((0..partition.rows.len()).map(|at| &partition.arguments(at)[0]));
        let mut sorted = statistic.map(|statistic| SortedFrame::new(partition.site, statistic, &values()));
        let mut peers = 0..0;
        for (rank, equal) in
            partition.rows.chunk_by(|(_, left), (_, right)| compare_sorted(left, right, orders).is_eq()).enumerate()
        {
            peers = peers.end..peers.end + equal.len();
            for at in peers.clone() {
                let value = match (partition.site.function.body, &mut sorted) {
                    (FunctionBody::OfRowsInOrder(function), _) => partition.ranked(function, at, &peers, rank),
                    (_, Some(sorted)) => sorted.result(partition.frame(at, &peers)),
                    (_, None) => frame.result(partition.frame(at, &peers))?,
                };
                held.add(value.size())?;
                rows[partition.rows[at].0].push(value);
                self.next_row()?;
            }
        }
        Ok(())
    }
}

impl RankedPartition<'_> {
    fn arguments(&self, at: usize) -> &[Value] {
        &self.rows[at].1[self.clause.partition_keys + self.clause.order.len()..]
    }

    /// Without `ROWS`, the frame ends with the last row that equals this one in the order.
    fn frame(&self, at: usize, peers: &Range<usize>) -> Range<usize> {
        let position = |distance: i64| (at as i64 + distance).clamp(0, self.rows.len() as i64) as usize;
        self.clause.frame.map_or(0..peers.end, |[first, last]| position(first)..position(last + 1).max(position(first)))
    }

    fn ranked(&self, function: RankFunction, at: usize, peers: &Range<usize>, dense_rank: usize) -> Value {
        let number = |from_zero: usize| Value::Int64(from_zero as i64 + 1);
        let value_at = |at: Option<usize>| at.map_or(Value::Null, |at| self.arguments(at)[0].clone());
        match function {
            RankFunction::RowNumber => number(at),
            RankFunction::Rank => number(peers.start),
            RankFunction::DenseRank => number(dense_rank),
            RankFunction::Tile => number(tile(at, self.rows.len(), self.site.wanted().unwrap_or(1))),
            RankFunction::Lag => self.neighbor(at, -1),
            RankFunction::Lead => self.neighbor(at, 1),
            RankFunction::First => value_at(self.frame(at, peers).next()),
            RankFunction::Last => value_at(self.frame(at, peers).next_back()),
        }
    }

    fn neighbor(&self, at: usize, direction: i64) -> Value {
        let own = self.arguments(at);
        let Some(distance) = own.get(1).map_or(Some(1), Value::as_i64) else { return Value::Null };
        let other = usize::try_from(at as i64 + direction * distance).ok().filter(|other| *other < self.rows.len());
        other.map(|other| &self.arguments(other)[0]).or(own.get(2)).cloned().unwrap_or_default()
    }
}

/// The first tiles have one row more than the others.
fn tile(at: usize, rows: usize, tiles: usize) -> usize {
    let (size, larger) = (rows / tiles, rows % tiles);
    if at < larger * (size + 1) { at / (size + 1) } else { (at - larger) / size }
}

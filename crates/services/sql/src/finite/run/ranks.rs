//! `OVER`, with all rows in memory. They keep their order.

use super::executor::{EarlyEnd, Flow, HeldMemory, RowExecutor, RowRules, RowTaker};
use super::frames::MovingFrame;
use super::sorted_frames::{SORTED_ROW_BYTES, SortedFrame};
use crate::budget::QueryBudget;
use crate::error::{Checked, SqlError};
use crate::expression::{EvaluationRules, Expression, Operator};
use crate::finite::operators::RowOperator;
use crate::functions::{CallSite, FunctionBody, RankFunction};
use crate::syntax::tree::{OverClause, SortOrder};
use crate::types::{Computed, compare_sorted, row_bytes};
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

/// Rows, and for each call its operands in each row.
struct RankedInput<'a> {
    calls: &'a [Expression],
    rules: RowRules<'a>,
    held: HeldMemory<'a>,
    rows: Vec<Vec<Value>>,
    operands: Vec<Vec<RankedRow>>,
}

impl RowExecutor<'_> {
    pub(super) fn over(&self, input: &RowOperator, calls: &[Expression], take: RowTaker<'_>) -> Flow {
        let mut ranked = RankedInput::new(calls, self.row_rules());
        self.run(input, &mut |row| ranked.add(row))?;
        ranked.append_all(&|| self.next_row())?;
        ranked.rows.into_iter().try_for_each(|row| {
            ranked.held.remove(row_bytes(&row));
            self.settle(take(row))
        })
    }
}

/// Returns some rows in their order, each with the values of the calls behind its own.
pub(crate) fn with_ranks(
    rows: Vec<Vec<Value>>,
    calls: &[Expression],
    is_lenient: bool,
    budget: &QueryBudget,
) -> Checked<Vec<Vec<Value>>> {
    let mut ranked = RankedInput::new(calls, RowRules { budget, is_lenient });
    let next_row = || Ok(budget.next_row()?);
    let added = rows.into_iter().try_for_each(|row| ranked.add(row).and_then(|()| next_row()));
    match added.and_then(|()| ranked.append_all(&next_row)) {
        Err(EarlyEnd::Failed(error)) => Err(error),
        Err(EarlyEnd::Row(why)) => Err(SqlError::new(why)),
        Ok(()) | Err(EarlyEnd::Enough | EarlyEnd::Cancelled | EarlyEnd::Widened(_)) => Ok(ranked.rows),
    }
}

impl<'a> RankedInput<'a> {
    fn new(calls: &'a [Expression], rules: RowRules<'a>) -> RankedInput<'a> {
        RankedInput { calls, rules, held: rules.memory(), rows: Vec::new(), operands: vec![Vec::new(); calls.len()] }
    }

    fn add(&mut self, row: Vec<Value>) -> Flow {
        let rules = EvaluationRules { is_lenient: self.rules.is_lenient, budget: Some(self.rules.budget) };
        let of_call = |call: &Expression| call.operands.iter().map(|operand| operand.evaluate(&row, rules)).collect();
        let own = self.calls.iter().map(of_call).collect::<Computed<Vec<Vec<Value>>>>()?;
        self.held.add(own.iter().chain([&row]).map(|values| row_bytes(values)).sum())?;
        self.operands.iter_mut().zip(own).for_each(|(all, own)| all.push((self.rows.len(), own)));
        self.rows.push(row);
        Ok(())
    }

    fn append_all(&mut self, next_row: &dyn Fn() -> Flow) -> Flow {
        for (call, mut ranked) in self.calls.iter().zip(std::mem::take(&mut self.operands)) {
            let Operator::Over(site, clause) = &call.operator else {
                unreachable!("the planner has chosen these calls")
            };
            let orders = [vec![SortOrder::default(); clause.partition_keys], clause.order.clone()].concat();
            ranked.sort_by(|(_, left), (_, right)| compare_sorted(left, right, &orders));
            for own in ranked
                .chunk_by(|(_, left), (_, right)| compare_sorted(left, right, &orders[..clause.partition_keys]).is_eq())
            {
                self.append_values(&RankedPartition { rows: own, site, clause }, &orders, next_row)?;
            }
        }
        Ok(())
    }

    fn append_values(
        &mut self,
        partition: &RankedPartition<'_>,
        orders: &[SortOrder],
        next_row: &dyn Fn() -> Flow,
    ) -> Flow {
        let arguments = |at| partition.arguments(at);
        let mut frame = MovingFrame::new(self.rules, partition.site, &arguments);
        let statistic = partition.site.order_statistic();
        let mut sorted_memory = self.rules.memory();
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
                self.held.add(value.size())?;
                self.rows[partition.rows[at].0].push(value);
                next_row()?;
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

//! `UNION`, `INTERSECT` and `EXCEPT`.

use super::flow::{Downstream, ViewOperator};
use crate::syntax::tree::SetOperator;
use crate::types::SqlType;
use crate::view::planted::ViewBug;
use crate::view::state::{StateMap, WeightedRow, damaged, grouped_by_time};
use ottla_connector::{Done, Value};
use std::sync::Arc;

/// Passes on the changes of all inputs, one input behind the other in the order.
pub(in crate::view) struct UnionAll {
    pub(in crate::view) keeps_order: bool,
}

/// The state has each different row behind the number of its copies in each input.
pub(in crate::view) struct SetOperation {
    /// How each input is combined with those before it.
    pub(in crate::view) operators: Vec<SetOperator>,
    pub(in crate::view) types: Arc<[SqlType]>,
    pub(in crate::view) map: StateMap,
    pub(in crate::view) keeps_order: bool,
}

impl ViewOperator for UnionAll {
    fn take(&mut self, input: usize, mut change: WeightedRow, out: &mut Downstream<'_>) -> Done {
        change.order.splice(..0, self.keeps_order.then(|| (input as u16).to_be_bytes()).into_iter().flatten());
        out.emit(change)
    }
}

impl SetOperation {
    fn has_row(&self, counts: &[Value]) -> bool {
        let inputs = self.operators.iter().zip(counts.iter().map(|count| *count != Value::Int64(0)));
        inputs.fold(false, |has_row, (operator, is_present)| match operator {
            SetOperator::UnionAll | SetOperator::Union => has_row || is_present,
            SetOperator::Intersect => has_row && is_present,
            SetOperator::Except => has_row && !is_present,
        })
    }
}

impl ViewOperator for SetOperation {
    fn take(&mut self, input: usize, change: WeightedRow, out: &mut Downstream<'_>) -> Done {
        if ViewBug::LastingExclusion.is_planted() && self.operators[input] == SetOperator::Except && change.weight < 0 {
            return Ok(());
        }
        let order = grouped_by_time(&change.values, &self.types, out.rules.times);
        let key = self.map.key(&[&order]);
        let inputs = self.operators.len();
        let mut entry =
            out.state.values(&key)?.unwrap_or_else(|| [vec![Value::Int64(0); inputs], change.values].concat());
        let had_row = self.has_row(&entry);
        let count = entry.get(input).and_then(Value::as_i64).map(|count| count + change.weight);
        entry[input] = Value::Int64(count.filter(|count| *count >= 0).ok_or_else(damaged)?);
        let is_used = entry.iter().take(inputs).any(|count| *count != Value::Int64(0));
        out.state.set_values(&key, is_used.then_some(&entry))?;
        if self.has_row(&entry) == had_row {
            return Ok(());
        }
        let order = if self.keeps_order { order } else { Vec::new() };
        out.emit(WeightedRow { values: entry.split_off(inputs), order, weight: if had_row { -1 } else { 1 } })
    }
}

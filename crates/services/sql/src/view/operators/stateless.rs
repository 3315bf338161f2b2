//! The operators that handle each change by itself.

use super::flow::{Downstream, ViewOperator};
use crate::expression::{Expression, may_meet, meets};
use crate::finite::RowStep;
use crate::plan::OutputColumn;
use crate::types::{Computed, bad};
use crate::view::state::{WeightedRow, sorted};
use ottla_connector::{Done, Value};

/// The row of a `SELECT` without `FROM`.
pub(in crate::view) struct OneRow;

/// A step of a `SELECT` that needs no other row. `ORDER BY` is one, because it only gives each row its order.
pub(in crate::view) struct StatelessStep {
    pub(in crate::view) step: RowStep,
    pub(in crate::view) keeps_order: bool,
}

impl ViewOperator for OneRow {
    fn begin(&mut self, out: &mut Downstream<'_>) -> Done {
        out.emit(WeightedRow { weight: 1, ..WeightedRow::default() })
    }
}

impl ViewOperator for StatelessStep {
    fn take(&mut self, _: usize, mut change: WeightedRow, out: &mut Downstream<'_>) -> Done {
        let row = &mut change.values;
        let passes = match &self.step {
            RowStep::Filter(tests) => meets(tests, row, out.evaluation()),
            RowStep::Prefilter(tests) => Ok(may_meet(tests, row, out.evaluation())),
            RowStep::Project(outputs) => projected(outputs, row, out).map(|values| *row = values).map(|()| true),
            RowStep::Pick(positions) => {
                *row = positions.iter().map(|at| std::mem::take(&mut row[*at])).collect();
                Ok(true)
            }
            RowStep::Sort(orders, _) => {
                change.order.splice(..0, sorted(row, orders));
                Ok(true)
            }
            RowStep::Explode(arrays) => return self.explode(arrays, &change, out),
            RowStep::Group(..) | RowStep::Over(_) | RowStep::Distinct(..) | RowStep::Limit(_) => {
                unreachable!("these steps have operators with state")
            }
        };
        match passes {
            Ok(true) => out.emit(change),
            Ok(false) => Ok(()),
            Err(why) => out.fail(&why, change.weight),
        }
    }
}

impl StatelessStep {
    fn explode(&self, arrays: &[Expression], change: &WeightedRow, out: &mut Downstream<'_>) -> Done {
        let arrays = match out.values(arrays, &change.values) {
            Ok(arrays) => arrays,
            Err(why) => return out.fail(&why, change.weight),
        };
        let items = |array| if let Value::Array(items) = array { items.into_iter() } else { Vec::new().into_iter() };
        let mut arrays: Vec<_> = arrays.into_iter().map(items).collect();
        for position in 0..arrays.iter().map(ExactSizeIterator::len).max().unwrap_or(0) {
            let mut row = change.clone();
            row.values.extend(arrays.iter_mut().map(|items| items.next().unwrap_or_default()));
            row.order.extend(self.keeps_order.then(|| (position as u32).to_be_bytes()).iter().flatten());
            out.emit(row)?;
        }
        Ok(())
    }
}

fn projected(outputs: &[OutputColumn], row: &[Value], out: &Downstream<'_>) -> Computed<Vec<Value>> {
    let mut values = Vec::with_capacity(outputs.len());
    for OutputColumn { name, value } in outputs {
        let named = |why| if name.is_empty() { why } else { bad(format!("the column {name}: {why}")) };
        values.push(value.evaluate(row, out.evaluation()).map_err(named)?);
    }
    Ok(values)
}

//! A query between its two steps of planning: its names are resolved, but it is no tree of operators yet.

use super::ordering::ResultOrder;
use crate::bare::ResultColumn;
use crate::error::{Checked, Span};
use crate::expression::{Expression, Operator, SubqueryResult};
use crate::finite::operators::RowOperator;
use crate::plan::{Grouping, OutputColumn};
use crate::syntax::tree::JoinKind;
use std::ops::Range;
use std::sync::Arc;

/// A query whose expressions still name the columns of its sources.
pub(super) struct BoundBlock {
    pub(super) columns: Vec<ResultColumn>,
    pub(super) plain_names: Vec<String>,
    pub(super) from: FromClause,
    pub(super) filter: Vec<Expression>,
    pub(super) grouping: Option<Grouping>,
    /// The positions of the keys of `ROLLUP`.
    pub(super) rollup: Range<usize>,
    pub(super) having: Option<Expression>,
    /// The keys of the order, and then the outputs.
    pub(super) values: Vec<OutputColumn>,
    /// For each output, the dated interval that a query around this one gets instead.
    pub(super) dated: Vec<Option<Expression>>,
    pub(super) order: ResultOrder,
    pub(super) span: Span,
}

/// The sources of a query. Its row has their values, one behind the other.
pub(super) struct FromClause {
    pub(super) first: RowOperator,
    pub(super) joins: Vec<FromJoin>,
}

pub(super) struct FromJoin {
    pub(super) kind: JoinKind,
    pub(super) input: FromInput,
    pub(super) conditions: Vec<Expression>,
}

pub(super) enum FromInput {
    Rows(RowOperator),
    /// The items of an array, which is computed from the sources before it.
    Unnest(Expression),
}

/// A subquery that lacks only the outer rows. Its second source stands for them.
pub(super) struct WaitingSubquery {
    pub(super) block: BoundBlock,
    /// For each output that is needed, what its table keeps of it. Each is an expression of that output alone.
    pub(super) kept: Vec<Expression>,
    pub(super) result: Arc<SubqueryResult>,
}

impl BoundBlock {
    /// Returns the query with the outputs that a query around it needs.
    pub(super) fn with_dated_intervals(mut self) -> BoundBlock {
        let outputs = self.values[self.order.keys.len()..].iter_mut().zip(&mut self.columns);
        for ((output, column), dated) in outputs.zip(std::mem::take(&mut self.dated)) {
            if let Some(dated) = dated {
                column.of = dated.of.clone();
                output.value = dated;
            }
        }
        self
    }

    pub(super) fn expressions_mut(&mut self) -> impl Iterator<Item = &mut Expression> {
        let keys = self.grouping.iter_mut().flat_map(|grouping| &mut grouping.keys);
        let values = self.values.iter_mut().map(|output| &mut output.value);
        self.from.expressions_mut().chain(&mut self.filter).chain(keys).chain(&mut self.having).chain(values)
    }

    /// Computes the query apart for each combination of some keys, which become its first outputs.
    pub(super) fn partition_by(&mut self, keys: Vec<Expression>) -> Checked<()> {
        if !keys.is_empty() && !self.rollup.is_empty() {
            return Err(self.span.unsupported("ROLLUP in a subquery that uses the query around it"));
        }
        self.grouping.iter_mut().for_each(|grouping| drop(grouping.keys.splice(..0, keys.clone())));
        for OutputColumn { value, .. } in &mut self.values {
            value.replace(&mut |part| {
                let Operator::Over(site, clause) = &part.operator else { return None };
                let mut clause = clause.clone();
                clause.partition_keys += keys.len();
                let (operator, operands) = (Operator::Over(site.clone(), clause), [&keys[..], &part.operands].concat());
                Some(Expression { operator, operands, of: part.of.clone(), span: part.span })
            });
        }
        self.order.partition_keys = keys.len();
        let first = self.order.keys.len();
        self.values.splice(first..first, keys.into_iter().map(|value| OutputColumn { name: String::new(), value }));
        Ok(())
    }
}

impl FromClause {
    fn expressions_mut(&mut self) -> impl Iterator<Item = &mut Expression> {
        self.joins.iter_mut().flat_map(|FromJoin { input, conditions, .. }| {
            let array = if let FromInput::Unnest(array) = input { Some(array) } else { None };
            array.into_iter().chain(conditions)
        })
    }
}

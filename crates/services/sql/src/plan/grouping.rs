//! Plans `GROUP BY`. The row of a group has its keys, the bounds of its window, and the results of its aggregates.

use crate::error::Checked;
use crate::expression::{Expression, Operator};
use crate::functions::{Aggregator, CallSite, FunctionBody};
use crate::syntax::tree::{WindowClause, WindowShape};
use crate::types::time::DAY_MS;

#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Grouping {
    /// Without `GROUP BY`, there is one constant.
    pub(crate) keys: Vec<Expression>,
    /// The calls, whose operands are computed from each row.
    pub(crate) aggregates: Vec<Expression>,
    pub(crate) window: Option<WindowClause>,
    /// `EMIT FINAL`.
    pub(crate) is_final: bool,
    /// Whether the rows of a group may be in different partitions.
    pub(crate) is_repartitioned: bool,
}

impl Grouping {
    /// Returns each aggregate with its code.
    pub(crate) fn aggregators(&self) -> impl Iterator<Item = (&CallSite, &'static Aggregator)> {
        self.aggregates.iter().filter_map(Expression::site).filter_map(|site| match site.function.body {
            FunctionBody::Aggregate(aggregator) => Some((&**site, aggregator)),
            _ => None,
        })
    }

    /// Returns for how long a window takes late records. Without `GRACE PERIOD`, this is ksqlDB's default.
    pub(crate) fn grace_ms(&self) -> Option<i64> {
        let WindowClause { shape, retention_ms, grace_ms, .. } = self.window?;
        let (WindowShape::Fixed { size_ms: length_ms, .. } | WindowShape::Session { gap_ms: length_ms }) = shape;
        let usual = if self.is_final { 0 } else { retention_ms.unwrap_or(DAY_MS).min(DAY_MS) - length_ms };
        Some(grace_ms.unwrap_or(usual.max(0)))
    }

    /// Changes an expression of input rows into one of the group's row, and takes its aggregates in.
    pub(super) fn rewrite(&mut self, expression: &mut Expression) -> Checked<()> {
        let first_aggregate = self.keys.len() + if self.window.is_some() { 2 } else { 0 };
        let mut ungrouped = None;
        expression.replace(&mut |part| {
            let at = if let Some(key) = self.keys.iter().position(|key| key == part) {
                key
            } else if let Operator::WindowBound(bound) = part.operator {
                self.keys.len() + bound
            } else if part.is_aggregate() {
                let known = self.aggregates.iter().position(|known| known == part);
                self.aggregates.extend(known.is_none().then(|| part.clone()));
                first_aggregate + known.unwrap_or(self.aggregates.len() - 1)
            } else {
                ungrouped = ungrouped.or(part.column().map(|_| part.span));
                return None;
            };
            Some(part.as_column(at))
        });
        let is_position = |key: &Expression| matches!(&key.operator, Operator::Constant(it) if it.as_i64().is_some());
        let hint =
            if self.keys.iter().any(is_position) { "; a number in GROUP BY is a constant, not a position" } else { "" };
        ungrouped.map_or(Ok(()), |span| {
            Err(span.error(format!("this column must be in GROUP BY, or within an aggregate{hint}")))
        })
    }

    /// Checks that rows can leave their group again, as those of a table do when they change.
    pub(super) fn check_removable(&self) -> Checked<()> {
        let fixed = self.aggregators().zip(&self.aggregates).find(|((_, aggregator), _)| aggregator.remove.is_none());
        fixed.map_or(Ok(()), |((site, _), call)| {
            let name = site.function.name;
            Err(call
                .span
                .error(format!("{name} over a table is not supported, because a changed row cannot leave its result")))
        })
    }
}

//! Plans `GROUP BY`. The row of a group has its keys, the bounds of its window, and the results of its aggregates.

use super::sources::Purpose;
use crate::error::{Checked, ErrorClass};
use crate::expression::{Binder, Expression, Operator};
use crate::functions::{Aggregator, CallSite, FunctionBody, MEMBER_COUNT};
use crate::settings::{DISTINCT_STATE, QuerySettings};
use crate::syntax::tree::{Select, SelectItem, Term, TermForm, WindowClause, WindowShape};
use crate::types::SqlType;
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
    /// Whether the values of `COUNT_DISTINCT` are kept apart from its state, which then only counts the new ones.
    pub(crate) has_member_rows: bool,
    /// Whether the default grace is the rest of a day also for a long window.
    pub(crate) has_ksqldb_grace: bool,
    /// Whether the result may have rows that have passed another `HAVING`.
    pub(crate) is_having_replaced: bool,
    /// Whether `EARLIEST_BY_OFFSET` and `LATEST_BY_OFFSET` compare the stamps and origins of rows, which then come in any order.
    pub(crate) compares_origins: bool,
}

/// Binds `GROUP BY`. A key may be the alias or the position of an item of `SELECT`.
pub(crate) fn group_keys(select: &Select, binder: &mut Binder<'_>) -> Checked<Vec<Expression>> {
    let mut keys = Vec::new();
    for term in &select.group_by {
        keys.push(binder.bind(term).or_else(|error| aliased(select, term).map_or(Err(error), |it| binder.bind(it)))?);
    }
    // A number stays a constant unless its item needs a key, so `SELECT 1 AS id, … GROUP BY 1` is one group in either reading.
    let mut as_written = Grouping::by(keys.clone());
    for (key, term) in keys.iter_mut().zip(&select.group_by) {
        if let Some(item) = positioned(select, term).map(|item| binder.bind(item)).transpose()?
            && item.find(&Expression::is_aggregate).is_none()
            && as_written.rewrite(&mut item.clone()).is_err()
        {
            *key = item;
        }
        if key.of.contains(|of| matches!(of, SqlType::Map(..))) {
            return Err(term.span.unsupported("GROUP BY a map"));
        }
    }
    Ok(keys)
}

/// Returns whether `COUNT_DISTINCT` would keep a row for each value.
pub(super) fn has_member_rows(select: &Select, purpose: Purpose, settings: &QuerySettings) -> bool {
    match select.window.map(|window| window.shape) {
        // Without stamps, a closed session can be merged again, after its rows of values have been deleted.
        Some(WindowShape::Session { .. }) if purpose == Purpose::Bare && select.emit.is_some() => false,
        Some(WindowShape::Fixed { size_ms, advance_ms }) if size_ms == advance_ms => {
            !settings.is(&DISTINCT_STATE, "array")
        }
        Some(WindowShape::Fixed { .. } | WindowShape::Session { .. }) => settings.is(&DISTINCT_STATE, "all_rows"),
        None => !settings.is(&DISTINCT_STATE, "array"),
    }
}

/// Returns the item of `SELECT` whose alias a term is.
fn aliased<'a>(select: &'a Select, term: &Term) -> Option<&'a Term> {
    select.items.iter().find_map(|item| match (item, &term.form) {
        (SelectItem::One(item, Some(alias)), TermForm::Column(name)) if alias.name() == name.name() => Some(item),
        _ => None,
    })
}

fn positioned<'a>(select: &'a Select, term: &Term) -> Option<&'a Term> {
    let TermForm::Literal(number) = &term.form else { return None };
    let item = select.items.get(usize::try_from(number.as_i64()?).ok()?.checked_sub(1)?)?;
    if let SelectItem::One(item, _) = item { Some(item) } else { None }
}

impl Grouping {
    pub(crate) fn by(keys: Vec<Expression>) -> Grouping {
        Grouping {
            keys,
            aggregates: Vec::new(),
            window: None,
            is_final: false,
            is_repartitioned: true,
            has_member_rows: false,
            has_ksqldb_grace: false,
            is_having_replaced: false,
            compares_origins: false,
        }
    }

    /// Returns each aggregate with its code.
    pub(crate) fn aggregators(&self) -> impl Iterator<Item = (&CallSite, &'static Aggregator)> {
        self.aggregates.iter().filter_map(Expression::site).filter_map(|site| match site.function.body {
            FunctionBody::Aggregate(_) if self.has_member_rows && site.counts_members() => {
                Some((&**site, &MEMBER_COUNT))
            }
            FunctionBody::Aggregate(aggregator) => Some((&**site, aggregator)),
            _ => None,
        })
    }

    /// Returns for how long a window takes late records. ksqlDB's default is the rest of a day, which leaves a daily window
    /// no grace. So a window of more than an hour gets a whole day.
    pub(crate) fn grace_ms(&self) -> Option<i64> {
        let WindowClause { shape, retention_ms, grace_ms, .. } = self.window?;
        let (WindowShape::Fixed { size_ms: length_ms, .. } | WindowShape::Session { gap_ms: length_ms }) = shape;
        let is_long = length_ms > DAY_MS / 24 && !self.has_ksqldb_grace;
        let open_ms = if is_long { length_ms.saturating_add(DAY_MS) } else { DAY_MS };
        let usual = if self.is_final { 0 } else { retention_ms.unwrap_or(open_ms).min(open_ms) - length_ms };
        Some(grace_ms.unwrap_or(usual.max(0)))
    }

    pub(crate) fn has_sessions(&self) -> bool {
        matches!(self.window, Some(WindowClause { shape: WindowShape::Session { .. }, .. }))
    }

    /// Returns whether the rows have to wait for their turn, because an aggregate depends on their order.
    pub(crate) fn needs_order(&self) -> bool {
        self.aggregators().any(|(site, it)| it.needs_order && !(self.compares_origins && site.keeps_positions()))
    }

    fn first_aggregate(&self) -> usize {
        self.keys.len() + if self.window.is_some() { 2 } else { 0 }
    }

    /// Returns whether a column of the group's row is a sum.
    pub(super) fn is_sum(&self, column: usize) -> bool {
        let call = column.checked_sub(self.first_aggregate()).and_then(|at| self.aggregates.get(at));
        call.and_then(Expression::site).is_some_and(|site| site.function.name == "SUM")
    }

    /// Changes an expression of input rows into one of the group's row, and takes its aggregates in.
    pub(crate) fn rewrite(&mut self, expression: &mut Expression) -> Checked<()> {
        let first_aggregate = self.first_aggregate();
        let mut ungrouped = None;
        expression.replace(&mut |part| {
            // A cast that keeps the values of a column only changes its type.
            let is_key = |key: &Expression| key == part || key.column().is_some() && key.column() == part.column();
            let at = if let Some(key) = self.keys.iter().position(is_key) {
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
        ungrouped.map_or(Ok(()), |span| {
            Err(span.error("this column must be in GROUP BY, or within an aggregate").of_class(ErrorClass::Ungrouped))
        })
    }

    /// Checks that rows can leave their group again, as those of a table do when they change.
    pub(super) fn check_removable(&self) -> Checked<()> {
        let is_fixed =
            |(site, aggregator): &(&CallSite, &Aggregator)| aggregator.remove.is_none() || site.counts_members();
        let fixed = self.aggregators().zip(&self.aggregates).find(|(pair, _)| is_fixed(pair));
        fixed.map_or(Ok(()), |((site, _), call)| {
            let name = site.function.name;
            Err(call
                .span
                .error(format!("{name} over a table is not supported, because a changed row cannot leave its result")))
        })
    }
}

//! Subqueries within expressions. Each runs once, before its query, into a table in which the expression looks its keys up.
//!
//! The keys are the values that a subquery takes from the query around it. Without them, the table has one entry.

use super::binder::Binder;
use super::coercions::comparable;
use super::{ColumnScope, Expression, Operator};
use crate::error::{Checked, Span, SqlError};
use crate::syntax::tree::{Comparison, Select, Term, TermForm};
use crate::types::{Computed, RowKey, SqlType, TimeRules, bad, compare, is_same};
use ottla_connector::Value;
use std::collections::hash_map::Entry;
use std::collections::{HashMap, HashSet};
use std::sync::{Arc, OnceLock};

#[derive(Clone, PartialEq, Debug)]
pub(crate) enum SubqueryUse {
    Scalar,
    Exists,
    /// Whether the operands behind the keys compare so with any row. Only an equality can have several.
    Any(Comparison),
    /// A struct with the aggregates of a subquery that has no `GROUP BY`. These are their results for no rows.
    Aggregates(Value),
}

#[derive(Debug)]
pub(crate) struct SubqueryResult {
    pub(crate) usage: SubqueryUse,
    pub(crate) span: Span,
    /// So many of the first operands, and of the first values of each row, are keys.
    pub(crate) keys: usize,
    pub(crate) rows: OnceLock<SubqueryRows>,
}

#[derive(Default, Debug)]
pub(crate) struct SubqueryRows {
    /// The value of each key, or None if several rows have that key.
    values: HashMap<RowKey, Option<Value>>,
    members: HashMap<RowKey, SubqueryMembers>,
}

/// The distinct rows of one key behind `IN`.
#[derive(Default, Debug)]
struct SubqueryMembers {
    complete: HashSet<RowKey>,
    with_nulls: HashSet<RowKey>,
}

pub(crate) trait SubqueryPlanner {
    /// Plans a subquery that can use the names of `outer`. `wanted` has the values before `IN`.
    fn subquery(
        &self,
        select: &Select,
        usage: SubqueryUse,
        wanted: Vec<Expression>,
        outer: &ColumnScope,
    ) -> Checked<Expression>;
}

/// The operands of two uses are compared by their expressions.
impl PartialEq for SubqueryResult {
    fn eq(&self, other: &SubqueryResult) -> bool {
        self.span.start == other.span.start && self.usage == other.usage
    }
}

impl SubqueryResult {
    pub(crate) fn new(usage: SubqueryUse, span: Span, keys: usize) -> Arc<SubqueryResult> {
        Arc::new(SubqueryResult { usage, span, keys, rows: OnceLock::new() })
    }

    /// Returns the expression that looks its operands up.
    pub(crate) fn lookup(self: &Arc<Self>, operands: Vec<Expression>, of: SqlType) -> Expression {
        Expression { operator: Operator::Subquery(self.clone()), operands, of, span: self.span }
    }

    /// A subquery without keys fails before its query begins.
    pub(crate) fn can_fail(&self) -> bool {
        self.usage == SubqueryUse::Scalar && self.keys > 0
    }

    /// Adds a row of the subquery. Returns the number of entries that the table has gained.
    pub(crate) fn insert(&self, rows: &mut SubqueryRows, mut row: Vec<Value>) -> Checked<usize> {
        if let SubqueryUse::Any(comparison) = self.usage {
            let key = RowKey(row.drain(..self.keys).collect());
            // The two sets of a key take about the memory of two entries.
            let of_key = 2 * usize::from(!rows.members.contains_key(&key));
            let SubqueryMembers { complete, with_nulls } = rows.members.entry(key).or_default();
            let own = if row.contains(&Value::Null) { with_nulls } else { complete };
            let is_new = own.insert(RowKey(row));
            // Any other comparison holds for some row only if it holds for the least or for the greatest one.
            if comparison != Comparison::Equal && own.len() > 2 {
                let extremes = [own.iter().min(), own.iter().max()].map(Option::<&RowKey>::cloned);
                *own = extremes.into_iter().flatten().collect();
                return Ok(0);
            }
            return Ok(of_key + usize::from(is_new));
        }
        let value = row.drain(self.keys..).next().unwrap_or_default();
        match rows.values.entry(RowKey(row)) {
            Entry::Occupied(_) if self.keys == 0 => return Err(self.span.error("this subquery has more than one row")),
            Entry::Occupied(mut known) => *known.get_mut() = None,
            Entry::Vacant(new) => return Ok(usize::from(new.insert(Some(value)).is_some())),
        }
        Ok(0)
    }

    /// Returns the value of the expression with these operands.
    pub(super) fn value(&self, operands: Vec<Value>) -> Computed<Value> {
        self.value_in(self.rows.get().expect("a subquery runs before the query around it"), operands)
    }

    pub(crate) fn value_in(&self, rows: &SubqueryRows, mut operands: Vec<Value>) -> Computed<Value> {
        if let SubqueryUse::Any(comparison) = self.usage {
            let members = rows.members.get(&RowKey(operands.drain(..self.keys).collect()));
            return Ok(members
                .map_or(Some(false), |it| it.has(&RowKey(operands), comparison))
                .map_or(Value::Null, Value::Boolean));
        }
        match (&self.usage, rows.values.get(&RowKey(operands))) {
            (SubqueryUse::Exists, found) => Ok(Value::Boolean(found.is_some())),
            (_, Some(value)) => value.clone().ok_or_else(|| bad("a subquery has more than one row")),
            (SubqueryUse::Aggregates(of_no_rows), None) => Ok(of_no_rows.clone()),
            (SubqueryUse::Scalar | SubqueryUse::Any(_), None) => Ok(Value::Null),
        }
    }
}

impl SubqueryMembers {
    /// Returns None if no row is equal, but one differs only where a value is null.
    fn has(&self, wanted: &RowKey, comparison: Comparison) -> Option<bool> {
        if comparison != Comparison::Equal {
            let value = wanted.0.first().filter(|value| **value != Value::Null)?;
            let holds = self.complete.iter().any(|row| comparison.allows(compare(value, &row.0[0])));
            return (holds || self.with_nulls.is_empty()).then_some(holds);
        }
        if self.complete.contains(wanted) {
            return Some(true);
        }
        let may_equal = |row: &RowKey| {
            row.0
                .iter()
                .zip(&wanted.0)
                .all(|(own, other)| *own == Value::Null || *other == Value::Null || is_same(own, other))
        };
        let is_unknown = self.with_nulls.iter().any(may_equal)
            || wanted.0.contains(&Value::Null) && self.complete.iter().any(may_equal);
        (!is_unknown).then_some(false)
    }
}

impl Expression {
    /// Returns a value before `IN` and a column of its subquery with one type.
    pub(crate) fn compared_with(mut self, mut member: Expression, times: TimeRules) -> Checked<[Expression; 2]> {
        comparable(&mut self, &mut member)?;
        let common = self.of.common(&member.of).unwrap_or(member.of.clone());
        Ok([self, member].map(|side| side.cast_to(&common).sortable(times)))
    }
}

impl<'a> Binder<'a> {
    /// Refuses a feature in a query that the operators of a stream compute.
    pub(super) fn finite_only(&self, span: Span, feature: &str, remedy: &str) -> Checked<&'a dyn SubqueryPlanner> {
        self.rules.finite.ok_or_else(|| SqlError::needs_end(span, feature, remedy))
    }

    pub(super) fn subquery(&mut self, select: &Select, term: &Term) -> Checked<Expression> {
        let planner = self.finite_only(select.span, "a subquery", "store it as a table, and join that")?;
        let (usage, wanted) = match (&term.form, &term.operands[..]) {
            (TermForm::Exists(_), none) => (SubqueryUse::Exists, none),
            (TermForm::InQuery(_, Comparison::Equal), [Term { form: TermForm::Row, operands, .. }]) => {
                (SubqueryUse::Any(Comparison::Equal), &operands[..])
            }
            (TermForm::InQuery(_, comparison), one) => (SubqueryUse::Any(*comparison), one),
            (_, none) => (SubqueryUse::Scalar, none),
        };
        let wanted = wanted.iter().map(|value| self.bind(value)).collect::<Checked<_>>()?;
        planner.subquery(select, usage, wanted, self.scope)
    }
}

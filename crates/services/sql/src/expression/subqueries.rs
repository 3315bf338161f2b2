//! Subqueries within expressions. Each runs once, before its query.

use super::binder::Binder;
use super::coercions::comparable;
use super::{Expression, Operator};
use crate::error::{Checked, Span, SqlError};
use crate::syntax::tree::{Select, Term, TermForm};
use crate::types::{Computed, RowKey, SqlType, bad, is_same};
use ottla_connector::Value;
use std::collections::{HashMap, HashSet};
use std::sync::{Arc, OnceLock};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum SubqueryUse {
    Scalar,
    Exists,
    In,
    /// The last column of the row whose other columns equal some keys. The operands are the keys, and the value without such a row.
    ByKey,
}

#[derive(Debug)]
pub(crate) struct SubqueryResult {
    pub(crate) usage: SubqueryUse,
    pub(crate) span: Span,
    /// What the keys, or the left side of `IN`, are compared with in each row.
    pub(crate) members: OnceLock<Vec<Expression>>,
    pub(crate) rows: OnceLock<SubqueryRows>,
}

/// The distinct rows of a subquery.
#[derive(Default, Debug)]
pub(crate) struct SubqueryRows {
    complete: HashSet<RowKey>,
    with_nulls: HashSet<RowKey>,
    /// None for a key that several rows have.
    by_key: HashMap<RowKey, Option<Value>>,
}

pub(crate) trait SubqueryPlanner {
    /// Plans a query whose rows will be put into `result`, and returns the types of its columns.
    fn subquery(&self, select: &Select, result: Arc<SubqueryResult>) -> Checked<Vec<SqlType>>;
}

/// The operands of two uses are compared by their expressions.
impl PartialEq for SubqueryResult {
    fn eq(&self, other: &SubqueryResult) -> bool {
        self.span.start == other.span.start && self.usage == other.usage
    }
}

impl SubqueryResult {
    /// Returns the value of the expression with these operands.
    pub(super) fn value(&self, mut operands: Vec<Value>) -> Computed<Value> {
        let rows = self.rows.get().expect("a subquery runs before the query around it");
        Ok(match self.usage {
            SubqueryUse::Scalar => rows.first().and_then(<[_]>::first).cloned().unwrap_or_default(),
            SubqueryUse::Exists => Value::Boolean(rows.first().is_some()),
            SubqueryUse::In => rows.has(&RowKey(operands)).map_or(Value::Null, Value::Boolean),
            SubqueryUse::ByKey => {
                let without_row = operands.pop();
                rows.by_key
                    .get(&RowKey(operands))
                    .cloned()
                    .unwrap_or(without_row)
                    .ok_or_else(|| bad("a subquery has more than one row"))?
            }
        })
    }
}

impl SubqueryRows {
    /// Returns whether the row is new.
    pub(crate) fn insert(&mut self, row: Vec<Value>) -> bool {
        let rows = if row.contains(&Value::Null) { &mut self.with_nulls } else { &mut self.complete };
        rows.insert(RowKey(row))
    }

    /// Returns whether the key is new. A key with a null equals none.
    pub(crate) fn insert_by_key(&mut self, key: Vec<Value>, value: Value) -> bool {
        !key.contains(&Value::Null)
            && self.by_key.entry(RowKey(key)).and_modify(|known| *known = None).or_insert(Some(value)).is_some()
    }

    pub(crate) fn first(&self) -> Option<&[Value]> {
        self.complete.iter().chain(&self.with_nulls).next().map(|row| &row.0[..])
    }

    /// Returns None if no row is equal, but one differs only where a value is null.
    fn has(&self, wanted: &RowKey) -> Option<bool> {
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

impl<'a> Binder<'a> {
    /// Refuses a feature in a query that the operators of a stream compute.
    pub(super) fn finite_only(&self, span: Span, feature: &str, remedy: &str) -> Checked<&'a dyn SubqueryPlanner> {
        self.rules.finite.ok_or_else(|| SqlError::needs_end(span, feature, remedy))
    }

    pub(super) fn subquery(&mut self, select: &Select, term: &Term) -> Checked<Expression> {
        let (usage, keys) = match (&term.form, &term.operands[..]) {
            (TermForm::Exists(_), none) => (SubqueryUse::Exists, none),
            (TermForm::InQuery(_), [Term { form: TermForm::Row, operands, .. }]) => (SubqueryUse::In, &operands[..]),
            (TermForm::InQuery(_), one) => (SubqueryUse::In, one),
            (_, none) => (SubqueryUse::Scalar, none),
        };
        self.correlated(select, usage).unwrap_or_else(|| self.planned_subquery(select, usage, keys))
    }

    /// `keys` are the values of the outer row that the first columns of the subquery have to equal.
    pub(super) fn planned_subquery(
        &mut self,
        select: &Select,
        usage: SubqueryUse,
        keys: &[Term],
    ) -> Checked<Expression> {
        let planner = self.finite_only(select.span, "a subquery", "store it as a table, and join that")?;
        let result =
            Arc::new(SubqueryResult { usage, span: select.span, members: OnceLock::new(), rows: OnceLock::new() });
        let types = planner.subquery(select, result.clone())?;
        let of = match (usage, &types[..]) {
            (SubqueryUse::In, _) if types.len() != keys.len() => {
                return Err(select.span.error("this subquery must have one column for each value before IN"));
            }
            (SubqueryUse::Exists | SubqueryUse::In, _) => SqlType::Boolean,
            (SubqueryUse::Scalar, [of]) | (SubqueryUse::ByKey, [.., of]) => of.clone(),
            (SubqueryUse::Scalar | SubqueryUse::ByKey, _) => {
                return Err(select.span.error("this subquery must have one column"));
            }
        };
        let operands = self.compared_keys(keys, &types, &result)?;
        Ok(Expression { operator: Operator::Subquery(result), operands, of, span: select.span })
    }

    /// Binds the keys, and notes in `result` what each is compared with.
    fn compared_keys(&mut self, keys: &[Term], types: &[SqlType], result: &SubqueryResult) -> Checked<Vec<Expression>> {
        let mut pairs = Vec::new();
        for (at, (value, of)) in keys.iter().zip(types).enumerate() {
            let mut wanted = self.bind(value)?;
            let mut member = Expression::leaf(Operator::Column(at), of.clone(), result.span);
            comparable(&mut wanted, &mut member)?;
            let common = wanted.of.common(&member.of).unwrap_or(member.of.clone());
            pairs.push((wanted.cast_to(&common).sortable(), member.cast_to(&common).sortable()));
        }
        let (wanted, members) = pairs.into_iter().unzip();
        result.members.get_or_init(|| members);
        Ok(wanted)
    }
}

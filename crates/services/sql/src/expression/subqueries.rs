//! Subqueries within expressions. None depends on the row around it, so each runs once, before its query.

use super::binder::Binder;
use super::coercions::comparable;
use super::{Expression, Operator, TextKind};
use crate::error::{Checked, Span, SqlError};
use crate::syntax::tree::{Select, Term, TermForm};
use crate::types::{RowKey, SqlType, is_same};
use ottla_connector::Value;
use std::collections::HashSet;
use std::sync::{Arc, OnceLock};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum SubqueryUse {
    Scalar,
    Exists,
    In,
}

#[derive(Debug)]
pub(crate) struct SubqueryResult {
    pub(crate) usage: SubqueryUse,
    pub(crate) span: Span,
    /// For `IN`, what the left side is compared with in each row.
    pub(crate) members: OnceLock<Vec<Expression>>,
    /// The kind of its only column.
    pub(crate) text_kind: OnceLock<TextKind>,
    pub(crate) rows: OnceLock<SubqueryRows>,
}

/// The distinct rows of a subquery.
#[derive(Default, Debug)]
pub(crate) struct SubqueryRows {
    complete: HashSet<RowKey>,
    with_nulls: HashSet<RowKey>,
}

pub(crate) trait SubqueryPlanner {
    /// Plans a query whose rows will be put into `result`, and returns the types of its columns.
    fn subquery(&self, select: &Select, result: Arc<SubqueryResult>) -> Checked<Vec<SqlType>>;
}

/// The operands of two uses are compared by their expressions.
impl PartialEq for SubqueryResult {
    fn eq(&self, other: &SubqueryResult) -> bool {
        self.span.start == other.span.start
    }
}

impl SubqueryResult {
    /// Returns the value of the expression. `wanted` is the left side of `IN`.
    pub(super) fn value(&self, wanted: Vec<Value>) -> Value {
        let rows = self.rows.get().expect("a subquery runs before the query around it");
        match self.usage {
            SubqueryUse::Scalar => rows.iter().flatten().next().cloned().unwrap_or_default(),
            SubqueryUse::Exists => Value::Boolean(rows.iter().next().is_some()),
            SubqueryUse::In => rows.has(&RowKey(wanted)).map_or(Value::Null, Value::Boolean),
        }
    }
}

impl SubqueryRows {
    /// Returns whether the row is new.
    pub(crate) fn insert(&mut self, row: Vec<Value>) -> bool {
        let rows = if row.contains(&Value::Null) { &mut self.with_nulls } else { &mut self.complete };
        rows.insert(RowKey(row))
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &[Value]> {
        self.complete.iter().chain(&self.with_nulls).map(|row| &row.0[..])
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
        let planner = self.finite_only(term.span, "a subquery", "store it as a table, and join that")?;
        let usage = match term.form {
            TermForm::Exists(_) => SubqueryUse::Exists,
            TermForm::InQuery(_) => SubqueryUse::In,
            _ => SubqueryUse::Scalar,
        };
        let result = Arc::new(SubqueryResult {
            usage,
            span: select.span,
            members: OnceLock::new(),
            text_kind: OnceLock::new(),
            rows: OnceLock::new(),
        });
        let types = planner.subquery(select, result.clone())?;
        let operator = Operator::Subquery(result.clone());
        match (usage, &types[..]) {
            (SubqueryUse::Exists, _) => Ok(Expression::leaf(operator, SqlType::Boolean, term.span)),
            (SubqueryUse::Scalar, [of]) => Ok(Expression::leaf(operator, of.clone(), term.span)),
            (SubqueryUse::Scalar, _) => Err(select.span.error("this subquery must have one column")),
            (SubqueryUse::In, _) => {
                let operands = self.left_of_in(&term.operands[0], &types, &result)?;
                Ok(Expression { operator, operands, of: SqlType::Boolean, span: term.span })
            }
        }
    }

    /// Binds the value or the row before `IN`, and notes in `result` what each of its values is compared with.
    fn left_of_in(&mut self, left: &Term, types: &[SqlType], result: &SubqueryResult) -> Checked<Vec<Expression>> {
        let values = if left.form == TermForm::Row { &left.operands[..] } else { std::slice::from_ref(left) };
        if values.len() != types.len() {
            return Err(result.span.error("this subquery must have one column for each value before IN"));
        }
        let mut pairs = Vec::new();
        for (at, (value, of)) in values.iter().zip(types).enumerate() {
            let mut wanted = self.bind(value)?;
            let mut member = Expression::leaf(Operator::Column(at), of.clone(), result.span);
            comparable(&mut wanted, &mut member)?;
            let common = wanted.of.common(&member.of).unwrap_or(member.of.clone());
            pairs.push((self.sortable(wanted.cast_to(&common)), self.sortable(member.cast_to(&common))));
        }
        let (wanted, members) = pairs.into_iter().unzip();
        result.members.get_or_init(|| members);
        Ok(wanted)
    }
}

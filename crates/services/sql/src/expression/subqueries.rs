//! Subqueries within expressions. None depends on the row around it, so each runs once, before its query.

use super::binder::Binder;
use super::coercions::comparable;
use super::{Expression, Operator, TextKind};
use crate::error::{Checked, Span, SqlError};
use crate::syntax::tree::{Select, Term, TermForm};
use crate::types::{RowKey, SqlType};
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
    pub(crate) member: OnceLock<Expression>,
    /// The kind of its only column.
    pub(crate) text_kind: OnceLock<TextKind>,
    pub(crate) rows: OnceLock<HashSet<RowKey>>,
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
            SubqueryUse::Scalar => rows.iter().flat_map(|row| &row.0).next().cloned().unwrap_or_default(),
            SubqueryUse::Exists => Value::Boolean(!rows.is_empty()),
            SubqueryUse::In if rows.is_empty() => Value::Boolean(false),
            SubqueryUse::In if wanted == [Value::Null] => Value::Null,
            SubqueryUse::In if rows.contains(&RowKey(wanted)) => Value::Boolean(true),
            SubqueryUse::In if rows.contains(&RowKey(vec![Value::Null])) => Value::Null,
            SubqueryUse::In => Value::Boolean(false),
        }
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
            member: OnceLock::new(),
            text_kind: OnceLock::new(),
            rows: OnceLock::new(),
        });
        let types = planner.subquery(select, result.clone())?;
        let operator = Operator::Subquery(result.clone());
        match (usage, &types[..]) {
            (SubqueryUse::Exists, _) => Ok(Expression::leaf(operator, SqlType::Boolean, term.span)),
            (SubqueryUse::Scalar, [of]) => Ok(Expression::leaf(operator, of.clone(), term.span)),
            (SubqueryUse::In, [of]) => {
                let mut wanted = self.bind(&term.operands[0])?;
                let mut member = Expression::leaf(Operator::Column(0), of.clone(), select.span);
                comparable(&mut wanted, &mut member)?;
                let common = wanted.of.common(&member.of).unwrap_or(member.of.clone());
                result.member.get_or_init(|| self.sortable(member.cast_to(&common)));
                Ok(self.sortable(wanted.cast_to(&common)).within(operator, SqlType::Boolean))
            }
            (SubqueryUse::Scalar | SubqueryUse::In, _) => Err(select.span.error("this subquery must have one column")),
        }
    }
}

//! The tree of an expression.

use super::SubqueryResult;
use crate::error::Span;
use crate::functions::{CallSite, FunctionBody, LambdaUse};
use crate::syntax::tree::{Arithmetic, Comparison, OverClause};
use crate::types::{SqlType, TimeRules, time};
use ottla_connector::Value;
use std::sync::Arc;

#[derive(Clone, Debug)]
pub(crate) struct Expression {
    pub(crate) operator: Operator,
    pub(crate) operands: Vec<Expression>,
    pub(crate) of: SqlType,
    pub(crate) span: Span,
}

/// The operands are those of the term with the same name.
#[derive(Clone, PartialEq, Debug)]
pub(crate) enum Operator {
    Constant(Value),
    /// A position in the row.
    Column(usize),
    /// A parameter of a lambda, counted from the innermost and last one.
    Parameter(usize),
    /// The start (0) or the end (1) of the group's window. The planner replaces it by a column.
    WindowBound(usize),
    Field(usize),
    Subscript,
    Cast,
    Negate,
    Arithmetic(Arithmetic),
    Comparison(Comparison),
    IsNull,
    IsDistinct,
    Between,
    In,
    /// `IN` with constants in their order.
    InSorted,
    /// With its escape character.
    Like(Option<char>),
    Not,
    And,
    Or,
    Case,
    CaseOf,
    Array,
    Map,
    Struct,
    /// The planner replaces the call of an aggregate or of a function that makes rows by a column.
    Call(Arc<CallSite>),
    /// The collection, the first state of `REDUCE`, and the bodies.
    Lambdas(LambdaUse),
    /// The operand, with false in place of null. ksqlDB computes its comparisons so.
    NullAsFalse,
    /// The text of the operand, or if that is a time of ISO 8601, a text that sorts by this time.
    SortableTime(TimeRules),
    /// The days of an interval: those that its text names, or each whole 24 hours of its value.
    IntervalDays,
    /// The interval between the times in two inferred texts.
    TextDifference,
    /// For `IN`, the operand is the value that is looked for.
    Subquery(Arc<SubqueryResult>),
    /// `NOW()` in a view. Its planner replaces it by a column.
    Now,
    /// What a view has computed ahead for a subquery: a struct with the value, or the text of the error.
    Outcome,
    /// The operands are the keys of `PARTITION BY`, those of `ORDER BY`, and the arguments. The planner replaces it by a column.
    Over(Arc<CallSite>, Box<OverClause>),
}

/// A column is the same under each type that [`Expression::cast_to`] gives it, so it still is the key of its records.
impl PartialEq for Expression {
    fn eq(&self, other: &Expression) -> bool {
        let is_alike = || self.column().is_some() && self.of.declarable() == other.of.declarable();
        self.operator == other.operator && self.operands == other.operands && (self.of == other.of || is_alike())
    }
}

impl Expression {
    pub(crate) fn leaf(operator: Operator, of: SqlType, span: Span) -> Expression {
        Expression { operator, operands: Vec::new(), of, span }
    }

    /// Returns an operator that is applied to this expression alone.
    pub(crate) fn within(self, operator: Operator, of: SqlType) -> Expression {
        Expression { operator, of, span: self.span, operands: vec![self] }
    }

    /// Returns the expression whose values have the order and the equality of this one, whatever its type is.
    pub(crate) fn sortable(self, rules: TimeRules) -> Expression {
        match &self.operator {
            _ if self.of == SqlType::CalendarInterval => self.cast_to(&SqlType::Interval),
            _ if !self.of.has_times() => self,
            Operator::Constant(value) => {
                let key = value
                    .as_str()
                    .and_then(|text| time::sortable_time(text, rules))
                    .map_or_else(|| value.clone(), Value::String);
                Expression::leaf(Operator::Constant(key), SqlType::String, self.span)
            }
            _ if rules == TimeRules::Coarse => self.within(Operator::SortableTime(rules), SqlType::String),
            _ => self.within(Operator::SortableTime(TimeRules::Exact), SqlType::String),
        }
    }

    /// Lets each time that is read from a text end at its ms, as the times in topics do.
    pub(super) fn cut_to_ms(&mut self) {
        self.operands.iter_mut().for_each(Expression::cut_to_ms);
        match (&mut self.operator, &mut self.operands[..]) {
            _ if !self.of.has_micros() => {}
            (Operator::Constant(value), _) => {
                *value =
                    time::micros(value).and_then(|it| time::of_micros(it, &self.of.declarable())).unwrap_or_default();
            }
            (Operator::Cast, [text]) if text.of.is_text() => *text = text.clone().cast_to(&self.of.declarable()),
            _ => {}
        }
    }

    /// Returns `CASE WHEN test THEN self END`.
    pub(crate) fn only_if(self, test: Expression) -> Expression {
        let null = Expression::leaf(Operator::Constant(Value::Null), self.of.clone(), self.span);
        Expression { operator: Operator::Case, of: self.of.clone(), span: self.span, operands: vec![test, self, null] }
    }

    /// Returns this expression, or where it is null another one of the same type.
    pub(crate) fn or_else(self, other: Expression) -> Expression {
        let test = self.clone().within(Operator::IsNull, SqlType::Boolean);
        Expression { operator: Operator::Case, of: self.of.clone(), span: self.span, operands: vec![test, other, self] }
    }

    /// Returns the conditions that `AND` joins.
    pub(crate) fn conjuncts(&self) -> Vec<&Expression> {
        match self.operator {
            Operator::And => self.operands.iter().flat_map(Expression::conjuncts).collect(),
            Operator::NullAsFalse => self.operands[0].conjuncts(),
            _ => vec![self],
        }
    }

    pub(super) fn uncast(&self) -> &Expression {
        if self.operator == Operator::Cast { &self.operands[0] } else { self }
    }

    pub(crate) fn is_over(&self) -> bool {
        matches!(self.operator, Operator::Over(..))
    }

    /// Returns the column at a position that has the value of this expression.
    pub(crate) fn as_column(&self, at: usize) -> Expression {
        Expression::leaf(Operator::Column(at), self.of.clone(), self.span)
    }

    /// Returns the position, if this is a column and nothing else.
    pub(crate) fn column(&self) -> Option<usize> {
        if let Operator::Column(at) = self.operator { Some(at) } else { None }
    }

    pub(crate) fn cast_to(self, of: &SqlType) -> Expression {
        let keeps_values = self.of.is_text() && of.is_text()
            || of.has_micros() && self.of.declarable() == of.declarable()
            || of.has_any_scale() && self.of.is_integer()
            || self.of.uncut() == of.uncut();
        if self.of == *of || keeps_values && matches!(self.operator, Operator::Column(_) | Operator::Constant(_)) {
            return Expression { of: of.clone(), ..self };
        }
        Expression { operator: Operator::Cast, of: of.clone(), span: self.span, operands: vec![self] }
    }

    /// Returns the first part, from the outside in, that is wanted.
    pub(crate) fn find(&self, is_wanted: &dyn Fn(&Expression) -> bool) -> Option<&Expression> {
        if is_wanted(self) { Some(self) } else { self.operands.iter().find_map(|operand| operand.find(is_wanted)) }
    }

    /// Replaces the outermost parts for which `replacement` returns something.
    pub(crate) fn replace(&mut self, replacement: &mut dyn FnMut(&Expression) -> Option<Expression>) {
        match replacement(self) {
            Some(new) => *self = new,
            None => self.operands.iter_mut().for_each(|operand| operand.replace(replacement)),
        }
    }

    /// Returns the positions of the columns that it reads.
    pub(crate) fn columns(&self) -> Vec<usize> {
        self.column().into_iter().chain(self.operands.iter().flat_map(Expression::columns)).collect()
    }

    pub(crate) fn move_columns(&mut self, new_position: &dyn Fn(usize) -> usize) {
        self.replace(&mut |part| part.column().map(|at| part.as_column(new_position(at))));
    }

    pub(crate) fn site(&self) -> Option<&Arc<CallSite>> {
        if let Operator::Call(site) = &self.operator { Some(site) } else { None }
    }

    pub(crate) fn is_aggregate(&self) -> bool {
        self.site().is_some_and(|site| matches!(site.function.body, FunctionBody::Aggregate(_)))
    }

    pub(crate) fn makes_rows(&self) -> bool {
        self.site().is_some_and(|site| matches!(site.function.body, FunctionBody::Rows(_)))
    }
}

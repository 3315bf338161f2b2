//! What a plan may assume about an expression.

use crate::budget::QueryBudget;
use crate::expression::{EvaluationRules, Expression, Operator};
use crate::functions::FunctionBody;
use crate::syntax::tree::Comparison;
use crate::types::{SqlType, compare};
use ottla_connector::Value;
use std::ops::Range;

/// The memory for computing a constant. One that needs more is computed for each row.
const CONSTANT_BYTES_MAX: usize = 1 << 10;

impl Expression {
    /// Returns whether it reads the clock or chance, as only a call without arguments does.
    pub(crate) fn is_volatile(&self) -> bool {
        let is_volatile = |part: &Expression| part.site().is_some() && part.operands.is_empty() && !part.is_aggregate();
        self.find(&is_volatile).is_some()
    }

    /// Returns whether it never fails and is not volatile, so that no result depends on the rows for which it is computed.
    pub(crate) fn is_safe(&self) -> bool {
        let is_safe = match &self.operator {
            Operator::Constant(_)
            | Operator::Column(_)
            | Operator::Now
            | Operator::Field(_)
            | Operator::Subscript
            | Operator::Comparison(_)
            | Operator::IsNull
            | Operator::IsDistinct
            | Operator::Between
            | Operator::In => true,
            Operator::InSorted
            | Operator::Like(_)
            | Operator::Not
            | Operator::And
            | Operator::Or
            | Operator::Case
            | Operator::CaseOf
            | Operator::Array
            | Operator::Struct
            | Operator::NullAsFalse
            | Operator::SortableTime(_) => true,
            Operator::Cast => never_fails(&self.operands[0].of, &self.of),
            Operator::Subquery(result) => !result.can_fail(),
            _ => false,
        };
        is_safe && self.operands.iter().all(Expression::is_safe)
    }

    pub(crate) fn is_within(&self, positions: &Range<usize>) -> bool {
        self.find(&|part| part.column().is_some_and(|at| !positions.contains(&at))).is_none()
    }

    /// Returns `self IS NOT NULL`.
    pub(super) fn not_null(self) -> Expression {
        self.within(Operator::IsNull, SqlType::Boolean).within(Operator::Not, SqlType::Boolean)
    }

    pub(super) fn parts(&self) -> usize {
        1 + self.operands.iter().map(Expression::parts).sum::<usize>()
    }

    pub(crate) fn constant(&self) -> Option<&Value> {
        if let Operator::Constant(value) = &self.operator { Some(value) } else { None }
    }

    /// Returns the conditions that `AND` joins, with their constant parts computed.
    pub(super) fn tests(&self) -> Vec<Expression> {
        let all = self.conjuncts().into_iter().map(|test| test.clone().folded());
        all.filter(|test| test.constant() != Some(&Value::Boolean(true))).collect()
    }

    /// Computes its constant parts, except those that fail, and sorts constant lists.
    pub(super) fn folded(mut self) -> Expression {
        self.fold();
        self
    }

    fn fold(&mut self) {
        self.operands.iter_mut().for_each(Expression::fold);
        let are_constant = |all: &[Expression]| !all.is_empty() && all.iter().all(|it| it.constant().is_some());
        let is_scalar = !self.is_aggregate() && !self.makes_rows() && !self.is_over();
        if are_constant(&self.operands) && is_scalar && !matches!(self.operator, Operator::Subquery(_)) {
            let budget = QueryBudget::new(CONSTANT_BYTES_MAX, None);
            if let Ok(value) = self.evaluate(&[], EvaluationRules { is_lenient: false, budget: Some(&budget) }) {
                *self = Expression::leaf(Operator::Constant(value), self.of.clone(), self.span);
            }
        }
        // Beside doubles, two large integers may both equal a third value, so such a list has no order.
        if let (Operator::In, [_, items @ ..]) = (&self.operator, &mut self.operands[..])
            && are_constant(items)
            && items.iter().all(|item| (item.of == SqlType::Double) == (items[0].of == SqlType::Double))
        {
            let value = |item: &'_ Expression| item.constant().cloned().unwrap_or_default();
            items.sort_by(|left, right| compare(&value(left), &value(right)));
            self.operator = Operator::InSorted;
        }
    }

    /// Returns the sides of an equality with one type, if each has columns and only those of its own side of a join.
    pub(super) fn key_pair(&self, sides: &[Range<usize>; 2]) -> Option<[Expression; 2]> {
        let fits = |key: &Expression, side| key.is_within(side) && !key.columns().is_empty();
        let [left, mut right] = self.equated(|left, right| fits(left, &sides[0]) && fits(right, &sides[1]))?;
        right.move_columns(&|at| at - sides[1].start);
        Some([left, right])
    }

    /// Returns the sides of an equality with one type, in the order that `fits` admits.
    pub(super) fn equated(&self, fits: impl Fn(&Expression, &Expression) -> bool) -> Option<[Expression; 2]> {
        let (Operator::Comparison(Comparison::Equal), [first, second]) = (&self.operator, &self.operands[..]) else {
            return None;
        };
        let pair = [[first, second], [second, first]].into_iter().find(|[left, right]| fits(left, right))?;
        let common = first.of.common(&second.of)?;
        Some(pair.map(|key| key.clone().cast_to(&common)))
    }

    /// Returns whether a condition cannot be true for a row that has only nulls at some positions.
    pub(super) fn rejects_nulls(&self, side: &Range<usize>) -> bool {
        match (&self.operator, &self.operands[..]) {
            (Operator::And | Operator::NullAsFalse, all) => all.iter().any(|test| test.rejects_nulls(side)),
            (Operator::Or, all) => all.iter().all(|test| test.rejects_nulls(side)),
            (Operator::Not, [test]) if test.operator == Operator::IsNull => test.operands[0].is_null_without(side),
            _ => self.is_null_without(side),
        }
    }

    fn is_null_without(&self, side: &Range<usize>) -> bool {
        let deciding = match &self.operator {
            Operator::Column(at) => return side.contains(at),
            Operator::Call(site) if matches!(site.function.body, FunctionBody::Strict(_)) => &self.operands[..],
            Operator::Field(_)
            | Operator::Cast
            | Operator::Negate
            | Operator::Arithmetic(_)
            | Operator::Comparison(_)
            | Operator::Like(_)
            | Operator::Not
            | Operator::SortableTime(_) => &self.operands,
            Operator::Between | Operator::In | Operator::InSorted => &self.operands[..1],
            _ => &[],
        };
        deciding.iter().any(|operand| operand.is_null_without(side))
    }

    /// Returns whether a condition is the same for all rows of a group. These may differ in the sign of a zero, or in the
    /// spelling of a time.
    pub(super) fn respects_groups(&self) -> bool {
        match (&self.operator, &self.operands[..]) {
            (Operator::Column(_), _) => {
                !self.of.contains(|of| of.has_times() || matches!(of, SqlType::Double | SqlType::Map(..)))
            }
            (Operator::SortableTime(_) | Operator::IsNull, [value]) if value.column().is_some() => true,
            // The binder has put `SortableTime` around a text that is compared with a time.
            (Operator::Comparison(Comparison::Equal) | Operator::InSorted, [value, items @ ..])
                if value.column().is_some() && items.iter().all(|item| item.constant().is_some()) =>
            {
                true
            }
            (_, all) => all.iter().all(Expression::respects_groups),
        }
    }
}

fn never_fails(from: &SqlType, to: &SqlType) -> bool {
    let is_wider_number = from.is_number() && to.is_number() && from.common(to).as_ref() == Some(to);
    *from == SqlType::Null || from.is_text() && to.is_text() || is_wider_number || to.is_cut() && from.cut() == *to
}

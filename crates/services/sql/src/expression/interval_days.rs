//! Finds which part of an interval are days, for `EXTRACT`.
//!
//! PostgreSQL keeps the days of an interval apart from its hours: `'36 hours'` has no day, and `'1 day 12 hours'` has one. The
//! value of an interval is only its length, because stores, keys and comparisons use that. So the days are computed beside it, from
//! the expression. Where that does not show them, each 24 hours are a day, as in the difference of two timestamps.

use super::binder::{Binder, constant};
use super::{Expression, Operator};
use crate::error::Checked;
use crate::types::{SqlType, TimeRules};
use ottla_connector::Value;

fn is_interval(value: &Expression) -> bool {
    matches!(value.of, SqlType::Interval | SqlType::CalendarInterval)
}

fn days_of_value(value: &Expression) -> Expression {
    value.clone().within(Operator::IntervalDays, SqlType::BigInt)
}

impl Binder<'_> {
    /// Gives a call of `DATE_PART` the days of its interval as a third operand, unless they follow from its length.
    pub(super) fn with_interval_days(&self, mut call: Expression) -> Checked<Expression> {
        let interval = &call.operands[1];
        if self.rules.times != TimeRules::Coarse && is_interval(interval) {
            let days = Some(self.days(interval)?).filter(|days| *days != days_of_value(interval));
            call.operands.extend(days);
        }
        Ok(call)
    }

    fn written_days(&self, literal: &Expression) -> Option<i64> {
        self.interval_days.get(&[literal.span.start, literal.span.end]).copied()
    }

    fn lacks_days(&self, interval: &Expression) -> bool {
        let mut parts = interval.operands.iter().filter(|part| is_interval(part)).peekable();
        match (&interval.operator, &interval.operands[..]) {
            (Operator::Constant(value), _) => *value == Value::Null || self.written_days(interval) == Some(0),
            (Operator::Arithmetic(_), [left, _]) if left.of.is_time_of_day() => true,
            // This cast turns months into days.
            (Operator::Cast, [months]) if months.of == SqlType::CalendarInterval => false,
            _ => parts.peek().is_some() && parts.all(|part| self.lacks_days(part)),
        }
    }

    fn days(&self, interval: &Expression) -> Checked<Expression> {
        let span = interval.span;
        let of_parts = || -> Checked<Expression> {
            let days = |part: &Expression| if is_interval(part) { self.days(part) } else { Ok(part.clone()) };
            let operands = interval.operands.iter().map(days).collect::<Checked<_>>()?;
            Ok(Expression { operator: interval.operator.clone(), operands, of: SqlType::BigInt, span })
        };
        Ok(match (&interval.operator, &interval.operands[..]) {
            _ if self.lacks_days(interval) => constant(Value::Int64(0), span),
            (Operator::Constant(_), _) if let Some(days) = self.written_days(interval) => {
                constant(Value::Int64(days), span)
            }
            (Operator::Cast, [text]) if text.of.is_text() => days_of_value(text),
            (Operator::Cast, [inner]) if inner.of == SqlType::Interval => self.days(inner)?,
            (Operator::Field(_), [inner]) | (Operator::Struct, [_, inner]) if is_interval(inner) => self.days(inner)?,
            (Operator::Arithmetic(_) | Operator::Negate | Operator::Case, all) if all.iter().any(is_interval) => {
                of_parts()?
            }
            (Operator::CaseOf, [compared, ..]) if !is_interval(compared) => of_parts()?,
            (Operator::Call(site), _) if site.function.name == "COALESCE" => {
                self.built_in("COALESCE", of_parts()?.operands, span)?
            }
            (Operator::Call(site), [_])
                if matches!(site.function.name, "SUM" | "AVG") && !site.modifiers.is_distinct =>
            {
                self.built_in(site.function.name, of_parts()?.operands, span)?.cast_to(&SqlType::BigInt)
            }
            _ => days_of_value(interval),
        })
    }
}

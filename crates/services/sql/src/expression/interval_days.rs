//! Finds which part of an interval are days, for `EXTRACT`.
//!
//! PostgreSQL keeps the days of an interval apart from its hours: `'36 hours'` has no day, and `'1 day 12 hours'` has one. The
//! value of an interval is only its length, because stores, keys and comparisons use that. So the days are computed beside it, from
//! the expression. Where that does not show them, each 24 hours are a day, as in the difference of two timestamps.
//!
//! A subquery hides its expressions, so it returns such an interval as a *dated interval*: a struct of the interval and its days.
//! The query around it names only the first field.

use super::binder::{Binder, constant};
use super::{Expression, Operator};
use crate::error::Checked;
use crate::types::{SqlType, TimeRules};
use ottla_connector::Value;

/// The name of the second field of a dated interval. No name in a statement can have this character.
const DAYS_FIELD: &str = "\0days";

fn is_interval(value: &Expression) -> bool {
    matches!(value.of, SqlType::Interval | SqlType::CalendarInterval)
}

fn days_of_value(value: &Expression) -> Expression {
    value.clone().within(Operator::IntervalDays, SqlType::BigInt)
}

impl Expression {
    pub(crate) fn is_dated(&self) -> bool {
        matches!(&self.of, SqlType::Struct(fields) if fields.last().is_some_and(|(name, _)| name == DAYS_FIELD))
    }

    /// Returns the interval within a dated one, and any other value as it is.
    pub(crate) fn undated(self) -> Expression {
        match self.of.parts().first().filter(|_| self.is_dated()).map(|of| (*of).clone()) {
            Some(of) => self.within(Operator::Field(0), of),
            None => self,
        }
    }

    /// Returns a dated interval of a type, from any value that this type holds.
    pub(crate) fn dated_as(self, of: &SqlType) -> Expression {
        let interval = self.undated();
        let days = interval.carried_days();
        let interval = interval.cast_to(of);
        let days = days.unwrap_or_else(|| days_of_value(&interval));
        interval.dated(days)
    }

    fn dated(self, days: Expression) -> Expression {
        let of =
            SqlType::Struct(vec![("interval".to_owned(), self.of.clone()), (DAYS_FIELD.to_owned(), days.of.clone())]);
        Expression { operator: Operator::Struct, of, span: self.span, operands: vec![self, days] }
    }

    /// Returns the days of an interval that comes out of a dated one.
    fn carried_days(&self) -> Option<Expression> {
        let whole = self.operands.first().filter(|whole| self.operator == Operator::Field(0) && whole.is_dated())?;
        Some(whole.clone().within(Operator::Field(1), SqlType::BigInt))
    }
}

impl Binder<'_> {
    /// Returns an output as a dated interval, unless it is no interval or its days follow from its length.
    /// `DISTINCT` would tell equal intervals apart by their days, so `is_distinct` admits only days that are the same in all rows.
    pub(crate) fn dated(&self, output: &Expression, is_distinct: bool) -> Option<Expression> {
        let days = (self.rules.times == TimeRules::Exact && is_interval(output)).then(|| self.days(output))?.ok()?;
        let is_null = output.clone().within(Operator::IsNull, SqlType::Boolean);
        let is_needed = days != days_of_value(output) && (!is_distinct || days.constant().is_some());
        is_needed.then(|| output.clone().dated(days.only_if(is_null.within(Operator::Not, SqlType::Boolean))))
    }

    /// Lets a value use the days of each key that comes out of a dated interval. Those days are no key themselves.
    pub(crate) fn group_days(&self, keys: &[Expression], value: &mut Expression) -> Checked<()> {
        for days in keys.iter().filter_map(Expression::carried_days) {
            let least = self.built_in("MIN", vec![days.clone()], days.span)?;
            value.replace(&mut |part| {
                if *part == days { Some(least.clone()) } else { part.is_aggregate().then(|| part.clone()) }
            });
        }
        Ok(())
    }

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
            _ if let Some(days) = interval.carried_days() => days,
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
            (Operator::Call(site), [inner])
                if matches!(site.function.name, "MIN" | "MAX") && inner.find(&Expression::is_dated).is_some() =>
            {
                self.built_in(&format!("{}_BY", site.function.name), vec![self.days(inner)?, inner.clone()], span)?
            }
            _ => days_of_value(interval),
        })
    }
}

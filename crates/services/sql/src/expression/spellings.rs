//! Binds the operators that become other expressions, depending on the types of their operands.

use super::binder::{self, Binder, constant};
use super::coercions::{as_timestamp, text_literal};
use super::{Expression, Operator};
use crate::error::{Checked, Span};
use crate::syntax::tree::{Arithmetic, Identifier, IntervalLiteral, Term, TypeSyntax};
use crate::types::{SqlType, cast_target};
use ottla_connector::Value;

pub(super) fn interval(IntervalLiteral { months, ms, .. }: IntervalLiteral, span: Span) -> Expression {
    let (value, of) = match months {
        0 => (Value::Int64(ms), SqlType::Interval),
        _ => (Value::Struct(vec![Value::Int32(months), Value::Int64(ms)]), SqlType::CalendarInterval),
    };
    Expression::leaf(Operator::Constant(value), of, span)
}

fn calculated(operator: Arithmetic, operands: Vec<Expression>, span: Span) -> Checked<Expression> {
    Ok(Expression {
        operator: Operator::Arithmetic(operator),
        of: binder::arithmetic(operator, &operands)?,
        operands,
        span,
    })
}

/// Returns an interval with months. It is null if its months are.
fn of_parts(months: Expression, rest: Expression) -> Expression {
    let is_present = months.clone().within(Operator::IsNull, SqlType::Boolean).within(Operator::Not, SqlType::Boolean);
    Expression {
        operator: Operator::Struct,
        of: SqlType::CalendarInterval,
        span: months.span,
        operands: vec![months, rest],
    }
    .only_if(is_present)
}

impl Binder<'_> {
    /// Binds `CURRENT_TIMESTAMP` and the like. Returns None for any other name.
    pub(super) fn present_time(&mut self, name: &Identifier) -> Option<Checked<Expression>> {
        let of = match name.name().as_str() {
            "CURRENT_TIMESTAMP" => SqlType::Timestamp,
            "LOCALTIMESTAMP" => SqlType::LocalTimestamp,
            "CURRENT_DATE" => SqlType::Date,
            "CURRENT_TIME" => SqlType::Time,
            _ => return None,
        };
        let now = Identifier { typed: "NOW".to_owned(), ..name.clone() };
        Some(self.call(&now, &[], name.span).map(|now| now.cast_to(&of)))
    }

    pub(super) fn arithmetic(&mut self, operator: Arithmetic, term: &Term) -> Checked<Expression> {
        if matches!(operator, Arithmetic::Add | Arithmetic::Subtract) && self.scope.is_keyword_all(&term.operands[0]) {
            return self.behind_all(operator, &term.operands[1]);
        }
        let mut operands = vec![self.bind(&term.operands[0])?, self.bind(&term.operands[1])?];
        if operands[0].of == SqlType::Date && operands[1].of.declarable() == SqlType::Interval {
            operands[0] = operands[0].clone().cast_to(&SqlType::LocalTimestamp);
        }
        if let Some(at) = operands.iter().position(|it| it.of == SqlType::CalendarInterval) {
            let months = operands.remove(at);
            return self.with_months(operator, (&term.operands[1 - at], operands.remove(0)), (at, months));
        }
        let has_time = operands.iter().any(|it| it.of.counts_ms());
        let subtracts_texts = operator == Arithmetic::Subtract && operands.iter().all(|it| it.of.is_text());
        if subtracts_texts && operands.iter().any(|it| it.of.has_times()) {
            return Ok(Expression {
                operator: Operator::TextDifference,
                operands,
                of: SqlType::Interval,
                span: term.span,
            });
        }
        if let (Arithmetic::Add | Arithmetic::Subtract, [date, days]) = (operator, &mut operands[..])
            && date.of.has_times()
            && days.of.is_integer()
        {
            // Of all times, only a date takes a number. Any other text fails.
            let pattern = constant(Value::String("yyyy-MM-dd".to_owned()), date.span);
            *date = self.built_in("PARSE_DATE", vec![date.clone(), pattern], date.span)?;
        }
        if has_time {
            term.operands.iter().zip(&mut operands).try_for_each(|(term, operand)| as_timestamp(term, operand))?;
        }
        let result = calculated(operator, operands, term.span)?;
        if self.is_postgres() {
            return self.postgres_arithmetic(operator, result);
        }
        if operator == Arithmetic::Divide {
            self.note_division(&result);
        }
        Ok(result)
    }

    /// Adds an interval with months to a time or an interval, subtracts it, or multiplies it. `at` is its position among the operands.
    fn with_months(
        &self,
        operator: Arithmetic,
        (term, mut other): (&Term, Expression),
        (at, interval): (usize, Expression),
    ) -> Checked<Expression> {
        let span = interval.span;
        if other.of.declarable() == SqlType::Interval && matches!(operator, Arithmetic::Add | Arithmetic::Subtract) {
            let mut both = vec![other.cast_to(&SqlType::CalendarInterval)];
            both.insert(at, interval);
            let parts = |field, of: SqlType| {
                both.iter().map(|it| it.clone().within(Operator::Field(field), of.clone())).collect()
            };
            let months = calculated(operator, parts(0, SqlType::Integer), span)?;
            return Ok(of_parts(months, calculated(operator, parts(1, SqlType::Interval), span)?));
        }
        let months = interval.clone().within(Operator::Field(0), SqlType::Integer);
        let rest = interval.within(Operator::Field(1), SqlType::Interval);
        if operator == Arithmetic::Multiply && other.of.is_integer() {
            let months = calculated(operator, vec![months, other.clone()], span)?.cast_to(&SqlType::Integer);
            return Ok(of_parts(months, calculated(operator, vec![rest, other], span)?));
        }
        as_timestamp(term, &mut other)?;
        let months = match (operator, at) {
            (Arithmetic::Add, _) if other.of.is_timestamp() || other.of == SqlType::Null => months,
            (Arithmetic::Subtract, 1) if other.of.is_timestamp() || other.of == SqlType::Null => {
                months.within(Operator::Negate, SqlType::Integer)
            }
            _ => {
                return Err(
                    span.error("months have no fixed length, so they can only be multiplied, added or subtracted")
                );
            }
        };
        calculated(operator, vec![self.built_in("ADD_MONTHS", vec![other, months], span)?, rest], span)
    }

    /// `||` joins texts, bytes or two arrays. Beside a text, any other value is cast to one.
    pub(super) fn concatenation(&mut self, term: &Term) -> Checked<Expression> {
        let mut parts = term.operands.iter().map(|it| self.bind(it)).collect::<Checked<Vec<_>>>()?;
        if parts.iter().any(|part| matches!(part.of, SqlType::Array(_))) {
            return self.built_in("ARRAY_CONCAT", parts, term.span);
        }
        if parts.iter().any(|part| part.of.is_text()) {
            for part in parts.iter_mut().filter(|part| !part.of.is_text()) {
                *part = if self.is_postgres() {
                    self.postgres_cast(part.clone(), &SqlType::String)?
                } else {
                    part.clone().cast_to(&binder::cast(part, SqlType::String)?)
                };
            }
        }
        if self.are_documents(&parts)? {
            return self.built_in("JSON_CONCAT", parts, term.span);
        }
        self.built_in(if self.rules.has_ksqldb_nulls { "CONCAT" } else { "TEXTCAT" }, parts, term.span)
    }

    /// `->` and `->>` with a text or a number enter a struct, a map, an array or the JSON in a text. Positions begin at 0.
    pub(super) fn member(&mut self, is_text: bool, term: &Term) -> Checked<Expression> {
        let whole = self.bind(&term.operands[0])?;
        let mut step = self.bind(&term.operands[1])?;
        let part = match (&whole.of, text_literal(&step)) {
            (of, _) if of.is_text() => {
                let function = if is_text { "JSON_EXTRACT_PATH_TEXT" } else { "JSON_EXTRACT_PATH" };
                return self.built_in(function, vec![whole, step.cast_to(&SqlType::String)], term.span);
            }
            (SqlType::Struct(_), Some(name)) => {
                let name = Identifier { typed: name.to_owned(), is_quoted: false, span: step.span };
                let (operator, of) = self.spelled_field(&whole, &name)?;
                whole.within(operator, of)
            }
            (of, _) => {
                if let (SqlType::Array(_), Operator::Constant(Value::Int32(at))) = (of, &mut step.operator) {
                    *at = at.saturating_add(1);
                }
                let mut operands = vec![whole, step];
                Expression {
                    operator: Operator::Subscript,
                    of: binder::subscript(&mut operands)?,
                    operands,
                    span: term.span,
                }
            }
        };
        if !is_text || !part.of.is_nested() {
            let text = SqlType::String.computed_from([&part.of]);
            return Ok(if is_text { plain_cast(part, text) } else { part });
        }
        let is_present =
            part.clone().within(Operator::IsNull, SqlType::Boolean).within(Operator::Not, SqlType::Boolean);
        Ok(self.built_in("TO_JSON_STRING", vec![part], term.span)?.only_if(is_present))
    }

    pub(super) fn rounding_cast(&mut self, syntax: &TypeSyntax, term: &Term) -> Checked<Expression> {
        let mut operand = self.bind(&term.operands[0])?;
        if let TypeSyntax::Named(name, numbers) = syntax
            && let ("VARCHAR", [length]) = (name.name().as_str(), &numbers[..])
        {
            let text = binder::cast(&operand, SqlType::String).map(|of| operand.cast_to(&of))?;
            return self.built_in("LEFT", vec![text, constant(Value::Int64((*length).into()), term.span)], term.span);
        }
        let to = cast_target(syntax, self.types)?;
        if to.is_temporal() && operand.of == SqlType::BigInt || to == SqlType::Date && operand.of.is_text() {
            as_timestamp(&term.operands[0], &mut operand)?;
        }
        let to = binder::cast(&operand, to)?;
        if matches!(to, SqlType::Integer | SqlType::BigInt)
            && (matches!(operand.of, SqlType::Double | SqlType::Decimal { .. }) || operand.of.has_any_scale())
        {
            let function = if operand.of == SqlType::Double { "ROUND_EVEN" } else { "ROUND_AWAY" };
            operand = self.built_in(function, vec![operand], term.span)?;
        }
        Ok(plain_cast(operand, to))
    }
}

/// JSON that is cast to a text is another expression than that JSON, also in the key of a stored result.
fn plain_cast(operand: Expression, to: SqlType) -> Expression {
    if operand.of.contains(SqlType::has_json) { operand.within(Operator::Cast, to) } else { operand.cast_to(&to) }
}

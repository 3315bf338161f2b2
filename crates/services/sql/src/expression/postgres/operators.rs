//! PostgreSQL's operators, and the types that they show for parameters.

use crate::error::Checked;
use crate::expression::binder::{Binder, constant};
use crate::expression::coercions::text_literal;
use crate::expression::{Expression, Operator};
use crate::syntax::parameter_number;
use crate::syntax::tree::{Arithmetic, Dialect, Term, TermForm};
use crate::types::SqlType;
use crate::types::time::DAY_MS;
use ottla_connector::Value;

impl Binder<'_> {
    pub(in crate::expression) fn is_postgres(&self) -> bool {
        self.rules.dialect == Dialect::Postgres
    }

    /// Returns None for a term that is bound as in the other dialect.
    pub(in crate::expression) fn postgres_term(&mut self, term: &Term) -> Checked<Option<Expression>> {
        if !self.is_postgres() {
            return Ok(None);
        }
        Ok(Some(match (&term.form, term.operands.first()) {
            (_, Some(value)) if parameter_number(term).is_some() => self.bind(value)?,
            (_, None) if parameter_number(term).is_some() => {
                self.built_in("AS_VALUE", vec![constant(Value::Null, term.span)], term.span)?
            }
            (TermForm::Call(name) | TermForm::Aggregate(name, _), _) => self.postgres_call(name, term)?,
            (TermForm::Over(clause), Some(Term { form: TermForm::Call(name), .. })) if name.typed == "ntile" => {
                self.over(clause, term)?.cast_to(&SqlType::Integer)
            }
            (TermForm::Cast(syntax) | TermForm::RoundingCast(syntax), _) => self.postgres_cast_term(syntax, term)?,
            (TermForm::Member(is_text), _) => {
                let json = self.json_member(term)?;
                if *is_text { self.built_in("JSONB_TEXT", vec![json], term.span)? } else { json }
            }
            (TermForm::Column(name), _) if !name.is_quoted && name.typed == "current_time" => {
                return Err(term.span.unsupported("a time with a zone"));
            }
            // An interval has one length here, so it could not show both parts.
            (TermForm::Interval(it), _)
                if it.days.signum() * it.ms.saturating_sub(it.days.saturating_mul(DAY_MS)).signum() < 0 =>
            {
                return Err(term.span.unsupported("an interval whose days and time have different signs"));
            }
            (TermForm::Map | TermForm::Struct(_), _) => {
                return Err(term.span.unsupported("In the dialect postgresql, a MAP or STRUCT"));
            }
            _ => return Ok(None),
        }))
    }

    fn json_member(&mut self, term: &Term) -> Checked<Expression> {
        let whole = self.bind(&term.operands[0])?;
        let step = self.bind(&term.operands[1])?;
        if !step.of.is_text() && step.constant().and_then(Value::as_i64).is_none_or(|position| position < 0) {
            return Err(step.span.unsupported("a position from the end of a JSON array"));
        }
        self.note(|uses| uses.found.extend(text_literal(&step).map(str::to_owned)));
        let whole = if whole.of.is_nested() { self.json_or_null(whole)? } else { whole };
        self.built_in("JSON_EXTRACT_PATH", vec![whole, step.cast_to(&SqlType::String)], term.span)
    }

    /// Changes the operands of a usual operator, so that it gives PostgreSQL's result.
    pub(in crate::expression) fn postgres_operands(&self, term: &Term, operands: &mut Vec<Expression>) -> Checked<()> {
        match (&term.form, &mut operands[..]) {
            _ if !self.is_postgres() => {}
            (TermForm::Like, [_, _]) => operands.push(constant(Value::String("\\".to_owned()), term.span)),
            // No array has a position 0.
            (TermForm::Subscript, [array, position]) if matches!(array.of, SqlType::Array(_)) => {
                *position = self.built_in(
                    "GREATEST",
                    vec![position.clone(), constant(Value::Int64(0), term.span)],
                    position.span,
                )?;
            }
            (TermForm::Comparison(_) | TermForm::Between | TermForm::In | TermForm::IsDistinct, all) => {
                if all.iter().any(|it| matches!(it.of, SqlType::Json { .. })) {
                    return Err(term
                        .span
                        .unsupported("a comparison of jsonb")
                        .with_sentence("Compare the texts that ->> returns."));
                }
                let Some(of) = all.iter().map(|it| it.of.clone()).find(|of| !of.is_text() && *of != SqlType::Null)
                else {
                    return Ok(());
                };
                let of = if of.is_timestamp() && of != SqlType::LocalTimestamp { SqlType::Instant } else { of };
                let is_own = of.is_temporal() || matches!(of, SqlType::Bytes | SqlType::Boolean | SqlType::Array(_));
                for literal in all.iter_mut().filter(|it| is_own && text_literal(it).is_some()) {
                    *literal = self.postgres_cast(literal.clone(), &of)?;
                }
            }
            _ => {}
        }
        Ok(())
    }

    /// Corrects the usual result of an operator of numbers.
    pub(in crate::expression) fn postgres_arithmetic(
        &self,
        operator: Arithmetic,
        usual: Expression,
    ) -> Checked<Expression> {
        let span = usual.span;
        match (operator, &usual.of) {
            (_, of) if of.is_text() => Err(span.error("+ takes no texts; join them with ||")),
            (Arithmetic::Remainder, SqlType::Double) => Err(span.error("% takes no double precision")),
            (Arithmetic::Divide, SqlType::Double) => self.built_in("FLOAT_DIV", usual.operands, span),
            (Arithmetic::Divide, SqlType::Decimal { .. } | SqlType::Numeric | SqlType::InferredInteger) => self
                .built_in(
                    "NUMERIC_DIV",
                    usual.operands.into_iter().map(|it| it.cast_to(&SqlType::Numeric)).collect(),
                    span,
                ),
            _ => Ok(usual),
        }
    }

    /// A parameter without a type gets the one to which it was cast, or else that of its neighbour.
    pub(in crate::expression) fn note_parameters(&self, term: &Term, bound: &Expression) {
        let open = term
            .operands
            .iter()
            .filter(|it| it.operands.is_empty())
            .filter_map(|it| Some((parameter_number(it)?, it.span)));
        for (number, span) in open {
            let is_own = |it: &Expression| [it.span.start, it.span.end] == [span.start, span.end];
            let is_known = |of: &&SqlType| !of.contains(|part| *part == SqlType::Null);
            let own = bound.find(&is_own).map(|it| &it.of).filter(is_known);
            let parent = bound.find(&|it| it.operator != Operator::Cast && it.operands.iter().any(is_own));
            let neighbour = || parent?.operands.iter().map(|it| &it.of).find(is_known);
            if let Some(of) = own.or_else(neighbour) {
                self.note(|uses| _ = uses.parameters.entry(number).or_insert_with(|| of.clone()));
            }
        }
    }
}

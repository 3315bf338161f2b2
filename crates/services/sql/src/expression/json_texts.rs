//! Binds what treats JSON differently from other texts: only the others are quoted within an object.

use super::binder::{Binder, cast};
use super::{Expression, Operator};
use crate::error::Checked;
use crate::functions::LambdaUse;
use crate::syntax::tree::Term;
use crate::types::SqlType;
use ottla_connector::Value;
use ottla_connector::data::json::split::{items, members};

const TWO_MEANINGS: &str = "this may have both JSON and other texts; take a field's JSON with ROWVAL->'name', make an object with JSON_BUILD_OBJECT, or say with ::json or ::text what all its texts are";

fn is_mixed(of: &SqlType) -> bool {
    matches!(of, SqlType::JsonOrText { .. })
}

/// Returns whether the JSON of a value has passed a struct, a map or a lambda, in which earlier versions took it for a text.
fn has_hidden_json(value: &Expression) -> bool {
    use Operator::{Call, Field, Lambdas, Map, Parameter, Struct};
    value.of.contains(SqlType::has_json)
        && match &value.operator {
            Struct | Map | Field(_) | Parameter(_) | Lambdas(LambdaUse::Reduce) => true,
            Call(site) if site.function.returns_json() => false,
            _ => value.operands.iter().any(has_hidden_json),
        }
}

impl Binder<'_> {
    /// Turns pairs of a name and a value into a text and its JSON.
    pub(super) fn json_members(&self, arguments: Vec<Expression>) -> Checked<Vec<Expression>> {
        if let Some(last) = arguments.last().filter(|_| !arguments.len().is_multiple_of(2)) {
            return Err(last.span.error("this name has no value behind it"));
        }
        let text = |(at, argument): (usize, Expression)| match at % 2 {
            0 => cast(&argument, SqlType::String).map(|of| argument.cast_to(&of)),
            _ => self.json_of(argument),
        };
        arguments.into_iter().enumerate().map(text).collect()
    }

    /// Returns any value as JSON. A text that is JSON already is not quoted.
    pub(super) fn json_of(&self, value: Expression) -> Checked<Expression> {
        let span = value.span;
        if value.of.contains(is_mixed) && !self.rules.admits_mixed_json {
            return Err(span.error(TWO_MEANINGS));
        }
        let is_quoted =
            !value.of.contains(SqlType::has_json) || self.rules.admits_mixed_json && has_hidden_json(&value);
        self.built_in(if is_quoted { "TO_JSON_STRING" } else { "JSON_EMBED" }, vec![value], span)
    }

    /// Binds a cast to `JSON`, which checks a text and converts any other value.
    pub(super) fn json_cast(&mut self, term: &Term) -> Checked<Expression> {
        let value = self.bind(&term.operands[0])?;
        if value.of.is_text() || value.of == SqlType::Null {
            return self.built_in("JSON_EXTRACT_PATH", vec![value], term.span);
        }
        self.json_or_null(value)
    }

    /// Like [`Binder::json_of`], but null stays null.
    pub(super) fn json_or_null(&self, value: Expression) -> Checked<Expression> {
        let is_present =
            value.clone().within(Operator::IsNull, SqlType::Boolean).within(Operator::Not, SqlType::Boolean);
        Ok(self.json_of(value)?.only_if(is_present))
    }

    /// Returns whether `||` merges its operands, as it does for PostgreSQL's `jsonb`. ksqlDB's `TO_JSON_STRING` returns a text.
    pub(super) fn are_documents(&self, parts: &[Expression]) -> Checked<bool> {
        let is_json = |part: &Expression| {
            let is_text = matches!(&part.operator, Operator::Call(site) if site.function.name == "TO_JSON_STRING");
            !is_text && matches!(part.of, SqlType::Json { .. })
        };
        let is_literal = |part: &Expression| {
            let Operator::Constant(Value::String(text)) = &part.operator else { return false };
            members(text.trim()).is_some() || items(text.trim()).is_some()
        };
        let others: Vec<_> = parts.iter().filter(|part| !is_json(part) && !is_literal(part)).collect();
        let may_be_json = others.len() < parts.len() && others.iter().all(|part| is_mixed(&part.of));
        match others.first() {
            None => Ok(parts.iter().any(is_json)),
            Some(mixed) if may_be_json && !self.rules.admits_mixed_json => Err(mixed.span.error(TWO_MEANINGS)),
            Some(_) => Ok(false),
        }
    }
}

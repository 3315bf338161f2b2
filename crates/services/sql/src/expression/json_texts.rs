//! Tells the texts that are JSON from other texts. Both are a `STRING`, but only the others are quoted within an object.

use super::binder::{Binder, cast};
use super::{ColumnScope, Expression, Operator};
use crate::error::Checked;
use crate::functions::{LambdaUse, SqlFunction};
use crate::syntax::tree::Term;
use crate::types::SqlType;
use ottla_connector::Value;
use ottla_connector::data::json::split::{items, members};

const RETURNING_JSON: [&str; 6] =
    ["JSON_BUILD_OBJECT", "JSON_CONCAT", "JSON_EMBED", "JSON_EXTRACT_PATH", "JSON_ITEMS", "TO_JSON_STRING"];

const TWO_MEANINGS: &str = "this may have both JSON and other texts; take a field's JSON with ROWVAL->'name', make an object with JSON_BUILD_OBJECT, or say with ::json or ::text what all its texts are";

/// Whether the texts of an expression, or the items of its arrays, are JSON.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum TextKind {
    Plain,
    Json,
    /// Some are JSON and some are not, so `5` may be a number or a string.
    Mixed,
}

impl TextKind {
    /// Returns the kind of a value that has any of some kinds.
    pub(crate) fn of_any(kinds: impl Iterator<Item = TextKind>) -> TextKind {
        kinds.reduce(|one, other| if one == other { one } else { TextKind::Mixed }).unwrap_or(TextKind::Plain)
    }
}

impl ColumnScope {
    pub(crate) fn text_kind(&self, value: &Expression) -> TextKind {
        let of_call = |function: &SqlFunction, arguments: &[Expression]| {
            if RETURNING_JSON.contains(&function.name) {
                return TextKind::Json;
            }
            self.common_kind(arguments.iter().enumerate().filter(|(at, _)| function.passes(*at)).map(|(_, it)| it))
        };
        // The result of ELSE is last, and each other one follows its test.
        let of_results = |branches: &[Expression]| self.common_kind(branches.chunks(2).filter_map(<[_]>::last));
        let has_json = || value.operands.iter().any(|operand| self.text_kind(operand) != TextKind::Plain);
        let has_texts = || value.of.contains(|of| *of == SqlType::String);
        match &value.operator {
            Operator::Column(at) => self.text_kinds.get(at).copied().unwrap_or(TextKind::Plain),
            Operator::Call(site) => of_call(site.function, &value.operands),
            Operator::Over(site, clause) => {
                of_call(site.function, &value.operands[clause.partition_keys + clause.order.len()..])
            }
            Operator::Subquery(result) if has_texts() => result.text_kind.get().copied().unwrap_or(TextKind::Plain),
            Operator::Case => of_results(&value.operands),
            Operator::CaseOf => of_results(&value.operands[1..]),
            Operator::Array => self.common_kind(value.operands.iter()),
            Operator::Subscript if has_texts() => self.text_kind(&value.operands[0]),
            Operator::Lambdas(LambdaUse::Filter) => self.text_kind(&value.operands[0]),
            Operator::Lambdas(LambdaUse::Transform) if value.operands.len() == 2 => self.text_kind(&value.operands[1]),
            Operator::Struct | Operator::Map | Operator::Field(_) | Operator::Lambdas(_)
                if has_texts() && has_json() =>
            {
                TextKind::Mixed
            }
            // A lambda may get the items of any array.
            Operator::Parameter(_) if has_texts() => TextKind::Mixed,
            _ => TextKind::Plain,
        }
    }

    /// As in PostgreSQL, a literal has the kind of the other values.
    fn common_kind<'a>(&self, values: impl Iterator<Item = &'a Expression>) -> TextKind {
        let is_literal = |value: &Expression| {
            let uncast = if value.operator == Operator::Cast { &value.operands[0] } else { value };
            matches!(uncast.operator, Operator::Constant(_))
        };
        TextKind::of_any(values.filter(|value| !is_literal(value)).map(|value| self.text_kind(value)))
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
        match self.scope.text_kind(&value) {
            TextKind::Plain => self.built_in("TO_JSON_STRING", vec![value], span),
            TextKind::Json => self.built_in("JSON_EMBED", vec![value], span),
            TextKind::Mixed if self.rules.admits_mixed_json => {
                use Operator::{Field, Lambdas, Map, Parameter, Struct};
                let hides_json =
                    |it: &Expression| matches!(it.operator, Struct | Map | Field(_) | Lambdas(_) | Parameter(_));
                self.built_in(
                    if value.find(&hides_json).is_some() { "TO_JSON_STRING" } else { "JSON_EMBED" },
                    vec![value],
                    span,
                )
            }
            TextKind::Mixed => Err(span.error(TWO_MEANINGS)),
        }
    }

    /// Binds a cast to `JSON`, which checks a text and converts any other value.
    pub(super) fn json_cast(&mut self, term: &Term) -> Checked<Expression> {
        let value = self.bind(&term.operands[0])?;
        match value.of {
            SqlType::String | SqlType::Null => self.built_in("JSON_EXTRACT_PATH", vec![value], term.span),
            _ => self.json_or_null(value),
        }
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
            !is_text && part.of == SqlType::String && self.scope.text_kind(part) == TextKind::Json
        };
        let is_literal = |part: &Expression| {
            let Operator::Constant(Value::String(text)) = &part.operator else { return false };
            members(text.trim()).is_some() || items(text.trim()).is_some()
        };
        let others: Vec<_> = parts.iter().filter(|part| !is_json(part) && !is_literal(part)).collect();
        let may_be_json =
            others.len() < parts.len() && others.iter().all(|part| self.scope.text_kind(part) == TextKind::Mixed);
        match others.first() {
            None => Ok(parts.iter().any(is_json)),
            Some(mixed) if may_be_json && !self.rules.admits_mixed_json => Err(mixed.span.error(TWO_MEANINGS)),
            Some(_) => Ok(false),
        }
    }
}

//! Tells the texts that are JSON from other texts. Both are a `STRING`, but only the others are quoted within an object.

use super::binder::{Binder, cast};
use super::{ColumnScope, Expression, Operator};
use crate::error::Checked;
use crate::syntax::tree::Term;
use crate::types::SqlType;

const RETURNING_JSON: [&str; 6] =
    ["JSON_BUILD_OBJECT", "JSON_CONCAT", "JSON_EMBED", "JSON_EXTRACT_PATH", "JSON_ITEMS", "TO_JSON_STRING"];

/// The functions that return their first argument, its items, or an array of its values.
const PASSING_FIRST: [&str; 14] = [
    "NULLIF",
    "AS_VALUE",
    "EXPLODE",
    "ARRAY_AGG",
    "COLLECT_LIST",
    "COLLECT_SET",
    "EARLIEST_BY_OFFSET",
    "LATEST_BY_OFFSET",
    "MIN_BY",
    "MAX_BY",
    "LAG",
    "LEAD",
    "FIRST_VALUE",
    "LAST_VALUE",
];
const PASSING_ANY: [&str; 3] = ["COALESCE", "IFNULL", "ARRAY_CONCAT"];

impl ColumnScope {
    /// Returns whether an expression is a text of JSON, or an array of such texts.
    pub(crate) fn is_json(&self, value: &Expression) -> bool {
        let has_json = |operands: &[Expression]| operands.iter().any(|operand| self.is_json(operand));
        let returns_json = |name: &str, arguments: &[Expression]| {
            RETURNING_JSON.contains(&name)
                || PASSING_FIRST.contains(&name) && has_json(&arguments[..1])
                || PASSING_ANY.contains(&name) && has_json(arguments)
        };
        // The result of ELSE is last, and each other one follows its test.
        let results = |branches: &[Expression]| branches.chunks(2).any(|pair| has_json(&pair[pair.len() - 1..]));
        match &value.operator {
            Operator::Column(at) => self.json_positions.contains(at),
            Operator::Call(site) => returns_json(site.function.name, &value.operands),
            Operator::Over(site, clause) => {
                returns_json(site.function.name, &value.operands[clause.partition_keys + clause.order.len()..])
            }
            Operator::Subquery(result) => value.of != SqlType::Boolean && result.is_json.get() == Some(&true),
            Operator::Case => results(&value.operands),
            Operator::CaseOf => results(&value.operands[1..]),
            Operator::Array => has_json(&value.operands),
            Operator::Subscript => has_json(&value.operands[..1]),
            _ => false,
        }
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
        self.built_in(if self.scope.is_json(&value) { "JSON_EMBED" } else { "TO_JSON_STRING" }, vec![value], span)
    }

    /// Binds a cast to `JSON`, which checks a text and converts any other value.
    pub(super) fn json_cast(&mut self, term: &Term) -> Checked<Expression> {
        let value = self.bind(&term.operands[0])?;
        match value.of {
            SqlType::String | SqlType::Null => self.built_in("JSON_EXTRACT_PATH", vec![value], term.span),
            _ => {
                let is_present =
                    value.clone().within(Operator::IsNull, SqlType::Boolean).within(Operator::Not, SqlType::Boolean);
                Ok(self.json_of(value)?.only_if(is_present))
            }
        }
    }
}

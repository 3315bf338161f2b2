//! The values that a captured row lacks, and the conditions that can be tested without them.

use crate::expression::{EvaluationRules, Expression, Operator, may_meet};
use crate::types::bad;
use ottla_connector::Value;
use ottla_connector::changes::PLACEHOLDER;
use ottla_connector::data::BadRecord;
use std::collections::BTreeSet;

/// Stands in a field of any type. A view stores it, with the reason under which the row is counted as failed.
pub(crate) struct UnknownValue<'a> {
    pub(crate) reason: &'a str,
    /// Whether the row is older than the column. Otherwise an update has left a large value unchanged.
    pub(crate) is_older: bool,
    /// The link of the changed key whose old row has the value.
    pub(super) link: Option<&'a Value>,
}

/// The tests of `WHERE` for a row whose only value is `after`.
#[derive(Default)]
pub(crate) struct RowCondition(Vec<(Expression, BTreeSet<usize>)>);

/// Returns the positions of the fields that an expression reads of `after`, which is the first value of its row.
pub(crate) fn used_fields(expression: &Expression) -> BTreeSet<usize> {
    match (&expression.operator, &expression.operands[..]) {
        (Operator::Field(at), [row]) if row.column() == Some(0) => BTreeSet::from([*at]),
        (_, operands) => operands.iter().flat_map(used_fields).collect(),
    }
}

impl UnknownValue<'_> {
    pub(super) fn unchanged(column: &str) -> Value {
        let reason = format!(
            "an update has left the large value in {column} unchanged, and the earlier row is unknown; take a new snapshot of the table"
        );
        UnknownValue { reason: &reason, is_older: false, link: None }.value()
    }

    pub(super) fn older(column: &str) -> Value {
        let reason = format!(
            "its last change is older than the column {column}, which may have been renamed or filled; take a new snapshot of the table"
        );
        UnknownValue { reason: &reason, is_older: true, link: None }.value()
    }

    fn value(&self) -> Value {
        let reason = Value::String(self.reason.to_owned());
        Value::Struct(vec![Value::Bytes(PLACEHOLDER.to_vec()), reason, Value::Boolean(self.is_older)])
    }

    pub(super) fn await_link(unknown: &mut Value, link: &Value) {
        if let Value::Struct(parts) = unknown {
            parts.push(link.clone());
        }
    }

    pub(crate) fn of(value: &Value) -> Option<UnknownValue<'_>> {
        let Value::Struct(parts) = value else { return None };
        let [Value::Bytes(mark), Value::String(reason), Value::Boolean(is_older), link @ ..] = &parts[..] else {
            return None;
        };
        (mark == PLACEHOLDER).then_some(UnknownValue { reason, is_older: *is_older, link: link.first() })
    }

    /// Returns why a row whose only value is `after` cannot be passed on.
    pub(crate) fn failure(row: &[Value]) -> Option<BadRecord> {
        fields_of(row).iter().find_map(UnknownValue::of).map(|unknown| bad(unknown.reason))
    }
}

fn fields_of(row: &[Value]) -> &[Value] {
    if let [Value::Struct(fields)] = row { fields } else { &[] }
}

impl RowCondition {
    pub(crate) fn new(tests: &[Expression]) -> RowCondition {
        RowCondition(tests.iter().map(|test| (test.clone(), used_fields(test))).collect())
    }

    /// Returns false if the known values rule a row out.
    pub(crate) fn admits(&self, row: &[Value], rules: EvaluationRules<'_>) -> bool {
        let is_unknown = |at: &usize| fields_of(row).get(*at).and_then(UnknownValue::of).is_some();
        self.0
            .iter()
            .all(|(test, used)| used.iter().any(is_unknown) || may_meet(std::slice::from_ref(test), row, rules))
    }
}

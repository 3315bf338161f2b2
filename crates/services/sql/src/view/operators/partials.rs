//! The rows of one side of a join that have the same keys, combined before they meet the other side. Its value is a stored format.

use ottla_connector::Value;

pub(super) struct PartialGroup<'a> {
    pub(super) rows: i64,
    /// Why a key or an operand of each of these rows cannot be computed.
    pub(super) failure: Option<&'a str>,
    /// For each aggregate, its sums, or else its result.
    pub(super) states: &'a [Value],
}

impl PartialGroup<'_> {
    pub(super) fn of(value: &Value) -> Option<PartialGroup<'_>> {
        let Value::Struct(parts) = value else { return None };
        let [Value::Int64(rows), failure, states @ ..] = &parts[..] else { return None };
        Some(PartialGroup { rows: *rows, failure: failure.as_str(), states })
    }

    pub(super) fn value(&self) -> Value {
        let failure = self.failure.map_or(Value::Null, |why| Value::String(why.to_owned()));
        Value::Struct([&[Value::Int64(self.rows), failure], self.states].concat())
    }
}

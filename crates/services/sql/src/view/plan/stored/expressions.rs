//! The stored form of an expression: a list of terms, in which each term follows its operands. JSON cannot nest as deeply as SQL.

use crate::error::Span;
use crate::expression::{Expression, Operator, SubqueryResult, SubqueryUse};
use crate::functions::{AggregateModifiers, CallSite, LambdaUse, SqlFunction};
use crate::syntax::tree::{Arithmetic, Comparison, OverClause};
use crate::topology::{read_values, write_values};
use crate::types::{SqlType, TimeRules};
use data_encoding::HEXLOWER;
use ottla_connector::Value;
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::sync::Arc;

/// Evaluation recurses through the levels of an expression. The planner stays far below this limit.
const LEVELS_MAX: usize = 2000;

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct StoredTerm {
    #[serde(with = "StoredOperator")]
    operator: Operator,
    of: SqlType,
    /// The number of its operands.
    operands: usize,
}

/// The planner of a view replaces the skipped operators by columns.
#[derive(Serialize, Deserialize)]
#[serde(remote = "Operator")]
enum StoredOperator {
    Constant(#[serde(serialize_with = "write_constant", deserialize_with = "read_constant")] Value),
    Column(usize),
    Parameter(usize),
    Field(usize),
    Subscript,
    Cast,
    Negate,
    Arithmetic(Arithmetic),
    Comparison(Comparison),
    IsNull,
    IsDistinct,
    Between,
    In,
    InSorted,
    Like(Option<char>),
    Not,
    And,
    Or,
    Case,
    CaseOf,
    Array,
    Map,
    Struct,
    Call(#[serde(serialize_with = "write_call", deserialize_with = "read_call")] Arc<CallSite>),
    Lambdas(LambdaUse),
    NullAsFalse,
    SortableTime(TimeRules),
    IntervalDays,
    TextDifference,
    Outcome,
    #[serde(serialize_with = "write_over", deserialize_with = "read_over")]
    Over(Arc<CallSite>, Box<OverClause>),
    #[serde(skip)]
    WindowBound(usize),
    #[serde(skip)]
    Subquery(Arc<SubqueryResult>),
    #[serde(skip)]
    Now,
}

#[derive(Serialize, Deserialize)]
#[serde(remote = "SubqueryUse")]
pub(super) enum StoredUsage {
    Scalar,
    Exists,
    Any(Comparison),
    Aggregates(#[serde(serialize_with = "write_constant", deserialize_with = "read_constant")] Value),
}

/// A value as the state has it, in hexadecimal digits. JSON has neither NaN nor the scale of a decimal.
#[derive(Serialize, Deserialize)]
struct StoredValue(#[serde(serialize_with = "write_constant", deserialize_with = "read_constant")] Value);

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct StoredCall {
    function: String,
    types: Vec<SqlType>,
    result: SqlType,
    literals: Vec<StoredValue>,
    modifiers: AggregateModifiers,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct StoredOver {
    #[serde(serialize_with = "write_call", deserialize_with = "read_call")]
    call: Arc<CallSite>,
    clause: OverClause,
}

impl Serialize for Expression {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        let mut terms = Vec::new();
        let mut open = vec![self];
        while let Some(Expression { operator, operands, of, .. }) = open.pop() {
            terms.push(StoredTerm { operator: operator.clone(), of: of.clone(), operands: operands.len() });
            open.extend(operands);
        }
        out.collect_seq(terms.iter().rev())
    }
}

impl<'de> Deserialize<'de> for Expression {
    fn deserialize<D: Deserializer<'de>>(input: D) -> Result<Expression, D::Error> {
        let misfit = || D::Error::custom("the terms of an expression do not fit together");
        let mut finished: Vec<(Expression, usize)> = Vec::new();
        for StoredTerm { operator, of, operands } in Vec::<StoredTerm>::deserialize(input)? {
            let first = finished.len().checked_sub(operands).ok_or_else(misfit)?;
            let levels = 1 + finished[first..].iter().map(|(_, levels)| *levels).max().unwrap_or(0);
            if levels > LEVELS_MAX {
                return Err(D::Error::custom(format!("an expression has more than {LEVELS_MAX} levels")));
            }
            let operands = finished.drain(first..).map(|(operand, _)| operand).collect();
            finished.push((Expression { operator, operands, of, span: Span::default() }, levels));
        }
        finished.pop().filter(|_| finished.is_empty()).map(|(whole, _)| whole).ok_or_else(misfit)
    }
}

fn write_constant<S: Serializer>(value: &Value, out: S) -> Result<S::Ok, S::Error> {
    let mut bytes = Vec::new();
    write_values(std::slice::from_ref(value), &mut bytes);
    out.serialize_str(&HEXLOWER.encode(&bytes))
}

fn read_constant<'de, D: Deserializer<'de>>(input: D) -> Result<Value, D::Error> {
    let bytes = HEXLOWER.decode(String::deserialize(input)?.as_bytes()).map_err(D::Error::custom)?;
    read_values(&bytes).and_then(|mut only| only.pop()).ok_or_else(|| D::Error::custom("a constant is damaged"))
}

fn write_call<S: Serializer>(site: &CallSite, out: S) -> Result<S::Ok, S::Error> {
    let call = StoredCall {
        function: site.function.name.to_owned(),
        types: site.types.to_vec(),
        result: site.result.clone(),
        literals: site.literals.iter().cloned().map(StoredValue).collect(),
        modifiers: site.modifiers.clone(),
    };
    call.serialize(out)
}

fn read_call<'de, D: Deserializer<'de>>(input: D) -> Result<Arc<CallSite>, D::Error> {
    let StoredCall { function, types, result, literals, modifiers } = StoredCall::deserialize(input)?;
    let unknown = || D::Error::custom(format!("unknown function {function}"));
    let function = SqlFunction::all().find(|known| known.name == function).ok_or_else(unknown)?;
    let mut site = CallSite::new(function, types, result, literals.into_iter().map(|it| it.0).collect());
    site.modifiers = modifiers;
    Ok(Arc::new(site))
}

fn write_over<S: Serializer>(call: &Arc<CallSite>, clause: &OverClause, out: S) -> Result<S::Ok, S::Error> {
    StoredOver { call: call.clone(), clause: clause.clone() }.serialize(out)
}

fn read_over<'de, D: Deserializer<'de>>(input: D) -> Result<(Arc<CallSite>, Box<OverClause>), D::Error> {
    StoredOver::deserialize(input).map(|over| (over.call, Box::new(over.clause)))
}

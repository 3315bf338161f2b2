//! Computes an expression for one row.
//!
//! Conditions have SQL's three-valued logic.

use super::{Expression, Operator, like};
use crate::budget::QueryBudget;
use crate::functions::{Arguments, CallSite, FunctionBody, LambdaUse, map_of};
use crate::syntax::read_interval;
use crate::syntax::tree::{Arithmetic, Comparison};
use crate::types::{Computed, SqlType, bad, calculate, cast, compare, is_same, negate, time};
use ottla_connector::Value;
use smallvec::SmallVec;
use std::borrow::Cow;
use std::cell::Cell;
use std::cmp::Ordering;

/// The most calls of lambdas for one expression and row, and the most bytes of the values that they return. Lambdas are the
/// only loops, so without these limits a short statement could take any time and memory.
const LAMBDA_CALLS_MAX: usize = 1 << 20;
const LAMBDA_BYTES_MAX: usize = 256 << 20;

/// A call with at most this many arguments needs no allocation for them.
const USUAL_ARGUMENTS_MAX: usize = 4;

/// The rules of a query for its expressions.
#[derive(Clone, Copy, Default)]
pub(crate) struct EvaluationRules<'a> {
    /// Whether a call or an item that fails is null, while the expression around it goes on.
    pub(crate) is_lenient: bool,
    /// That of a bare `SELECT`.
    pub(crate) budget: Option<&'a QueryBudget>,
}

/// The values that names stand for.
struct Bindings<'a> {
    row: &'a [Value],
    /// The parameters of the innermost lambda, and the bindings around that lambda.
    parameters: &'a [&'a Value],
    outer: Option<&'a Bindings<'a>>,
    /// The bytes that lambdas may still return. Each call also costs its share of the limit on calls.
    budget: &'a Cell<usize>,
    rules: EvaluationRules<'a>,
}

/// Returns whether a row meets all conditions. One that is false outweighs one that fails, so their order does not matter, and
/// a plan may apply any of them early.
pub(crate) fn meets(tests: &[Expression], row: &[Value], rules: EvaluationRules<'_>) -> Computed<bool> {
    let mut outcome = Ok(true);
    for test in tests {
        match test.holds(row, rules) {
            Ok(false) => return Ok(false),
            Ok(true) => {}
            Err(why) => outcome = outcome.and(Err(why)),
        }
    }
    outcome
}

/// Returns false only if a condition is false or null. No part of it counts as null for its error.
pub(crate) fn may_meet(tests: &[Expression], row: &[Value], rules: EvaluationRules<'_>) -> bool {
    meets(tests, row, EvaluationRules { is_lenient: false, ..rules }).unwrap_or(true)
}

impl Expression {
    #[inline]
    pub(crate) fn evaluate(&self, row: &[Value], rules: EvaluationRules<'_>) -> Computed<Value> {
        match self.leaf_value(row) {
            Some(value) if rules.budget.is_none() => Ok(value.clone()),
            Some(_) | None => self.evaluate_tree(row, rules),
        }
    }

    /// Returns whether a condition is true, and not false or null.
    pub(crate) fn holds(&self, row: &[Value], rules: EvaluationRules<'_>) -> Computed<bool> {
        let budget = &Cell::new(LAMBDA_BYTES_MAX);
        match self.truth(&Bindings { row, parameters: &[], outer: None, budget, rules }) {
            Err(_) if rules.is_lenient => Ok(false),
            truth => Ok(truth? == Some(true)),
        }
    }

    /// Returns None unless the expression is a column or a constant.
    #[inline]
    fn leaf_value<'a>(&'a self, row: &'a [Value]) -> Option<&'a Value> {
        match &self.operator {
            Operator::Constant(value) => Some(value),
            Operator::Column(at) => row.get(*at),
            _ => None,
        }
    }

    fn evaluate_tree(&self, row: &[Value], rules: EvaluationRules<'_>) -> Computed<Value> {
        let budget = &Cell::new(LAMBDA_BYTES_MAX);
        let bindings = &Bindings { row, parameters: &[], outer: None, budget, rules };
        bindings.tolerated(self.owned(bindings))
    }

    fn owned(&self, bindings: &Bindings<'_>) -> Computed<Value> {
        let value = self.value(bindings)?;
        if let Cow::Borrowed(copied) = value {
            bindings.charge(copied)?;
        }
        Ok(value.into_owned())
    }

    /// Most operands are leaves. Inlined, their values stay in registers.
    #[inline]
    fn value<'a>(&'a self, bindings: &Bindings<'a>) -> Computed<Cow<'a, Value>> {
        self.leaf_value(bindings.row).map_or_else(|| self.inner_value(bindings), |value| Ok(Cow::Borrowed(value)))
    }

    #[inline(never)]
    fn inner_value<'a>(&'a self, bindings: &Bindings<'a>) -> Computed<Cow<'a, Value>> {
        let operand = |at: usize| self.operands[at].value(bindings);
        Ok(match &self.operator {
            Operator::Constant(value) => Cow::Borrowed(value),
            Operator::Column(at) => Cow::Borrowed(bindings.row.get(*at).unwrap_or(&Value::Null)),
            Operator::Parameter(at) => Cow::Borrowed(bindings.parameter(*at)),
            Operator::Field(at) => {
                part(operand(0)?, |it| if let Value::Struct(all) = it { all.get(*at) } else { None })
            }
            Operator::Subscript => {
                let index = operand(1)?;
                part(operand(0)?, |collection| item(collection, &index))
            }
            Operator::Case => self.chosen(0, bindings, |test| Ok(test.truth(bindings)? == Some(true)))?,
            Operator::CaseOf => {
                let value = operand(0)?;
                self.chosen(1, bindings, |other| Ok(order(&value, &*other.value(bindings)?) == Some(Ordering::Equal)))?
            }
            Operator::SortableTime(rules) => {
                let text = operand(0)?;
                text.as_str()
                    .and_then(|text| time::sortable_time(text, *rules))
                    .map_or(text, |time| Cow::Owned(Value::String(time)))
            }
            _ => {
                let value = self.computed(bindings)?;
                bindings.charge(&value)?;
                Cow::Owned(value)
            }
        })
    }

    /// Computes a condition without making a value of it or of the conditions within it. None stands for null.
    fn truth(&self, bindings: &Bindings<'_>) -> Computed<Option<bool>> {
        let operand = |at: usize| self.operands[at].value(bindings);
        Ok(match &self.operator {
            Operator::Comparison(comparison) => {
                let leaves = self.operands[0].leaf_value(bindings.row).zip(self.operands[1].leaf_value(bindings.row));
                let order = match leaves {
                    Some((left, right)) => order(left, right),
                    None => order(&*operand(0)?, &*operand(1)?),
                };
                order.map(|order| comparison.allows(order))
            }
            Operator::IsNull => Some(matches!(*operand(0)?, Value::Null)),
            Operator::IsDistinct => Some(!is_same(&*operand(0)?, &*operand(1)?)),
            Operator::Between => {
                let value = operand(0)?;
                let is_above = order(&value, &*operand(1)?).map(Ordering::is_ge);
                let is_below =
                    if is_above == Some(false) { is_above } else { order(&value, &*operand(2)?).map(Ordering::is_le) };
                if is_below == Some(true) { is_above } else { is_below }
            }
            Operator::In | Operator::InSorted => self.is_listed(bindings)?,
            Operator::NullAsFalse => Some(self.operands[0].truth(bindings)? == Some(true)),
            Operator::Like(escape) => {
                let (text, pattern) = (operand(0)?, operand(1)?);
                let texts = text.as_str().zip(pattern.as_str());
                texts.map(|(text, pattern)| like::matches(text, pattern, *escape, bindings.rules.budget)).transpose()?
            }
            Operator::Not => self.operands[0].truth(bindings)?.map(|flag| !flag),
            Operator::And => self.decided_by(false, bindings)?,
            Operator::Or => self.decided_by(true, bindings)?,
            _ => {
                if let Value::Boolean(flag) = *self.value(bindings)? {
                    Some(flag)
                } else {
                    None
                }
            }
        })
    }

    fn computed(&self, bindings: &Bindings<'_>) -> Computed<Value> {
        let operand = |at: usize| self.operands[at].value(bindings);
        let all = || {
            self.operands
                .iter()
                .map(|operand| bindings.tolerated(operand.owned(bindings)))
                .collect::<Computed<Vec<Value>>>()
        };
        Ok(match &self.operator {
            Operator::Cast => cast(&*operand(0)?, &self.operands[0].of, &self.of)?,
            Operator::Negate => negate(&*operand(0)?, &self.of)?,
            Operator::Arithmetic(operator) => calculate(*operator, &*operand(0)?, &*operand(1)?, &self.of)?,
            Operator::IntervalDays => interval_days(&*operand(0)?),
            Operator::TextDifference => text_difference([&*operand(0)?, &*operand(1)?])?,
            Operator::Comparison(_)
            | Operator::IsNull
            | Operator::IsDistinct
            | Operator::Between
            | Operator::In
            | Operator::InSorted
            | Operator::NullAsFalse
            | Operator::Like(_)
            | Operator::Not
            | Operator::And
            | Operator::Or => self.truth(bindings)?.map_or(Value::Null, Value::Boolean),
            Operator::Subquery(result) => result.value(all()?)?,
            Operator::Outcome => match &*operand(0)? {
                Value::Struct(only) => only.first().cloned().unwrap_or_default(),
                why => return Err(bad(why.as_str().unwrap_or_default())),
            },
            Operator::Array => Value::Array(all()?),
            Operator::Struct => Value::Struct(all()?),
            Operator::Map => map_of(all()?.as_chunks().0.iter().map(|[key, value]| (key.clone(), value.clone()))),
            Operator::Call(site) => bindings.tolerated(self.called(site, bindings))?,
            Operator::Lambdas(usage) => self.with_lambdas(*usage, bindings)?,
            Operator::Constant(_)
            | Operator::Column(_)
            | Operator::Parameter(_)
            | Operator::Field(_)
            | Operator::Subscript
            | Operator::Case
            | Operator::SortableTime(_)
            | Operator::CaseOf => self.owned(bindings)?,
            Operator::WindowBound(_) | Operator::Now | Operator::Over(..) => {
                unreachable!("the planner replaces these by columns")
            }
        })
    }

    /// Returns the result of the first branch whose test is wanted, or else that of `ELSE`.
    fn chosen<'a>(
        &'a self,
        first_test: usize,
        bindings: &Bindings<'a>,
        is_wanted: impl Fn(&Expression) -> Computed<bool>,
    ) -> Computed<Cow<'a, Value>> {
        let (branches, otherwise) = self.operands[first_test..].as_chunks();
        for [test, result] in branches {
            if is_wanted(test)? {
                return result.value(bindings);
            }
        }
        otherwise[0].value(bindings)
    }

    fn is_listed(&self, bindings: &Bindings<'_>) -> Computed<Option<bool>> {
        let value = self.operands[0].value(bindings)?;
        if self.operator == Operator::InSorted {
            return Ok(self.is_in_sorted(&value));
        }
        let mut is_listed = Some(false);
        for item in &self.operands[1..] {
            match order(&value, &*item.value(bindings)?) {
                Some(Ordering::Equal) => return Ok(Some(true)),
                Some(Ordering::Less | Ordering::Greater) => {}
                None => is_listed = None,
            }
        }
        Ok(is_listed)
    }

    fn is_in_sorted(&self, value: &Value) -> Option<bool> {
        let items = &self.operands[1..];
        let found = items.binary_search_by(|item| compare(item.leaf_value(&[]).unwrap_or(&Value::Null), value));
        let has_null = items[0].operator == Operator::Constant(Value::Null);
        (*value != Value::Null && (found.is_ok() || !has_null)).then_some(found.is_ok())
    }

    /// Computes `AND` or `OR`. The operands behind the first one with the deciding value are not computed.
    fn decided_by(&self, deciding: bool, bindings: &Bindings<'_>) -> Computed<Option<bool>> {
        let mut result = Some(!deciding);
        for operand in &self.operands {
            match operand.truth(bindings)? {
                Some(flag) if flag == deciding => return Ok(Some(flag)),
                Some(_) => {}
                None => result = None,
            }
        }
        Ok(result)
    }

    fn called(&self, site: &CallSite, bindings: &Bindings<'_>) -> Computed<Value> {
        let mut values = SmallVec::<[Cow<'_, Value>; USUAL_ARGUMENTS_MAX]>::new();
        for operand in &self.operands {
            values.push(operand.value(bindings)?);
        }
        let code = match site.function.body {
            FunctionBody::Strict(_) if values.iter().any(|value| matches!(**value, Value::Null)) => {
                return Ok(Value::Null);
            }
            FunctionBody::Strict(code) | FunctionBody::Lenient(code) | FunctionBody::Rows(code) => code,
            FunctionBody::Aggregate(_)
            | FunctionBody::ByZone
            | FunctionBody::Lambdas(_)
            | FunctionBody::OfRowsInOrder(_) => {
                unreachable!("these have other operators")
            }
        };
        // A result may be as large as all arguments together, which need not be copies.
        if let Some(budget) = bindings.rules.budget {
            budget.admit(values.iter().map(|value| value.size()).sum()).map_err(bad)?;
        }
        code(&Arguments { site, values: &values, budget: bindings.rules.budget })
            .map_err(|why| bad(format!("{}: {why}", site.function.name)))
    }

    fn with_lambdas(&self, usage: LambdaUse, bindings: &Bindings<'_>) -> Computed<Value> {
        let collection = self.operands[0].value(bindings)?;
        let elements: Vec<Vec<&Value>> = match &*collection {
            Value::Array(items) => items.iter().map(|item| vec![item]).collect(),
            Value::Map(entries) => entries.iter().map(|(key, value)| vec![key, value]).collect(),
            _ if usage == LambdaUse::Reduce => Vec::new(),
            _ => return Ok(Value::Null),
        };
        let mut results = Vec::new();
        if usage == LambdaUse::Reduce {
            let step =
                |state, element: &Vec<&Value>| self.operands[2].applied(&[&[&state], &element[..]].concat(), bindings);
            let first = self.operands[1].owned(bindings)?;
            return if first == Value::Null { Ok(first) } else { elements.iter().try_fold(first, step) };
        }
        for element in &elements {
            for body in &self.operands[1..] {
                match body.applied(element, bindings)? {
                    result if usage == LambdaUse::Transform => results.push(result),
                    Value::Boolean(true) => results.extend(element.iter().copied().cloned()),
                    _ => {}
                }
            }
        }
        Ok(match *collection {
            Value::Map(_) => map_of(results.as_chunks().0.iter().map(|[key, value]| (key.clone(), value.clone()))),
            _ => Value::Array(results),
        })
    }

    /// Computes the body of a lambda.
    fn applied(&self, parameters: &[&Value], outer: &Bindings<'_>) -> Computed<Value> {
        let result = self.owned(&Bindings { parameters, outer: Some(outer), ..*outer })?;
        let left = outer.budget.get().checked_sub(result.size().max(LAMBDA_BYTES_MAX / LAMBDA_CALLS_MAX));
        outer.budget.set(left.ok_or_else(|| bad("the lambdas are called too often, or return too much"))?);
        Ok(result)
    }
}

impl<'a> Bindings<'a> {
    fn tolerated(&self, result: Computed<Value>) -> Computed<Value> {
        result.or_else(|why| if self.rules.is_lenient { Ok(Value::Null) } else { Err(why) })
    }

    fn charge(&self, value: &Value) -> Computed<()> {
        self.rules.budget.map_or(Ok(()), |budget| budget.produce(value.size()).map_err(bad))
    }

    fn parameter(&self, from_last: usize) -> &'a Value {
        match (self.parameters.len().checked_sub(from_last + 1), self.outer) {
            (Some(at), _) => self.parameters[at],
            (None, Some(outer)) => outer.parameter(from_last - self.parameters.len()),
            (None, None) => unreachable!("the binder counts the parameters of the same lambdas"),
        }
    }
}

impl Comparison {
    pub(super) fn allows(self, order: Ordering) -> bool {
        match self {
            Comparison::Equal => order.is_eq(),
            Comparison::NotEqual => order.is_ne(),
            Comparison::Less => order.is_lt(),
            Comparison::LessOrEqual => order.is_le(),
            Comparison::Greater => order.is_gt(),
            Comparison::GreaterOrEqual => order.is_ge(),
        }
    }
}

/// Returns None if a value is null.
fn order(left: &Value, right: &Value) -> Option<Ordering> {
    (!matches!(left, Value::Null) && !matches!(right, Value::Null)).then(|| compare(left, right))
}

fn part<'a>(whole: Cow<'a, Value>, choose: impl Fn(&Value) -> Option<&Value>) -> Cow<'a, Value> {
    match whole {
        Cow::Borrowed(whole) => Cow::Borrowed(choose(whole).unwrap_or(&Value::Null)),
        Cow::Owned(whole) => Cow::Owned(choose(&whole).cloned().unwrap_or_default()),
    }
}

/// Positions begin at 1, and negative ones count from the end.
fn item<'a>(collection: &'a Value, index: &Value) -> Option<&'a Value> {
    match collection {
        Value::Map(entries) => entries.iter().find(|(key, _)| is_same(key, index)).map(|(_, value)| value),
        Value::Array(items) => {
            let position = index.as_i64()?;
            items.get(usize::try_from(if position < 0 { items.len() as i64 + position } else { position - 1 }).ok()?)
        }
        _ => None,
    }
}

fn interval_days(interval: &Value) -> Value {
    let days = match interval {
        Value::Null => None,
        Value::String(text) => read_interval(text).map(|literal| literal.days),
        length => (time::interval_parts(length).1 / time::MICROS_PER_MS / i128::from(time::DAY_MS)).try_into().ok(),
    };
    days.map_or(Value::Null, Value::Int64)
}

/// The difference of two dates would be a number of days, but plain JSON does not say whether a text is a date or a midnight.
fn text_difference(texts: [&Value; 2]) -> Computed<Value> {
    if texts.iter().all(|text| text.as_str().is_some_and(|text| text.len() == "2026-12-23".len())) {
        return Err(bad(
            "two dates in plain JSON are subtracted: write ::date behind both for days, or ::timestamp for an interval",
        ));
    }
    let [later, earlier] = texts.map(|text| cast(text, &SqlType::String, &SqlType::Instant));
    calculate(Arithmetic::Subtract, &later?, &earlier?, &SqlType::Interval)
}

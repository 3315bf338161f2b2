//! Evaluates an expression for one record, within a budget.
//!
//! As in CEL, a missing field or a wrong type is an error, here `None`. `&&` and `||` drop it if another operand decides.

use super::TooCostly;
use super::expression::{Comparison, Expression, Function, Property};
use crate::display::{Content, Decoder, RawRecord};
use ottla_client::data::Part;
use serde_json::Value;
use std::borrow::Cow;
use std::cell::{Cell, OnceCell};
use std::cmp::Ordering;

/// The steps for one record. Each node of the expression takes one, and so do `BYTES_PER_STEP` bytes of a text.
const STEPS_MAX: usize = 1 << 20;
const BYTES_PER_STEP: usize = 64;
const MATCHED_BYTES_PER_STEP: usize = 2;

struct Evaluation<'e> {
    decoder: &'e Decoder<'e>,
    record: &'e RawRecord<'e>,
    /// The members of the value that are read. None stands for all of it.
    members: Option<&'e [String]>,
    /// The key, the value, both as text, and the headers. Each is made when it is first read.
    properties: [OnceCell<Value>; 5],
    steps: Cell<usize>,
}

type Outcome<'v> = Option<Cow<'v, Value>>;

/// Returns true if the expression is true for the record. An error counts as false.
pub(super) fn is_true(
    expression: &Expression,
    members: Option<&[String]>,
    decoder: &Decoder<'_>,
    record: &RawRecord<'_>,
) -> Result<bool, TooCostly> {
    let evaluation = Evaluation { decoder, record, members, properties: Default::default(), steps: Cell::new(0) };
    let truth = evaluation.truth(expression, &[]);
    if evaluation.steps.get() > STEPS_MAX { Err(TooCostly) } else { Ok(truth == Some(true)) }
}

impl Evaluation<'_> {
    fn truth(&self, expression: &Expression, variables: &[&Value]) -> Option<bool> {
        self.value(expression, variables)?.as_bool()
    }

    fn value<'v>(&'v self, expression: &'v Expression, variables: &[&'v Value]) -> Outcome<'v> {
        self.spend(1)?;
        let (value, truth) = (|inner| self.value(inner, variables), |inner| self.truth(inner, variables));
        let made: Value = match expression {
            Expression::Literal(literal) => return Some(Cow::Borrowed(literal)),
            Expression::Record(property) => return Some(self.property(*property)),
            Expression::Variable(at) => return variables.get(*at).map(|variable| Cow::Borrowed(*variable)),
            Expression::Member(outer, name) => return member(value(outer)?, &*value(name)?),
            Expression::List(items) => items.iter().map(|item| self.scalar(value(item)?)).collect::<Option<_>>()?,
            Expression::Has(field) => value(field).is_some().into(),
            Expression::Not(inner) => (!truth(inner)?).into(),
            Expression::All(all) => (!any(&mut all.iter().map(|inner| truth(inner).map(|truth| !truth)))?).into(),
            Expression::Any(all) => any(&mut all.iter().map(truth))?.into(),
            Expression::Compare(how, left, right) => self.compare(*how, &*value(left)?, &*value(right)?)?.into(),
            Expression::Call(function, arguments) => {
                let arguments: Vec<_> = arguments.iter().map(value).collect::<Option<_>>()?;
                self.call(*function, arguments.first()?, arguments.last()?)?
            }
            Expression::Matches(text, pattern) => {
                let text = value(text)?;
                self.spend(text.as_str()?.len() / MATCHED_BYTES_PER_STEP)?;
                pattern.is_match(text.as_str()?).into()
            }
            Expression::Exists(list, condition) => self.exists(&*value(list)?, condition, variables)?.into(),
        };
        Some(Cow::Owned(made))
    }

    fn exists(&self, list: &Value, condition: &Expression, variables: &[&Value]) -> Option<bool> {
        let items = list.as_array()?.iter().take_while(|_| self.steps.get() <= STEPS_MAX);
        any(&mut items.map(|item| self.truth(condition, &[variables, &[item]].concat())))
    }

    fn property(&self, property: Property) -> Cow<'_, Value> {
        let text = |part| self.decoder.decode(self.record, part).text().map_or(Value::Null, Value::from);
        let decoded = |part| {
            let decoded = self.decoder.decode(self.record, part);
            match decoded.content {
                Content::Tree(tree, _) => tree,
                Content::Null | Content::Text(_) | Content::Bytes(_) | Content::Masked => decoded.text().into(),
            }
        };
        let [key, value, key_text, value_text, headers] = &self.properties;
        Cow::Borrowed(match property {
            Property::Decoded(Part::Key) => key.get_or_init(|| decoded(Part::Key)),
            Property::Decoded(Part::Value) => value.get_or_init(|| {
                let members = self.members.and_then(|names| self.decoder.members(self.record, names));
                members.unwrap_or_else(|| decoded(Part::Value))
            }),
            Property::Text(Part::Key) => key_text.get_or_init(|| text(Part::Key)),
            Property::Text(Part::Value) => value_text.get_or_init(|| text(Part::Value)),
            Property::Headers => headers.get_or_init(|| self.headers()),
            Property::Partition => return Cow::Owned(self.record.partition.into()),
            Property::Offset => return Cow::Owned(self.record.offset.into()),
            Property::Timestamp => return Cow::Owned(self.record.timestamp.into()),
        })
    }

    fn headers(&self) -> Value {
        let headers = self.record.headers();
        headers
            .map(|header| (String::from_utf8_lossy(header.key), self.decoder.header(header.key, header.value)))
            .collect()
    }

    fn compare(&self, how: Comparison, left: &Value, right: &Value) -> Option<bool> {
        self.spend(left.as_str().map_or(0, str::len) / BYTES_PER_STEP)?;
        let order = match (left, right) {
            (Value::Number(left), Value::Number(right)) => match left.as_i128().zip(right.as_i128()) {
                Some((left, right)) => Some(left.cmp(&right)),
                None => left.as_f64().partial_cmp(&right.as_f64()),
            },
            (Value::String(left), Value::String(right)) => Some(left.cmp(right)),
            (Value::Bool(left), Value::Bool(right)) => Some(left.cmp(right)),
            (Value::Null, Value::Null) => Some(Ordering::Equal),
            (Value::Array(left), Value::Array(right)) if left.len() == right.len() => {
                let mut differs =
                    left.iter().zip(right).map(|(left, right)| self.compare(Comparison::Unequal, left, right));
                self.spend(left.len())?;
                (!any(&mut differs)?).then_some(Ordering::Equal)
            }
            _ => None,
        };
        match how {
            Comparison::Equal => Some(order == Some(Ordering::Equal)),
            Comparison::Unequal => Some(order != Some(Ordering::Equal)),
            Comparison::Less => order.map(Ordering::is_lt),
            Comparison::LessOrEqual => order.map(Ordering::is_le),
            Comparison::Greater => order.map(Ordering::is_gt),
            Comparison::GreaterOrEqual => order.map(Ordering::is_ge),
            Comparison::In => self.holds(right, left),
        }
    }

    /// Returns true if a list has the item, or an object has the name.
    fn holds(&self, container: &Value, item: &Value) -> Option<bool> {
        let Some(items) = container.as_array() else {
            return Some(container.as_object()?.contains_key(item.as_str()?));
        };
        self.spend(items.len())?;
        any(&mut items.iter().map(|own| self.compare(Comparison::Equal, own, item)))
    }

    /// `argument` is `receiver` again for a function without one.
    fn call(&self, function: Function, receiver: &Value, argument: &Value) -> Option<Value> {
        let text = receiver.as_str();
        self.spend(text.map_or(0, str::len) / BYTES_PER_STEP)?;
        let number = || receiver.as_f64().or_else(|| text?.parse().ok());
        Some(match function {
            Function::Contains => match text {
                Some(text) => text.contains(argument.as_str()?).into(),
                None => self.holds(receiver, argument)?.into(),
            },
            Function::StartsWith => text?.starts_with(argument.as_str()?).into(),
            Function::EndsWith => text?.ends_with(argument.as_str()?).into(),
            Function::Size => match receiver {
                Value::Array(items) => items.len().into(),
                Value::Object(members) => members.len().into(),
                _ => text?.chars().count().into(),
            },
            Function::LowerAscii => text?.to_ascii_lowercase().into(),
            Function::Int => {
                receiver.as_i64().or_else(|| text?.parse().ok()).or_else(|| Some(number()? as i64))?.into()
            }
            Function::Double => number()?.into(),
            Function::String => match text {
                Some(text) => text.into(),
                None => self.scalar(Cow::Borrowed(receiver))?.to_string().into(),
            },
        })
    }

    /// Returns a copy of a value that is neither a list nor an object, whose copy would have no known cost.
    fn scalar(&self, value: Cow<'_, Value>) -> Option<Value> {
        self.spend(value.as_str().map_or(0, str::len) / MATCHED_BYTES_PER_STEP)?;
        (!value.is_array() && !value.is_object()).then(|| value.into_owned())
    }

    fn spend(&self, steps: usize) -> Option<()> {
        self.steps.set(self.steps.get().saturating_add(steps));
        (self.steps.get() <= STEPS_MAX).then_some(())
    }
}

fn member<'v>(outer: Cow<'v, Value>, name: &Value) -> Outcome<'v> {
    fn get<'o>(outer: &'o Value, name: &Value) -> Option<&'o Value> {
        name.as_str().map_or_else(|| outer.get(usize::try_from(name.as_u64()?).ok()?), |name| outer.get(name))
    }
    match outer {
        Cow::Borrowed(outer) => get(outer, name).map(Cow::Borrowed),
        Cow::Owned(outer) => get(&outer, name).cloned().map(Cow::Owned),
    }
}

/// Returns true if one is true, whatever errors the others are.
fn any(truths: &mut dyn Iterator<Item = Option<bool>>) -> Option<bool> {
    let mut outcome = Some(false);
    for truth in truths {
        match truth {
            Some(true) => return truth,
            Some(false) => {}
            None => outcome = None,
        }
    }
    outcome
}

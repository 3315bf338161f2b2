//! Evaluates an expression for one record, within a budget.
//!
//! As in CEL, a missing field or a wrong type is an error, here `None`. `&&` and `||` drop it if another operand decides.

use super::TooCostly;
use super::expression::{Comparison, Expression, Function, Property};
use crate::display::{Content, Decoder, RawRecord};
use crate::value::logical::moment;
use crate::value::{Number, Tree};
use ottla_client::data::Part;
use ottla_host::CollectTree;
use ottla_wire::batch::Header;
use std::borrow::Cow;
use std::cell::{Cell, OnceCell};
use std::cmp::Ordering;
use std::collections::BTreeMap;

/// The steps for one record. Each node of the expression takes one, and so do `BYTES_PER_STEP` bytes of a text.
const STEPS_MAX: usize = 1 << 20;
const BYTES_PER_STEP: usize = 64;
const NAMES_PER_STEP: usize = 16;
const MATCHED_BYTES_PER_STEP: usize = 2;

struct Evaluation<'e> {
    decoder: &'e Decoder<'e>,
    record: &'e RawRecord<'e>,
    /// The members of the value that are read. None stands for all of it.
    members: Option<&'e [String]>,
    /// The key, the value, both as text, and the headers. Each is made when it is first read.
    properties: [OnceCell<Tree>; 5],
    steps: Cell<usize>,
}

type Outcome<'v> = Option<Cow<'v, Tree>>;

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
    fn truth(&self, expression: &Expression, variables: &[&Tree]) -> Option<bool> {
        self.value(expression, variables)?.as_bool()
    }

    fn value<'v>(&'v self, expression: &'v Expression, variables: &[&'v Tree]) -> Outcome<'v> {
        self.spend(1)?;
        let (value, truth) = (|inner| self.value(inner, variables), |inner| self.truth(inner, variables));
        let made: Tree = match expression {
            Expression::Literal(literal) => return Some(Cow::Borrowed(literal)),
            Expression::Record(property) => return Some(self.property(*property)),
            Expression::Variable(at) => return variables.get(*at).map(|variable| Cow::Borrowed(*variable)),
            Expression::Member(outer, name) => return self.member(value(outer)?, &*value(name)?),
            Expression::List(items) => {
                Tree::List(items.iter().map(|item| self.scalar(value(item)?)).collect::<Option<_>>()?)
            }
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

    fn exists(&self, list: &Tree, condition: &Expression, variables: &[&Tree]) -> Option<bool> {
        let items = list.as_list()?.iter().take_while(|_| self.steps.get() <= STEPS_MAX);
        any(&mut items.map(|item| self.truth(condition, &[variables, &[item]].concat())))
    }

    fn property(&self, property: Property) -> Cow<'_, Tree> {
        let text = |part| self.decoder.decode(self.record, part).text().as_deref().map_or(Tree::Null, Tree::from);
        let decoded = |part| {
            let decoded = self.decoder.decode(self.record, part);
            match decoded.content {
                Content::Tree(tree, _) => tree,
                Content::Null | Content::Text(_) | Content::Bytes(_) | Content::Masked => {
                    decoded.text().as_deref().map_or(Tree::Null, Tree::from)
                }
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
            Property::Partition => return Cow::Owned(i64::from(self.record.partition).into()),
            Property::Offset => return Cow::Owned(self.record.offset.into()),
            Property::Timestamp => return Cow::Owned(self.record.timestamp.into()),
        })
    }

    fn headers(&self) -> Tree {
        let header = |header: Header<'_>| {
            let value = self.decoder.header(header.key, header.value);
            (String::from_utf8_lossy(header.key).into_owned(), value.as_deref().map_or(Tree::Null, Tree::from))
        };
        Tree::Object(self.record.headers().map(header).collect_tree::<BTreeMap<_, _>>().into_iter().collect())
    }

    fn member<'v>(&self, outer: Cow<'v, Tree>, name: &Tree) -> Outcome<'v> {
        fn get<'o>(outer: &'o Tree, name: &Tree) -> Option<&'o Tree> {
            name.as_str()
                .map_or_else(|| outer.as_list()?.get(name.as_number()?.whole::<usize>()?), |name| outer.get(name))
        }
        self.spend(lookup_steps(&outer) + size(name) / BYTES_PER_STEP)?;
        match outer {
            Cow::Borrowed(outer) => get(outer, name).map(Cow::Borrowed),
            Cow::Owned(outer) => get(&outer, name).cloned().map(Cow::Owned),
        }
    }

    fn compare(&self, how: Comparison, left: &Tree, right: &Tree) -> Option<bool> {
        self.spend((size(left) + right.as_number().map_or(0, Number::size)) / BYTES_PER_STEP)?;
        let order = match (left, right) {
            (Tree::List(left), Tree::List(right)) if left.len() == right.len() => {
                let mut differs =
                    left.iter().zip(right).map(|(left, right)| self.compare(Comparison::Unequal, left, right));
                self.spend(left.len())?;
                (!any(&mut differs)?).then_some(Ordering::Equal)
            }
            _ => order(left, right),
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
    fn holds(&self, container: &Tree, item: &Tree) -> Option<bool> {
        let Some(items) = container.as_list() else {
            container.as_object()?;
            self.spend(lookup_steps(container))?;
            return Some(container.get(item.as_str()?).is_some());
        };
        self.spend(items.len())?;
        any(&mut items.iter().map(|own| self.compare(Comparison::Equal, own, item)))
    }

    /// `argument` is `receiver` again for a function without one.
    fn call(&self, function: Function, receiver: &Tree, argument: &Tree) -> Option<Tree> {
        let text = receiver.as_str();
        self.spend(size(receiver) / BYTES_PER_STEP)?;
        let number = || receiver.as_number().map(Number::nearest).or_else(|| text?.parse().ok());
        Some(match function {
            Function::Contains => match text {
                Some(text) => text.contains(argument.as_str()?).into(),
                None => self.holds(receiver, argument)?.into(),
            },
            Function::StartsWith => text?.starts_with(argument.as_str()?).into(),
            Function::EndsWith => text?.ends_with(argument.as_str()?).into(),
            Function::Size => {
                let parts = receiver.as_list().map(<[_]>::len).or_else(|| receiver.as_object().map(<[_]>::len));
                i64::try_from(parts.or_else(|| Some(text?.chars().count()))?).ok()?.into()
            }
            Function::LowerAscii => text?.to_ascii_lowercase().into(),
            Function::Int => receiver
                .as_number()
                .and_then(Number::whole::<i64>)
                .or_else(|| text?.parse().ok())
                .or_else(|| Some(number()? as i64))?
                .into(),
            Function::Double => Tree::float(number()?),
            Function::String => match text {
                Some(text) => text.into(),
                None => self.scalar(Cow::Borrowed(receiver))?.to_string().into(),
            },
        })
    }

    /// Returns a copy of a value that is neither a list nor an object, whose copy would have no known cost.
    fn scalar(&self, value: Cow<'_, Tree>) -> Option<Tree> {
        self.spend(size(&value) / MATCHED_BYTES_PER_STEP)?;
        (!value.has_parts()).then(|| value.into_owned())
    }

    fn spend(&self, steps: usize) -> Option<()> {
        self.steps.set(self.steps.get().saturating_add(steps));
        (self.steps.get() <= STEPS_MAX).then_some(())
    }
}

/// Returns the bytes of a text or a number.
fn size(tree: &Tree) -> usize {
    tree.as_str().map_or(0, str::len) + tree.as_number().map_or(0, Number::size)
}

fn lookup_steps(object: &Tree) -> usize {
    object.as_object().map_or(0, <[_]>::len) / NAMES_PER_STEP
}

/// Orders two values without parts. A logical type is compared in the form that the other value has.
fn order(left: &Tree, right: &Tree) -> Option<Ordering> {
    match (left, right) {
        (Tree::Number(left), Tree::Number(right)) => Some(left.compare(right)),
        (Tree::Text(left), Tree::Text(right)) => Some(left.cmp(right)),
        (Tree::Bool(left), Tree::Bool(right)) => Some(left.cmp(right)),
        (Tree::Null, Tree::Null) => Some(Ordering::Equal),
        (Tree::Logical(logical), _) => {
            let in_time = || Some(moment(logical.meant.as_str()?)?.cmp(&moment(right.as_str()?)?));
            in_time().or_else(|| order(&logical.meant, right)).or_else(|| order(&logical.stored, right))
        }
        (_, Tree::Logical(_)) => order(right, left).map(Ordering::reverse),
        _ => None,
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

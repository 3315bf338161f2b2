//! Filters: plain text, or an expression in a subset of CEL with the names of kafbat UI.

mod evaluate;
mod expression;
mod parse;
#[cfg(test)]
mod tests;
mod tokens;

use crate::display::{Content, Decoder, RawRecord};
use crate::error::InputError;
use expression::{Comparison, Expression, Function};
use memchr::memmem::Finder;
use ottla_client::data::Part;
use serde_json::Value;

const BYTES_MAX: usize = 2000;

/// What a record must hold.
#[derive(Debug)]
pub(super) enum Filter {
    All,
    /// The text is in the key, the value or a header.
    Text(String, Box<Finder<'static>>),
    /// The expression is true.
    Expression(Expression, Shortcuts),
}

/// What spares the decoding of a whole record.
#[derive(Debug)]
pub(super) struct Shortcuts {
    /// The expression can only be true if each text is in its part of the record.
    needed: Vec<(Part, Finder<'static>)>,
    /// All that the expression reads of the value, if that is known.
    members: Option<Vec<String>>,
}

/// The expression needs more steps for a record than it may take.
#[derive(Debug, PartialEq)]
pub(super) struct TooCostly;

/// What a page highlights in the hits.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Marks {
    /// The plain text that was looked for.
    pub text: String,
    /// The names of the fields that the expression reads.
    pub fields: Vec<String>,
}

impl Filter {
    /// Reads what a person has typed. It is an expression if it begins as one. Quotes make anything plain text.
    pub(super) fn parse(typed: &str) -> Result<Filter, InputError> {
        if typed.len() > BYTES_MAX {
            return Err(InputError::LongFilter { bytes_max: BYTES_MAX });
        }
        let text = |text: &str| Filter::Text(text.to_owned(), Box::new(Finder::new(text).into_owned()));
        match parse::parse(typed) {
            _ if typed.is_empty() => Ok(Filter::All),
            Ok(Expression::Literal(Value::String(quoted))) => Ok(text(&quoted)),
            Ok(expression) if expression.is_condition() && expression.reads_record() => {
                let mut needed = Vec::new();
                collect_needed(&expression, &mut needed);
                let members = expression.members_of_value();
                Ok(Filter::Expression(expression, Shortcuts { needed, members }))
            }
            Err(why) if parse::begins_as_expression(typed) => Err(InputError::Filter(why)),
            Ok(_) | Err(_) => Ok(text(typed)),
        }
    }

    /// Returns true if the record passes. It decodes only if the raw bytes do not decide.
    pub(super) fn takes(&self, decoder: &Decoder<'_>, record: &RawRecord<'_>) -> Result<bool, TooCostly> {
        let is_in = |finder: &Finder<'_>, part| finder.find(record.part(part).unwrap_or_default()).is_some();
        match self {
            Filter::All => Ok(true),
            Filter::Text(text, finder) => {
                let has = |part| match decoder.is_literal(record, part) {
                    true => is_in(finder, part),
                    false => decoded_has(decoder, record, part, text),
                };
                let in_header = |header: ottla_wire::batch::Header<'_>| {
                    decoder.header(header.key, header.value).is_some_and(|value| value.contains(text))
                };
                Ok(has(Part::Value) || has(Part::Key) || record.headers().any(in_header))
            }
            Filter::Expression(expression, Shortcuts { needed, members }) => {
                if needed.iter().any(|(part, finder)| !is_in(finder, *part) && decoder.is_literal(record, *part)) {
                    return Ok(false);
                }
                evaluate::is_true(expression, members.as_deref(), decoder, record)
            }
        }
    }
}

impl Marks {
    /// Returns what to highlight for a filter.
    pub fn of(typed: &str) -> Marks {
        let mut marks = Marks::default();
        match Filter::parse(typed) {
            Ok(Filter::Text(text, _)) => marks.text = text,
            Ok(Filter::Expression(expression, _)) => expression.visit(&mut |inner| {
                if let Expression::Member(_, name) = inner {
                    marks.fields.extend(name.text().map(str::to_owned));
                }
            }),
            Ok(Filter::All) | Err(_) => {}
        }
        marks
    }
}

fn decoded_has(decoder: &Decoder<'_>, record: &RawRecord<'_>, part: Part, text: &str) -> bool {
    let decoded = decoder.decode(record, part);
    matches!(&decoded.content, Content::Tree(tree, _) if tree_has(tree, text))
        || decoded.text().is_some_and(|whole| whole.contains(text))
}

/// Finds a text that JSON spells with escapes.
fn tree_has(tree: &Value, text: &str) -> bool {
    match tree {
        Value::String(own) => own.contains(text),
        Value::Array(items) => items.iter().any(|item| tree_has(item, text)),
        Value::Object(members) => members.iter().any(|(name, member)| name.contains(text) || tree_has(member, text)),
        Value::Null | Value::Bool(_) | Value::Number(_) => false,
    }
}

/// Collects the texts without which the expression cannot be true.
fn collect_needed(expression: &Expression, needed: &mut Vec<(Part, Finder<'static>)>) {
    let (field, literal) = match expression {
        Expression::All(conditions) => return conditions.iter().for_each(|inner| collect_needed(inner, needed)),
        Expression::Compare(Comparison::Equal, left, right) => (&**left, &**right),
        Expression::Call(Function::Contains | Function::StartsWith | Function::EndsWith, arguments) => {
            let [field, literal] = arguments.as_slice() else { return };
            (field, literal)
        }
        _ => return,
    };
    // Bytes that are not UTF-8 are compared as the replacement character, which they do not hold.
    let text = literal.text().filter(|text| !text.contains(char::REPLACEMENT_CHARACTER));
    needed.extend(field.part().zip(text).map(|(part, text)| (part, Finder::new(text).into_owned())));
}

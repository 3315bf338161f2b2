//! Filters: plain text, or an expression in a subset of CEL with the names of kafbat UI.

mod evaluate;
mod expression;
mod hint;
mod parse;
mod pasted;
#[cfg(test)]
mod tests;
mod tokens;

pub(crate) use hint::hint;
pub(crate) use pasted::Pasted;

use crate::display::{Content, Decoder, RawRecord};
use crate::error::InputError;
use crate::value::{Audience, Tree};
use expression::{Comparison, Expression, Function};
use memchr::memmem::Finder;
use ottla_client::data::Part;

const BYTES_MAX: usize = 2000;

/// What a record must hold.
#[derive(Debug)]
pub(super) struct Filter {
    test: Test,
    /// What was typed, if a person may have copied it from a page.
    pasted: Option<Pasted>,
}

#[derive(Debug)]
enum Test {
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
    /// Reads a filter. A wrong expression is an error for a program. For a person it is plain text, with a [`hint`].
    pub(super) fn parse(typed: &str, audience: Audience) -> Result<Filter, InputError> {
        if typed.len() > BYTES_MAX {
            return Err(InputError::LongFilter { bytes_max: BYTES_MAX });
        }
        let test = match (Test::parse(typed), audience) {
            (Err(why), Audience::Programs) => return Err(InputError::Filter(why)),
            (test, _) => test.unwrap_or_else(|_| Test::text(typed)),
        };
        Ok(Filter {
            test,
            pasted: (audience == Audience::People).then(|| Pasted::new(typed)).filter(Pasted::may_be_respelled),
        })
    }

    /// Returns true if the record passes, or if a page shows the filter itself in the record.
    pub(super) fn takes(&self, decoder: &Decoder<'_>, record: &RawRecord<'_>) -> Result<bool, TooCostly> {
        if self.test.holds(decoder, record)? {
            return Ok(true);
        }
        let Some(pasted) = &self.pasted else { return Ok(false) };
        let is_expression = matches!(self.test, Test::Expression(..));
        Ok((!is_expression || pasted.may_be_stored_in(record)) && pasted.is_in(decoder, record))
    }
}

impl Test {
    /// It is an expression if it begins as one. Quotes make anything plain text.
    fn parse(typed: &str) -> Result<Test, String> {
        match parse::parse(typed) {
            _ if typed.is_empty() => Ok(Test::All),
            Ok(Expression::Literal(Tree::Text(quoted))) => Ok(Test::text(&quoted)),
            Ok(expression) if expression.is_condition() && expression.reads_record() => {
                let mut needed = Vec::new();
                collect_needed(&expression, &mut needed);
                let members = expression.members_of_value();
                Ok(Test::Expression(expression, Shortcuts { needed, members }))
            }
            Err(why) if parse::begins_as_expression(typed) => Err(why),
            Ok(_) | Err(_) => Ok(Test::text(typed)),
        }
    }

    fn text(text: &str) -> Test {
        Test::Text(text.to_owned(), Box::new(Finder::new(text).into_owned()))
    }

    /// It decodes only if the raw bytes do not decide.
    fn holds(&self, decoder: &Decoder<'_>, record: &RawRecord<'_>) -> Result<bool, TooCostly> {
        let is_in = |finder: &Finder<'_>, part| finder.find(record.part(part).unwrap_or_default()).is_some();
        match self {
            Test::All => Ok(true),
            Test::Text(text, finder) => {
                let has = |part| match decoder.is_literal(record, part) {
                    true => is_in(finder, part),
                    false => decoded_has(decoder, record, part, text),
                };
                let in_header = |header: ottla_wire::batch::Header<'_>| {
                    decoder.header(header.key, header.value).is_some_and(|value| value.contains(text))
                };
                Ok(has(Part::Value) || has(Part::Key) || record.headers().any(in_header))
            }
            Test::Expression(expression, Shortcuts { needed, members }) => {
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
        match Filter::parse(typed, Audience::People).map(|filter| filter.test) {
            Ok(Test::Text(text, _)) => marks.text = text,
            Ok(Test::Expression(expression, _)) => expression.visit(&mut |inner| {
                if let Expression::Member(_, name) = inner {
                    marks.fields.extend(name.text().map(str::to_owned));
                }
            }),
            Ok(Test::All) | Err(_) => {}
        }
        marks
    }
}

fn decoded_has(decoder: &Decoder<'_>, record: &RawRecord<'_>, part: Part, text: &str) -> bool {
    let decoded = decoder.decode(record, part);
    matches!(&decoded.content, Content::Tree(tree, _) if tree_has(tree, text))
        || decoded.text().is_some_and(|whole| whole.contains(text))
}

/// Finds a text that JSON spells with escapes, and the stored form of a logical type.
fn tree_has(tree: &Tree, text: &str) -> bool {
    match tree {
        Tree::Text(own) => own.contains(text),
        Tree::List(items) => items.iter().any(|item| tree_has(item, text)),
        Tree::Object(members) => members.iter().any(|(name, member)| name.contains(text) || tree_has(member, text)),
        Tree::Logical(logical) => logical.stored.to_string().contains(text),
        Tree::Null | Tree::Bool(_) | Tree::Number(_) => false,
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

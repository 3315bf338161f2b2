//! Whether one JSON Schema accepts all values of another: types, limits and combinations.

use super::document::JsonSchema;
use super::part::{Combination, Demand, Part, Parts};
use super::values::{is_multiple, order, spelling};
use super::{combinations, containers};
use crate::comparison::Comparison;
use crate::rules::{Incompatibility, Policy, Rule};
use crate::source::Format;
use serde_json::{Number, Value};
use std::borrow::Cow;
use std::cmp::Ordering::{self, Greater, Less};
use std::collections::HashSet;

type Out<'a> = Comparison<Part<'a>>;

/// What the check of a pair counts as, apart from the size of its parts.
const CHECK_STEPS: usize = 16;
/// The most pairs of parts, which take about 70 MB.
const PAIRS_MAX: usize = 225_000;

/// Type, keyword, the direction in which the limit gets tighter, and the rules for a new and for a tighter limit.
const LIMITS: [(&str, &str, Ordering, Rule, Rule); 12] = [
    ("string", "maxLength", Less, Rule::MaxLengthAdded, Rule::MaxLengthDecreased),
    ("string", "minLength", Greater, Rule::MinLengthAdded, Rule::MinLengthIncreased),
    ("number", "maximum", Less, Rule::MaximumAdded, Rule::MaximumDecreased),
    ("number", "minimum", Greater, Rule::MinimumAdded, Rule::MinimumIncreased),
    ("number", "exclusiveMaximum", Less, Rule::ExclusiveMaximumAdded, Rule::ExclusiveMaximumDecreased),
    ("number", "exclusiveMinimum", Greater, Rule::ExclusiveMinimumAdded, Rule::ExclusiveMinimumIncreased),
    ("object", "maxProperties", Less, Rule::MaxPropertiesAdded, Rule::MaxPropertiesDecreased),
    ("object", "minProperties", Greater, Rule::MinPropertiesAdded, Rule::MinPropertiesIncreased),
    ("array", "maxItems", Less, Rule::MaxItemsAdded, Rule::MaxItemsDecreased),
    ("array", "minItems", Greater, Rule::MinItemsAdded, Rule::MinItemsIncreased),
    ("array", "maxContains", Less, Rule::MaxContainsAdded, Rule::MaxContainsDecreased),
    ("array", "minContains", Greater, Rule::MinContainsAdded, Rule::MinContainsIncreased),
];

pub(crate) fn compare(reader: &JsonSchema, writer: &JsonSchema, policy: Policy) -> Vec<Incompatibility> {
    let parts = Parts::default();
    let comparison = Comparison::new(parts.of(reader.root()), parts.of(writer.root()), policy);
    let reasons = comparison.with_pairs_max(PAIRS_MAX).run(Format::Json, check);
    reader.patterns.trim();
    writer.patterns.trim();
    reasons
}

fn check<'a>(out: &mut Out<'a>, reader: Part<'a>, writer: Part<'a>) {
    if reader.demand() == Demand::Nothing || writer.demand() == Demand::Impossible || !out.spend(CHECK_STEPS) {
        return;
    }
    let is_same_type = match (reader.combination(), writer.combination()) {
        (Some(read), Some(written)) => return combinations::compare(out, &read, &written),
        (Some(Combination { keyword, members }), None) => {
            (keyword != "allOf" || members.len() == 1)
                && members.iter().filter(|one| out.reads(one.part, writer)).count() > 0
        }
        (None, Some(Combination { keyword, members })) => {
            (keyword == "allOf" || members.len() == 1)
                && members.iter().filter(|one| out.reads(reader, one.part)).count() > 0
        }
        (None, None) => single(out, reader, writer),
    };
    // Connect's converter writes a decimal as a string or as a number, and reads both.
    let are_bytes = [reader, writer].iter().all(|part| part.get("connect.type").is_some_and(|of| of == "bytes"));
    if !is_same_type && !are_bytes {
        out.report(Rule::TypeChanged, "");
    }
}

/// Compares two parts that combine no others. Returns false if they make different kinds of demands.
fn single<'a>(out: &mut Out<'a>, reader: Part<'a>, writer: Part<'a>) -> bool {
    if reader.demand() == writer.demand() && !out.spend(reader.steps() + writer.steps()) {
        return true;
    }
    match (reader.demand(), writer.demand()) {
        (Demand::Type(read @ ("integer" | "number")), Demand::Type(written @ ("integer" | "number"))) => {
            typed(out, "number", reader, writer);
            if (read, written) == ("integer", "number") {
                out.report(Rule::TypeNarrowed, "");
            }
        }
        (read, written) if read != written => return false,
        (Demand::Type(word), _) => typed(out, word, reader, writer),
        (Demand::Unknown, _) => return reader.get("$ref") == writer.get("$ref"),
        (Demand::Values, _) => values(out, reader, writer),
        (Demand::Not, _) => {
            let excluded = reader.under("not").zip(writer.under("not"));
            if excluded.is_some_and(|(by_reader, by_writer)| !out.reads(by_writer, by_reader)) {
                out.report(Rule::NotTypeExtended, "not");
            }
        }
        _ => {}
    }
    true
}

fn typed<'a>(out: &mut Out<'a>, word: &str, reader: Part<'a>, writer: Part<'a>) {
    let numbers = |keyword| [reader, writer].map(|part| part.get(keyword).and_then(Value::as_number));
    for (_, keyword, tighter, if_added, if_tighter) in LIMITS.into_iter().filter(|limit| limit.0 == word) {
        match numbers(keyword) {
            [Some(_), None] => out.report(if_added, keyword),
            [Some(read), Some(written)] if order(read, written) == Some(tighter) => out.report(if_tighter, keyword),
            _ => {}
        }
    }
    match word {
        "string" => match (reader.get("pattern"), writer.get("pattern")) {
            (Some(_), None) => out.report(Rule::PatternAdded, "pattern"),
            (Some(read), Some(written)) if read != written => out.report(Rule::PatternChanged, "pattern"),
            _ => {}
        },
        "number" => multiple_rule(numbers("multipleOf")).into_iter().for_each(|rule| out.report(rule, "multipleOf")),
        "object" => containers::objects(out, reader, writer),
        "array" => containers::arrays(out, reader, writer),
        _ => {}
    }
}

fn multiple_rule([read, written]: [Option<&Number>; 2]) -> Option<Rule> {
    match (read?, written) {
        (_, None) => Some(Rule::MultipleOfAdded),
        (read, Some(written)) if is_multiple(written, read) => None,
        (read, Some(written)) if is_multiple(read, written) => Some(Rule::MultipleOfExpanded),
        _ => Some(Rule::MultipleOfChanged),
    }
}

fn values<'a>(out: &mut Out<'a>, reader: Part<'a>, writer: Part<'a>) {
    let [read, written] = [reader, writer].map(|part| match part.get("const") {
        Some(value) => Cow::Owned(HashSet::from([spelling(value)])),
        None => part.get("enum").and_then(|list| part.schema().spellings(list)).map(Cow::Borrowed).unwrap_or_default(),
    });
    if !written.is_subset(&read) {
        let rule = if read.is_subset(&written) { Rule::EnumArrayNarrowed } else { Rule::EnumArrayChanged };
        out.report(rule, if reader.get("const").is_some() { "const" } else { "enum" });
    }
}

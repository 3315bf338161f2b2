//! Whether one JSON Schema accepts all values of another: types, limits and combinations.

use super::containers;
use super::document::JsonSchema;
use super::part::{Demand, Part};
use crate::comparison::Comparison;
use crate::rules::{Incompatibility, Policy, Rule};
use crate::source::Format;
use serde_json::Value;
use std::cmp::Ordering::{self, Greater, Less};
use std::collections::{BTreeSet, VecDeque};

type Out<'a> = Comparison<Part<'a>>;
type Combination<'a> = (&'static str, Vec<Part<'a>>);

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
    Comparison::new(Part::of(reader.root()), Part::of(writer.root()), policy).run(Format::Json, check)
}

fn check<'a>(out: &mut Out<'a>, reader: Part<'a>, writer: Part<'a>) {
    if reader.demand == Demand::Nothing || writer.demand == Demand::Impossible {
        return;
    }
    let is_same_type = match (reader.combination(), writer.combination()) {
        (Some(read), Some(written)) => return combinations(out, read, written),
        (Some((keyword, read)), None) => {
            (keyword != "allOf" || read.len() == 1) && read.iter().filter(|one| out.reads(**one, writer)).count() > 0
        }
        (None, Some((keyword, written))) => {
            (keyword == "allOf" || written.len() == 1)
                && written.iter().filter(|one| out.reads(reader, **one)).count() > 0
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
    match (reader.demand, writer.demand) {
        (Demand::Type(read @ ("integer" | "number")), Demand::Type(written @ ("integer" | "number"))) => {
            typed(out, "number", reader, writer);
            if (read, written) == ("integer", "number") {
                out.report(Rule::TypeNarrowed, "");
            }
        }
        (read, written) if read != written => return false,
        (Demand::Type(word), _) => typed(out, word, reader, writer),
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
    let numbers = |keyword| [reader, writer].map(|part| part.get(keyword).and_then(Value::as_f64));
    for (_, keyword, tighter, if_added, if_tighter) in LIMITS.into_iter().filter(|limit| limit.0 == word) {
        match numbers(keyword) {
            [Some(_), None] => out.report(if_added, keyword),
            [Some(read), Some(written)] if read.partial_cmp(&written) == Some(tighter) => {
                out.report(if_tighter, keyword)
            }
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

fn multiple_rule([read, written]: [Option<f64>; 2]) -> Option<Rule> {
    // Decimal fractions are rounded in binary, so 0.3 / 0.1 is not exactly 3.
    let is_whole = |quotient: f64| (quotient - quotient.round()).abs() <= quotient.abs() * 4.0 * f64::EPSILON;
    match (read?, written) {
        (_, None) => Some(Rule::MultipleOfAdded),
        (read, Some(written)) if read == written || is_whole(written / read) => None,
        (read, Some(written)) if is_whole(read / written) => Some(Rule::MultipleOfExpanded),
        _ => Some(Rule::MultipleOfChanged),
    }
}

fn values<'a>(out: &mut Out<'a>, reader: Part<'a>, writer: Part<'a>) {
    let text = |value: &Value| {
        let mut value = value.clone();
        value.sort_all_objects();
        value.to_string()
    };
    let [read, written] = [reader, writer].map(|part| {
        part.get("const").map_or(part.list("enum"), std::slice::from_ref).iter().map(text).collect::<BTreeSet<_>>()
    });
    out.spend(read.len() + written.len());
    if !written.is_subset(&read) {
        let rule = if read.is_subset(&written) { Rule::EnumArrayNarrowed } else { Rule::EnumArrayChanged };
        out.report(rule, if reader.get("const").is_some() { "const" } else { "enum" });
    }
}

fn combinations<'a>(out: &mut Out<'a>, (reads, read): Combination<'a>, (writes, written): Combination<'a>) {
    let is_wider = reads == "anyOf"
        || (written.len() == 1 && (read.len() == 1 || reads == "oneOf"))
        || (read.len() == 1 && writes == "allOf");
    if reads != writes && !is_wider {
        return out.report(Rule::CombinedTypeChanged, "");
    }
    if reads == "allOf" && read.len() > written.len() {
        out.report(Rule::ProductTypeExtended, "");
    }
    if writes != "allOf" && read.len() < written.len() {
        out.report(Rule::SumTypeNarrowed, "");
    }
    // Most changes keep the order of the members, which spares comparing each with each.
    if read.iter().zip(&written).all(|(read, written)| out.reads(*read, *written))
        || !out.spend(read.len() * written.len())
    {
        return;
    }
    let readers = |written: &Part<'a>| (0..read.len()).filter(|at| out.reads(read[*at], *written)).collect();
    let readers: Vec<Vec<usize>> = written.iter().map(readers).collect();
    if out.spend(0) && matched(&readers, read.len()) < read.len().min(written.len()) {
        out.report(Rule::CombinedTypeSubschemasChanged, "");
    }
}

/// Returns how many writers can have a reader of their own: a maximum bipartite matching, by augmenting paths.
fn matched(readers_of: &[Vec<usize>], readers: usize) -> usize {
    let mut writer_of: Vec<Option<usize>> = vec![None; readers];
    let mut reader_of: Vec<Option<usize>> = vec![None; readers_of.len()];
    for start in 0..readers_of.len() {
        let mut reached_from = vec![None; readers];
        let mut open = VecDeque::from([start]);
        let mut free = None;
        while let (None, Some(writer)) = (free, open.pop_front()) {
            for &reader in &readers_of[writer] {
                if reached_from[reader].is_none() {
                    reached_from[reader] = Some(writer);
                    open.extend(writer_of[reader]);
                    free = free.or(writer_of[reader].is_none().then_some(reader));
                }
            }
        }
        while let Some((reader, writer)) = free.and_then(|reader| Some((reader, reached_from[reader]?))) {
            writer_of[reader] = Some(writer);
            free = reader_of[writer].replace(reader);
        }
    }
    reader_of.iter().flatten().count()
}

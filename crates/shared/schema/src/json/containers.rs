//! Whether one JSON Schema accepts all objects or arrays of another.

use super::part::{Demand, Part};
use super::patterns::PatternError;
use crate::comparison::Comparison;
use crate::rules::Rule;
use ottla_host::CollectTree;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

type Out<'a> = Comparison<Part<'a>>;

/// What a schema allows for a property or an item that it does not list: its content model.
#[derive(Clone, Copy)]
enum Rest<'a> {
    Open,
    Only(Part<'a>),
    Closed,
}

impl<'a> Rest<'a> {
    fn of(part: Option<Part<'a>>) -> Rest<'a> {
        match part {
            Some(part) if part.demand() == Demand::Impossible => Rest::Closed,
            Some(part) if part.demand() != Demand::Nothing => Rest::Only(part),
            _ => Rest::Open,
        }
    }
}

pub(super) fn objects<'a>(out: &mut Out<'a>, reader: Part<'a>, writer: Part<'a>) {
    let [needed, promised] = [reader, writer].map(|part| names(part.list("required")));
    let property = |part: Part<'a>, name: &str| Some(part.inner(part.get("properties")?.get(name)?));
    for (name, json) in reader.members("properties") {
        let has_default = json.get("default").is_some();
        let Some(written) = property(writer, name) else {
            added_property(
                out,
                name,
                reader.inner(json),
                writer,
                needed.contains(name.as_str()).then_some(has_default),
            );
            continue;
        };
        if needed.contains(name.as_str()) && !promised.contains(name.as_str()) && !has_default {
            out.report(Rule::RequiredAttributeAdded, format_args!("required/{name}"));
        }
        out.require(reader.inner(json), written, format_args!("properties/{name}"));
    }
    for (name, json) in writer.members("properties").filter(|(name, _)| property(reader, name).is_none()) {
        let rules =
            [Rule::PropertyRemovedFromClosedContentModel, Rule::PropertyRemovedNotCoveredByPartiallyOpenContentModel];
        let rest = rest_of_object(out, reader, name);
        removed(out, rest, writer.inner(json), &format!("properties/{name}"), rules);
    }
    dependencies(out, reader, writer);
    for (keyword, rules) in [
        ("additionalProperties", [Rule::AdditionalPropertiesRemoved, Rule::AdditionalPropertiesNarrowed]),
        ("unevaluatedProperties", [Rule::UnevaluatedPropertiesRemoved, Rule::UnevaluatedPropertiesNarrowed]),
    ] {
        rests(out, [reader, writer].map(|part| part.under(keyword)), keyword, rules);
    }
}

/// Checks a property that only the reader lists. If the reader requires it, `required` says whether it has a default.
fn added_property<'a>(out: &mut Out<'a>, name: &str, read: Part<'a>, writer: Part<'a>, required: Option<bool>) {
    let steps = format!("properties/{name}");
    let rest = rest_of_object(out, writer, name);
    if let Rest::Only(written) = rest
        && !out.require(read, written, &steps)
    {
        out.report(Rule::PropertyAddedNotCoveredByPartiallyOpenContentModel, &steps);
    }
    let rule = match (rest, required) {
        (Rest::Open, _) if read.demand() == Demand::Nothing => return,
        (Rest::Open, Some(false)) => Rule::RequiredPropertyAddedToOpenContentModel,
        (Rest::Open, Some(true)) => Rule::RequiredPropertyWithDefaultAddedToOpenContentModel,
        (Rest::Open, None) => Rule::OptionalPropertyAddedToOpenContentModel,
        (Rest::Only(_) | Rest::Closed, Some(false)) => Rule::RequiredPropertyAddedToUnopenContentModel,
        (Rest::Only(_) | Rest::Closed, _) => return,
    };
    out.report(rule, steps);
}

fn rest_of_object<'a>(out: &mut Out<'a>, object: Part<'a>, name: &str) -> Rest<'a> {
    let has_patterns = object.members("patternProperties").next().is_some();
    let mut patterns = object.members("patternProperties").map_while(|(pattern, json)| {
        match object.schema().whole.patterns.finds(pattern, name, out.steps_left()) {
            Ok(is_found) => Some(is_found.then_some(json)),
            Err(PatternError::Invalid(_)) => Some(None),
            Err(PatternError::OutOfSteps) => {
                *out.steps_left() = 0;
                None
            }
        }
    });
    if let Some(json) = patterns.find_map(|json| json) {
        return Rest::Only(object.inner(json));
    }
    match Rest::of(object.under("additionalProperties").or_else(|| object.under("unevaluatedProperties"))) {
        // As in Confluent's registry, patterns are taken to describe all further properties.
        Rest::Open if has_patterns => Rest::Closed,
        rest => rest,
    }
}

fn dependencies<'a>(out: &mut Out<'a>, reader: Part<'a>, writer: Part<'a>) {
    let [read, written] = [reader, writer].map(|part| {
        let all =
            ["dependencies", "dependentRequired", "dependentSchemas"].into_iter().flat_map(|key| part.members(key));
        all.map(|(name, json)| ((name, json.is_array()), json)).collect_tree::<BTreeMap<_, _>>()
    });
    for (key, json) in read {
        let steps = format!("dependencies/{}", key.0);
        match (json, written.get(&key)) {
            (Value::Array(needed), Some(Value::Array(promised))) => {
                let (needed, promised) = (names(needed), names(promised));
                if !needed.is_subset(&promised) {
                    let is_extended = promised.is_subset(&needed);
                    out.report(
                        if is_extended { Rule::DependencyArrayExtended } else { Rule::DependencyArrayChanged },
                        steps,
                    );
                }
            }
            (Value::Array(_), _) => out.report(Rule::DependencyArrayAdded, steps),
            (_, Some(promised)) => _ = out.require(reader.inner(json), writer.inner(promised), steps),
            (_, None) => out.report(Rule::DependencySchemaAdded, steps),
        }
    }
}

/// The schemas for the items of an array, whichever draft has named them.
struct Items<'a> {
    each: Option<Part<'a>>,
    first: Vec<Part<'a>>,
    additional: Option<Part<'a>>,
    unevaluated: Option<Part<'a>>,
}

impl<'a> Items<'a> {
    fn of(array: Part<'a>) -> Items<'a> {
        let (each, first, additional) = match (array.get("prefixItems"), array.get("items")) {
            (Some(_), _) => (None, "prefixItems", "items"),
            (None, Some(Value::Array(_))) => (None, "items", "additionalItems"),
            (None, _) => (array.under("items"), "prefixItems", "additionalItems"),
        };
        let first = array.list(first).iter().map(|json| array.inner(json)).collect();
        Items { each, first, additional: array.under(additional), unevaluated: array.under("unevaluatedItems") }
    }

    fn rest(&self) -> Rest<'a> {
        Rest::of(self.additional.or(self.unevaluated))
    }
}

pub(super) fn arrays<'a>(out: &mut Out<'a>, reader: Part<'a>, writer: Part<'a>) {
    let (read, written) = (Items::of(reader), Items::of(writer));
    rests(out, [read.each, written.each], "items", [Rule::SchemaAdded; 2]);
    for (at, item) in read.first.iter().enumerate() {
        let steps = format!("items/{at}");
        match (written.first.get(at), written.rest()) {
            (Some(written), _) => _ = out.require(*item, *written, steps),
            (None, Rest::Open) if item.demand() != Demand::Nothing => {
                out.report(Rule::ItemAddedToOpenContentModel, steps)
            }
            (None, Rest::Only(written)) if !out.require(*item, written, &steps) => {
                out.report(Rule::ItemAddedNotCoveredByPartiallyOpenContentModel, steps);
            }
            (None, _) => {}
        }
    }
    for (at, item) in written.first.iter().enumerate().skip(read.first.len()) {
        let rules = [Rule::ItemRemovedFromClosedContentModel, Rule::ItemRemovedNotCoveredByPartiallyOpenContentModel];
        removed(out, read.rest(), *item, &format!("items/{at}"), rules);
    }
    let rules = [Rule::AdditionalItemsRemoved, Rule::AdditionalItemsNarrowed];
    rests(out, [read.additional, written.additional], "additionalItems", rules);
    let rules = [Rule::UnevaluatedItemsRemoved, Rule::UnevaluatedItemsNarrowed];
    rests(out, [read.unevaluated, written.unevaluated], "unevaluatedItems", rules);
    if [reader, writer].map(|part| part.get("uniqueItems").is_some_and(|unique| unique == true)) == [true, false] {
        out.report(Rule::UniqueItemsAdded, "uniqueItems");
    }
}

/// Checks a property or an item that only the writer lists.
fn removed<'a>(out: &mut Out<'a>, rest: Rest<'a>, written: Part<'a>, steps: &str, [closed, uncovered]: [Rule; 2]) {
    match rest {
        Rest::Closed if written.demand() != Demand::Impossible => out.report(closed, steps),
        Rest::Only(read) if !out.require(read, written, steps) => out.report(uncovered, steps),
        Rest::Open | Rest::Only(_) | Rest::Closed => {}
    }
}

/// Compares what the reader and the writer allow under a keyword for unlisted properties or items.
fn rests<'a>(out: &mut Out<'a>, parts: [Option<Part<'a>>; 2], keyword: &str, [closed, narrowed]: [Rule; 2]) {
    match parts.map(Rest::of) {
        [Rest::Open, _] | [_, Rest::Closed] => {}
        [Rest::Closed, _] => out.report(closed, keyword),
        [Rest::Only(_), Rest::Open] => out.report(narrowed, keyword),
        [Rest::Only(read), Rest::Only(written)] => _ = out.require(read, written, keyword),
    }
}

fn names(list: &[Value]) -> BTreeSet<&str> {
    list.iter().filter_map(Value::as_str).collect_tree()
}

//! The format of each record in a list, and which records differ from their neighbours.

use maud::{Html, html};
use ottla_search::display::{Body, Hit, Shown};
use std::collections::BTreeMap;

/// How much the format of the earlier rows counts, in records.
const EARLIER_WEIGHT: usize = 2;

/// What most records of a list have.
#[derive(Default)]
pub(crate) struct Usual<'a> {
    /// Empty if no format is more frequent than all others.
    pub(crate) value: &'a str,
    keys_have_schema: Option<bool>,
}

impl<'a> Usual<'a> {
    /// `earlier` is the usual format of values in the rows that the page already has, or empty.
    pub(crate) fn of(topic: &str, hits: &'a [Hit], earlier: &'a str) -> Usual<'a> {
        // The internal topics mix several types of records.
        if topic.starts_with("__") {
            return Usual::default();
        }
        let earlier = Some(earlier).filter(|name| !name.is_empty());
        let values = present(hits, |hit| &hit.value).map(|value| (family(value), value.has_schema));
        let values = values.chain(earlier.into_iter().flat_map(|name| [(name, false); EARLIER_WEIGHT]));
        let keys = present(hits, |hit| &hit.key).map(|key| (key.has_schema, key.has_schema));
        Usual { value: most_frequent(values).unwrap_or_default(), keys_have_schema: most_frequent(keys) }
    }

    /// Renders the format of a record's value. A sign marks a record that differs.
    pub(crate) fn cell(&self, hit: &Hit) -> Html {
        let name = if hit.value.body == Body::Null { "" } else { family(&hit.value) };
        let odd_key = self.keys_have_schema.filter(|usual| hit.key.body != Body::Null && hit.key.has_schema != *usual);
        html! {
            span.format {
                @if !name.is_empty() && !self.value.is_empty() && name != self.value {
                    small.odd title={ "The records around this one have the format " (self.value) "." } { "≠ " (name) }
                } @else if let Some(usual) = odd_key {
                    small.odd title={ "The keys around this one have " (if usual { "a" } else { "no" }) " schema." } {
                        "≠ key: " (family(&hit.key))
                    }
                } @else { small title=(hit.value.format) { (name) } }
            }
        }
    }
}

fn present(hits: &[Hit], part: fn(&Hit) -> &Shown) -> impl Iterator<Item = &Shown> {
    hits.iter().map(part).filter(|shown| shown.body != Body::Null)
}

/// Returns the format without the id of its schema, because the versions of a schema are one format.
fn family(shown: &Shown) -> &str {
    match shown.format.split_once(", ") {
        Some(("JSON", _)) => "JSON Schema",
        Some((language, _)) => language,
        None if shown.has_schema => "unknown schema",
        None => &shown.format,
    }
}

/// Each item comes with whether it has a schema, which decides between equally frequent ones.
fn most_frequent<T: Ord + Copy>(items: impl Iterator<Item = (T, bool)>) -> Option<T> {
    let mut ranks: BTreeMap<T, (usize, bool)> = BTreeMap::new();
    for (item, has_schema) in items {
        let rank = ranks.entry(item).or_default();
        *rank = (rank.0 + 1, rank.1 || has_schema);
    }
    let highest = ranks.values().max()?;
    let mut first = ranks.iter().filter(|(_, rank)| *rank == highest).map(|(item, _)| *item);
    first.next().filter(|_| first.next().is_none())
}

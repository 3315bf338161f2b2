//! Reads the response to a bulk request, and decides what each of its results means.

use super::action::Verb;
use serde::Deserialize;
use serde_json::Value as Json;

/// The causes of errors that are shown.
const CAUSES_MAX: usize = 4;
/// Errors of a whole index, which would refuse each further document too, until an operator acts.
const OF_INDEX: [&str; 6] = [
    "cluster_block_exception",
    "index_closed_exception",
    "index_not_found_exception",
    "invalid_index_name_exception",
    "routing_missing_exception",
    "validation_exception",
];
/// The same among the reasons of `illegal_argument_exception`.
const OF_INDEX_REASONS: [&str; 3] = ["no write index is defined", "are allowed in data streams", "pipeline with id ["];

#[derive(Deserialize)]
struct Response {
    items: Vec<Wrapped>,
}

#[derive(Deserialize)]
struct Wrapped {
    #[serde(alias = "create", alias = "update", alias = "delete")]
    index: Item,
}

/// The result of one action.
#[derive(Deserialize)]
pub(super) struct Item {
    status: u16,
    #[serde(default)]
    error: Json,
}

/// From the best to the worst.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Outcome {
    Stored,
    /// The index has this record's document or a newer one.
    Conflict,
    /// It may succeed later.
    Later,
    /// The user lacks a privilege.
    Forbidden,
    /// The document is at fault.
    Refused,
}

/// Returns None unless the body has exactly `count` results.
pub(super) fn items(body: &[u8], count: usize) -> Option<Vec<Item>> {
    let Response { items } = serde_json::from_slice(body).ok()?;
    (items.len() == count).then(|| items.into_iter().map(|wrapped| wrapped.index).collect())
}

/// Returns whether the server has refused a whole request because it cannot parse a document in it.
pub(super) fn is_unparsed(body: &[u8]) -> bool {
    let response: Json = serde_json::from_slice(body).unwrap_or_default();
    response["error"]["type"].as_str().is_some_and(|kind| kind.ends_with("_parse_exception"))
}

impl Item {
    pub(super) fn outcome(&self, verb: Verb) -> Outcome {
        let kind = self.error["type"].as_str().unwrap_or_default();
        let reason = self.error["reason"].as_str().unwrap_or_default();
        let is_of_index = OF_INDEX.contains(&kind)
            || kind == "illegal_argument_exception" && OF_INDEX_REASONS.iter().any(|words| reason.contains(words));
        match self.status {
            200..300 => Outcome::Stored,
            404 if verb == Verb::Delete => Outcome::Stored,
            409 if verb == Verb::Update => Outcome::Later,
            409 => Outcome::Conflict,
            _ if is_of_index => Outcome::Later,
            401 | 403 => Outcome::Forbidden,
            404 | 408 | 429 => Outcome::Later,
            400..500 => Outcome::Refused,
            _ => Outcome::Later,
        }
    }

    /// Returns whether a write has met a document. A new one has status 201.
    pub(super) fn has_replaced(&self) -> bool {
        self.status == 200
    }

    pub(super) fn lacks_index(&self) -> bool {
        self.error["type"] == "index_not_found_exception"
    }

    /// Returns the status, and the server's error with its causes.
    pub(super) fn reason(&self) -> String {
        let causes = std::iter::successors(Some(&self.error), |error| error.get("caused_by")).take(CAUSES_MAX);
        let texts = causes.flat_map(|error| [error.as_str(), error["type"].as_str(), error["reason"].as_str()]);
        texts.flatten().fold(format!("status {}", self.status), |text, more| format!("{text}: {more}"))
    }
}

//! What readers have to know about the results of queries that have ended, and its records in the catalog topic.
//!
//! An outer join writes a row without a partner long after its time. Such rows stay in the topic, so later readers need the delay.
//! A table keeps the gap in its history.

use serde_json::{Value as Json, json};
use std::collections::BTreeMap;
use std::ops::Range;

const PREFIX: &str = "delay ";

/// The delay in milliseconds and the gap, by the names of topics.
#[derive(Clone, Default, Debug)]
pub(crate) struct EndedQueries(BTreeMap<String, (i64, Range<i64>)>);

impl EndedQueries {
    pub(crate) fn key(topic: &str) -> String {
        format!("{PREFIX}{topic}")
    }

    /// Earlier releases take a record without a statement for a damaged one.
    pub(crate) fn value(delay_ms: i64, gap: &Range<i64>) -> String {
        json!({ "statement": "", "delay_ms": delay_ms, "gap": [gap.start, gap.end] }).to_string()
    }

    /// Applies a record of the catalog topic. Returns false if the record is of another kind.
    pub(crate) fn apply(&mut self, key: &str, value: Option<&[u8]>) -> bool {
        let Some(topic) = key.strip_prefix(PREFIX) else { return false };
        let number = |json: &Json| json.as_i64().unwrap_or(0);
        match value.and_then(|bytes| serde_json::from_slice::<Json>(bytes).ok()) {
            Some(it) => {
                self.0.insert(topic.to_owned(), (number(&it["delay_ms"]), number(&it["gap"][0])..number(&it["gap"][1])))
            }
            None => self.0.remove(topic),
        };
        true
    }

    pub(crate) fn has(&self, topic: &str) -> bool {
        self.0.contains_key(topic)
    }

    pub(crate) fn delay_ms(&self, topic: &str) -> i64 {
        self.0.get(topic).map_or(0, |(delay_ms, _)| *delay_ms)
    }

    pub(crate) fn gap(&self, topic: &str) -> Range<i64> {
        self.0.get(topic).map_or(0..0, |(_, gap)| gap.clone())
    }
}

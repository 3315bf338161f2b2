//! What readers have to know about the results of queries that have ended, and its records in the catalog topic.
//!
//! An outer join writes a row without a partner long after its time. Such rows stay in the topic, so later readers need the delay.
//! A table keeps the gap in its history.

use ottla_streams::ChangeHistory;
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;

const PREFIX: &str = "delay ";

/// The delay in milliseconds and the gap, by the names of topics.
#[derive(Clone, Default, Debug)]
pub(crate) struct EndedQueries(BTreeMap<String, (i64, ChangeHistory)>);

impl EndedQueries {
    pub(crate) fn key(topic: &str) -> String {
        format!("{PREFIX}{topic}")
    }

    /// Earlier releases take a record without a statement for a damaged one.
    pub(crate) fn value(delay_ms: i64, ChangeHistory { gap, grown_at, .. }: &ChangeHistory) -> String {
        json!({ "statement": "", "delay_ms": delay_ms, "gap": [gap.start, gap.end, grown_at] }).to_string()
    }

    /// Applies a record of the catalog topic. Returns false if the record is of another kind.
    pub(crate) fn apply(&mut self, key: &str, value: Option<&[u8]>) -> bool {
        let Some(topic) = key.strip_prefix(PREFIX) else { return false };
        let number = |json: &Json| json.as_i64().unwrap_or(0);
        match value.and_then(|bytes| serde_json::from_slice::<Json>(bytes).ok()) {
            Some(it) => {
                let [start, end, grown_at] = [0, 1, 2].map(|at| number(&it["gap"][at]));
                self.0.insert(topic.to_owned(), (number(&it["delay_ms"]), ChangeHistory::merging(start..end, grown_at)))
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

    pub(crate) fn history(&self, topic: &str) -> ChangeHistory {
        self.0.get(topic).map(|(_, history)| history.clone()).unwrap_or_default()
    }
}

//! The delays of streams whose queries have ended, and their records in the catalog topic.
//!
//! An outer join writes a row without a partner long after its time. Such rows stay in the topic, so later readers need the delay.

use serde_json::{Value as Json, json};
use std::collections::BTreeMap;

const PREFIX: &str = "delay ";

/// Milliseconds by the names of topics.
#[derive(Clone, Default, Debug)]
pub(crate) struct EndedDelays(BTreeMap<String, i64>);

impl EndedDelays {
    pub(crate) fn key(topic: &str) -> String {
        format!("{PREFIX}{topic}")
    }

    /// Earlier releases take a record without a statement for a damaged one.
    pub(crate) fn value(delay_ms: i64) -> String {
        json!({ "statement": "", "delay_ms": delay_ms }).to_string()
    }

    /// Applies a record of the catalog topic. Returns false if the record has no delay.
    pub(crate) fn apply(&mut self, key: &str, value: Option<&[u8]>) -> bool {
        let Some(topic) = key.strip_prefix(PREFIX) else { return false };
        match value.and_then(|bytes| serde_json::from_slice::<Json>(bytes).ok()?["delay_ms"].as_i64()) {
            Some(delay_ms) => self.0.insert(topic.to_owned(), delay_ms),
            None => self.0.remove(topic),
        };
        true
    }

    pub(crate) fn of(&self, topic: &str) -> i64 {
        self.0.get(topic).copied().unwrap_or(0)
    }
}

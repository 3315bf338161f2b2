//! `--json`: a tool reports its items beside its text, and one document of the items is printed instead of that text.

use crate::failure::Failure;
use serde_json::Value;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// None unless the command runs with `--json`. It belongs to the process, as standard output does.
static DOCUMENT: Mutex<Option<Document>> = Mutex::new(None);

#[derive(Default)]
struct Document {
    items: Vec<Value>,
    /// What is printed instead of a list.
    whole: Option<Value>,
    is_incomplete: bool,
}

fn document() -> MutexGuard<'static, Option<Document>> {
    DOCUMENT.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Runs a command and prints its document. A failure never prints an empty list, and never ends with 0.
pub(crate) fn print(command: impl FnOnce() -> Result<(), Failure>) -> Result<(), Failure> {
    *document() = Some(Document::default());
    let ended = command();
    let Document { items, whole, is_incomplete } = document().take().unwrap_or_default();
    let ended = if is_incomplete { ended.and(Err(Failure::silent())) } else { ended };
    match whole {
        Some(whole) => super::line(whole),
        None if ended.is_ok() || !items.is_empty() => super::line(format_args!("{:#}", Value::Array(items))),
        None => {}
    }
    ended
}

/// Returns whether the command runs with `--json`.
pub(crate) fn is_wanted() -> bool {
    document().is_some()
}

/// Adds an object to the list.
pub(crate) fn item(item: impl FnOnce() -> Value) {
    if let Some(document) = document().as_mut() {
        document.items.push(item());
    }
}

/// Sets the document of a command that always describes one thing.
pub fn whole(whole: impl FnOnce() -> Value) {
    if let Some(document) = document().as_mut() {
        document.whole = Some(whole());
    }
}

/// Lets the command fail at its end, because the list lacks something.
pub(super) fn mark_incomplete() {
    if let Some(document) = document().as_mut() {
        document.is_incomplete = true;
    }
}

/// Returns the ids of brokers as numbers.
pub(crate) fn ids(brokers: &[ottla_wire::ids::BrokerId]) -> Value {
    brokers.iter().map(|broker| broker.0).collect()
}

/// Returns partitions as objects.
pub(crate) fn partitions<'p>(places: impl IntoIterator<Item = &'p ottla_client::TopicPartition>) -> Value {
    places.into_iter().map(|place| serde_json::json!({ "topic": place.topic, "partition": place.partition })).collect()
}

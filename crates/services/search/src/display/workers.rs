//! Hides the secrets in the records that Connect's workers store.
//!
//! A value is known by its own bytes, because the topics have any names and a copy may have another key.

use super::decode::Content;
use super::record::MASKED;
use crate::value::Tree;
use memchr::memmem;
use ottla_host::secrets::Secrets;

/// How a worker begins each value that may hold a secret, and a member that tells it from the records of others.
const SHAPES: [(&str, &str); 4] = [
    (r#"{"properties":{"#, r#""connector.class":"#),
    (r#"{"properties":{"#, r#""task.class":"#),
    (r#"{"key":""#, r#""creation-timestamp":"#),
    (r#"{"state":""#, r#""worker_id":"#),
];
/// The settings that belong to the worker. A record does not say which of the others its plugins declare as passwords.
const OF_WORKER: [&str; 11] = [
    "name",
    "connector.class",
    "task.class",
    "tasks.max",
    "topics",
    "topics.regex",
    "key.converter",
    "value.converter",
    "header.converter",
    "transforms",
    "predicates",
];

/// Returns whether a value is a config, a session key or a status of Connect, whose stored bytes must not be shown.
pub fn may_have_secrets(value: &[u8]) -> bool {
    let has = |member: &str| memmem::find(value, member.as_bytes()).is_some();
    SHAPES.iter().any(|(start, member)| value.starts_with(start.as_bytes()) && has(member))
}

/// Returns such a value without all that may be secret.
pub(super) fn without_secrets(content: Content<'_>) -> Content<'_> {
    let Content::Tree(Tree::Object(mut members), _) = content else { return Content::Masked };
    for (name, member) in &mut members {
        match (name.as_str(), member) {
            ("properties", Tree::Object(config)) => {
                config
                    .iter_mut()
                    .filter(|(name, value)| !is_open(name, value))
                    .for_each(|(_, value)| *value = MASKED.into());
            }
            // A trace may repeat any secret of its connector.
            ("key" | "trace", member @ Tree::Text(_)) => *member = MASKED.into(),
            _ => {}
        }
    }
    Content::Tree(Tree::Object(members), None)
}

fn is_open(name: &str, value: &Tree) -> bool {
    let config = |value: &str| [(name.to_owned(), value.to_owned())].into();
    OF_WORKER.contains(&name) && value.as_str().is_some_and(|value| !Secrets::of(&config(value), &[]).has(name))
}

//! The records of the topic `_schemas`: JSON keys and values with the bytes that Confluent's registry writes.

mod config;
mod contract;
mod key;
mod lenient;
pub(crate) mod subject;
mod version;

pub(crate) use config::{Config, Level, Mode};
pub(crate) use contract::{Merge, Metadata, RuleSet};
pub(crate) use key::Key;
pub(crate) use version::{Guid, Reference, Version};

use serde::Serialize;
use serde_json::json;

/// A record to write. Without a value it is a tombstone.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Record {
    pub(crate) key: Vec<u8>,
    pub(crate) value: Option<Vec<u8>>,
}

/// A value that repeats the subject of its key.
#[derive(Serialize)]
struct Scoped<'a, T> {
    #[serde(skip_serializing_if = "str::is_empty")]
    subject: &'a str,
    #[serde(flatten)]
    rest: T,
}

impl Record {
    fn new(key: &Key, value: &impl Serialize) -> Record {
        Record { key: key.encode(), value: Some(to_json(value)) }
    }

    fn scoped(key: fn(String) -> Key, subject: &str, rest: impl Serialize) -> Record {
        Record::new(&key(subject.to_owned()), &Scoped { subject, rest })
    }

    pub(crate) fn version(version: &Version) -> Record {
        Record::new(&version.key(), version)
    }

    pub(crate) fn config(scope: &str, config: &Config) -> Record {
        Record::scoped(Key::Config, scope, config)
    }

    pub(crate) fn mode(scope: &str, mode: Mode) -> Record {
        Record::scoped(Key::Mode, scope, json!({ "mode": mode }))
    }

    pub(crate) fn delete_subject(subject: &str, last_version: i32) -> Record {
        Record::scoped(Key::DeleteSubject, subject, json!({ "version": last_version }))
    }

    pub(crate) fn clear_subject(scope: &str) -> Record {
        Record::scoped(Key::ClearSubject, scope, json!({}))
    }

    pub(crate) fn context(context: &str) -> Record {
        Record::new(&Key::Context(context.to_owned()), &json!({ "tenant": key::TENANT, "context": context }))
    }

    pub(crate) fn max_id(context: &str, id: i32) -> Record {
        Record::new(&Key::MaxId(context.to_owned()), &json!({ "maxId": id }))
    }

    pub(crate) fn noop() -> Record {
        Record { key: Key::Noop.encode(), value: None }
    }
}

/// Returns compact JSON.
pub(crate) fn to_json(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value).expect("all maps of the registry have strings as keys")
}

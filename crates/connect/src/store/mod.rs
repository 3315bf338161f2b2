//! What the config, offset and status topics hold, in Apache Kafka's formats. Records go in and an image comes out.

pub(crate) mod config;
pub(crate) mod offsets;
pub(crate) mod offsets_file;
pub(crate) mod status;
#[cfg(test)]
mod tests;

use serde::Serialize;
use serde::de::DeserializeOwned;
use std::fmt;

/// The state that the records of one topic add up to.
pub(crate) trait Image: Default + Send + Sync + 'static {
    /// Applies a record. Returns None, without a change, if the record has no known format.
    fn apply(&mut self, entry: &Entry, stamp: Stamp) -> Option<()>;
}

/// Key and value of a record. A record without a value deletes its key.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Entry {
    pub(crate) key: Vec<u8>,
    pub(crate) value: Option<Vec<u8>>,
}

/// When a record was written. Offsets of different partitions cannot be compared, so the time sorts first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub(crate) struct Stamp {
    pub(crate) timestamp: i64,
    pub(crate) offset: i64,
}

/// What is assigned to a worker: a connector, or one of its tasks. A connector sorts before its tasks.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct Job {
    pub(crate) connector: String,
    pub(crate) task: Option<u32>,
}

impl Entry {
    fn new(key: String, value: &impl Serialize) -> Entry {
        let value = serde_json::to_vec(value).expect("the maps in records have texts as keys");
        Entry { key: key.into_bytes(), value: Some(value) }
    }

    fn tombstone(key: impl Into<Vec<u8>>) -> Entry {
        Entry { key: key.into(), value: None }
    }

    /// Returns None for a tombstone and for a value of another format.
    fn parse<T: DeserializeOwned>(&self) -> Option<T> {
        serde_json::from_slice(self.value.as_ref()?).ok()
    }
}

impl Job {
    pub(crate) fn connector(name: &str) -> Job {
        Job { connector: name.to_owned(), task: None }
    }

    pub(crate) fn task(connector: &str, task: u32) -> Job {
        Job { connector: connector.to_owned(), task: Some(task) }
    }
}

impl fmt::Display for Job {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.task {
            None => write!(f, "connector-{}", self.connector),
            Some(task) => write!(f, "task-{}-{task}", self.connector),
        }
    }
}

/// Reads a job as keys spell it. The name of a connector may contain dashes.
fn parse_job(key: &str) -> Option<Job> {
    if let Some(name) = key.strip_prefix("connector-") {
        return Some(Job::connector(name));
    }
    let (name, task) = key.strip_prefix("task-")?.rsplit_once('-')?;
    Some(Job::task(name, task.parse().ok()?))
}

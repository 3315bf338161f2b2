//! The status topic: the state of each connector and task, and the topics that connectors use (KIP-558).

use super::{Entry, Image, Job, Stamp, parse_job};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

/// The image of the status topic.
#[derive(Default)]
pub(crate) struct Statuses {
    pub(crate) jobs: BTreeMap<Job, Status>,
    /// By connector; no set is empty.
    pub(crate) topics: BTreeMap<String, BTreeSet<String>>,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct Status {
    pub(crate) state: JobState,
    pub(crate) trace: Option<String>,
    pub(crate) worker_id: String,
    pub(crate) generation: i32,
    pub(crate) version: Option<String>,
    /// Apache's workers ignore this field and the following ones.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) worker_url: Option<String>,
    /// The consumer group of a sink connector, if a setting names it. The health check cannot read configs, which have secrets.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) consumer_group: Option<String>,
    #[serde(flatten)]
    pub(crate) problems: FlowProblems,
}

/// Why the records of a job do not arrive, although it has not failed. The health check reads these fields.
#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct FlowProblems {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) skips: Option<SkippedRecords>,
    /// What it has long been waiting for.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) blocker: Option<String>,
    /// Why its target lacks rows, although it keeps up.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) omission: Option<String>,
}

/// The recent records of a task that skips many.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct SkippedRecords {
    pub(crate) skipped: u64,
    pub(crate) read: u64,
    pub(crate) reason: Option<String>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub(crate) enum JobState {
    Unassigned,
    Running,
    Paused,
    Failed,
    Restarting,
    Stopped,
}

impl Status {
    /// Returns this status with another state and without a trace or problems.
    pub(crate) fn in_state(&self, state: JobState) -> Status {
        Status { state, trace: None, problems: FlowProblems::default(), ..self.clone() }
    }
}

impl Image for Statuses {
    fn apply(&mut self, entry: &Entry, _: Stamp) -> Option<()> {
        let key = str::from_utf8(&entry.key).ok()?.strip_prefix("status-")?;
        if let Some(key) = key.strip_prefix("topic-") {
            let (topic, connector) = key.split_once(":connector-")?;
            let topics = self.topics.entry(connector.to_owned()).or_default();
            match entry.value {
                Some(_) => topics.insert(topic.to_owned()),
                None => topics.remove(topic),
            };
            if topics.is_empty() {
                self.topics.remove(connector);
            }
        } else if entry.value.is_some() {
            self.jobs.insert(parse_job(key)?, entry.parse()?);
        } else {
            self.jobs.remove(&parse_job(key)?);
        }
        Some(())
    }
}

impl Statuses {
    /// Returns the records that delete the topics of a connector.
    pub(crate) fn topic_tombstones(&self, connector: &str) -> Vec<Entry> {
        let topics = self.topics.get(connector).into_iter().flatten();
        topics.map(|topic| Entry::tombstone(topic_key(connector, topic))).collect()
    }
}

pub(crate) fn status_entry(job: &Job, status: Option<&Status>) -> Entry {
    let key = format!("status-{job}");
    match status {
        Some(status) => Entry::new(key, status),
        None => Entry::tombstone(key),
    }
}

pub(crate) fn topic_entry(job: &Job, topic: &str, now_ms: i64) -> Entry {
    let used = json!({ "name": topic, "connector": job.connector, "task": job.task, "discoverTimestamp": now_ms });
    Entry::new(topic_key(&job.connector, topic), &json!({ "topic": used }))
}

fn topic_key(connector: &str, topic: &str) -> String {
    format!("status-topic-{topic}:connector-{connector}")
}

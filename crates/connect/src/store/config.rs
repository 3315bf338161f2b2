//! The config topic: connectors, their tasks, and requests to all workers. A revision is the offset of a record.

use super::{Entry, Image, Job, Stamp, parse_job};
use crate::Properties;
use ottla_host::CollectTree;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;
use std::sync::Arc;

const COMMIT: &str = "commit-";
const FENCING: &str = "tasks-fencing-";
const TARGET_STATE: &str = "target-state-";
const RESTART: &str = "restart-connector-";
const LOGGER: &str = "logger-cluster-";
/// In the config of a Java connector's task, the hash of the connector's config from which the task was made.
pub(crate) const CONNECTOR_HASH: &str = "task.connector.hash";
const SESSION_KEY: &str = "session-key";

/// The image of the config topic.
#[derive(Default)]
pub(crate) struct Configs {
    /// The offset behind the last record.
    pub(crate) end: i64,
    pub(crate) connectors: BTreeMap<String, Connector>,
    /// Levels of loggers with their revisions.
    pub(crate) levels: BTreeMap<String, (i64, String)>,
    pub(crate) session_key: Option<SessionKey>,
    /// A first state is written before its connector.
    targets: BTreeMap<String, TargetState>,
    /// Revision and number of producers. They outlive a connector, because its name and transactional ids may return.
    fencings: BTreeMap<String, (i64, u32)>,
    /// Tasks that wait for their commit record.
    uncommitted: BTreeMap<String, BTreeMap<u32, Arc<Properties>>>,
    /// Committed tasks whose connector record was removed by compaction, because a later one follows.
    orphans: BTreeMap<String, TaskSet>,
}

#[derive(Clone, Default)]
pub(crate) struct Connector {
    pub(crate) config: Arc<Properties>,
    pub(crate) revision: i64,
    pub(crate) tasks: TaskSet,
    /// The newest revision of each kind of request.
    pub(crate) restarts: BTreeMap<Restart, i64>,
}

#[derive(Clone, Default)]
pub(crate) struct TaskSet {
    pub(crate) configs: Vec<Arc<Properties>>,
    pub(crate) revision: i64,
    /// Whether the set is complete and was made for the connector's present config. Only then its tasks run.
    pub(crate) is_current: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub(crate) enum TargetState {
    #[default]
    Started,
    Paused,
    Stopped,
}

/// A request to restart a connector (KIP-745).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", default)]
pub(crate) struct Restart {
    pub(crate) include_tasks: bool,
    pub(crate) only_failed: bool,
}

/// The secret with which workers sign their calls to each other (KIP-507).
#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) struct SessionKey {
    /// In base64.
    pub(crate) key: String,
    pub(crate) algorithm: String,
    pub(crate) creation_timestamp: i64,
}

impl Configs {
    pub(crate) fn target(&self, name: &str) -> TargetState {
        self.targets.get(name).copied().unwrap_or_default()
    }

    pub(crate) fn has(&self, job: &Job) -> bool {
        let connector = self.connectors.get(&job.connector);
        connector.is_some_and(|connector| job.task.is_none_or(|task| task < connector.tasks.count()))
    }

    /// Returns how many transactional producers the connector may have had since its last fencing.
    pub(crate) fn producers(&self, name: &str) -> u32 {
        self.fencings.get(name).map_or(0, |(_, count)| *count)
    }

    /// Whether the producers of all earlier sets of tasks are fenced (KIP-618).
    pub(crate) fn is_fenced(&self, name: &str) -> bool {
        let both = self.fencings.get(name).zip(self.connectors.get(name));
        both.is_some_and(|((revision, _), connector)| *revision > connector.tasks.revision)
    }

    fn configure(&mut self, job: Job, entry: &Entry, revision: i64) -> Option<()> {
        let name = job.connector;
        if let Some(task) = job.task {
            let config = properties(entry)?;
            self.uncommitted.entry(name).or_default().insert(task, config);
        } else if entry.value.is_none() {
            self.connectors.remove(&name);
            self.uncommitted.remove(&name);
            self.orphans.remove(&name);
        } else {
            let config = properties(entry)?;
            // Orphans that do not fit belong to an older config, or to a deleted connector of the same name.
            let fits = |tasks: &TaskSet| tasks.configs.iter().all(|task| is_made_for(task, &config));
            let tasks = self.orphans.remove(&name).filter(fits).unwrap_or_default();
            let new = Connector { config: config.clone(), tasks, ..Connector::default() };
            let connector = self.connectors.entry(name).or_insert(new);
            connector.tasks.is_current &= connector.config == config;
            (connector.config, connector.revision) = (config, revision);
        }
        Some(())
    }

    fn commit(&mut self, name: &str, count: u32, revision: i64) {
        let mut written = self.uncommitted.remove(name).unwrap_or_default();
        let complete: Option<Vec<_>> = (0..count).map(|task| written.remove(&task)).collect();
        let tasks = TaskSet { is_current: complete.is_some(), configs: complete.unwrap_or_default(), revision };
        match self.connectors.get_mut(name) {
            Some(connector) => connector.tasks = tasks,
            None => drop(self.orphans.insert(name.to_owned(), tasks)),
        }
    }

    fn set_target(&mut self, name: &str, entry: &Entry) -> Option<()> {
        if entry.value.is_none() {
            self.targets.remove(name);
        } else {
            self.targets.insert(name.to_owned(), field(entry, "state.v2").or_else(|| field(entry, "state"))?);
        }
        Some(())
    }
}

impl Image for Configs {
    fn apply(&mut self, entry: &Entry, Stamp { offset, .. }: Stamp) -> Option<()> {
        let key = str::from_utf8(&entry.key).ok()?;
        if let Some(name) = key.strip_prefix(COMMIT) {
            self.commit(name, field(entry, "tasks")?, offset);
        } else if let Some(name) = key.strip_prefix(FENCING) {
            self.fencings.insert(name.to_owned(), (offset, field(entry, "task-count")?));
        } else if let Some(name) = key.strip_prefix(TARGET_STATE) {
            self.set_target(name, entry)?;
        } else if let Some(name) = key.strip_prefix(RESTART) {
            if let Some(connector) = self.connectors.get_mut(name) {
                connector.restarts.insert(entry.parse()?, offset);
            }
        } else if let Some(logger) = key.strip_prefix(LOGGER) {
            self.levels.insert(logger.to_owned(), (offset, field(entry, "level")?));
        } else if key == SESSION_KEY {
            self.session_key = Some(entry.parse()?);
        } else {
            self.configure(parse_job(key)?, entry, offset)?;
        }
        self.end = offset + 1;
        Some(())
    }
}

impl Connector {
    /// Returns the connector itself and its tasks.
    pub(crate) fn jobs(&self, name: &str) -> impl Iterator<Item = Job> {
        [Job::connector(name)].into_iter().chain((0..self.tasks.count()).map(move |task| Job::task(name, task)))
    }
}

impl TaskSet {
    pub(crate) fn count(&self) -> u32 {
        u32::try_from(self.configs.len()).expect("tasks are counted by a commit record")
    }

    /// Whether writing `configs` would change nothing.
    pub(crate) fn is(&self, configs: &[Properties]) -> bool {
        self.is_current && self.configs.iter().map(Arc::as_ref).eq(configs)
    }
}

impl Restart {
    pub(crate) fn covers(self, job: &Job, has_failed: bool) -> bool {
        (self.include_tasks || job.task.is_none()) && (has_failed || !self.only_failed)
    }
}

/// Whether a task was derived from this config. A task's config repeats that of its connector, or has its hash.
pub(crate) fn is_made_for(task: &Properties, connector: &Properties) -> bool {
    if let Some(hash) = task.get(CONNECTOR_HASH).filter(|hash| connector.get(CONNECTOR_HASH) != Some(hash)) {
        return *hash == config_hash(connector);
    }
    let is_of_task = |name: &str| ["task.class", "task.partitions"].contains(&name);
    connector.iter().all(|(name, value)| is_of_task(name) || task.get(name) == Some(value))
}

pub(crate) fn config_hash(connector: &Properties) -> String {
    format!("{:032x}", twox_hash::XxHash3_128::oneshot(json!(connector).to_string().as_bytes()))
}

fn field<T: serde::de::DeserializeOwned>(entry: &Entry, name: &str) -> Option<T> {
    serde_json::from_value(entry.parse::<Json>()?.get_mut(name)?.take()).ok()
}

/// Java's workers may have stored null as a value, which means the same as no value.
fn properties(entry: &Entry) -> Option<Arc<Properties>> {
    let values: BTreeMap<String, Option<String>> = field(entry, "properties")?;
    Some(Arc::new(values.into_iter().filter_map(|(name, value)| Some((name, value?))).collect_tree()))
}

pub(crate) fn config_entry(job: &Job, config: &Properties) -> Entry {
    Entry::new(job.to_string(), &json!({ "properties": config }))
}

pub(crate) fn removal_entries(name: &str) -> Vec<Entry> {
    vec![Entry::tombstone(Job::connector(name).to_string()), Entry::tombstone(format!("{TARGET_STATE}{name}"))]
}

pub(crate) fn task_entries(name: &str, configs: &[Properties]) -> Vec<Entry> {
    let tasks = (0..).zip(configs).map(|(task, config)| config_entry(&Job::task(name, task), config));
    tasks.chain([Entry::new(format!("{COMMIT}{name}"), &json!({ "tasks": configs.len() }))]).collect()
}

pub(crate) fn fencing_entry(name: &str, count: usize) -> Entry {
    Entry::new(format!("{FENCING}{name}"), &json!({ "task-count": count }))
}

/// Workers before Kafka 3.5 read only `state`, and do not know STOPPED.
pub(crate) fn target_entry(name: &str, target: TargetState) -> Entry {
    let older = if target == TargetState::Stopped { TargetState::Paused } else { target };
    Entry::new(format!("{TARGET_STATE}{name}"), &json!({ "state": older, "state.v2": target }))
}

pub(crate) fn restart_entry(name: &str, restart: Restart) -> Entry {
    Entry::new(format!("{RESTART}{name}"), &restart)
}

pub(crate) fn level_entry(logger: &str, level: &str) -> Entry {
    Entry::new(format!("{LOGGER}{logger}"), &json!({ "level": level }))
}

pub(crate) fn session_key_entry(key: &SessionKey) -> Entry {
    Entry::new(SESSION_KEY.to_owned(), key)
}

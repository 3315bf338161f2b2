//! The figures and the neighbours of a connector, as the console and `ottla connectors` show them.

use serde_json::Value;
use std::collections::BTreeMap;

/// The sums over all tasks, each since its last start.
#[derive(Clone, PartialEq, Debug)]
pub struct ConnectorFigures {
    /// None while a task has only just started.
    pub records_per_second: Option<f64>,
    /// The records that were polled or consumed.
    pub read: i64,
    /// The bad records that were left out or became dead letters.
    pub skipped: i64,
    /// Why a task has skipped its last bad record.
    pub last_error: Option<String>,
}

impl ConnectorFigures {
    /// Adds up the responses of `GET /connectors/NAME/tasks/N/flow`. Returns None without tasks, or if one lacks its figures.
    pub fn of_tasks(tasks: &[Value]) -> Option<ConnectorFigures> {
        tasks.first()?;
        let sum = |name: &str| tasks.iter().try_fold(0, |sum: i64, task| sum.checked_add(task[name].as_i64()?));
        Some(ConnectorFigures {
            records_per_second: tasks.iter().map(|task| task["records_per_second"].as_f64()).sum(),
            read: sum("read")?,
            skipped: sum("skipped")?,
            last_error: tasks.iter().find_map(|task| task["last_error"].as_str()).map(str::to_owned),
        })
    }
}

/// Returns the consumer group of a sink with this config.
pub fn sink_group(name: &str, config: &BTreeMap<String, String>) -> String {
    config.get("consumer.override.group.id").cloned().unwrap_or_else(|| format!("connect-{name}"))
}

/// Returns the topic for the dead letters of a connector with this config.
pub fn dead_letter_topic(config: &BTreeMap<String, String>) -> Option<&str> {
    let named = config.iter().filter(|(name, _)| name.ends_with("errors.deadletterqueue.topic.name"));
    named.map(|(_, topic)| topic.trim()).find(|topic| !topic.is_empty())
}

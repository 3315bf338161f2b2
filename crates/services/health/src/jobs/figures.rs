//! The figures, the offsets and the neighbours of a connector, as the console and `ottla connectors` show them.

use ottla_host::secrets::HIDDEN;
use ottla_host::setting::nearest;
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

/// Returns the consumer group of a sink. Ottla's workers report one that a setting names, and Apache's leave that to the config.
pub fn sink_group(name: &str, reported: Option<&str>, config: &BTreeMap<String, String>) -> String {
    let configured = reported.or(config.get("consumer.override.group.id").map(String::as_str));
    configured.map_or_else(|| format!("connect-{name}"), str::to_owned)
}

/// Returns the topic for the dead letters of a connector with this config.
pub fn dead_letter_topic(config: &BTreeMap<String, String>) -> Option<&str> {
    let named = config.iter().filter(|(name, _)| name.ends_with("errors.deadletterqueue.topic.name"));
    named.map(|(_, topic)| topic.trim()).find(|topic| !topic.is_empty())
}

/// Returns the line of a trace that says why a task has failed. Java's traces begin with a wrapper, and name it in their last cause.
pub fn cause_in_trace(trace: &str) -> &str {
    let cause = trace.lines().rev().find_map(|line| line.strip_prefix("Caused by: "));
    cause.or(trace.lines().next()).unwrap_or_default()
}

/// Returns a warning if a setting that the plugin does not declare is close to one that it declares.
pub fn misspelling<'a>(name: &str, declared: impl IntoIterator<Item = &'a str>) -> Option<String> {
    let meant = nearest(name, declared).filter(|meant| *meant != name)?;
    Some(format!("The plugin does not declare the setting {name}. Did you mean {meant}?"))
}

/// Returns an error if the value of a setting is the text that stands for a secret. A worker would store it as the secret.
pub fn placeholder(name: &str, value: &str) -> Option<String> {
    (value.trim() == HIDDEN)
        .then(|| format!("{name} is {HIDDEN}, which only stands for a secret; write the secret itself"))
}

/// Returns the partition and the offset in a row of a worker's offsets. A sink's are Kafka's, and those of a source are JSON.
pub fn offset_in_words(row: &Value) -> (String, String) {
    let (partition, offset) = (&row["partition"], &row["offset"]);
    match (partition["kafka_topic"].as_str(), offset.get("kafka_offset")) {
        (Some(topic), Some(offset)) => (format!("{topic}-{}", partition["kafka_partition"]), offset.to_string()),
        _ => (partition.to_string(), offset.to_string()),
    }
}

/// Reads the body of a change of offsets. A worker would take a row without its offset for a deletion, so that is refused.
pub fn offset_change(text: &str) -> Result<Value, String> {
    let body: Value = serde_json::from_str(text).map_err(|why| format!("it is not JSON: {why}"))?;
    let is_whole = |row: &Value| row.get("partition").is_some() && row.get("offset").is_some();
    match body["offsets"].as_array() {
        Some(rows) if !rows.is_empty() && rows.iter().all(is_whole) => Ok(body),
        _ => Err(r#"it must have the form {"offsets": [{"partition": {…}, "offset": {…}}]}"#.to_owned()),
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn offset_is_deleted_only_by_an_explicit_null() {
        let is_read = |row| super::offset_change(&format!(r#"{{"offsets": [{row}]}}"#)).is_ok();
        let rows = [r#"{"partition": {}, "offset": null}"#, r#"{"partition": {}, "ofset": {}}"#, ""];
        assert_eq!(rows.map(is_read), [true, false, false]);
    }
}

//! Gives the connectors to a Connect worker that has already created its topics in the new cluster, but has no connector.
//! The worker inside a broker starts at its first request, and cannot be stopped apart from that broker.

use super::plan::Restore;
use crate::archive::entries::{self, Entry};
use crate::error::BackupError;
use crate::format::role::Role;
use ottla_client::NewRecord;
use serde_json::Value;
use std::collections::BTreeSet;

/// The ends of the names that Connect's three topics usually have.
const CONFIG_ENDS: [&str; 2] = ["configs", "config"];
const OTHER_ENDS: [&str; 3] = ["offsets", "status", "statuses"];
const SOURCE_REPEATS: &str = " It is a source, so it may then write records again that it wrote since it last stored its offsets before the point.";

impl Restore {
    /// Finds the topics of such workers. After an earlier run of the restore, a worker may have the connectors from that run.
    pub(super) async fn find_idle_workers(&mut self) -> Result<(), BackupError> {
        if self.wish.topic.is_some() || self.wish.skips_existing {
            return Ok(());
        }
        let is_new =
            |name: &String| self.here.topics.contains_key(name) && !self.is_original(name) && !self.is_restored(name);
        let is_repeated = self.point.topics.keys().any(|name| self.is_restored(name));
        let mut found = Vec::new();
        for (name, _) in self.point.topics.iter().filter(|(name, topic)| topic.role == Role::Connectors && is_new(name))
        {
            let Some(stem) = CONFIG_ENDS.iter().find_map(|end| name.strip_suffix(end)) else { continue };
            if is_repeated || !self.keys(name).await?.iter().any(|key| key.starts_with(b"connector-")) {
                found.extend(OTHER_ENDS.iter().map(|end| format!("{stem}{end}")).filter(|name| is_new(name)));
                found.push(name.clone());
            }
        }
        found.retain(|name| self.point.topics.contains_key(name));
        self.worker_topics = found.into_iter().map(|name| (name, Vec::new())).collect();
        Ok(())
    }

    /// Reads the offsets and the configs that these topics get. The worker writes its statuses and its tasks itself.
    pub(super) async fn read_worker_entries(&mut self) -> Result<(), BackupError> {
        for (name, wanted) in &mut self.worker_topics {
            let topic = &self.point.topics[name];
            let mut saved = Vec::new();
            for span in topic.spans.iter().filter(|_| topic.role != Role::Records) {
                saved.extend(entries::read(&self.archive, &self.catalog, name, span).await?);
            }
            saved.retain(|entry| entry.value.is_some());
            if topic.role == Role::Connectors {
                let connectors = entries::connectors(&saved);
                self.notes.extend(connector_notes(&saved));
                // The stop comes first, so that the connector never runs.
                wanted.extend(connectors.iter().map(|connector| entries::stop(connector)));
                saved.retain(|entry| entry.key.starts_with(b"connector-"));
            }
            wanted.append(&mut saved);
        }
        Ok(())
    }

    /// Writes the entries whose keys the topics lack.
    pub(super) async fn write_worker_entries(&self) -> Result<(), BackupError> {
        for (name, wanted) in self.worker_topics.iter().filter(|(_, wanted)| !wanted.is_empty()) {
            let present = self.keys(name).await?;
            let missing = wanted.iter().filter(|entry| !present.contains(&entry.key)).cloned();
            let records: Vec<_> =
                missing.map(|Entry { key, value }| NewRecord::to(name).key(key).value(value)).collect();
            let producer = self.client.producer().start().await.map_err(|error| unusable(name, &error))?;
            producer.send_all(&records).await.map_err(|error| unusable(name, &error))?;
        }
        Ok(())
    }

    async fn keys(&self, topic: &str) -> Result<BTreeSet<Vec<u8>>, BackupError> {
        let table = Box::pin(self.client.table(topic)).await.map_err(|error| unusable(topic, &error))?;
        let rows = table.rows::<Vec<u8>, Vec<u8>>().map_err(|error| unusable(topic, &error))?;
        Ok(rows.into_iter().map(|(key, _)| key).collect())
    }
}

/// Returns a note on each connector in Connect's config topic.
pub(super) fn connector_notes(entries: &[Entry]) -> Vec<String> {
    let note = |name: String| {
        let key = format!("connector-{name}");
        let config = entries.iter().find(|entry| entry.key == key.as_bytes()).and_then(|entry| entry.value.as_deref());
        let config: Value = config.and_then(|bytes| serde_json::from_slice(bytes).ok()).unwrap_or_default();
        let repeats = if is_source(&config["properties"]) { SOURCE_REPEATS } else { "" };
        format!("The connector {name} is stopped, until `ottla connectors resume {name}`.{repeats}")
    };
    entries::connectors(entries).into_iter().map(note).collect()
}

/// A sink has to name its topics. A stored query has its offsets in a group, and repeats nothing.
fn is_source(config: &Value) -> bool {
    let has = |name: &str| config[name].as_str().is_some_and(|text| !text.trim().is_empty());
    let class = config["connector.class"].as_str().unwrap_or_default();
    class.contains("Source") || !has("topics") && !has("topics.regex") && class != "SqlQuery"
}

fn unusable(topic: &str, why: &dyn std::fmt::Display) -> BackupError {
    BackupError::Refused(format!("the connectors cannot be restored, which needs Read and Write on {topic}: {why}"))
}

#[cfg(test)]
mod tests {
    use super::{Entry, connector_notes};

    #[test]
    fn only_sources_are_said_to_repeat_records() {
        let configs = [r#""connector.class":"Postgres""#, r#""topics":"t""#, r#""connector.class":"SqlQuery""#];
        let entry = |(at, config)| Entry {
            key: format!("connector-{at}").into(),
            value: Some(format!(r#"{{"properties":{{{config}}}}}"#).into()),
        };
        let notes = connector_notes(&Vec::from_iter(configs.into_iter().enumerate().map(entry)));
        assert_eq!(Vec::from_iter(notes.iter().map(|note| note.contains("write records again"))), [true, false, false]);
    }
}

//! The connectors, from the status topics of Connect. That needs no address of a worker, and works while all are down.

use super::RESPONSE_MAX;
use crate::facts::{ConnectorFacts, Facts, Gap, TopicFacts, wait_note};
use crate::jobs::sink_group;
use ottla_client::admin::{Authorized, Operation};
use ottla_client::consume::ReadRange;
use ottla_client::{Client, TopicPartition, pipelined};
use ottla_host::{CollectTree, Host};
use ottla_wire::Uuid;
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The beginnings of the keys in a status topic.
const STATUS_KEYS: [&str; 3] = ["status-connector-", "status-task-", "status-topic-"];
/// The topics whose first record one round reads.
const PROBES_MAX: usize = 256;

/// The topics that `status.storage.topic` of the workers names.
#[derive(Clone, Default, Debug)]
pub enum StatusTopics {
    /// The compacted topics whose names have both `connect` and `status`, or else whose first record is a status.
    #[default]
    Usual,
    /// These topics. The list is empty if the caller asks the workers.
    Named(Vec<String>),
}

/// What the rounds have read of each status topic.
#[derive(Default)]
pub(super) struct Statuses {
    readings: BTreeMap<String, Reading>,
    /// Whether the first record of a compacted topic has the key of a status.
    probed: BTreeMap<Uuid, bool>,
}

struct Reading {
    id: Uuid,
    /// The topic is read again only when one of these has moved.
    ends: Vec<i64>,
    connectors: Vec<ConnectorFacts>,
}

impl Statuses {
    pub(super) async fn fill(&mut self, host: &Host, client: &Client, wanted: &StatusTopics, facts: &mut Facts) {
        let names: Vec<String> = match wanted {
            StatusTopics::Usual => Box::pin(self.discover(host, client, facts)).await,
            StatusTopics::Named(names) => names.clone(),
        };
        let mut known = std::mem::take(&mut self.readings);
        for name in names {
            match read(host, client, facts.topic(&name).map(|topic| &**topic), known.remove(&name)).await {
                Some(reading) => {
                    facts.connect.connectors.extend_from_slice(&reading.connectors);
                    facts.connect.is_listed = true;
                    self.readings.insert(name, reading);
                }
                None => facts.lacks(Gap::Connectors, true),
            }
        }
        // A worker that is killed leaves its connectors in the state RUNNING.
        let sees_all_groups = !facts.gaps.contains(&Gap::Groups) && !facts.gaps.contains(&Gap::Names);
        // The workers of a mirror's copy of the topic run beside the source.
        facts.connect.lacks_workers = sees_all_groups && !has_workers(facts) && !self.has_copy(facts);
    }

    /// Returns the status topics with a usual name. If workers run without one, their topic is known by its first record.
    async fn discover(&mut self, host: &Host, client: &Client, facts: &Facts) -> Vec<String> {
        let known = |topic: &Arc<TopicFacts>| Some((topic.id, *self.probed.get(&topic.id)?));
        self.probed = facts.topics.iter().filter_map(known).collect_tree();
        if has_workers(facts) && !facts.topics.iter().any(|topic| is_usual(topic)) {
            let is_compacted =
                |topic: &TopicFacts| !topic.is_internal && topic.settings.is_some_and(|it| it.is_compacted);
            let is_due = |topic: &TopicFacts| {
                !self.probed.contains_key(&topic.id) && topic.partitions.iter().any(|it| it.offsets() > Some(0))
            };
            let mut due = Vec::from_iter(facts.topics.iter().filter(|topic| is_compacted(topic) && is_due(topic)));
            due.truncate(PROBES_MAX);
            let probes = due.iter().map(|topic| host.within(RESPONSE_MAX, Box::pin(has_status_key(client, topic))));
            let found = pipelined(probes).await;
            self.probed.extend(due.iter().zip(found).filter_map(|(topic, found)| Some((topic.id, found??))));
        }
        let is_status = |topic: &TopicFacts| is_usual(topic) || self.probed.get(&topic.id) == Some(&true);
        facts.topics.iter().filter(|topic| is_status(topic)).map(|topic| topic.name.to_string()).collect()
    }

    fn has_copy(&self, facts: &Facts) -> bool {
        let mut mirrored = facts.mirrors.iter().flat_map(|mirror| &mirror.topics);
        mirrored.any(|topic| topic.settings.state.is_copy() && self.readings.contains_key(&topic.name))
    }
}

fn has_workers(facts: &Facts) -> bool {
    facts.groups.iter().any(|group| group.protocol == "connect" && group.state != "empty")
}

/// Returns None if a request has failed. It reads only what the login may read, so that no audit log counts a denial.
async fn has_status_key(client: &Client, topic: &TopicFacts) -> Option<bool> {
    if !client.admin().describe(Authorized::topic(&*topic.name)).await.ok()?.allows(Operation::Read) {
        return Some(false);
    }
    let (index, partition) = (0..).zip(&topic.partitions).find(|(_, partition)| partition.offsets() > Some(0))?;
    let range = ReadRange { offsets: partition.log?.start..partition.log?.end, bytes_max: 1, is_committed: false };
    let mut fetched = client.read_range(&TopicPartition::new(&*topic.name, index), &range).await.ok()?;
    let Some(batch) = fetched.next() else { return Some(false) };
    let is_status = |key: &[u8]| STATUS_KEYS.iter().any(|start| key.starts_with(start.as_bytes()));
    Some(batch.ok()?.records().next().and_then(|record| record.key).is_some_and(is_status))
}

/// A topic of users such as `connection-status` may be large, so `connect` has to be a word of the name.
fn is_usual(topic: &TopicFacts) -> bool {
    topic.name.contains("status")
        && topic.name.split(['-', '_', '.']).any(|word| word == "connect")
        && topic.settings.is_none_or(|settings| settings.is_compacted)
}

async fn read(host: &Host, client: &Client, topic: Option<&TopicFacts>, known: Option<Reading>) -> Option<Reading> {
    let topic = topic?;
    let ends: Vec<i64> = topic.partitions.iter().map(|partition| Some(partition.log?.end)).collect::<Option<_>>()?;
    if let Some(known) = known.filter(|known| known.id == topic.id && known.ends == ends) {
        return Some(known);
    }
    let table = host.within(RESPONSE_MAX, Box::pin(client.table(&topic.name))).await?.ok()?;
    Some(Reading { id: topic.id, ends, connectors: connectors(&table.rows::<Vec<u8>, Vec<u8>>().ok()?) })
}

fn connectors(rows: &[(Vec<u8>, Vec<u8>)]) -> Vec<ConnectorFacts> {
    let states = || {
        rows.iter().filter_map(|(key, value)| {
            let status: Value = serde_json::from_slice(value).ok()?;
            Some((str::from_utf8(key).ok()?, status["state"].as_str()?.to_owned(), status))
        })
    };
    let mut found = BTreeMap::new();
    for (key, state, status) in states() {
        if let Some(name) = key.strip_prefix("status-connector-") {
            let worker_url = status["worker_url"].as_str().map(str::to_owned);
            let group = sink_group(name, status["consumer_group"].as_str(), &BTreeMap::new());
            let connector =
                ConnectorFacts { name: name.to_owned(), group, state, worker_url, ..ConnectorFacts::default() };
            found.entry(name).or_insert(connector).flow.add(&status);
        }
    }
    for (key, state, status) in states() {
        let task = key.strip_prefix("status-task-").and_then(|rest| rest.rsplit_once('-'));
        if let Some(connector) = task.and_then(|(name, _)| found.get_mut(name)) {
            connector.tasks.push(state);
            connector.flow.add(&status);
            let note = wait_note(&connector.name, status["trace"].as_str().unwrap_or_default());
            connector.wait_note = connector.wait_note.take().or(note);
        }
    }
    found.into_values().collect()
}

#[cfg(test)]
mod tests {
    #[test]
    fn tasks_belong_to_their_connector_and_those_of_a_deleted_one_are_left_out() {
        let keys = ["status-task-a-1-0", "status-connector-a-1", "status-task-gone-0", "status-topic-t:connector-a-1"];
        let found = super::connectors(&keys.map(|key| (key.into(), br#"{"state":"FAILED"}"#.to_vec())));
        assert_eq!(found.len(), 1);
        assert_eq!(found[0].name, "a-1");
        assert_eq!(found[0].tasks, ["FAILED"]);
    }

    #[test]
    fn sink_has_the_group_that_its_worker_reports() {
        let rows = [("a", r#"{"state":"PAUSED","consumer_group":"archive"}"#), ("b", r#"{"state":"PAUSED"}"#)];
        let found = super::connectors(&rows.map(|(name, it)| (format!("status-connector-{name}").into(), it.into())));
        assert_eq!([&found[0].group, &found[1].group], ["archive", "connect-b"]);
    }
}

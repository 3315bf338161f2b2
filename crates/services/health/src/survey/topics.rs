//! The requests of a round about topics.

use crate::facts::{BrokerFacts, Facts, LogFacts, PartitionFacts, TopicFacts, TopicSettings};
use futures_util::future::join;
use ottla_balance::tables;
use ottla_balance::tiering::Rules;
use ottla_client::admin::{At, LogOffsets, Topics};
use ottla_client::{Admin, Client, RequestError, Route, TopicPartition};
use ottla_host::CollectTree;
use ottla_messages::describe_configs::{DescribeConfigsRequest, DescribeConfigsResource, DescribeConfigsResult};
use ottla_wire::ErrorCode;
use ottla_wire::ids::BrokerId;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Topics in one request for settings. A round reads those of new topics, and one such part of the others.
const SETTINGS_MAX: usize = 500;
const SETTINGS: [&str; 4] = ["cleanup.policy", "min.insync.replicas", "retention.bytes", "retention.ms"];
/// DescribeConfigs' number for a topic.
const TOPIC: i8 = 2;
/// Its number for the source of a value that the topic itself has.
const SET_FOR_TOPIC: i8 = 1;
/// Partitions in one request for offsets.
const PARTITIONS_MAX: usize = 5000;

pub(super) fn find(topics: &[TopicFacts], name: &str) -> Option<usize> {
    topics.binary_search_by(|topic| (*topic.name).cmp(name)).ok()
}

pub(super) fn partition<'a>(topics: &'a mut [TopicFacts], place: &TopicPartition) -> Option<&'a mut PartitionFacts> {
    let index = find(topics, &place.topic)?;
    topics[index].partitions.get_mut(usize::try_from(place.partition).ok()?)
}

/// Returns the topics with their replicas, and with the settings of the round before.
pub(super) async fn list(admin: &Admin, before: &Facts) -> Result<Vec<TopicFacts>, RequestError> {
    let mut topics = Vec::new();
    for topic in admin.list(Topics::all()).await? {
        let known = before.topic(&topic.name).filter(|known| known.id == topic.id);
        let partitions = topic.partitions.into_iter().map(|it| PartitionFacts {
            leader: it.leader,
            replicas: it.replicas,
            isr: it.isr,
            ..PartitionFacts::default()
        });
        topics.push(TopicFacts {
            id: topic.id,
            is_internal: topic.is_internal || topic.name.starts_with("__"),
            partitions: partitions.collect(),
            settings: known.and_then(|known| known.settings),
            is_transactional: known.is_some_and(|known| known.is_transactional),
            are_settings_refused: known.is_some_and(|known| known.are_settings_refused),
            copies_overdue_at: None,
            name: known.map_or_else(|| Arc::from(topic.name), |known| known.name.clone()),
        });
    }
    Ok(topics)
}

/// Reads the settings of new topics, and those of the next part of all topics.
pub(super) async fn settings(client: &Client, topics: &mut [TopicFacts], before: &Facts, from: &mut usize) {
    let part = if *from < topics.len() { *from..*from + SETTINGS_MAX } else { 0..SETTINGS_MAX };
    *from = part.end;
    let is_new = |topic: &TopicFacts| before.topic(&topic.name).is_none_or(|known| known.id != topic.id);
    let due = topics.iter().enumerate().filter(|(index, topic)| part.contains(index) || is_new(topic));
    let names: Vec<Arc<str>> = due.map(|(_, topic)| topic.name.clone()).collect();
    let keys: BTreeSet<&str> =
        SETTINGS.into_iter().chain([tables::ENABLE, tables::HOLD]).chain(Rules::SETTINGS).collect_tree();
    for some in names.chunks(SETTINGS_MAX) {
        let resources = some.iter().map(|name| DescribeConfigsResource {
            resource_type: TOPIC,
            resource_name: (&**name).into(),
            configuration_keys: Some(keys.iter().map(|key| (*key).into()).collect()),
        });
        let request = DescribeConfigsRequest { resources: resources.collect(), ..DescribeConfigsRequest::default() };
        let Ok(reply) = client.call(&Route::Any, &request).await else { return };
        for result in reply.body().iter().flat_map(|response| &response.results) {
            if let Some(index) = find(topics, &result.resource_name) {
                topics[index].settings = (result.error_code == 0).then(|| settings_of(result)).flatten();
                topics[index].are_settings_refused = result.error_code == ErrorCode::TOPIC_AUTHORIZATION_FAILED.code();
            }
        }
    }
}

fn settings_of(result: &DescribeConfigsResult<'_>) -> Option<TopicSettings> {
    let text =
        |name: &str| result.configs.iter().find(|found| found.name == name).and_then(|found| found.value.as_deref());
    let [policy, min_isr, bytes, ms] = SETTINGS.map(|name| text(name).unwrap_or_default());
    let limit =
        |text: &str| text.parse().ok().filter(|limit| (0..i64::MAX).contains(limit) && policy.contains("delete"));
    // The default of the brokers leaves out the topics whose names begin with an underscore.
    let may_have_table = !result.resource_name.starts_with('_')
        || result.configs.iter().any(|found| found.name == tables::ENABLE && found.config_source == SET_FOR_TOPIC);
    let has_table = may_have_table && text(tables::ENABLE) == Some("true");
    Some(TopicSettings {
        retention_ms: limit(ms),
        retention_bytes: limit(bytes),
        is_compacted: policy.contains("compact"),
        deletes: policy.contains("delete"),
        tiering: Rules::of(text),
        has_table,
        hold_ms: text(tables::HOLD).and_then(|text| text.parse().ok()).filter(|ms| has_table && *ms > 0),
        min_isr: min_isr.parse().ok()?,
    })
}

/// Reads the offsets of each partition whose leader responds.
pub(super) async fn offsets(admin: &Admin, topics: &mut [TopicFacts], brokers: &[BrokerFacts], before: &Facts) {
    let responds = |id: BrokerId| brokers.iter().any(|broker| broker.id == id.0 && broker.response_ms.is_some());
    let mut places = Vec::new();
    for topic in topics.iter() {
        let led = (0..).zip(&topic.partitions).filter(|(_, partition)| partition.leader.is_some_and(responds));
        places.extend(led.map(|(number, _)| TopicPartition::new(&*topic.name, number)));
    }
    for some in places.chunks(PARTITIONS_MAX) {
        let mut unsettled = Vec::new();
        for (place, end) in read(admin, LogOffsets::of(some.iter().cloned(), At::Latest)).await {
            let known = before.partition(&place.topic, place.partition).and_then(|known| known.log);
            if let Some(partition) = partition(topics, &place) {
                let start = known.map_or(0, |known| known.start.min(end));
                partition.log = Some(LogFacts { start, stable: end, end, ..LogFacts::default() });
            }
            // A transaction cannot have begun in a partition that has not grown.
            if end > 0 && known.is_none_or(|known| known.stable != end) {
                unsettled.push(place);
            }
        }
        let stables = read(admin, LogOffsets::of(unsettled, At::Latest).committed());
        let (stables, starts) = join(stables, read(admin, LogOffsets::of(some.iter().cloned(), At::Earliest))).await;
        set(topics, stables, |log, stable| log.stable = stable.min(log.end));
        set(topics, starts, |log, start| {
            (log.start, log.stable) = (start.min(log.end), log.stable.max(start.min(log.end)))
        });
    }
}

fn set(topics: &mut [TopicFacts], offsets: Vec<(TopicPartition, i64)>, set: fn(&mut LogFacts, i64)) {
    for (place, offset) in offsets {
        if let Some(log) = partition(topics, &place).and_then(|partition| partition.log.as_mut()) {
            set(log, offset);
        }
    }
}

async fn read(admin: &Admin, offsets: LogOffsets) -> Vec<(TopicPartition, i64)> {
    let found = Box::pin(admin.describe(offsets)).await.unwrap_or_default();
    found.into_iter().filter_map(|(place, found)| Some((place, found.ok()??.offset.max(0)))).collect()
}

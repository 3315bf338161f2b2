//! The table of a topic's partitions, in the columns of `kafka-topics --describe`.

use super::Arguments;
use crate::failure::Failure;
use crate::output::{self, json};
use ottla_client::admin::{
    Configs, PartitionDescription, Reassignment, Reassignments, Setting, SettingSource, TopicDescription, TopicPages,
};
use ottla_client::{Admin, CallError, RequestError, TopicPartition, Wait};
use ottla_wire::ErrorCode;
use ottla_wire::ids::BrokerId;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// Topics that are described together. Their settings take about 1 MB.
const TOPICS_PER_REQUEST: usize = 200;

/// A topic's settings that are not the default.
struct Settings {
    text: String,
    /// None if the user may not see them.
    json: Option<Value>,
    has_own: bool,
    min_isr: usize,
}

/// Prints each topic with its partitions, filtered as the arguments say.
pub(super) fn describe(admin: &Admin, arguments: &Arguments, topics: &[TopicDescription]) -> Result<(), Failure> {
    let mut running = None;
    for some in topics.chunks(TOPICS_PER_REQUEST) {
        let configs: Vec<_> = some.iter().map(|topic| Configs::topic(&topic.name)).collect();
        let mut pages = TopicPages::named(some.iter().map(|topic| &topic.name));
        if let Some(limit) = arguments.partition_size_limit_per_response {
            pages = pages.page(limit);
        }
        let configs = admin.describe(configs).wait()?;
        let described = admin.describe(pages).wait().map_err(Failure::of)?;
        for ((listed, configs), described) in some.iter().zip(configs).zip(described) {
            let settings = settings(arguments, configs)?;
            if arguments.topics_with_overrides && !settings.has_own {
                continue;
            }
            let partitions = described.map_err(Failure::of)?.partitions;
            // A reassignment ends when all replicas are in sync, so a healthy cluster needs no request to the controller.
            if running.is_none() && partitions.iter().any(|partition| partition.isr.len() < partition.replicas.len()) {
                running = Some(reassignments(admin)?);
            }
            print(arguments, &TopicDescription { partitions, ..listed.clone() }, &settings, running.as_ref());
        }
    }
    Ok(())
}

fn print(
    arguments: &Arguments,
    topic: &TopicDescription,
    settings: &Settings,
    running: Option<&BTreeMap<TopicPartition, Reassignment>>,
) {
    let TopicDescription { name, id, partitions, .. } = topic;
    let moving =
        |partition: &PartitionDescription| running?.get(&TopicPartition::new(name.as_str(), partition.partition));
    let replicas = partitions.first().map_or(0, |first| replication_factor(first, moving(first)));
    let shown: Vec<_> = partitions.iter().filter(|it| shows(arguments, it, moving(it), settings.min_isr)).collect();
    if !filters_partitions(arguments) {
        output::line(format_args!(
            "Topic: {name}\tTopicId: {id}\tPartitionCount: {}\tReplicationFactor: {replicas}\tConfigs: {}",
            partitions.len(),
            settings.text
        ));
    } else if shown.is_empty() {
        return;
    }
    json::item(|| {
        json!({
            "topic": name,
            "topic_id": id.to_string(),
            "partition_count": partitions.len(),
            "replication_factor": replicas,
            "configs": settings.json,
            "partitions": shown.iter().map(|it| as_json(it, moving(it))).collect::<Value>(),
        })
    });
    if !arguments.topics_with_overrides {
        shown.iter().for_each(|partition| output::line(line(name, partition, moving(partition))));
    }
}

/// Lists the running reassignments; none if the user may not see them or the cluster cannot list them.
fn reassignments(admin: &Admin) -> Result<BTreeMap<TopicPartition, Reassignment>, RequestError> {
    match admin.list(Reassignments::all()).wait() {
        Err(
            RequestError::Refused { code: ErrorCode::CLUSTER_AUTHORIZATION_FAILED, .. }
            | RequestError::NoAnswer(CallError::Unsupported { .. }),
        ) => Ok(BTreeMap::new()),
        listed => listed,
    }
}

/// Returns the number of replicas without those that a reassignment is adding. The two descriptions come from different
/// moments, so a reassignment counts only if it has the same replicas.
fn replication_factor(partition: &PartitionDescription, moving: Option<&Reassignment>) -> usize {
    let moving = moving.filter(|moving| moving.replicas == partition.replicas);
    partition.replicas.len().saturating_sub(moving.map_or(0, |moving| moving.adding.len()))
}

fn filters_partitions(arguments: &Arguments) -> bool {
    arguments.under_replicated_partitions
        || arguments.unavailable_partitions
        || arguments.under_min_isr_partitions
        || arguments.at_min_isr_partitions
}

fn shows(
    arguments: &Arguments,
    partition: &PartitionDescription,
    moving: Option<&Reassignment>,
    min_isr: usize,
) -> bool {
    let in_sync = partition.isr.len();
    !filters_partitions(arguments)
        || (arguments.under_replicated_partitions && in_sync < replication_factor(partition, moving))
        || (arguments.unavailable_partitions && partition.leader.is_none())
        || (arguments.under_min_isr_partitions && in_sync < min_isr)
        || (arguments.at_min_isr_partitions && in_sync == min_isr)
}

fn line(topic: &str, partition: &PartitionDescription, moving: Option<&Reassignment>) -> String {
    let moving = moving.map_or_else(String::new, |Reassignment { adding, removing, .. }| {
        format!("\tAdding Replicas: {}\tRemoving Replicas: {}", ids(Some(adding)), ids(Some(removing)))
    });
    let leader = partition.leader.map_or_else(|| "none".to_owned(), |leader| leader.to_string());
    format!(
        "\tTopic: {topic}\tPartition: {}\tLeader: {leader}\tReplicas: {}\tIsr: {}{moving}\tElr: {}\tLastKnownElr: {}",
        partition.partition,
        ids(Some(&partition.replicas)),
        ids(Some(&partition.isr)),
        ids(partition.eligible.as_ref()),
        ids(partition.last_eligible.as_ref()),
    )
}

fn ids(brokers: Option<&Vec<BrokerId>>) -> String {
    let Some(brokers) = brokers else { return "N/A".to_owned() };
    brokers.iter().map(BrokerId::to_string).collect::<Vec<_>>().join(",")
}

/// Reads the settings of a topic. Those that the user may not see are left out, unless a filter depends on them: its empty
/// result would look like a healthy topic.
fn settings(arguments: &Arguments, described: Result<Vec<Setting>, RequestError>) -> Result<Settings, Failure> {
    let are_needed =
        arguments.under_min_isr_partitions || arguments.at_min_isr_partitions || arguments.topics_with_overrides;
    let settings = match described {
        Err(RequestError::Refused { .. }) if !are_needed => Vec::new(),
        settings => settings?,
    };
    let changed = settings.iter().filter(|setting| setting.source != SettingSource::Default);
    let pairs: Vec<String> = changed
        .clone()
        .map(|setting| format!("{}={}", setting.name, setting.value.as_deref().unwrap_or_default()))
        .collect();
    let min_isr = settings.iter().find(|setting| setting.name == "min.insync.replicas");
    Ok(Settings {
        text: pairs.join(","),
        json: (!settings.is_empty()).then(|| changed.map(|setting| (&setting.name, setting.value.clone())).collect()),
        has_own: settings.iter().any(|setting| setting.source == SettingSource::Topic),
        min_isr: min_isr.and_then(|setting| setting.value.as_deref()?.parse().ok()).unwrap_or(1),
    })
}

fn as_json(partition: &PartitionDescription, moving: Option<&Reassignment>) -> Value {
    json!({
        "partition": partition.partition,
        "leader": partition.leader.map(|leader| leader.0),
        "replicas": json::ids(&partition.replicas),
        "isr": json::ids(&partition.isr),
        "adding_replicas": moving.map(|moving| json::ids(&moving.adding)),
        "removing_replicas": moving.map(|moving| json::ids(&moving.removing)),
        "elr": partition.eligible.as_deref().map(json::ids),
        "last_known_elr": partition.last_eligible.as_deref().map(json::ids),
    })
}

#[cfg(test)]
mod tests {
    use super::{PartitionDescription, Reassignment, line, replication_factor};
    use ottla_wire::ids::{BrokerId, LeaderEpoch};

    #[test]
    fn running_reassignment_is_shown_and_keeps_the_replication_factor() {
        let ids = |ids: &[i32]| ids.iter().copied().map(BrokerId).collect::<Vec<_>>();
        let moving = Reassignment { replicas: ids(&[1, 3, 2]), adding: ids(&[3]), removing: ids(&[2]) };
        let partition = PartitionDescription {
            partition: 0,
            leader: Some(BrokerId(1)),
            leader_epoch: LeaderEpoch(0),
            replicas: ids(&[1, 3, 2]),
            isr: ids(&[1, 2]),
            offline: Vec::new(),
            eligible: Some(Vec::new()),
            last_eligible: Some(Vec::new()),
        };
        assert!(
            line("t", &partition, Some(&moving))
                .contains("\tIsr: 1,2\tAdding Replicas: 3\tRemoving Replicas: 2\tElr: ")
        );
        assert_eq!([Some(&moving), None].map(|moving| replication_factor(&partition, moving)), [2, 3]);
        let moved = PartitionDescription { replicas: ids(&[1, 3]), ..partition };
        assert_eq!(replication_factor(&moved, Some(&moving)), 2);
    }
}

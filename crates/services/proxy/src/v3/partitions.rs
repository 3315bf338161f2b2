//! Partitions with their offsets, replicas and reassignments.

use super::clusters::meant_brokers;
use super::resource::{Resource, is_meant, list, one_or_list};
use super::topics::meant_topics;
use crate::error::RestError;
use crate::request::{Call, Outcome, offset_at};
use ottla_client::admin::{PartitionDescription, Reassignments, Topics};
use ottla_client::{At, TopicPartition};
use ottla_wire::ids::BrokerId;

pub(super) async fn show(call: &Call) -> Outcome {
    let mut resources = Vec::new();
    for (place, partition) in meant_partitions(call).await? {
        let path = path(&place);
        let mut resource = resource(call, "KafkaPartition", &place, ["", ""]);
        if let Some(leader) = partition.leader {
            resource = resource.link("leader", format_args!("{path}/replicas/{leader}"));
        }
        resources.push(
            resource
                .link("replicas", format_args!("{path}/replicas"))
                .link("reassignment", format_args!("{path}/reassignment")),
        );
    }
    one_or_list(call, "partition_id", "KafkaPartition", resources)
}

pub(super) async fn offsets(call: &Call) -> Outcome {
    if let Some(other) = call.query.get("offset_type").filter(|given| *given != "earliest_and_latest") {
        return Err(RestError::bad(format_args!("offset_type:{other} is invalid")));
    }
    let (place, _) = meant_partitions(call).await?.pop().ok_or_else(RestError::no_partition)?;
    let (earliest, latest) = (offset_at(call, &place, At::Earliest).await?, offset_at(call, &place, At::Latest).await?);
    let resource = resource(call, "KafkaPartitionWithOffsets", &place, ["/offset", "/offset_type=earliest_and_latest"]);
    Ok(resource.with("earliest_offset", earliest).with("latest_offset", latest).into())
}

pub(super) async fn replicas(call: &Call) -> Outcome {
    let partitions = meant_partitions(call).await?;
    if partitions.is_empty() {
        return Err(RestError::missing(format_args!("Partition {}", call.name("partition_id"))));
    }
    one_or_list(call, "broker_id", "KafkaReplica", meant_replicas(call, &partitions))
}

pub(super) async fn replicas_of_broker(call: &Call) -> Outcome {
    meant_brokers(call).await?;
    list(call, "KafkaReplica", meant_replicas(call, &meant_partitions(call).await?))
}

pub(super) async fn reassignments(call: &Call) -> Outcome {
    let ids = |brokers: &[BrokerId]| brokers.iter().map(|broker| broker.0).collect::<Vec<_>>();
    let moves = call.admin().list(Reassignments::all()).await?;
    let meant = moves.iter().filter(|(place, _)| {
        is_meant(call, "topic_name", &place.topic) && is_meant(call, "partition_id", place.partition)
    });
    let resources = meant.map(|(place, moved)| {
        resource(call, "KafkaReassignment", place, ["/reassignment"; 2])
            .with("adding_replicas", ids(&moved.adding))
            .with("removing_replicas", ids(&moved.removing))
            .link("replicas", format_args!("{}/replicas", path(place)))
    });
    one_or_list(call, "partition_id", "KafkaReassignment", resources.collect())
}

/// Returns the path of a partition below its cluster.
pub(super) fn path(place: &TopicPartition) -> String {
    format!("/topics/{}/partitions/{}", place.topic, place.partition)
}

async fn meant_partitions(call: &Call) -> Result<Vec<(TopicPartition, PartitionDescription)>, RestError> {
    let mut found = Vec::new();
    for topic in meant_topics(call, Topics::all().without_internal()).await? {
        let meant =
            topic.partitions.into_iter().filter(|partition| is_meant(call, "partition_id", partition.partition));
        found.extend(meant.map(|partition| (TopicPartition::new(&topic.name, partition.partition), partition)));
    }
    Ok(found)
}

fn meant_replicas(call: &Call, partitions: &[(TopicPartition, PartitionDescription)]) -> Vec<Resource> {
    let mut resources = Vec::new();
    for (place, partition) in partitions {
        resources.extend(partition.replicas.iter().filter(|id| is_meant(call, "broker_id", id)).map(|id| {
            resource(call, "KafkaReplica", place, [&format!("/replicas/{id}"), &format!("/replica={id}")])
                .with("broker_id", id.0)
                .with("is_leader", partition.leader == Some(*id))
                .with("is_in_sync", partition.isr.contains(id))
                .link("broker", format_args!("/brokers/{id}"))
        }));
    }
    resources
}

/// Begins a resource of a partition. The array has the ends of its path and of its resource name.
fn resource(call: &Call, kind: &str, place: &TopicPartition, [path_end, name_end]: [&str; 2]) -> Resource {
    let name = format!("/topic={}/partition={}{name_end}", place.topic, place.partition);
    Resource::new(call, kind, path(place) + path_end, Some(&name))
        .with("topic_name", place.topic.as_str())
        .with("partition_id", place.partition)
}

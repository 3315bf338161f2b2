//! ListPartitionReassignments: reassignments in progress (KIP-455).

use crate::api::call::Call;
use crate::api::context::RequestContext;
use ottla_messages::list_partition_reassignments::{
    ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse, OngoingPartitionReassignment,
    OngoingTopicReassignment,
};
use ottla_metadata::Topic;
use ottla_metadata::acl::Resource;
use ottla_metadata::image::Partition;
use ottla_wire::ErrorCode;
use ottla_wire::ids::PartitionIndex;

/// Returns the topics with reassignments in progress.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, ListPartitionReassignmentsRequest<'a>>,
) -> ListPartitionReassignmentsResponse<'a> {
    if !call.may(cx, Resource::Cluster) {
        return ListPartitionReassignmentsResponse {
            error_code: ErrorCode::CLUSTER_AUTHORIZATION_FAILED.code(),
            error_message: Some("Cluster authorization failed.".into()),
            ..ListPartitionReassignmentsResponse::default()
        };
    }
    let image = cx.cluster.image();
    let topics: Vec<_> = match &call.request.topics {
        None => image.topics().filter_map(|topic| moving(topic, topic.partitions.iter())).collect(),
        Some(asked) => {
            let found = asked.iter().filter_map(|one| Some((image.topic(&one.name)?, &one.partition_indexes)));
            let partitions = found.filter_map(|(topic, indexes)| {
                moving(
                    topic,
                    indexes.iter().filter_map(|index| topic.partitions.get_key_value(&PartitionIndex(*index))),
                )
            });
            partitions.collect()
        }
    };
    ListPartitionReassignmentsResponse { error_message: None, topics, ..ListPartitionReassignmentsResponse::default() }
}

/// Returns the partitions being reassigned, or None if there are none.
fn moving<'a, 'b>(
    topic: &Topic,
    partitions: impl Iterator<Item = (&'b PartitionIndex, &'b Partition)>,
) -> Option<OngoingTopicReassignment<'a>> {
    let moving = partitions.filter(|(_, one)| !one.adding().is_empty() || !one.removing().is_empty());
    let shown = moving.map(|(index, one)| OngoingPartitionReassignment {
        partition_index: index.0,
        replicas: one.replicas.numbers(),
        adding_replicas: one.adding().to_vec(),
        removing_replicas: one.removing().to_vec(),
    });
    let partitions: Vec<_> = shown.collect();
    (!partitions.is_empty()).then(|| OngoingTopicReassignment { name: topic.name.to_string().into(), partitions })
}

//! AlterPartitionReassignments: starts or cancels partition reassignments (KIP-455, KIP-860).

use super::within;
use crate::api::call::Call;
use crate::api::context::RequestContext;
use ottla_messages::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse, ReassignablePartitionResponse,
    ReassignableTopic, ReassignableTopicResponse,
};
use ottla_metadata::acl::Resource;
use ottla_metadata::controller::{Answer, Command, Refusal, TopicOutcomes, TopicReassignment};
use ottla_wire::ErrorCode;

/// Returns one result per partition, once the reassignments have begun.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, AlterPartitionReassignmentsRequest<'a>>,
) -> AlterPartitionReassignmentsResponse<'a> {
    let request = &call.request;
    if request.topics.is_empty() && call.may(cx, Resource::Cluster) {
        return AlterPartitionReassignmentsResponse::default();
    }
    let asked = if call.may(cx, Resource::Cluster) {
        let command = Command::ReassignPartitions {
            topics: request.topics.iter().map(wanted).collect(),
            factor_may_change: request.allow_replication_factor_change,
        };
        within::submit(cx, command, request.timeout_ms).await
    } else {
        Err(Refusal::new(ErrorCode::CLUSTER_AUTHORIZATION_FAILED, "Cluster authorization failed."))
    };
    let refusal = match asked {
        Ok(Answer::Partitions(outcomes)) => {
            return AlterPartitionReassignmentsResponse {
                allow_replication_factor_change: request.allow_replication_factor_change,
                error_message: None,
                responses: outcomes.into_iter().map(of_topic).collect(),
                ..AlterPartitionReassignmentsResponse::default()
            };
        }
        Ok(_) => ErrorCode::UNKNOWN_SERVER_ERROR.into(),
        Err(refusal) => refusal,
    };
    let responses = request.topics.iter().map(|topic| {
        let partitions = topic.partitions.iter().map(|one| (one.partition_index, Err(refusal.clone()))).collect();
        of_topic((topic.name.to_string(), partitions))
    });
    AlterPartitionReassignmentsResponse {
        error_code: refusal.code.code(),
        error_message: refusal.message.clone().map(Into::into),
        responses: responses.collect(),
        ..AlterPartitionReassignmentsResponse::default()
    }
}

fn wanted(topic: &ReassignableTopic<'_>) -> TopicReassignment {
    let partitions = topic.partitions.iter().map(|one| (one.partition_index, one.replicas.clone()));
    (topic.name.to_string(), partitions.collect())
}

fn of_topic<'a>((name, partitions): TopicOutcomes) -> ReassignableTopicResponse<'a> {
    let partitions = partitions.into_iter().map(|(partition_index, outcome)| {
        let refusal = outcome.err();
        let (code, message) = refusal.map_or((ErrorCode::NONE, None), |refusal| (refusal.code, refusal.message));
        ReassignablePartitionResponse {
            partition_index,
            error_code: code.code(),
            error_message: message.map(Into::into),
        }
    });
    ReassignableTopicResponse { name: name.into(), partitions: partitions.collect() }
}

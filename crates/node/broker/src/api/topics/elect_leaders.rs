//! ElectLeaders: the preferred replica leads again, or the one with the best log where no leader is left (KIP-183, KIP-460).

use super::within;
use crate::api::call::Call;
use crate::api::context::RequestContext;
use ottla_messages::elect_leaders::{
    self, ElectLeadersRequest, ElectLeadersResponse, PartitionResult, ReplicaElectionResult, TopicPartitions,
};
use ottla_metadata::acl::Resource;
use ottla_metadata::controller::{Answer, Command, ElectionKind, PartitionChoice, Refusal, TopicOutcomes};
use ottla_wire::ErrorCode;

/// Returns one result per partition.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, ElectLeadersRequest<'a>>,
) -> ElectLeadersResponse<'a> {
    let request = &call.request;
    let chosen = request.topic_partitions.as_ref();
    let partitions: Option<PartitionChoice> =
        chosen.map(|chosen| chosen.iter().map(|one| (one.topic.to_string(), one.partitions.clone())).collect());
    let kind = match request.election_type {
        _ if !call.may(cx, Resource::Cluster) => {
            Err(Refusal::new(ErrorCode::CLUSTER_AUTHORIZATION_FAILED, "Cluster authorization failed."))
        }
        0 => Ok(ElectionKind::Preferred),
        1 => within::survey(cx, partitions.as_ref(), request.timeout_ms).await.map(ElectionKind::Unclean),
        other => Err(Refusal::new(ErrorCode::INVALID_REQUEST, format!("Unknown election type {other}"))),
    };
    let elected = match kind {
        Ok(kind) => within::submit(cx, Command::ElectLeaders { kind, partitions }, request.timeout_ms).await,
        Err(refusal) => Err(refusal),
    };
    let mut response = match elected {
        Ok(Answer::Partitions(outcomes)) => ElectLeadersResponse {
            replica_election_results: outcomes.into_iter().map(of_topic).collect(),
            ..ElectLeadersResponse::default()
        },
        Ok(_) => refused(chosen, &ErrorCode::UNKNOWN_SERVER_ERROR.into()),
        Err(refusal) => refused(chosen, &refusal),
    };
    if !call.version.can(elect_leaders::ELECTION_TYPE) {
        // Only the partitions carry codes in the oldest version.
        response.error_code = ErrorCode::NONE.code();
    }
    response
}

fn of_topic<'a>((topic, partitions): TopicOutcomes) -> ReplicaElectionResult<'a> {
    let partitions = partitions.into_iter().map(|(index, outcome)| result(index, outcome.err()));
    ReplicaElectionResult { topic: topic.into(), partition_result: partitions.collect() }
}

fn result<'a>(partition_id: i32, refusal: Option<Refusal>) -> PartitionResult<'a> {
    let (code, message) = refusal.map_or((ErrorCode::NONE, None), |refusal| (refusal.code, refusal.message));
    PartitionResult { partition_id, error_code: code.code(), error_message: message.map(Into::into) }
}

/// Returns the refusal of the whole request, and of each of its partitions.
fn refused<'a>(chosen: Option<&Vec<TopicPartitions<'_>>>, refusal: &Refusal) -> ElectLeadersResponse<'a> {
    let results = chosen.into_iter().flatten().map(|topic| {
        let partitions = topic.partitions.iter().map(|index| (*index, Err(refusal.clone()))).collect();
        of_topic((topic.topic.to_string(), partitions))
    });
    ElectLeadersResponse {
        error_code: refusal.code.code(),
        replica_election_results: results.collect(),
        ..ElectLeadersResponse::default()
    }
}

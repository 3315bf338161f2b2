//! CreatePartitions: adds partitions to topics, and responds once this broker serves them (KIP-195).

use super::within;
use crate::api::call::Call;
use crate::api::context::RequestContext;
use ottla_messages::create_partitions::{
    self, CreatePartitionsRequest, CreatePartitionsResponse, CreatePartitionsTopic, CreatePartitionsTopicResult,
};
use ottla_metadata::acl::Resource;
use ottla_metadata::controller::{Answer, Command, MorePartitions, Refusal};
use ottla_wire::ErrorCode;

/// Returns one result per topic.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, CreatePartitionsRequest<'a>>,
) -> CreatePartitionsResponse<'a> {
    let request = &call.request;
    let (allowed, refused): (Vec<_>, Vec<_>) =
        request.topics.iter().partition(|topic| call.may(cx, Resource::Topic(&topic.name)));
    let command = Command::CreatePartitions {
        topics: allowed.iter().map(|topic| more_partitions(topic)).collect(),
        validate_only: request.validate_only,
    };
    let limits = (request.timeout_ms, create_partitions::THROTTLING_QUOTA);
    let mut results: Vec<_> = match within::submit_charged(cx, &call, command, limits).await {
        Ok(Answer::MorePartitions(outcomes)) => {
            outcomes.into_iter().map(|(name, outcome)| result(name, outcome)).collect()
        }
        Ok(_) => Vec::new(),
        Err(refusal) => {
            allowed.iter().map(|topic| result(topic.name.clone().into_owned(), Err(refusal.clone()))).collect()
        }
    };
    let unauthorized = Refusal::from(ErrorCode::TOPIC_AUTHORIZATION_FAILED);
    results.extend(refused.iter().map(|topic| result(topic.name.clone().into_owned(), Err(unauthorized.clone()))));
    CreatePartitionsResponse { results, ..CreatePartitionsResponse::default() }
}

fn more_partitions(topic: &CreatePartitionsTopic<'_>) -> MorePartitions {
    let assignments = topic.assignments.as_ref();
    MorePartitions {
        name: topic.name.clone().into_owned(),
        count: topic.count,
        assignments: assignments.map(|all| all.iter().map(|one| one.broker_ids.clone()).collect()),
    }
}

fn result<'a>(name: String, outcome: Result<(), Refusal>) -> CreatePartitionsTopicResult<'a> {
    let (error_code, error_message) = match outcome {
        Ok(()) => (ErrorCode::NONE, None),
        Err(refusal) => (refusal.code, refusal.message),
    };
    CreatePartitionsTopicResult {
        name: name.into(),
        error_code: error_code.code(),
        error_message: error_message.map(Into::into),
    }
}

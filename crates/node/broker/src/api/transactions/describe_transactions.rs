//! DescribeTransactions: the transactions of transactional ids that this broker coordinates (KIP-664).

use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::api::context::transactions::{Answer, Command, Description};
use ottla_messages::describe_transactions::{
    DescribeTransactionsRequest, DescribeTransactionsResponse, TopicData, TransactionState,
};
use ottla_metadata::acl::{Operation, Resource};
use ottla_wire::ErrorCode;
use std::borrow::Cow;
use std::sync::Arc;

/// Describes one transactional id after the other.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, DescribeTransactionsRequest<'a>>,
) -> DescribeTransactionsResponse<'a> {
    let mut response = DescribeTransactionsResponse::default();
    for id in &call.request.transactional_ids {
        let described = match call.may(cx, Resource::TransactionalId(id)) {
            true => describe(cx, id).await,
            false => Err(ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED),
        };
        response.transaction_states.push(match described {
            Ok(description) => shown(cx, &call, id.clone(), &description),
            Err(code) => TransactionState {
                error_code: code.code(),
                transactional_id: id.clone(),
                ..TransactionState::default()
            },
        });
    }
    response
}

async fn describe(cx: &RequestContext, id: &str) -> Result<Description, ErrorCode> {
    match cx.coordinators.transaction(id, Command::Describe(Arc::from(id))).await {
        Ok(Answer::Described(description)) => Ok(description),
        Ok(_) => Err(ErrorCode::UNKNOWN_SERVER_ERROR),
        Err(fault) => Err(fault.code()),
    }
}

/// Returns the description with only the topics that the caller may see.
fn shown<'a>(
    cx: &RequestContext,
    call: &Call<'a, DescribeTransactionsRequest<'a>>,
    id: Cow<'a, str>,
    description: &Description,
) -> TransactionState<'a> {
    let mut topics: Vec<TopicData<'a>> = Vec::new();
    for (topic, index) in &description.partitions {
        match topics.last_mut().filter(|last| *last.topic == **topic) {
            Some(last) => last.partitions.push(*index),
            None => topics.push(TopicData { topic: topic.to_string().into(), partitions: vec![*index] }),
        }
    }
    topics.retain(|topic| cx.access.shows(call.peer, Operation::Describe, Resource::Topic(&topic.topic)));
    TransactionState {
        error_code: ErrorCode::NONE.code(),
        transactional_id: id,
        transaction_state: description.state.into(),
        transaction_timeout_ms: description.timeout_ms,
        transaction_start_time_ms: description.start_ms,
        producer_id: description.producer.id.0,
        producer_epoch: description.producer.epoch.0,
        topics,
    }
}

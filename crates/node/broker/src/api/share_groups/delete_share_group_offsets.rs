//! DeleteShareGroupOffsets: deletes the state that an empty share group has for topics (KIP-932).

use super::refusal::{Refusal, admit};
use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::api::context::groups::share::Command;
use ottla_host::CollectTree;
use ottla_messages::delete_share_group_offsets::{
    DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsResponse, DeleteShareGroupOffsetsResponseTopic as Topic,
};
use ottla_metadata::acl::{Operation, Resource};
use ottla_wire::{ErrorCode, Uuid};
use std::borrow::Cow;

type Deleting<'a> = Call<'a, DeleteShareGroupOffsetsRequest<'a>>;

/// Returns one result per topic: unauthorized topics, then those whose state is deleted, then the others.
pub(crate) async fn handle<'a>(cx: &RequestContext, call: Deleting<'a>) -> DeleteShareGroupOffsetsResponse<'a> {
    let (responses, Refusal { error_code, error_message }) = match delete(cx, &call).await {
        Ok(responses) => (responses, Refusal::NONE),
        Err(refusal) => (Vec::new(), refusal),
    };
    DeleteShareGroupOffsetsResponse {
        responses,
        error_code,
        error_message,
        ..DeleteShareGroupOffsetsResponse::default()
    }
}

async fn delete<'a>(cx: &RequestContext, call: &Deleting<'a>) -> Result<Vec<Topic<'a>>, Refusal> {
    admit(cx, call, &call.request.group_id)?;
    if call.request.group_id.is_empty() {
        return Err(ErrorCode::INVALID_GROUP_ID.into());
    }
    let (mut responses, mut allowed) = (Vec::new(), Vec::new());
    for name in call.request.topics.iter().map(|topic| topic.topic_name.clone()) {
        if cx.access.allows(call.peer, Operation::Read, Resource::Topic(&name)) {
            allowed.push((cx.cluster.image().topic(&name).map(|topic| topic.id), name));
        } else {
            responses.push(result(name, Uuid::ZERO, ErrorCode::TOPIC_AUTHORIZATION_FAILED.into()));
        }
    }
    let command = Command::DeleteOffsets(allowed.iter().filter_map(|(id, _)| *id).collect_tree());
    let (planned, failures) = cx.shares.change_state(&(*call.request.group_id).into(), command).await?;
    let mut results = Vec::from_iter(allowed.into_iter().map(|(id, name)| match id {
        None => result(name, Uuid::ZERO, ErrorCode::UNKNOWN_TOPIC_OR_PARTITION.into()),
        Some(id) if planned.of(&id).is_empty() => {
            let text = "There is no offset information to delete.";
            result(name, Uuid::ZERO, Refusal::new(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION, text))
        }
        Some(id) => {
            let failure = failures.range((id, 0)..=(id, i32::MAX)).next();
            result(name, id, failure.map_or(Refusal::NONE, |(_, error)| error.code.into()))
        }
    }));
    results.sort_by_key(|topic| topic.error_code != 0);
    responses.extend(results);
    Ok(responses)
}

fn result(topic_name: Cow<'_, str>, topic_id: Uuid, Refusal { error_code, error_message }: Refusal) -> Topic<'_> {
    Topic { topic_name, topic_id, error_code, error_message }
}

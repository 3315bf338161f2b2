//! DeleteTopics: by name, or by id from version 6 on; fetches of a deleted topic end with an error (KIP-4, KIP-516).

use super::within;
use crate::api::call::Call;
use crate::api::context::RequestContext;
use ottla_messages::delete_topics::{self, DeletableTopicResult, DeleteTopicsRequest, DeleteTopicsResponse};
use ottla_metadata::acl::{Operation, Resource};
use ottla_metadata::controller::{Answer, Command, DeletedTopic, Refusal, TopicChoice};
use ottla_wire::{ErrorCode, Uuid};

/// Returns one result per topic.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, DeleteTopicsRequest<'a>>,
) -> DeleteTopicsResponse<'a> {
    let request = &call.request;
    let by_name = request.topic_names.iter().map(|name| (Some(name.clone().into_owned()), Uuid::ZERO));
    let by_either = request.topics.iter().map(|one| (one.name.clone().map(Into::into), one.topic_id));
    let choices: Vec<_> = by_name.chain(by_either).map(|(name, id)| TopicChoice { name, id }).collect();
    let (mut allowed, mut refused) = (Vec::new(), Vec::new());
    for choice in choices {
        match admit(cx, &call, choice) {
            Ok(choice) => allowed.push(choice),
            Err(choice) => refused.push(choice),
        }
    }
    let command = Command::DeleteTopics(allowed.clone());
    let limits = (request.timeout_ms, delete_topics::THROTTLING_QUOTA);
    let mut outcomes = match within::submit_charged(cx, &call, command, limits).await {
        Ok(Answer::DeletedTopics(outcomes)) => outcomes,
        Ok(_) => Vec::new(),
        Err(refusal) => allowed.into_iter().map(|choice| failed(choice, refusal.clone())).collect(),
    };
    let unauthorized = Refusal::from(ErrorCode::TOPIC_AUTHORIZATION_FAILED);
    outcomes.extend(refused.into_iter().map(|choice| failed(choice, unauthorized.clone())));
    let shown = |outcome: DeletedTopic| shown(&call, outcome);
    DeleteTopicsResponse { responses: outcomes.into_iter().map(shown).collect(), ..DeleteTopicsResponse::default() }
}

/// Returns the topic as `Ok` if the caller may delete it, else as `Err`. The controller reveals whether a topic exists,
/// so a caller that may not describe the name is rejected here.
fn admit(
    cx: &RequestContext,
    call: &Call<'_, DeleteTopicsRequest<'_>>,
    choice: TopicChoice,
) -> Result<TopicChoice, TopicChoice> {
    if cx.access.shows(call.peer, Operation::Delete, Resource::Cluster) {
        return Ok(choice);
    }
    let image = cx.cluster.image();
    let sees = |name: &str| cx.access.shows(call.peer, Operation::Describe, Resource::Topic(name));
    match (choice.name.as_deref(), image.topic_by_id(&choice.id)) {
        (Some(name), _) if image.topic(name).is_none() && sees(name) => Ok(choice),
        (Some(name), _) if call.may(cx, Resource::Topic(name)) => Ok(choice),
        (Some(_), _) => Err(choice),
        // Topic ids reveal nothing and are not secret.
        (None, None) => Ok(choice),
        (None, Some(topic)) if call.may(cx, Resource::Topic(&topic.name)) => Ok(choice),
        (None, Some(topic)) => Err(TopicChoice { name: sees(&topic.name).then(|| topic.name.to_string()), ..choice }),
    }
}

fn failed(choice: TopicChoice, refusal: Refusal) -> DeletedTopic {
    DeletedTopic { name: choice.name, id: choice.id, outcome: Err(refusal) }
}

fn shown<'a>(call: &Call<'_, DeleteTopicsRequest<'_>>, deleted: DeletedTopic) -> DeletableTopicResult<'a> {
    let mut error_code = ErrorCode::NONE;
    let mut error_message = None;
    if let Err(refusal) = deleted.outcome {
        error_code = refusal.code;
        error_message = Some(refusal.message.unwrap_or_else(|| refusal.code.text().to_owned()));
    }
    // Older versions do not know that deletion can be switched off.
    let is_known = call.version.can(delete_topics::TOPIC_DELETION_DISABLED);
    if error_code == ErrorCode::TOPIC_DELETION_DISABLED && !is_known {
        error_code = ErrorCode::INVALID_REQUEST;
    }
    DeletableTopicResult {
        name: deleted.name.map(Into::into),
        topic_id: deleted.id,
        error_code: error_code.code(),
        error_message: error_message.map(Into::into),
    }
}

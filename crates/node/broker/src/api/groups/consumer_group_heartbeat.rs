//! ConsumerGroupHeartbeat: the single request with which members join, reconcile their assignment and leave (KIP-848,
//! KIP-1082).

use super::admission::client;
use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::api::context::groups::consumer::{self, Beat, Heartbeat, Looked, Unresolved, patterns};
use crate::api::context::groups::{Answer, Command, Fault, Refused};
use crate::api::draining;
use crate::security::random_id::fresh_uuid_text;
use crate::storage::threads::on_thread;
use ottla_messages::consumer_group_heartbeat::{
    self, Assignment, ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, ResponseTopicPartitions,
};
use ottla_metadata::acl::{Operation, Resource};
use ottla_wire::ErrorCode;
use std::borrow::Cow;
use std::sync::Arc;

/// The feature that a cluster has finalized once all its brokers know KIP-848.
const FEATURE: &str = "group.version";

/// Returns whether the cluster has finalized KIP-848, and this broker's settings leave it on.
pub(crate) fn is_served(cx: &RequestContext) -> bool {
    cx.config.groups.consumer_protocol && cx.cluster.image().feature(FEATURE) > 0
}

/// Returns the member's epoch, and its partitions where they have changed.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, ConsumerGroupHeartbeatRequest<'a>>,
) -> ConsumerGroupHeartbeatResponse<'a> {
    if !is_served(cx) {
        return refused(ErrorCode::UNSUPPORTED_VERSION, None);
    }
    let group = Arc::from(&*call.request.group_id);
    if !call.may(cx, Resource::Group(&group)) {
        return refused(ErrorCode::GROUP_AUTHORIZATION_FAILED, None);
    }
    let names = call.request.subscribed_topic_names.iter().flatten();
    let may_see = |topic: &str| cx.access.allows(call.peer, Operation::Describe, Resource::Topic(topic));
    if !names.map(Cow::as_ref).all(may_see) {
        return refused(ErrorCode::TOPIC_AUTHORIZATION_FAILED, None);
    }
    if call.request.member_epoch == 0
        && let Err(code) = draining::admit_member(cx, call.request.subscribed_topic_names.iter().flatten())
    {
        return refused(code, None);
    }
    if call.request.member_epoch == -1 {
        cx.coordinators.note_leave(&call.request.group_id).await;
    }
    if call.request.member_epoch == 0
        && let Err(code) = cx
            .coordinators
            .admit_join(call.creator(), &call.request.group_id, &call.request.member_id, call.frame.len())
            .await
    {
        return refused(code, None);
    }
    match beat(cx, &call, &group).await {
        Ok(beat) => shown(&beat),
        Err(fault) => refused(fault.code(), Some(fault.to_string())),
    }
}

async fn beat(
    cx: &RequestContext,
    call: &Call<'_, ConsumerGroupHeartbeatRequest<'_>>,
    group: &Arc<str>,
) -> Result<Beat, Fault> {
    let heartbeat = heartbeat(cx, call, group);
    let brings_id = call.version.can(consumer_group_heartbeat::ID_OF_CLIENT);
    heartbeat.check(brings_id)?;
    let command = Command::Consumer(consumer::Command::Heartbeat(Box::new(heartbeat)));
    let mut beat = match cx.coordinators.group(group, command).await? {
        Answer::Consumer(consumer::Answer::Heartbeat(beat)) => *beat,
        _ => return Err(Refused::Unavailable.into()),
    };
    if let Some(unresolved) = beat.unresolved.take() {
        look_up(cx, call, group, unresolved).await;
    }
    Ok(beat)
}

/// Resolves patterns against the topics that the caller may see. The result applies from the next heartbeat. Matching
/// can be expensive, so it runs off the async workers.
async fn look_up(
    cx: &RequestContext,
    call: &Call<'_, ConsumerGroupHeartbeatRequest<'_>>,
    group: &Arc<str>,
    unresolved: Unresolved,
) {
    let (peer, timestamp) = (Arc::clone(call.peer), cx.host.clock.wall().0);
    let topics = on_thread(&cx.host, "aside", move || {
        let may_see = |topic: &str| peer.cx.access.shows(&peer, Operation::Describe, Resource::Topic(topic));
        let Unresolved { patterns, image } = unresolved;
        patterns::resolve(patterns, image.topics().map(|topic| &topic.name), may_see)
    })
    .await;
    // Kafka uses the version to identify the image that was searched; 0 is older than any image.
    let looked = Looked { group: Arc::clone(group), topics, version: 0, timestamp };
    // If this result is lost, the next heartbeat triggers another lookup.
    let _ = cx.coordinators.group(group, Command::Consumer(consumer::Command::Resolved(Box::new(looked)))).await;
}

fn heartbeat(cx: &RequestContext, call: &Call<'_, ConsumerGroupHeartbeatRequest<'_>>, group: &Arc<str>) -> Heartbeat {
    let request = &call.request;
    let shared = |text: &Option<Cow<'_, str>>| text.as_deref().map(Arc::from);
    Heartbeat {
        group: Arc::clone(group),
        member: Arc::from(&*request.member_id),
        fresh_id: if request.member_id.is_empty() { fresh_uuid_text(&cx.host).into() } else { Arc::default() },
        epoch: request.member_epoch,
        instance: shared(&request.instance_id),
        rack: shared(&request.rack_id),
        rebalance_ms: Some(request.rebalance_timeout_ms).filter(|ms| *ms != -1),
        names: request
            .subscribed_topic_names
            .as_ref()
            .map(|names| names.iter().map(|name| Arc::from(&**name)).collect()),
        pattern: shared(&request.subscribed_topic_regex),
        assignor: shared(&request.server_assignor),
        owned: request
            .topic_partitions
            .as_ref()
            .map(|topics| topics.iter().map(|topic| (topic.topic_id, topic.partitions.clone())).collect()),
        client: client(call),
    }
}

fn shown<'a>(beat: &Beat) -> ConsumerGroupHeartbeatResponse<'a> {
    let assignment = beat.assignment.as_ref().map(|partitions| Assignment {
        topic_partitions: partitions
            .iter()
            .map(|(topic, list)| ResponseTopicPartitions { topic_id: *topic, partitions: list.to_vec() })
            .collect(),
    });
    ConsumerGroupHeartbeatResponse {
        member_id: Some(beat.member.to_string().into()),
        member_epoch: beat.epoch,
        heartbeat_interval_ms: beat.interval_ms,
        assignment,
        ..ConsumerGroupHeartbeatResponse::default()
    }
}

fn refused<'a>(code: ErrorCode, message: Option<String>) -> ConsumerGroupHeartbeatResponse<'a> {
    ConsumerGroupHeartbeatResponse {
        error_code: code.code(),
        error_message: message.map(Cow::Owned),
        ..ConsumerGroupHeartbeatResponse::default()
    }
}

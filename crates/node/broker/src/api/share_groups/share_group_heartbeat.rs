//! ShareGroupHeartbeat: the single request with which members join a share group, get partitions and leave (KIP-932).

use super::refusal::admit;
use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::api::context::groups::share::{Answer, Beat, Command, Heartbeat};
use crate::api::context::groups::{Fault, Refused};
use crate::api::draining;
use crate::api::groups::admission::client;
use ottla_host::CollectTree;
use ottla_messages::share_group_heartbeat::{
    Assignment, ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse, TopicPartitions,
};
use ottla_metadata::acl::{Operation, Resource};
use ottla_wire::ErrorCode;
use std::sync::Arc;

/// The longest member id, in UTF-16 units: a UUID with its dashes.
const MEMBER_ID_MAX: usize = 36;

type Beating<'a> = Call<'a, ShareGroupHeartbeatRequest<'a>>;

/// Returns the member's epoch, and its partitions where they have changed.
pub(crate) async fn handle<'a>(cx: &RequestContext, call: Beating<'a>) -> ShareGroupHeartbeatResponse<'a> {
    if let Err(code) = check(cx, &call).await {
        return ShareGroupHeartbeatResponse { error_code: code.code(), ..ShareGroupHeartbeatResponse::default() };
    }
    match beat(cx, &call).await {
        Ok(beat) => ShareGroupHeartbeatResponse { member_id: Some(call.request.member_id), ..shown(&beat) },
        Err(fault) => ShareGroupHeartbeatResponse {
            error_code: fault.code().code(),
            error_message: Some(fault.to_string().into()),
            ..ShareGroupHeartbeatResponse::default()
        },
    }
}

async fn check(cx: &RequestContext, call: &Beating<'_>) -> Result<(), ErrorCode> {
    admit(cx, call, &call.request.group_id)?;
    if !(1..=MEMBER_ID_MAX).contains(&call.request.member_id.encode_utf16().count()) {
        return Err(ErrorCode::INVALID_REQUEST);
    }
    let mut topics = call.request.subscribed_topic_names.iter().flatten();
    let may_see_all = topics.all(|topic| cx.access.allows(call.peer, Operation::Describe, Resource::Topic(topic)));
    if !may_see_all {
        return Err(ErrorCode::TOPIC_AUTHORIZATION_FAILED);
    }
    if call.request.member_epoch == -1 {
        cx.coordinators.note_leave(&call.request.group_id).await;
    }
    // The last start offsets of a planned switch can be set only while the group has no members.
    if call.request.member_epoch == 0 {
        draining::admit_member(cx, call.request.subscribed_topic_names.iter().flatten())?;
        cx.coordinators
            .admit_join(call.creator(), &call.request.group_id, &call.request.member_id, call.frame.len())
            .await?;
    }
    Ok(())
}

async fn beat(cx: &RequestContext, call: &Beating<'_>) -> Result<Box<Beat>, Fault> {
    let request = &call.request;
    let group: Arc<str> = (*request.group_id).into();
    let topics = request.subscribed_topic_names.as_ref();
    let heartbeat = Heartbeat {
        member: (*request.member_id).into(),
        epoch: request.member_epoch,
        rack: request.rack_id.as_deref().map(Arc::from),
        topics: topics.map(|names| names.iter().map(|name| Arc::from(&**name)).collect_tree()),
        client: client(call),
    };
    heartbeat.check(&group)?;
    let Answer::Heartbeat(mut beat) = cx.shares.ask_group(&group, Command::Heartbeat(Box::new(heartbeat))).await?
    else {
        return Err(Refused::Unavailable.into());
    };
    if let Some(plan) = beat.plan.take() {
        call.peer.cx.shares.initialize_in_background(group, plan);
    }
    Ok(beat)
}

fn shown<'a>(beat: &Beat) -> ShareGroupHeartbeatResponse<'a> {
    let assignment = beat.assignment.as_ref().map(|partitions| {
        let topics =
            partitions.iter().map(|(topic, list)| TopicPartitions { topic_id: *topic, partitions: list.to_vec() });
        Assignment { topic_partitions: topics.collect() }
    });
    ShareGroupHeartbeatResponse {
        member_epoch: beat.epoch,
        heartbeat_interval_ms: i32::try_from(beat.interval.as_millis()).unwrap_or(i32::MAX),
        assignment,
        ..ShareGroupHeartbeatResponse::default()
    }
}

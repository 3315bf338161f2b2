//! ShareGroupDescribe: share groups and their members, with their assignments (KIP-932).

use super::refusal::{Refusal, admit};
use crate::api::call::Call;
use crate::api::cluster::rights;
use crate::api::context::RequestContext;
use crate::api::context::groups::share::{self, Answer, Command, Description};
use ottla_messages::share_group_describe::{
    Assignment, DescribedGroup, Member, ShareGroupDescribeRequest, ShareGroupDescribeResponse, TopicPartitions,
};
use ottla_metadata::Image;
use ottla_metadata::acl::{Operation, Resource};
use ottla_wire::ErrorCode;
use std::sync::Arc;

type Describing<'a> = Call<'a, ShareGroupDescribeRequest<'a>>;

/// Returns one result per group, with unauthorized groups first.
pub(crate) async fn handle<'a>(cx: &RequestContext, call: Describing<'a>) -> ShareGroupDescribeResponse<'a> {
    let (mut groups, mut allowed) = (Vec::new(), Vec::new());
    for group_id in call.request.group_ids.iter().cloned() {
        match admit(cx, &call, &group_id) {
            Ok(()) if !group_id.is_empty() => allowed.push(group_id),
            admitted => {
                let error_code = admitted.err().unwrap_or(ErrorCode::INVALID_GROUP_ID).code();
                groups.push(DescribedGroup { group_id, error_code, ..DescribedGroup::default() });
            }
        }
    }
    for group_id in allowed {
        let described = describe(cx, &call, &Arc::from(&*group_id)).await;
        let group = described.unwrap_or_else(|Refusal { error_code, error_message }| DescribedGroup {
            error_code,
            error_message,
            ..DescribedGroup::default()
        });
        groups.push(DescribedGroup { group_id, ..group });
    }
    ShareGroupDescribeResponse { groups, ..ShareGroupDescribeResponse::default() }
}

async fn describe<'a>(
    cx: &RequestContext,
    call: &Describing<'_>,
    group: &Arc<str>,
) -> Result<DescribedGroup<'a>, Refusal> {
    let Answer::Described(Description { state, epoch, target_epoch, members }) =
        cx.shares.ask_group(group, Command::Describe).await?
    else {
        return Err(ErrorCode::UNKNOWN_SERVER_ERROR.into());
    };
    let image = cx.cluster.image();
    let members: Vec<Member<'a>> = members.iter().map(|member| shown(&image, member)).collect();
    let mut topics = members.iter().flat_map(|member| &member.assignment.topic_partitions);
    if !topics.all(|topic| cx.access.allows(call.peer, Operation::Describe, Resource::Topic(&topic.topic_name))) {
        let text = "The group has described topic(s) that the client is not authorized to describe.";
        return Err(Refusal::new(ErrorCode::TOPIC_AUTHORIZATION_FAILED, text));
    }
    let is_asked = call.request.include_authorized_operations;
    Ok(DescribedGroup {
        group_state: state.into(),
        group_epoch: epoch,
        assignment_epoch: target_epoch,
        assignor_name: "simple".into(),
        members,
        authorized_operations: if is_asked { rights::on_group(cx, call.peer, group) } else { rights::NOT_ASKED },
        ..DescribedGroup::default()
    })
}

/// Deleted topics are left out of the assignment, because they have no name.
fn shown<'a>(image: &Image, member: &share::Member) -> Member<'a> {
    let text = |text: &Arc<str>| text.to_string().into();
    let named = member.assigned.iter().filter_map(|(id, list)| {
        Some(TopicPartitions {
            topic_id: *id,
            topic_name: text(&image.topic_by_id(id)?.name),
            partitions: list.to_vec(),
        })
    });
    Member {
        member_id: text(&member.id),
        rack_id: member.rack.as_ref().map(text),
        member_epoch: member.epoch,
        client_id: text(&member.client.id),
        client_host: text(&member.client.host),
        subscribed_topic_names: member.topics.iter().map(text).collect(),
        assignment: Assignment { topic_partitions: named.collect() },
    }
}

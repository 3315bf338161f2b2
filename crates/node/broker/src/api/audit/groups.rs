//! The changes that are made to a group from outside.

use super::change::{Change, Exchange, Outcomes, listed, of_codes, outcome, whole_or};
use ottla_messages::alter_share_group_offsets::{AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsResponse};
use ottla_messages::delete_groups::{DeleteGroupsRequest, DeleteGroupsResponse};
use ottla_messages::delete_share_group_offsets::{DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsResponse};
use ottla_messages::leave_group::MemberIdentity;
use ottla_messages::leave_group::{LeaveGroupRequest, LeaveGroupResponse};
use ottla_messages::offset_commit::{OffsetCommitRequest, OffsetCommitResponse};
use ottla_messages::offset_delete::{OffsetDeleteRequest, OffsetDeleteResponse};
use ottla_metadata::mirror;

pub(super) fn delete_groups(
    _: &Exchange<'_>,
    request: &DeleteGroupsRequest<'_>,
    response: &DeleteGroupsResponse<'_>,
) -> Vec<Change> {
    let outcomes: Outcomes<_> = response
        .results
        .iter()
        .map(|one| (&*one.group_id, outcome(one.error_code, one.error_message.as_deref())))
        .collect();
    request.groups_names.iter().map(|name| Change::new("group", name, String::new(), outcomes.of(&&**name))).collect()
}

/// Notes a commit, and returns whether it is neither a consumer's nor one of a mirror, a table or a backup.
fn may_be_reset(exchange: &Exchange<'_>, request: &OffsetCommitRequest<'_>) -> bool {
    let peer = exchange.peer;
    let is_of_own_job = |client: &str| client.starts_with("ottla-") && request.group_id.starts_with(client);
    request.generation_id_or_member_epoch < 0
        && request.member_id != mirror::MEMBER_ID
        && !exchange.head.client_id.as_deref().is_some_and(is_of_own_job)
        && peer.outside_commits.lock().note(&request.group_id, peer.cx.host.clock.monotonic())
}

pub(super) fn offset_commit(
    exchange: &Exchange<'_>,
    request: &OffsetCommitRequest<'_>,
    response: &OffsetCommitResponse<'_>,
) -> Vec<Change> {
    if !exchange.has_response && !may_be_reset(exchange, request) {
        return Vec::new();
    }
    let outcome = of_codes(response.topics.iter().flat_map(|topic| &topic.partitions).map(|one| one.error_code));
    let topics = request.topics.iter().map(|topic| {
        let offsets = topic.partitions.iter().map(|one| format!("{}:{}", one.partition_index, one.committed_offset));
        format!("{} [{}]", exchange.topic_name(&topic.name, topic.topic_id), listed(offsets))
    });
    vec![Change::new("group", &request.group_id, listed(topics), outcome)]
}

/// Returns the removal of members by an admin client, which gives that as its reason or knows no member id.
pub(super) fn leave_group(
    _: &Exchange<'_>,
    request: &LeaveGroupRequest<'_>,
    response: &LeaveGroupResponse<'_>,
) -> Vec<Change> {
    let is_removed = |one: &&MemberIdentity<'_>| {
        one.member_id.is_empty() || one.reason.as_deref().is_some_and(|text| text.contains("admin"))
    };
    let removed = request.members.iter().filter(is_removed);
    let detail =
        listed(removed.map(|one| format!("remove {}", one.group_instance_id.as_deref().unwrap_or(&one.member_id))));
    let outcome = whole_or(response.error_code, None, of_codes(response.members.iter().map(|one| one.error_code)));
    Vec::from_iter((!detail.is_empty()).then(|| Change::new("group", &request.group_id, detail, outcome)))
}

pub(super) fn offset_delete(
    _: &Exchange<'_>,
    request: &OffsetDeleteRequest<'_>,
    response: &OffsetDeleteResponse<'_>,
) -> Vec<Change> {
    let topics = request.topics.iter().map(|topic| {
        format!("{} [{}]", topic.name, listed(topic.partitions.iter().map(|one| one.partition_index.to_string())))
    });
    let parts = of_codes(response.topics.iter().flat_map(|topic| &topic.partitions).map(|one| one.error_code));
    vec![Change::new("group", &request.group_id, listed(topics), whole_or(response.error_code, None, parts))]
}

pub(super) fn alter_share_group_offsets(
    _: &Exchange<'_>,
    request: &AlterShareGroupOffsetsRequest<'_>,
    response: &AlterShareGroupOffsetsResponse<'_>,
) -> Vec<Change> {
    let topics = request.topics.iter().map(|topic| {
        let offsets = topic.partitions.iter().map(|one| format!("{}:{}", one.partition_index, one.start_offset));
        format!("{} [{}]", topic.topic_name, listed(offsets))
    });
    let parts = of_codes(response.responses.iter().flat_map(|topic| &topic.partitions).map(|one| one.error_code));
    let outcome = whole_or(response.error_code, response.error_message.as_deref(), parts);
    vec![Change::new("group", &request.group_id, listed(topics), outcome)]
}

pub(super) fn delete_share_group_offsets(
    _: &Exchange<'_>,
    request: &DeleteShareGroupOffsetsRequest<'_>,
    response: &DeleteShareGroupOffsetsResponse<'_>,
) -> Vec<Change> {
    let topics = request.topics.iter().map(|topic| topic.topic_name.to_string());
    let parts = of_codes(response.responses.iter().map(|one| one.error_code));
    let outcome = whole_or(response.error_code, response.error_message.as_deref(), parts);
    vec![Change::new("group", &request.group_id, listed(topics), outcome)]
}

//! The heartbeat of a streams group (KIP-1071). Epochs and revocations are those of KIP-848; the tasks belong to the library above.

use super::{Answer, MemberError, MemberSettings, Partitions};
use ottla_messages::streams_group_describe::{StreamsGroupDescribeResponse, TaskIds};
use ottla_messages::streams_group_heartbeat::{
    ResponseTaskIds, StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse,
};
use ottla_wire::error::ErrorCode;
use std::time::Duration;

/// The part of a member of a streams group that knows the topology and its tasks.
pub trait StreamsMember: Send + Sync {
    /// Adds topology, tasks and offsets to a heartbeat. `owned` has the partitions that the member reads, if they have changed.
    fn report(&self, heartbeat: &mut StreamsGroupHeartbeatRequest<'_>, owned: Option<&Partitions>);

    /// Takes in a response without an error. Returns the partitions of the active tasks, if it has an assignment.
    ///
    /// # Errors
    /// The text ends the membership.
    fn learn(&self, response: &StreamsGroupHeartbeatResponse<'_>) -> Result<Option<Partitions>, String>;
}

/// Returns a heartbeat without the library's part.
pub(super) fn heartbeat<'a>(
    settings: &'a MemberSettings,
    member: &'a str,
    epoch: i32,
) -> StreamsGroupHeartbeatRequest<'a> {
    let is_joining = epoch == 0;
    let rebalance_timeout_ms = i32::try_from(settings.poll_interval.as_millis()).unwrap_or(i32::MAX);
    StreamsGroupHeartbeatRequest {
        group_id: settings.group.as_str().into(),
        member_id: member.into(),
        member_epoch: epoch,
        instance_id: settings.instance.as_deref().map(Into::into),
        rack_id: settings.rack.as_deref().filter(|_| is_joining).map(Into::into),
        rebalance_timeout_ms: if is_joining { rebalance_timeout_ms } else { -1 },
        ..Default::default()
    }
}

/// Adds the member's tasks from a description of its group to a response without them. If the description lacks the member,
/// the response gets an error, after which the member asks or joins again.
pub(super) fn add_assignment(
    response: &mut StreamsGroupHeartbeatResponse<'_>,
    described: &StreamsGroupDescribeResponse<'_>,
    member: &str,
) {
    let mut members = described.groups.iter().flat_map(|group| &group.members);
    let Some(found) = members.find(|found| found.member_id == member) else {
        let mut errors = described.groups.iter().map(|group| ErrorCode::from_code(group.error_code));
        response.error_code = errors.find(|error| error.retriable()).unwrap_or(ErrorCode::UNKNOWN_MEMBER_ID).code();
        return;
    };
    let ids = |ids: &TaskIds<'_>| ResponseTaskIds {
        subtopology_id: ids.subtopology_id.to_string().into(),
        partitions: ids.partitions.clone(),
    };
    response.active_tasks = Some(found.assignment.active_tasks.iter().map(ids).collect());
    response.standby_tasks = Some(found.assignment.standby_tasks.iter().map(ids).collect());
    response.warmup_tasks = Some(found.assignment.warmup_tasks.iter().map(ids).collect());
}

/// Reads the response to a heartbeat.
pub(super) fn answer(
    group: &str,
    streams: &dyn StreamsMember,
    response: &StreamsGroupHeartbeatResponse<'_>,
) -> Result<Answer, MemberError> {
    let unassigned = |reason: String| MemberError::Unassigned { group: group.to_owned(), reason };
    let error = ErrorCode::from_code(response.error_code);
    match error {
        ErrorCode::NONE => {}
        ErrorCode::UNSUPPORTED_VERSION => {
            let remedy = "the cluster has no streams groups: raise the feature streams.version to 1, or set group.protocol=classic";
            return Err(unassigned(remedy.to_owned()));
        }
        ErrorCode::INVALID_REQUEST
        | ErrorCode::STREAMS_INVALID_TOPOLOGY
        | ErrorCode::STREAMS_INVALID_TOPOLOGY_EPOCH
        | ErrorCode::STREAMS_TOPOLOGY_FENCED => {
            return Err(unassigned(response.error_message.as_deref().unwrap_or(error.text()).to_owned()));
        }
        _ => return Ok(Answer::Refused { error, member: String::new() }),
    }
    let assignment = streams.learn(response).map_err(unassigned)?;
    // Changes of standby and warm-up tasks revoke no partition, but other members wait for their confirmation too.
    let interval_ms = if assignment.is_some() { 0 } else { u64::try_from(response.heartbeat_interval_ms).unwrap_or(0) };
    Ok(Answer::Heartbeat { epoch: response.member_epoch, interval: Duration::from_millis(interval_ms), assignment })
}

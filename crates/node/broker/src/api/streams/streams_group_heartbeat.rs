//! StreamsGroupHeartbeat: the single request with which threads of a Kafka Streams application join, reconcile their tasks
//! and leave (KIP-1071).

use crate::api::audit;
use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::api::context::groups::streams::{
    self, Beat, Endpoint, Heartbeat, Hosted, Progress, Role, StatusCode, TaskId, TaskOffsets, Tasks, by_subtopology,
};
use crate::api::context::groups::{Answer, Command, Fault, Refused};
use crate::api::draining;
use crate::api::groups::admission::client;
use ottla_messages::streams_group_heartbeat::{
    self, EndpointToPartitions, ResponseEndpoint, ResponseTaskIds, Status, StreamsGroupHeartbeatRequest,
    StreamsGroupHeartbeatResponse, TaskOffset, TopicPartition,
};
use ottla_metadata::acl::{Operation, Resource};
use ottla_metadata::controller::NewTopic;
use ottla_wire::ErrorCode;
use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;

/// Longest time that a heartbeat waits for the creation of internal topics.
const CREATION_MAX: Duration = Duration::from_secs(5);
/// Most failed creations that a status names.
const FAILURES_MAX: usize = 3;

type Request<'a> = StreamsGroupHeartbeatRequest<'a>;

/// Returns the member's epoch, and its tasks if they have changed.
pub(crate) async fn handle<'a>(cx: &RequestContext, call: Call<'a, Request<'a>>) -> StreamsGroupHeartbeatResponse<'a> {
    if !super::is_served(cx) {
        return refused(ErrorCode::UNSUPPORTED_VERSION, None);
    }
    if !call.may(cx, Resource::Group(&call.request.group_id)) {
        return refused(ErrorCode::GROUP_AUTHORIZATION_FAILED, None);
    }
    if let Some(topology) = &call.request.topology {
        let topics = super::topology::topics(topology);
        if let Err(fault) = super::topology::check_names(&topics) {
            return refused(fault.code(), Some(fault.to_string()));
        }
        if !topics.iter().all(|topic| cx.access.allows(call.peer, Operation::Describe, Resource::Topic(topic))) {
            return refused(ErrorCode::TOPIC_AUTHORIZATION_FAILED, None);
        }
        if let Err(code) = draining::admit_member(cx, &topics) {
            return refused(code, None);
        }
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
    match beat(cx, &call).await {
        Ok(beat) => shown(beat),
        Err(fault) => refused(fault.code(), Some(fault.to_string())),
    }
}

async fn beat(cx: &RequestContext, call: &Call<'_, Request<'_>>) -> Result<Beat, Fault> {
    let heartbeat = heartbeat(call)?;
    heartbeat.check()?;
    let Answer::Streams(beat) =
        cx.coordinators.group(&call.request.group_id, Command::Streams(Box::new(heartbeat))).await?
    else {
        return Err(Refused::Unavailable.into());
    };
    let mut beat = *beat;
    if let Some(status) = beat.status.iter_mut().find(|status| status.code == StatusCode::MissingInternalTopics)
        && let Err(reason) = create_topics(cx, call, &beat.missing).await
    {
        status.detail = format!("{}; {reason}.", status.detail);
    }
    Ok(beat)
}

/// Creates internal topics with the member's rights. The next heartbeat finds them, or tries again.
async fn create_topics(cx: &RequestContext, call: &Call<'_, Request<'_>>, topics: &[NewTopic]) -> Result<(), String> {
    if !cx.access.shows(call.peer, Operation::Create, Resource::Cluster) {
        let names = topics.iter().map(|topic| topic.name.as_str());
        let denied: Vec<_> =
            names.filter(|name| !cx.access.allows(call.peer, Operation::Create, Resource::Topic(name))).collect();
        if !denied.is_empty() {
            return Err(format!("Unauthorized to CREATE on topics {}", denied.join(", ")));
        }
    }
    let mut failures = Vec::new();
    for (topic, outcome) in audit::create_topics(call.peer, topics, CREATION_MAX).await.unwrap_or_default() {
        match outcome {
            Ok(()) => {
                tracing::info!(topic, group = &*call.request.group_id, "internal topic of a streams group created")
            }
            Err(refusal) if refusal.code == ErrorCode::TOPIC_ALREADY_EXISTS => {}
            Err(refusal) => {
                failures.push(format!("{topic} ({})", refusal.message.as_deref().unwrap_or(refusal.code.text())))
            }
        }
    }
    let more = failures.len().saturating_sub(FAILURES_MAX);
    failures.truncate(FAILURES_MAX);
    match (failures.join(", "), more) {
        (failures, _) if failures.is_empty() => Ok(()),
        (failures, 0) => Err(format!("Creation failed: {failures}")),
        (failures, more) => Err(format!("Creation failed: {failures} and {more} more")),
    }
}

fn heartbeat(call: &Call<'_, Request<'_>>) -> Result<Heartbeat, Fault> {
    let request = &call.request;
    let shared = |text: &Option<Cow<'_, str>>| text.as_deref().map(Arc::from);
    let topology = request.topology.as_ref().map(|sent| streams::Topology::validated(super::topology::value(sent)));
    let tags = request.client_tags.as_ref();
    Ok(Heartbeat {
        group: Arc::from(&*request.group_id),
        member: Arc::from(&*request.member_id),
        epoch: request.member_epoch,
        endpoint_epoch: request.endpoint_information_epoch,
        instance: shared(&request.instance_id),
        rack: shared(&request.rack_id),
        rebalance_ms: Some(request.rebalance_timeout_ms).filter(|ms| *ms != -1),
        topology: topology.transpose()?.map(Arc::new),
        owned: owned(request)?,
        process: shared(&request.process_id),
        endpoint: request.user_endpoint.as_ref().map(|one| Endpoint { host: Arc::from(&*one.host), port: one.port }),
        tags: tags.map(|tags| tags.iter().map(|tag| (Arc::from(&*tag.key), Arc::from(&*tag.value))).collect()),
        progress: Progress {
            offsets: request.task_offsets.as_deref().map(offsets).transpose()?,
            ends: request.task_end_offsets.as_deref().map(offsets).transpose()?,
            ..Progress::default()
        },
        shuts_down: request.shutdown_application,
        knows_missing_tags: call.version.can(streams_group_heartbeat::MISSING_TAGS),
        client: client(call),
    })
}

fn owned(request: &Request<'_>) -> Result<Option<Tasks>, Fault> {
    let by_role = match (&request.active_tasks, &request.standby_tasks, &request.warmup_tasks) {
        (Some(active), Some(standby), Some(warmup)) => [active, standby, warmup],
        (None, None, None) => return Ok(None),
        _ => return Err(Fault::InvalidRequest("If one task-type is non-null, all must be non-null.".into())),
    };
    let mut tasks = Tasks::default();
    for (role, lists) in Role::ALL.into_iter().zip(by_role) {
        lists.iter().for_each(|list| tasks.insert_all(role, &list.subtopology_id, &list.partitions));
    }
    Ok(Some(tasks))
}

fn offsets(reported: &[TaskOffset<'_>]) -> Result<Arc<TaskOffsets>, Fault> {
    let mut offsets = TaskOffsets::new();
    for TaskOffset { subtopology_id, partition, offset } in reported {
        if offsets
            .insert(TaskId { subtopology: Arc::from(&**subtopology_id), partition: *partition }, *offset)
            .is_some()
        {
            return Err(Fault::InvalidRequest(format!(
                "Task offsets contain a duplicate entry for subtopology {subtopology_id} and partition {partition}."
            )));
        }
    }
    Ok(Arc::new(offsets))
}

fn shown<'a>(beat: Beat) -> StreamsGroupHeartbeatResponse<'a> {
    let [active_tasks, standby_tasks, warmup_tasks] = Role::ALL.map(|role| {
        let lists = by_subtopology(beat.assignment.as_ref()?.of(role)).into_iter();
        Some(
            lists
                .map(|(id, partitions)| ResponseTaskIds { subtopology_id: id.to_string().into(), partitions })
                .collect(),
        )
    });
    let status =
        |status: streams::Status| Status { status_code: status.code as i8, status_detail: status.detail.into() };
    StreamsGroupHeartbeatResponse {
        member_id: beat.member.to_string().into(),
        member_epoch: beat.epoch,
        heartbeat_interval_ms: beat.interval_ms,
        task_offset_interval_ms: beat.task_offset_interval_ms,
        acceptable_recovery_lag: beat.acceptable_lag.unwrap_or(-1),
        status: Some(beat.status.into_iter().map(status).collect()),
        active_tasks,
        standby_tasks,
        warmup_tasks,
        endpoint_information_epoch: beat.endpoint_epoch,
        partitions_by_user_endpoint: beat.endpoints.map(|all| all.into_iter().map(hosted).collect()),
        ..StreamsGroupHeartbeatResponse::default()
    }
}

fn hosted<'a>(Hosted { endpoint, active, standby }: Hosted) -> EndpointToPartitions<'a> {
    let topic = |(topic, partitions): (String, Vec<i32>)| TopicPartition { topic: topic.into(), partitions };
    EndpointToPartitions {
        user_endpoint: ResponseEndpoint { host: endpoint.host.to_string().into(), port: endpoint.port },
        active_partitions: active.into_iter().map(topic).collect(),
        standby_partitions: standby.into_iter().map(topic).collect(),
    }
}

fn refused<'a>(code: ErrorCode, message: Option<String>) -> StreamsGroupHeartbeatResponse<'a> {
    StreamsGroupHeartbeatResponse {
        error_code: code.code(),
        error_message: message.map(Cow::Owned),
        ..StreamsGroupHeartbeatResponse::default()
    }
}

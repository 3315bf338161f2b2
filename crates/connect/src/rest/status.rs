//! Routes that show and change the states of connectors and tasks.

use super::call::{Call, ok, with_json};
use crate::catalogue::PluginType;
use crate::herd::{Herd, Outcome, Refusal};
use crate::store::Job;
use crate::store::config::{Connector, Restart, TargetState};
use crate::store::status::{FlowProblems, JobState, Status};
use ottla_net::http::{Response, StatusCode, empty};
use serde::Serialize;
use serde_json::json;

#[derive(Serialize)]
pub(super) struct ConnectorStatus<'a> {
    name: &'a str,
    connector: JobStatus,
    tasks: Vec<JobStatus>,
    r#type: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    runtime: Option<&'static str>,
}

#[derive(Serialize)]
struct JobStatus {
    #[serde(skip_serializing_if = "Option::is_none")]
    id: Option<u32>,
    state: JobState,
    worker_id: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    trace: Option<String>,
    version: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    consumer_group: Option<String>,
    #[serde(flatten)]
    problems: FlowProblems,
}

impl<'a> ConnectorStatus<'a> {
    pub(super) fn of(herd: &Herd, name: &'a str) -> Outcome<ConnectorStatus<'a>> {
        let found = herd.connector(name).ok().zip(JobStatus::of(herd, &Job::connector(name)));
        let (stored, connector) =
            found.ok_or_else(|| Refusal::NotFound(format!("No status found for connector {name}")))?;
        let tasks = (0..stored.tasks.count()).filter_map(|task| JobStatus::of(herd, &Job::task(name, task))).collect();
        Ok(ConnectorStatus {
            name,
            connector,
            tasks,
            r#type: type_of(herd, &stored),
            runtime: herd.runner.runtime(&stored.config),
        })
    }
}

impl JobStatus {
    fn of(herd: &Herd, job: &Job) -> Option<JobStatus> {
        let Status { state, trace, worker_id, version, consumer_group, problems, .. } = herd.status(job)?;
        Some(JobStatus { id: job.task, state, worker_id, trace, version, consumer_group, problems })
    }
}

pub(super) fn type_of(herd: &Herd, connector: &Connector) -> &'static str {
    herd.plugin(connector).map_or("unknown", |plugin| if plugin.kind == PluginType::Sink { "sink" } else { "source" })
}

pub(super) async fn of_connector(call: &Call) -> Outcome<Response> {
    ok(&ConnectorStatus::of(&call.herd, call.name())?)
}

pub(super) async fn of_task(call: &Call) -> Outcome<Response> {
    let (name, task) = (call.name(), call.task()?);
    let job = task.try_into().ok().map(|task| Job::task(name, task)).filter(|job| call.herd.configs.image().has(job));
    let status = job.and_then(|job| JobStatus::of(&call.herd, &job));
    ok(&status.ok_or_else(|| Refusal::NotFound(format!("No status found for task {name}-{task}")))?)
}

pub(super) async fn flow(call: &Call) -> Outcome<Response> {
    ok(&call.herd.flow(&call.task_job()?).await?)
}

pub(super) async fn pause(call: &Call) -> Outcome<Response> {
    call.herd.set_target(call.name(), TargetState::Paused).await?;
    Ok(empty(StatusCode::ACCEPTED))
}

pub(super) async fn resume(call: &Call) -> Outcome<Response> {
    call.herd.set_target(call.name(), TargetState::Started).await?;
    Ok(empty(StatusCode::ACCEPTED))
}

pub(super) async fn stop(call: &Call) -> Outcome<Response> {
    call.herd.set_target(call.name(), TargetState::Stopped).await?;
    Ok(empty(StatusCode::NO_CONTENT))
}

pub(super) async fn restart(call: &Call) -> Outcome<Response> {
    let name = call.name();
    let restart =
        Restart { include_tasks: call.query.flag("includeTasks"), only_failed: call.query.flag("onlyFailed") };
    if restart == Restart::default() {
        call.herd.restart(&Job::connector(name)).await?;
        return Ok(empty(StatusCode::NO_CONTENT));
    }
    let before = ConnectorStatus::of(&call.herd, name);
    call.herd.restart_everywhere(name, restart).await?;
    let mut status = before.map_err(|_| Refusal::NotFound(format!("Status for connector {name} not found")))?;
    for part in status.tasks.iter_mut().chain([&mut status.connector]) {
        if restart.covers(&Job { connector: name.to_owned(), task: part.id }, part.state == JobState::Failed) {
            part.state = JobState::Restarting;
        }
    }
    Ok(with_json(StatusCode::ACCEPTED, &status))
}

pub(super) async fn restart_task(call: &Call) -> Outcome<Response> {
    call.herd.restart(&call.task_job()?).await?;
    Ok(empty(StatusCode::NO_CONTENT))
}

pub(super) async fn topics(call: &Call) -> Outcome<Response> {
    check_tracking(call)?;
    let topics = call.herd.statuses.image().topics.get(call.name()).cloned().unwrap_or_default();
    ok(&json!({ call.name(): { "topics": topics } }))
}

pub(super) async fn reset_topics(call: &Call) -> Outcome<Response> {
    check_tracking(call)?;
    if !call.herd.options.worker.may_reset_topics {
        return Err(Refusal::Forbidden("Topic tracking reset is disabled."));
    }
    call.herd.reset_topics(call.name()).await?;
    Ok(empty(StatusCode::ACCEPTED))
}

fn check_tracking(call: &Call) -> Outcome {
    if call.herd.options.worker.tracks_topics { Ok(()) } else { Err(Refusal::Forbidden("Topic tracking is disabled.")) }
}

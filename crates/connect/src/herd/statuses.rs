//! Keeps the status topic equal to what the jobs of this worker report. The leader looks after jobs that no worker has.
//!
//! A late record of a former owner does no lasting harm, because the present owner reads it and writes its own again.

use super::view::Plan;
use super::{Herd, Outcome, RETRY_PAUSE, worker_id};
use crate::store::config::Configs;
use crate::store::status::{FlowProblems, JobState, Status, Statuses, status_entry, topic_entry};
use crate::store::{Entry, Job};
use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::time::Duration;

/// Least time between two writes. It bounds the load while two workers claim one job.
const WRITE_PAUSE: Duration = Duration::from_millis(20);
/// A longer trace is cut, so that its record fits into a request.
const TRACE_BYTES_MAX: usize = 16 << 10;

#[derive(Default)]
pub(super) struct Reported {
    /// The status of each job of this worker.
    pub(super) jobs: BTreeMap<Job, Status>,
    /// Topics in use that the status topic lacks.
    topics: BTreeSet<(Job, String)>,
}

impl Herd {
    pub(crate) fn status(&self, job: &Job) -> Option<Status> {
        if let Some(own) = self.reports.borrow().jobs.get(job) {
            return Some(own.clone());
        }
        let stored = self.statuses.image().jobs.get(job)?.clone();
        // The topic still names this worker if no broker could be reached since the job stopped.
        Some(if stored.worker_id == worker_id(&self.url) { stored.in_state(JobState::Unassigned) } else { stored })
    }

    pub(super) fn report(&self, job: &Job, state: JobState, trace: Option<&str>, problems: FlowProblems) {
        let connector = self.connector(&job.connector).ok();
        let plugin = connector.as_ref().and_then(|connector| self.plugin(connector));
        let sink = connector.filter(|connector| job.task.is_none() && self.is_sink(connector));
        let status = Status {
            state,
            trace: trace.map(|trace| trace[..trace.floor_char_boundary(TRACE_BYTES_MAX)].to_owned()),
            worker_id: worker_id(&self.url).to_owned(),
            generation: self.view.borrow().generation,
            version: plugin.map(|plugin| plugin.version),
            worker_url: Some(self.url.trim_end_matches('/').to_owned()),
            consumer_group: sink.and_then(|sink| self.runner.configured_group(&sink.config)),
            problems,
        };
        self.reports.send_modify(|reported| drop(reported.jobs.insert(job.clone(), status)));
    }

    pub(super) fn report_topic(&self, job: &Job, topic: &str) {
        let is_known = self.statuses.image().topics.get(&job.connector).is_some_and(|topics| topics.contains(topic));
        if self.options.worker.tracks_topics && !is_known {
            self.reports.send_if_modified(|reported| reported.topics.insert((job.clone(), topic.to_owned())));
        }
    }

    pub(crate) async fn reset_topics(&self, connector: &str) -> Outcome {
        let tombstones = self.statuses.image().topic_tombstones(connector);
        self.write_statuses(&tombstones).await
    }

    /// Returns the records that show all jobs of this worker as UNASSIGNED.
    pub(super) fn farewells(&self) -> Vec<Entry> {
        let jobs = &self.reports.borrow().jobs;
        jobs.iter().map(|(job, status)| status_entry(job, Some(&status.in_state(JobState::Unassigned)))).collect()
    }

    pub(super) async fn publish_statuses(&self) -> Infallible {
        self.ready().await;
        let (mut reports, mut statuses, mut view) =
            (self.reports.subscribe(), self.statuses.changes(), self.view.subscribe());
        loop {
            reports.mark_unchanged();
            statuses.mark_unchanged();
            view.mark_unchanged();
            let topics = self.reports.borrow().topics.clone();
            let (mut entries, rest) = self.paced(|| self.corrections());
            entries.extend(topics.iter().map(|(job, topic)| topic_entry(job, topic, self.host.clock.wall().0)));
            if let Err(error) = self.write_statuses(&entries).await {
                tracing::warn!(%error, "other workers show outdated states until the status topic can be written");
                self.host.sleep(RETRY_PAUSE).await;
                continue;
            }
            if !topics.is_empty() {
                self.reports.send_modify(|reported| reported.topics.retain(|used| !topics.contains(used)));
            }
            self.host.sleep(rest.max(WRITE_PAUSE)).await;
            tokio::select! {
                biased;
                _ = reports.changed() => {}
                _ = statuses.changed() => {}
                _ = view.changed() => {}
            }
        }
    }

    async fn write_statuses(&self, entries: &[Entry]) -> Outcome {
        if entries.is_empty() {
            return Ok(());
        }
        self.statuses.write(entries).await?;
        self.statuses.catch_up().await
    }

    fn corrections(&self) -> Vec<Entry> {
        let configs = self.configs.image();
        let plan = self.view.borrow().plan();
        let (stored, reported) = (self.statuses.image(), self.reports.borrow());
        let mut entries = plan.map(|plan| abandoned(&configs, &plan, &stored)).unwrap_or_default();
        let changed = reported.jobs.iter().filter(|(job, status)| stored.jobs.get(job) != Some(status));
        entries.extend(changed.map(|(job, status)| status_entry(job, Some(status))));
        entries
    }
}

/// Returns the records for jobs that no worker has: they are UNASSIGNED if they still exist.
fn abandoned(configs: &Configs, plan: &Plan, stored: &Statuses) -> Vec<Entry> {
    let mut entries = Vec::new();
    for (job, status) in stored.jobs.iter().filter(|(job, _)| !plan.holders.contains_key(job)) {
        let wanted = configs.has(job).then(|| status.in_state(JobState::Unassigned));
        if wanted.as_ref() != Some(status) {
            entries.push(status_entry(job, wanted.as_ref()));
        }
    }
    let deleted = stored.topics.keys().filter(|name| !configs.connectors.contains_key(*name));
    entries.extend(deleted.flat_map(|name| stored.topic_tombstones(name)));
    entries
}

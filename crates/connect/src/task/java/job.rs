//! One run of a Java connector or task. Its records stay in the host, where Apache's worker and clients move them.

use super::requests::arguments;
use crate::catalogue::PluginType;
use crate::config::clients::Role;
use crate::plugin::java::{JavaClass, Lease, Listener, News};
use crate::store::config::{CONNECTOR_HASH, config_hash};
use crate::task::attempt::{Attempt, Work};
use crate::task::job::{ExactlyOnce, Job, Shared};
use crate::task::metrics::Counts;
use crate::task::reports::{OffsetStore, Reports, State};
use crate::task::restarts::Recovery;
use crate::task::sink;
use crate::{Done, Fault, Properties, begin_wait};
use ottla_host::properties::providers::Resolved;
use ottla_host::{BoxFuture, CollectTree};
use parking_lot::Mutex;
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use tokio::sync::watch;

/// Apache's worker has this time to cancel a job that is late. The host then replies in any case.
const CANCEL_TIMEOUT: Duration = Duration::from_secs(2);
/// A host whose reply to a stop is this late is frozen, and could wake up with a task that another worker has by then.
const FROZEN_TIMEOUT: Duration = Duration::from_secs(15);
/// Apache's worker gives a connector this time to stop, whatever the setting for tasks is.
const CONNECTOR_GRACE: Duration = Duration::from_secs(5);
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(5);
const UNWRITTEN: &str = "The task does not restart by itself, because a record that it has not written may share its \
    offset with a written one, and would be skipped. Remove the cause, and restart the task.";
const NO_POSITION: &str = "The task does not restart by itself, because its auto.offset.reset would skip the records of \
    a partition without a commit. Remove the cause, and restart the task.";

/// A job that the host may run. Dropping it before the host has replied to its stop kills the host.
struct Started {
    lease: Lease,
    number: u64,
    label: String,
    has_stopped: bool,
}

/// What a job is started with.
struct Prepared {
    lease: Lease,
    /// The arguments of the call `start`.
    order: Json,
    /// A provider may give a task other values than its connector.
    task_secrets: Arc<Resolved>,
}

/// Passes the host's news of one job on.
struct Relay {
    reports: Arc<dyn Reports>,
    counts: Arc<Counts>,
    offsets: Option<Arc<dyn OffsetStore>>,
    /// The connector's config as it is written.
    written: Properties,
    /// The names of its settings that refer to providers.
    provided: Vec<String>,
    progress: watch::Sender<Progress>,
    /// The highest totals from the host. A leaf of the lock order.
    totals: Mutex<BTreeMap<String, u64>>,
}

#[derive(Clone, Default)]
struct Progress {
    /// None before its start, and false during a pause.
    is_running: Option<bool>,
    failure: Option<String>,
    has_unwritten_records: bool,
    /// Empty if it does not wait.
    wait: String,
}

/// Returns the time after which a job that does not stop is abandoned.
fn stop_timeout(shared: &Shared, work: &Work) -> Duration {
    CANCEL_TIMEOUT + if matches!(work, Work::Connector) { CONNECTOR_GRACE } else { shared.defaults.grace }
}

pub(in crate::task) async fn run(attempt: &Attempt<'_>, class: JavaClass, work: &Work, written: &Properties) -> Done {
    let job = attempt.job;
    job.shared.java_obstacles(class.kind, job.config()).first().map_or(Ok(()), |lack| Err(Fault::stuck(lack)))?;
    let Prepared { lease, order, task_secrets } = tokio::select! {
        biased;
        () = attempt.stopping() => return Ok(()),
        prepared = prepare(job, class, work) => prepared?,
    };
    let relay = Arc::new(Relay::new(attempt, work, written));
    let label = order["task"].as_u64().map_or("connector".to_owned(), |id| format!("task {id} of"));
    let label = format!("{label} {}", job.common.name);
    let started = Started { number: lease.number(), lease, label, has_stopped: false };
    started.lease.listen(started.number, relay.clone());
    let outcome = tokio::select! {
        biased;
        () = attempt.stopping() => Ok(()),
        fault = relay.follow(attempt, class) => Err(fault.map(|trace| task_secrets.hide(trace))),
        fault = started.lease.ended() => Err(fault),
        Err(fault) = started.steer(attempt, arguments(&job.shared, order)) => Err(fault),
    };
    if started.lease.culprit().is_some_and(|culprit| culprit != started.number) {
        attempt.recovery.get_or_init(|| Recovery::Blameless);
    }
    let patience = stop_timeout(&job.shared, work);
    job.host().within(patience + FROZEN_TIMEOUT, started.stop(patience)).await;
    relay.counts.partitions.store(0, Relaxed);
    outcome
}

/// Starts the host, and resolves the config of a task.
async fn prepare(job: &Job, class: JavaClass, work: &Work) -> Done<Prepared> {
    let lease = job.shared.java().lease().await?;
    lease.conceal(&job.context.secrets);
    let mut config = job.config().clone();
    config.insert("name".to_owned(), job.common.name.clone());
    let Work::Task { id, task, offsets } = work else {
        return Ok(Prepared { lease, order: json!({ "config": config }), task_secrets: Arc::default() });
    };
    job.shared.providers.fetch(task).await?;
    let task_secrets = Arc::new(job.shared.providers.resolve(task)?);
    lease.conceal(std::slice::from_ref(&task_secrets));
    let mut task = task_secrets.values.clone();
    task.remove(CONNECTOR_HASH);
    if class.kind == PluginType::Sink {
        job.host().within(REMOVAL_TIMEOUT, Box::pin(remove_predecessor(job, *id))).await;
    } else if job.shared.exactly_once == ExactlyOnce::IfAllowed {
        // The built-in connector may have run before, and its open transaction would hold up the reading of offsets.
        job.call("fencing earlier tasks", offsets.fence()).await?;
    }
    let order = json!({ "config": config, "kind": class.kind, "task": id, "task_config": task });
    Ok(Prepared { lease, order, task_secrets })
}

fn starts_at_earliest(job: &Job) -> bool {
    job.client_settings(Role::Consumer)
        .get("auto.offset.reset")
        .is_none_or(|reset| matches!(reset.trim(), "earliest" | "none"))
}

/// Only saves time, so a failure is left to the task's own consumer to report.
async fn remove_predecessor(job: &Job, id: u32) {
    if let Ok(client) = job.client(Role::Consumer, &[]).await {
        sink::remove_predecessor(job, &client, id).await;
        client.close().await;
    }
}

impl Started {
    /// Starts the job, and passes each pause and resume on to it.
    async fn steer(&self, attempt: &Attempt<'_>, mut order: Json) -> Done {
        order["number"] = self.number.into();
        self.lease.call::<Json>("start", order).await?;
        let mut wanted = attempt.is_paused.subscribe();
        let mut is_paused = false;
        loop {
            is_paused = *wanted.wait_for(|wanted| *wanted != is_paused).await?;
            self.lease.call::<Json>("target", json!({ "number": self.number, "is_paused": is_paused })).await?;
        }
    }

    async fn stop(mut self, patience: Duration) {
        let has_ended =
            self.lease.call("stop", json!({ "number": self.number, "patience_ms": patience.as_millis() })).await;
        self.has_stopped = true;
        if has_ended == Ok(false) {
            tracing::warn!(
                "{} has not stopped in time and is abandoned, so its latest work may be repeated. If it needs longer, \
                 raise task.shutdown.graceful.timeout.ms",
                self.label
            );
        }
    }
}

impl Drop for Started {
    fn drop(&mut self) {
        self.lease.forget(self.number);
        if !self.has_stopped {
            self.lease.blame(self.number);
            self.lease.end(format!("it was killed, because it has not replied to the stop of {}", self.label));
        }
    }
}

impl Relay {
    fn new(attempt: &Attempt<'_>, work: &Work, written: &Properties) -> Relay {
        let resolved = attempt.job.config();
        let provided = written.iter().filter(|(name, value)| resolved.get(*name) != Some(value));
        Relay {
            reports: attempt.status.reports.clone(),
            counts: attempt.status.counts.clone(),
            offsets: if let Work::Task { offsets, .. } = work { Some(offsets.clone()) } else { None },
            provided: provided.map(|(name, _)| name.clone()).collect(),
            written: written.clone(),
            progress: watch::Sender::default(),
            totals: Mutex::default(),
        }
    }

    /// Shows the state of the job, and returns its failure.
    async fn follow(&self, attempt: &Attempt<'_>, class: JavaClass) -> Fault {
        let mut changes = self.progress.subscribe();
        let mut shown = None;
        loop {
            let Progress { is_running, failure, has_unwritten_records, wait } = changes.borrow_and_update().clone();
            if let Some(trace) = failure {
                let has_consumed = class.kind == PluginType::Sink && self.offsets.is_some() && is_running.is_some();
                let may_lack_position = has_consumed && !starts_at_earliest(attempt.job);
                let danger = has_unwritten_records.then_some(UNWRITTEN).or(may_lack_position.then_some(NO_POSITION));
                let Some(danger) = danger else { return Fault::Retry(trace) };
                attempt.recovery.get_or_init(|| Recovery::ByOperator);
                return Fault::Stuck(format!("{trace}{danger}"));
            }
            match is_running {
                Some(true) => attempt.become_running(),
                Some(false) => attempt.status.show(State::Paused),
                None => {}
            }
            drop(shown.take());
            shown = (!wait.is_empty()).then(|| begin_wait(&wait));
            drop(changes.changed().await);
        }
    }

    /// As in Kafka, a setting that refers to a provider gets its reference back, so that the config topic has no secret.
    fn stored(&self, task: BTreeMap<String, Option<String>>) -> Properties {
        let mut task: Properties = task.into_iter().filter_map(|(name, value)| Some((name, value?))).collect_tree();
        for name in &self.provided {
            task.entry(name.clone()).and_modify(|value| value.clone_from(&self.written[name]));
        }
        task.insert(CONNECTOR_HASH.to_owned(), config_hash(&self.written));
        task
    }

    fn count(&self, totals: &BTreeMap<String, u64>) {
        let counts = &self.counts;
        let mut last = self.totals.lock();
        for (name, total) in totals {
            let seen = last.entry(name.clone()).or_default();
            let more = total.saturating_sub(*seen);
            *seen += more;
            match name.as_str() {
                "source-record-poll-total" | "sink-record-read-total" => counts.read.add(more),
                "sink-record-send-total" => counts.written.add(more),
                "source-record-write-total" => {
                    counts.written.add(more);
                    // Apache's worker does not count a source's commits, which tell that a task has recovered.
                    counts.commits.add(more.min(1));
                }
                "offset-commit-completion-total" => counts.commits.add(more),
                "total-record-errors" => counts.errors.add(more),
                "total-records-skipped" => counts.skipped.add(more),
                "total-errors-logged" => counts.logged.add(more),
                "total-retries" => counts.retries.add(more),
                "deadletterqueue-produce-requests" => counts.dead_letters.add(more),
                "partition-count" => counts.partitions.store(*total, Relaxed),
                _ => {}
            }
        }
    }
}

impl Listener for Relay {
    fn hear(&self, news: News) {
        match news {
            News::Running(is_running) => self.progress.send_modify(|progress| progress.is_running = Some(is_running)),
            News::Halted(trace) => self.progress.send_modify(|progress| {
                progress.failure = Some(trace);
                progress.has_unwritten_records = true;
            }),
            News::Exits(trace) | News::Failed(trace) => {
                self.progress.send_modify(|progress| _ = progress.failure.get_or_insert(trace))
            }
            News::Waits(wait) => self.progress.send_modify(|progress| progress.wait = wait),
            News::Tasks(tasks) => {
                // Like a task's commit, this lets a connector count as recovered after a short time.
                self.counts.commits.add(1);
                self.reports.tasks(tasks.into_iter().map(|task| self.stored(task)).collect());
            }
            News::Topic(topic) => self.reports.topic(&topic),
            News::Counts(totals) => self.count(&totals),
        }
    }

    fn fence(&self) -> BoxFuture<'_, Done> {
        Box::pin(async {
            self.offsets.as_ref().ok_or_else(|| Fault::stuck("only a task has a producer"))?.fence().await
        })
    }
}

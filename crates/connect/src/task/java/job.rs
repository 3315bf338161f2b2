//! One run of a Java connector or task. Its records stay in the host, where Apache's worker and clients move them.

use super::requests::arguments;
use crate::catalogue::PluginType;
use crate::config::clients::Role;
use crate::plugin::java::{JavaClass, Lease, Listener, News};
use crate::store::config::{CONNECTOR_HASH, config_hash};
use crate::task::attempt::{Attempt, Work};
use crate::task::job::{ExactlyOnce, Job, Shared};
use crate::task::metrics::Counts;
use crate::task::reports::{OffsetStore, Reports};
use crate::task::sink;
use crate::{Done, Fault, Properties, begin_wait};
use ottla_host::{BoxFuture, CollectTree};
use parking_lot::Mutex;
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use tokio::sync::watch;

/// Apache's worker cancels a job that is late. Its thread then has this time to end, for example to leave a long poll.
const CANCEL_TIMEOUT: Duration = Duration::from_secs(5);
/// Apache's worker gives a connector this time to stop, whatever the setting for tasks is.
const CONNECTOR_GRACE: Duration = Duration::from_secs(5);
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(5);

/// A job that the host may run. Dropping it before the host has confirmed its stop kills the host.
struct Started {
    lease: Lease,
    number: u64,
    label: String,
    has_stopped: bool,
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
    is_running: bool,
    failure: Option<String>,
    /// Empty if it does not wait.
    wait: String,
}

/// Returns the time after which a job that does not stop is ended together with its host.
pub(in crate::task) fn stop_timeout(shared: &Shared, work: &Work) -> Duration {
    CANCEL_TIMEOUT + if matches!(work, Work::Connector) { CONNECTOR_GRACE } else { shared.defaults.grace }
}

pub(in crate::task) async fn run(attempt: &Attempt<'_>, class: JavaClass, work: &Work, written: &Properties) -> Done {
    let job = attempt.job;
    job.shared.java_obstacles(class.kind, job.config()).first().map_or(Ok(()), |lack| Err(Fault::stuck(lack)))?;
    let (lease, order) = tokio::select! {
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
        fault = relay.follow(attempt) => Err(fault),
        fault = started.lease.ended() => Err(fault),
        Err(fault) = started.start(arguments(&job.shared, order)) => Err(fault),
    };
    attempt.is_blameless.store(started.lease.culprit().is_some_and(|culprit| culprit != started.number), Relaxed);
    job.host().within(stop_timeout(&job.shared, work), started.stop()).await;
    relay.counts.partitions.store(0, Relaxed);
    outcome
}

/// Starts the host, and returns it with the arguments of the call `start`.
async fn prepare(job: &Job, class: JavaClass, work: &Work) -> Done<(Lease, Json)> {
    let lease = job.shared.java().lease().await?;
    lease.conceal(&job.context.secrets);
    let mut config = job.config().clone();
    config.insert("name".to_owned(), job.common.name.clone());
    let Work::Task { id, task, offsets } = work else { return Ok((lease, json!({ "config": config }))) };
    job.shared.providers.fetch(task).await?;
    let mut task = job.shared.providers.resolve(task)?.values;
    task.remove(CONNECTOR_HASH);
    if class.kind == PluginType::Sink {
        job.host().within(REMOVAL_TIMEOUT, Box::pin(remove_predecessor(job, *id))).await;
    } else if job.shared.exactly_once == ExactlyOnce::IfAllowed {
        // The built-in connector may have run before, and its open transaction would hold up the reading of offsets.
        job.call("fencing earlier tasks", offsets.fence()).await?;
    }
    Ok((lease, json!({ "config": config, "kind": class.kind, "task": id, "task_config": task })))
}

/// Only saves time, so a failure is left to the task's own consumer to report.
async fn remove_predecessor(job: &Job, id: u32) {
    if let Ok(client) = job.client(Role::Consumer, &[]).await {
        sink::remove_predecessor(job, &client, id).await;
        client.close().await;
    }
}

impl Started {
    async fn start(&self, mut order: Json) -> Done {
        order["number"] = self.number.into();
        self.lease.call::<Json>("start", order).await.map(drop)
    }

    async fn stop(mut self) {
        self.has_stopped = self.lease.call("stop", json!({ "number": self.number })).await == Ok(true);
    }
}

impl Drop for Started {
    fn drop(&mut self) {
        self.lease.forget(self.number);
        if !self.has_stopped {
            self.lease.blame(self.number);
            self.lease.end(format!(
                "it was killed, because {} has not stopped in time. If it needs longer, raise \
                 task.shutdown.graceful.timeout.ms",
                self.label
            ));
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

    /// Shows the job as running, and returns its failure.
    async fn follow(&self, attempt: &Attempt<'_>) -> Fault {
        let mut changes = self.progress.subscribe();
        let mut shown = None;
        loop {
            let Progress { is_running, failure, wait } = changes.borrow_and_update().clone();
            if let Some(trace) = failure {
                return Fault::Retry(trace);
            }
            if is_running {
                attempt.become_running();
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
            News::Running(is_running) => self.progress.send_modify(|progress| progress.is_running = is_running),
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

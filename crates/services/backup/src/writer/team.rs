//! The writers of one backup. They hear of each other through the topic of the reports.
//!
//! The one that has run longest without a failure takes the points, and gives a part of a large copy to the others. Two that
//! both take points are safe, because only one can create the next state. So a writer goes on alone if the topic fails.

use super::task::Task;
use crate::format::envelope::to_json;
use crate::format::pack::Pack;
use crate::status::{GROUP_PREFIX, Problem, REPORT, REPORT_INTERVAL, Report, SILENCE_MAX, TOPIC, newest_summary};
use ottla_client::Offsets;
use ottla_client::admin::Brokers;
use ottla_client::{Batch, Client, Following, NewRecord, Producer, Replay, Topic};
use ottla_host::Host;
use ottla_mirror::status::TOPIC_SETTINGS;
use ottla_wire::ErrorCode;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// How the keys of a job and of its result begin. The name of the writer that does it follows.
const JOB: &str = "job ";
const RESULT: &str = "result ";
/// How long a job may take if its writer goes on reporting.
const JOB_TIME: Duration = Duration::from_secs(90);
const LOOK_AGAIN: Duration = Duration::from_secs(1);
/// Failed reports in a row after which that is logged.
const FAILURES_QUIET: u32 = 6;

type Failure = Box<dyn std::error::Error + Send + Sync>;

/// Tasks for one pack, and later the same tasks with that pack.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Job {
    pub(super) nonce: u64,
    pub(super) time_ms: i64,
    /// The state that is to commit the pack.
    pub(super) number: u64,
    pub(super) tasks: Vec<Task>,
    pub(super) pack: Option<Pack>,
    pub(super) failure: Option<String>,
}

/// The last record of each key.
struct Heard(watch::Sender<BTreeMap<String, Vec<u8>>>);

/// This writer among the others.
pub(super) struct Team {
    host: Host,
    client: Client,
    pub(super) own: Arc<Mutex<Report>>,
    heard: Arc<Heard>,
    link: Mutex<Option<Arc<Link>>>,
}

struct Link {
    producer: Producer,
    following: Following,
}

impl Replay for Heard {
    fn apply(&self, batch: &Batch) {
        self.0.send_modify(|rows| {
            for record in batch.records() {
                let key = String::from_utf8_lossy(record.key.unwrap_or_default());
                rows.insert(key.into_owned(), record.value.unwrap_or_default().to_vec());
            }
        });
    }

    fn reset(&self, _: i32) {
        self.0.send_modify(BTreeMap::clear);
    }
}

impl Team {
    pub(super) fn new(host: &Host, client: &Client, own: Arc<Mutex<Report>>) -> Team {
        let heard = Arc::new(Heard(watch::Sender::default()));
        Team { host: host.clone(), client: client.clone(), own, heard, link: Mutex::default() }
    }

    fn name(&self) -> String {
        self.own.lock().writer.clone()
    }

    fn is_fresh(&self, time_ms: i64) -> bool {
        self.host.clock.wall().0.abs_diff(time_ms) < SILENCE_MAX.as_millis() as u64
    }

    /// Returns the last report of each writer of this location.
    fn reports(&self) -> Vec<Report> {
        let location = self.own.lock().location.clone();
        let rows = self.heard.0.borrow();
        let reports = rows
            .iter()
            .filter(|(key, _)| key.starts_with(REPORT))
            .filter_map(|(_, json)| serde_json::from_slice(json).ok());
        reports.filter(|report: &Report| report.location == location).collect()
    }

    /// Returns those of the other writers that are alive.
    pub(super) fn others(&self) -> Vec<Report> {
        let name = self.name();
        self.reports().into_iter().filter(|report| report.writer != name && self.is_fresh(report.time_ms)).collect()
    }

    /// Returns the time of the newest point that any writer has completed.
    pub(super) fn newest_point_ms(&self) -> Option<i64> {
        let own = self.own.lock().clone();
        self.reports().into_iter().chain([own]).filter_map(|report| Some(report.summary?.newest_ms)).max()
    }

    pub(super) fn takes_points(&self) -> bool {
        let others = self.others();
        let own = self.own.lock();
        others.iter().all(|other| (own.since_ms, &own.writer) < (other.since_ms, &other.writer))
    }

    /// Reports until it is dropped.
    pub(super) async fn attend(&self) -> Infallible {
        let mut failures = 0;
        loop {
            self.host.sleep(REPORT_INTERVAL).await;
            let Err(error) = self.report().await else {
                failures = 0;
                self.own.lock().unreported = None;
                continue;
            };
            failures += 1;
            if failures == FAILURES_QUIET {
                self.own.lock().unreported = Some(format!("{TOPIC} cannot be used: {error}"));
                tracing::warn!(%error, "`ottla health` lacks the state of the backup, because {TOPIC} cannot be used");
            }
        }
    }

    /// Writes this writer's report, and reads those before it.
    pub(super) async fn report(&self) -> Result<(), Failure> {
        let work = async {
            let link = Box::pin(self.link()).await?;
            let report = Report { time_ms: self.host.clock.wall().0, ..self.own.lock().clone() };
            self.send(REPORT, &report.writer, to_json(&report)).await?;
            Ok(link.following.catch_up().await?)
        };
        let reported = self
            .host
            .within(REPORT_INTERVAL, Box::pin(work))
            .await
            .unwrap_or_else(|| Err("no leader serves it".into()));
        reported.inspect_err(|_: &Failure| drop(self.link.lock().take()))
    }

    async fn link(&self) -> Result<Arc<Link>, Failure> {
        let admin = self.client.admin();
        // An operator may delete the topic, and a producer would create it again without compaction.
        if admin
            .describe(Topic::named(TOPIC))
            .await
            .is_err_and(|error| error.code() == Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION))
        {
            self.link.lock().take();
            // In a new cluster, a group gets its coordinator only when enough brokers have joined.
            if let Err(error) = admin.describe(Offsets::of(GROUP_PREFIX)).await
                && error.may_pass()
            {
                return Err(error.into());
            }
            let topic =
                Topic::named(TOPIC).partitions(1).replicas(admin.list(Brokers::all()).await?.len().min(3) as i16);
            admin.create_if_absent(topic.set_all(TOPIC_SETTINGS)).await?;
        }
        if let Some(link) = &*self.link.lock() {
            return Ok(link.clone());
        }
        let producer = self.client.producer().set("enable.idempotence", false).set("acks", 1).set("linger.ms", 0);
        let producer = producer.set("compression.type", "lz4").start().await?;
        let link = Arc::new(Link { producer, following: self.client.follow(TOPIC, self.heard.clone()).await? });
        link.following.catch_up().await?;
        self.recall();
        Ok(self.link.lock().insert(link).clone())
    }

    /// The first report of a restarted writer must not erase what the cluster knows of the backup.
    fn recall(&self) {
        let reports = self.reports();
        let mut own = self.own.lock();
        if own.summary.is_none() && own.problem.is_none() {
            let former =
                reports.iter().find(|report| report.writer == own.writer).and_then(|report| report.problem.clone());
            own.problem = former.map(|problem| Problem { is_retriable: true, ..problem });
            own.summary = newest_summary(&reports).cloned();
        }
    }

    async fn send(&self, kind: &str, writer: &str, json: Vec<u8>) -> Result<(), Failure> {
        let link = self.link.lock().clone().ok_or("the topic of the reports cannot be used")?;
        let records = [NewRecord::to(TOPIC).partition(0).key(format!("{kind}{writer}")).value(json)];
        self.host
            .within(REPORT_INTERVAL, Box::pin(link.producer.send_all(&records)))
            .await
            .ok_or("no leader serves the topic of the reports")??;
        Ok(())
    }

    /// Waits for a job under a key that `is_wanted` accepts.
    async fn hear(&self, key: &str, is_wanted: &(dyn Fn(&Job) -> bool + Sync)) -> Job {
        let mut rows = self.heard.0.subscribe();
        loop {
            let job = rows.borrow_and_update().get(key).and_then(|json| serde_json::from_slice(json).ok());
            if let Some(job) = job.filter(is_wanted) {
                return job;
            }
            rows.changed().await.expect("this team owns the sender");
        }
    }

    /// Has another writer do a job. After a failure, no state lists the pack that it may have written.
    pub(super) async fn delegate(&self, writer: &str, job: Job) -> Result<Job, Failure> {
        self.send(JOB, writer, to_json(&job)).await?;
        let deadline = self.host.clock.monotonic() + JOB_TIME;
        let key = format!("{RESULT}{writer}");
        while self.host.clock.monotonic() < deadline
            && self.others().iter().any(|it| it.writer == writer && it.since_ms <= job.time_ms)
        {
            if let Some(mut done) = self.host.within(LOOK_AGAIN, self.hear(&key, &|done| done.nonce == job.nonce)).await
            {
                return done.failure.take().map_or(Ok(done), |failure| Err(failure.into()));
            }
        }
        Err("it does not respond".into())
    }

    /// Waits for a job for this writer, other than the one that it has done last.
    pub(super) async fn next_job(&self, last: Option<u64>) -> Job {
        self.hear(&format!("{JOB}{}", self.name()), &|job| Some(job.nonce) != last && self.is_fresh(job.time_ms)).await
    }

    pub(super) async fn finish(&self, job: &Job) {
        if let Err(error) = self.send(RESULT, &self.name(), to_json(job)).await {
            tracing::warn!(%error, "a part of the backup is copied again, because its result cannot be reported");
        }
    }
}

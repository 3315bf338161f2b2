//! The life of a connector or task: open, run, fail, wait, open again. A pause closes it, unless it runs in Java.

use super::attempt::{Attempt, Status, Work};
use super::java::{self, Plugin};
use super::job::{Job, Shared};
use super::reports::{Reports, State};
use super::restarts::{Failure, Recovery, Restarts};
use super::{application, flow, partitions, sink, source};
use crate::config::rows::{Limits, NAME, RELOAD};
use crate::{Done, Fault, Properties, Settings};
use ottla_connector::begin_wait;
use ottla_connector::plugin::Instance;
use ottla_host::BoxFuture;
use std::future::pending;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::{oneshot, watch};
use tracing::Instrument;

const LISTING_INTERVAL: Duration = Duration::from_secs(60);
const NO_TASKS: &str = "The connector has no tasks, because it finds nothing to read. It looks again each minute.";

/// What an operator wants of a connector or task.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Target {
    /// It moves records.
    Started,
    /// It moves none.
    Paused,
}

/// Controls a connector or a task. Dropping it stops the work without waiting.
pub struct Handle {
    orders: watch::Sender<Orders>,
    /// Its sender is dropped after the last report.
    ended: oneshot::Receiver<()>,
}

#[derive(Clone, Copy)]
struct Orders {
    target: Target,
    /// The number of requested restarts.
    restarts: u64,
}

impl Handle {
    /// Pauses or resumes.
    pub fn set_target(&self, target: Target) {
        self.orders.send_if_modified(|orders| std::mem::replace(&mut orders.target, target) != target);
    }

    /// Restarts at once, also during the wait after a fault.
    pub fn restart(&self) {
        self.orders.send_modify(|orders| orders.restarts += 1);
    }

    /// Commits and closes within `task.shutdown.graceful.timeout.ms`. No report comes afterwards.
    pub async fn stop(self) {
        drop(self.orders);
        let _ = self.ended.await;
    }
}

pub(super) struct Supervisor {
    shared: Arc<Shared>,
    /// The connector's config as it is written.
    config: Properties,
    work: Work,
    status: Status,
}

impl Supervisor {
    pub(super) fn start(
        shared: &Arc<Shared>,
        config: Properties,
        work: Work,
        target: Target,
        reports: Arc<dyn Reports>,
    ) -> Handle {
        let connector = config.get(NAME.name).map_or("", String::as_str);
        let (span, counts) = match work {
            Work::Connector => (tracing::error_span!("connector", connector), Arc::default()),
            Work::Task { id, .. } => (tracing::error_span!("task", connector, id), shared.tasks.add(connector, id)),
        };
        let status = Status { reports, counts, state: None.into() };
        let supervisor = Supervisor { shared: shared.clone(), config, work, status };
        supervisor.note_kind();
        let (orders, received) = watch::channel(Orders { target, restarts: 0 });
        let (end, ended) = oneshot::channel();
        let life = async move {
            supervisor.run(received).await;
            drop(end);
        };
        shared.host.tasks.spawn("connector", Box::pin(life.instrument(span)));
        Handle { orders, ended }
    }

    async fn run(self, mut orders: watch::Receiver<Orders>) {
        let (mut restarts, mut requests) = (Restarts::default(), 0);
        while orders.has_changed().is_ok() {
            let given @ Orders { target, restarts: requested } = *orders.borrow_and_update();
            if std::mem::replace(&mut requests, requested) != requested {
                restarts = Restarts::default();
                self.status.show(State::Restarting);
            }
            if let (Target::Paused, Work::Task { .. }) = (target, &self.work) {
                self.status.show(State::Paused);
                let _ = orders.changed().await;
                continue;
            }
            let job = tokio::select! {
                biased;
                _ = orders.changed() => continue,
                job = Box::pin(self.job()) => job,
            };
            let verdict = match job {
                Ok(job) => self
                    .attempt(&job, given, &mut orders)
                    .await
                    .map(|failure| self.fail(&failure, &job.limits, &mut restarts)),
                Err(fault) => Some(self.fail(
                    &Failure { fault, ran: Duration::ZERO, commits: 0, recovery: Recovery::Usual },
                    &self.written_limits(),
                    &mut restarts,
                )),
            };
            match verdict {
                Some(Some(wait)) => _ = self.shared.host.within(wait, orders.changed()).await,
                Some(None) => drop(orders.changed().await),
                None => continue,
            }
            self.status.counts.restarts.add(1);
        }
    }

    async fn job(&self) -> Done<Job> {
        let lifetime = self.shared.prepare(&self.config).await?;
        self.note_kind();
        let mut job = Job::new(&self.shared, &self.config)?;
        job.lifetime = lifetime.filter(|_| job.config().get(RELOAD.name).is_none_or(|action| action.trim() != "none"));
        Ok(job)
    }

    fn note_kind(&self) {
        if let Ok(plugin) = self.shared.plugin(&self.config) {
            self.status.counts.kind.get_or_init(|| plugin.info().kind);
            self.status.counts.is_in_java.store(matches!(plugin, Plugin::Java(_)), Relaxed);
        }
    }

    /// Returns the limits for a config that cannot be resolved.
    fn written_limits(&self) -> Limits {
        Limits::read(&self.config).or_else(|_| Limits::read(&Properties::new())).expect("each limit has a default")
    }

    /// Reports a fault, and returns the wait before the restart if there is one.
    fn fail(&self, failure: &Failure, limits: &Limits, restarts: &mut Restarts) -> Option<Duration> {
        let (state, wait) = restarts.after(failure, limits);
        // With jitter, the tasks that an outage has stopped together do not all return together.
        let wait = wait.map(|wait| wait / 100 * (80 + self.shared.host.chance.below("restart", 21) as u32));
        match wait {
            Some(wait) => {
                tracing::warn!(fault = %failure.fault, ?wait, "failed, and restarts at its last commit after the wait")
            }
            None => {
                tracing::error!(fault = %failure.fault, "failed, and does not restart by itself; restart it by REST")
            }
        }
        self.status.show(state);
        wait
    }

    /// Works until a fault, which it returns, or until the orders change or a value of a provider expires.
    async fn attempt(&self, job: &Job, given: Orders, orders: &mut watch::Receiver<Orders>) -> Option<Failure> {
        let attempt = Attempt {
            job,
            status: &self.status,
            running_since: OnceLock::new(),
            recovery: OnceLock::new(),
            is_paused: watch::Sender::new(false),
            is_stopping: watch::Sender::new(false),
        };
        let commits = attempt.counts().commits.get();
        // The type is erased, because the proof that the nested futures are `Send` exceeds the compiler's depth.
        let work: BoxFuture<'_, Done> = Box::pin(self.work(&attempt, given.target));
        let mut work = Box::pin(job.context.run(work));
        tokio::select! {
            biased;
            () = self.follow(&attempt, given, orders) => attempt.is_stopping.send_replace(true),
            () = job.expired() => attempt.is_stopping.send_replace(true),
            never = job.context.waits.follow(|reasons| self.status.reports.waits(reasons)) => never,
            never = Box::pin(flow::follow(&attempt, &self.work)) => never,
            result = &mut work => {
                let ran = attempt.running_since.get().map_or(Duration::ZERO, |since| attempt.now() - *since);
                let commits = attempt.counts().commits.get() - commits;
                let recovery = attempt.recovery.get().copied().unwrap_or(Recovery::Usual);
                return result.err().map(|fault| Failure { fault, ran, commits, recovery });
            }
        };
        if !self.shared.is_built_in(job.config()) {
            // A Java job limits the time of its stop itself.
            drop(work.await);
        } else if matches!(self.work, Work::Task { .. }) && attempt.running_since.get().is_some() {
            let late = || Err(Fault::stuck("task.shutdown.graceful.timeout.ms has passed"));
            if let Err(fault) = job.host().within(self.shared.defaults.grace, work).await.unwrap_or_else(late) {
                tracing::warn!(%fault, "stopped without a last commit, so its latest work will be repeated");
            }
        }
        None
    }

    /// Returns when the orders end an attempt. As in Kafka, a Java job that has started stays open during a pause.
    async fn follow(&self, attempt: &Attempt<'_>, given: Orders, orders: &mut watch::Receiver<Orders>) {
        let stays_open = given.target == Target::Started && !self.shared.is_built_in(attempt.job.config());
        while orders.changed().await.is_ok() && stays_open && orders.borrow().restarts == given.restarts {
            let is_paused = orders.borrow().target == Target::Paused;
            if !is_paused && Box::pin(self.is_outdated(attempt.job)).await {
                return;
            }
            attempt.is_paused.send_replace(is_paused);
        }
    }

    /// Returns whether a provider has other values than a task has started with. Kafka restarts it at a resume then.
    async fn is_outdated(&self, job: &Job) -> bool {
        matches!(self.work, Work::Task { .. }) && self.job().await.is_ok_and(|fresh| fresh.config() != job.config())
    }

    async fn work(&self, attempt: &Attempt<'_>, target: Target) -> Done {
        if let Plugin::Java(class) = self.shared.plugin(attempt.job.config()).map_err(Fault::Stuck)? {
            if target == Target::Started {
                return Box::pin(java::run(attempt, class, &self.work, &self.config)).await;
            }
            // As in Kafka, a paused Java connector is not started, and keeps the tasks that it has.
            self.status.show(State::Paused);
            attempt.stopping().await;
            return Ok(());
        }
        let opened = attempt.job.open().await?;
        attempt.job.check_guarantee(&opened).map_err(Fault::stuck)?;
        match (&self.work, opened.instance) {
            (Work::Connector, instance) => self.plan(attempt, instance, target).await,
            (Work::Task { id, task, offsets }, Instance::Source(instance)) => {
                Box::pin(source::run(attempt, &*instance, *id, task, &**offsets)).await
            }
            (Work::Task { id, .. }, Instance::Sink(instance)) => Box::pin(sink::run(attempt, &*instance, *id)).await,
            (Work::Task { id, .. }, Instance::Application(instance)) => {
                instance.run(application::task(attempt.job, *id)?, attempt).await
            }
        }
    }

    /// Reports the tasks of a connector. A paused connector has tasks too, which are paused.
    async fn plan(&self, attempt: &Attempt<'_>, instance: Instance, target: Target) -> Done {
        let job = attempt.job;
        let report = |tasks| {
            self.status.reports.tasks(tasks);
            match target {
                Target::Started => attempt.become_running(),
                Target::Paused => self.status.show(State::Paused),
            }
        };
        let connector = job.built_in()?;
        job.warn_of_foreign_filters(connector);
        let mut base = self.config.clone();
        let class = connector.java_task.unwrap_or(connector.about.class());
        base.insert("task.class".to_owned(), class.to_owned());
        let Instance::Source(source) = instance else {
            drop(instance);
            report(partitions::sink_tasks(base, job.common.tasks_max)?);
            return match target {
                Target::Started => pending().await,
                Target::Paused => Box::pin(job.follow_resets()).await,
            };
        };
        let mut no_tasks = None;
        loop {
            let listed = job.call("partitions", source.partitions()).await?;
            no_tasks = listed.is_empty().then(|| no_tasks.take().unwrap_or_else(|| begin_wait(NO_TASKS)));
            // With the config that Java's connector writes, either kind of worker takes the task over as it is.
            let is_as_in_java = listed.len() == 1 && connector.java_task.is_some();
            report(if is_as_in_java {
                vec![base.clone()]
            } else {
                partitions::spread(&base, &listed, job.common.tasks_max)
            });
            job.host().sleep(LISTING_INTERVAL).await;
        }
    }
}

//! The figures and the state that tasks keep on this worker: who may ask for them, and when the state is deleted.

use crate::herd::{Herd, Outcome, Refusal};
use crate::store::Job;
use crate::task::{TaskFlow, TaskWhereabouts, directory_stem};
use ottla_connector::plugin::KeyLocator;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::path::PathBuf;
use std::sync::{Arc, Weak};
use std::time::Duration;

const SWEEP_INTERVAL: Duration = Duration::from_secs(2);

/// The locators of the tasks that run here. Lock order: a leaf.
pub(in crate::herd) type KeyLocators = Mutex<BTreeMap<Job, Weak<dyn KeyLocator>>>;

/// The figures of the jobs that run here. Lock order: a leaf.
pub(in crate::herd) type TaskFlows = Mutex<BTreeMap<Job, TaskFlow>>;

impl Herd {
    pub(super) fn add_locator(&self, job: &Job, locator: Weak<dyn KeyLocator>) {
        let mut locators = self.locators.lock();
        locators.retain(|_, known| known.strong_count() > 0);
        locators.insert(job.clone(), locator);
    }

    pub(crate) async fn locator(&self, job: &Job) -> Outcome<Arc<dyn KeyLocator>> {
        let missing = || Refusal::NotFound(format!("No index of keys found for {job}"));
        self.check_is_here(job, missing()).await?;
        self.locators.lock().get(job).and_then(Weak::upgrade).ok_or_else(missing)
    }

    pub(crate) async fn flow(&self, job: &Job) -> Outcome<TaskFlow> {
        self.check_is_here(job, Refusal::NotFound(format!("No figures found for {job}"))).await?;
        Ok(self.flows.lock().get(job).cloned().unwrap_or_default())
    }

    /// Only the leader knows which worker has a task that is not here.
    async fn check_is_here(&self, job: &Job, missing: Refusal) -> Outcome {
        if !self.configs.image().has(job) {
            return Err(missing);
        } else if self.jobs.lock().contains_key(job) {
            return Ok(());
        }
        Err(self.lead().await?.holders.get(job).cloned().map_or(Refusal::Stale, Refusal::Elsewhere))
    }

    /// Deletes the directories of deleted connectors, and those of tasks that have long been elsewhere.
    pub(in crate::herd) async fn sweep_state(&self) -> Infallible {
        self.ready().await;
        let mut has_failed = false;
        loop {
            self.host.sleep(SWEEP_INTERVAL).await;
            let swept = match self.unused_state() {
                Ok(unused) => self.delete_state(unused).await,
                Err(error) => Err(error),
            };
            if let (Err(error), false) = (&swept, has_failed) {
                tracing::warn!(%error, "the state of former queries cannot be deleted; check ottla.state.dir");
            }
            has_failed = swept.is_err();
        }
    }

    /// No task starts meanwhile, because jobs are acquired by the same future.
    fn unused_state(&self) -> std::io::Result<Vec<PathBuf>> {
        self.runner.state_root().set_aside(self.host.clock.monotonic(), |stem, task| {
            let is_it = |connector: &String| directory_stem(connector) == stem;
            let exists = self.configs.image().connectors.keys().any(is_it);
            match self.jobs.lock().keys().any(|job| job.task == Some(task) && is_it(&job.connector)) {
                true => TaskWhereabouts::Here,
                false if exists => TaskWhereabouts::Elsewhere,
                false => TaskWhereabouts::Deleted,
            }
        })
    }

    async fn delete_state(&self, unused: Vec<PathBuf>) -> std::io::Result<()> {
        for path in unused {
            let disk = self.host.disk.clone();
            self.offloaded(move || disk.remove_dir_all(&path)).await.unwrap_or(Ok(()))?;
        }
        Ok(())
    }

    /// Runs work that waits for the disk on another thread. Returns None if the worker ends first.
    pub(crate) async fn offloaded<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> Option<T> {
        let (sender, receiver) = tokio::sync::oneshot::channel();
        self.host.tasks.offload("query state", Box::new(move || drop(sender.send(work())))).await;
        receiver.await.ok()
    }
}

//! The workers of log compaction, whose number follows `log.cleaner.threads` while the broker runs.

use super::cleaner;
use crate::storage::Storage;
use ottla_host::tasks::TaskHandle;
use ottla_metadata::settings::config::cleaner::CleanerConfig;
use parking_lot::Mutex;
use std::sync::Arc;
use tokio::sync::Notify;

/// Maximum workers, whatever the setting is.
const WORKERS_MAX: usize = 1024;

/// All workers as one task. A surplus worker finishes its compaction and stays idle.
struct Cleaners {
    /// None after the abort. Lock order: a leaf.
    workers: Mutex<Option<Vec<Worker>>>,
}

struct Worker {
    task: Arc<dyn TaskHandle>,
    /// Ends the worker's pause. It then visits all topics, so only the settings of compaction may do that.
    changed: Arc<Notify>,
    /// The settings of which the worker has been notified.
    config: CleanerConfig,
}

/// Starts the workers.
pub(super) fn start(storage: &Arc<Storage>) -> Arc<dyn TaskHandle> {
    let cleaners = Arc::new(Cleaners { workers: Mutex::new(Some(Vec::new())) });
    let (follower, weak) = (cleaners.clone(), Arc::downgrade(storage));
    storage.follow_settings(Box::new(move |config| {
        if let Some(storage) = weak.upgrade() {
            follower.configure(&storage, &config.cleaner.fitted(&config.given, &storage.host().reserves));
        }
    }));
    cleaners
}

impl Cleaners {
    fn configure(&self, storage: &Arc<Storage>, config: &CleanerConfig) {
        let mut workers = self.workers.lock();
        let Some(workers) = &mut *workers else { return };
        for worker in workers.iter_mut().filter(|worker| worker.config != *config) {
            worker.config = config.clone();
            worker.changed.notify_one();
        }
        for number in workers.len()..config.threads.min(WORKERS_MAX) {
            let changed = Arc::new(Notify::new());
            let work = cleaner::work(storage.clone(), number, changed.clone());
            let task = storage.host().tasks.spawn("log cleaner", Box::pin(work));
            workers.push(Worker { task, changed, config: config.clone() });
        }
    }
}

impl TaskHandle for Cleaners {
    fn abort(&self) {
        let workers = self.workers.lock().take();
        workers.into_iter().flatten().for_each(|worker| worker.task.abort());
    }

    fn is_finished(&self) -> bool {
        self.workers.lock().is_none()
    }
}

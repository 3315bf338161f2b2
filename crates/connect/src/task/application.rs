//! The worker's side of a sink that consumes its topics itself.

use super::attempt::Attempt;
use super::job::Job;
use crate::config::clients::Role;
use crate::config::rows::NAME;
use crate::{Done, Fault};
use ottla_connector::plugin::{ApplicationTask, KeyLocator, RecordCounts, TaskObserver};
use ottla_host::reserves::MemoryUse;
use ottla_host::{BoxFuture, CollectTree};
use std::sync::Weak;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

/// The largest default of `ottla.state.memory.bytes`.
const MEMORY_BYTES_MAX: usize = 1 << 30;

/// Returns the settings that the worker gives to a task.
pub(super) fn task(job: &Job, id: u32) -> Done<ApplicationTask> {
    let prefixed = |role: Role| {
        let settings = job.client_settings(role).into_iter().filter(|(name, _)| name != "group.id");
        settings.map(move |(name, value)| (format!("{}.{name}", role.name()), value))
    };
    let unusable =
        |error| Fault::stuck(format!("the directory for its state cannot be made: {error}; set ottla.state.dir"));
    let name = job.config().get(NAME.name).map_or("", String::as_str);
    Ok(ApplicationTask {
        id,
        group: job.shared.sink_group(job.config()),
        clients: Role::ALL.into_iter().flat_map(prefixed).collect_tree(),
        registry: job.shared.converter_settings("value", job.config()),
        state_dir: job.shared.state_root().of_task(name, id).map_err(unusable)?.display().to_string(),
    })
}

impl TaskObserver for Attempt<'_> {
    fn running(&self, topics: &[String]) {
        topics.iter().for_each(|topic| self.status.reports.topic(topic));
        self.become_running();
    }

    fn count(&self, RecordCounts { read, skipped, dropped }: RecordCounts) {
        let counts = self.counts();
        counts.read.add(read);
        counts.errors.add(skipped);
        counts.skipped.add(skipped);
        counts.dropped.add(dropped);
    }

    fn behind(&self, age: Duration) {
        self.counts().behind_ms.store(age.as_millis().try_into().unwrap_or(u64::MAX), Relaxed);
    }

    fn serve(&self, locator: Weak<dyn KeyLocator>) {
        self.status.reports.locator(locator);
    }

    fn memory_bytes(&self) -> usize {
        let of_process = self.job.host().reserves.memory_for(MemoryUse::StoredQueries).min(MEMORY_BYTES_MAX);
        self.job.shared.defaults.state_memory_bytes.unwrap_or(of_process)
    }

    fn stopping(&self) -> BoxFuture<'_, ()> {
        Box::pin(Attempt::stopping(self))
    }
}

//! The worker's side of a sink that consumes its topics itself.

use super::attempt::Attempt;
use super::job::Job;
use crate::config::clients::Role;
use ottla_connector::plugin::{ApplicationTask, RecordCounts, TaskObserver};
use ottla_host::{BoxFuture, CollectTree};

/// Returns the settings that the worker gives to a task.
pub(super) fn task(job: &Job, id: u32) -> ApplicationTask {
    let prefixed = |role: Role| {
        let settings = job.client_settings(role).into_iter().filter(|(name, _)| name != "group.id");
        settings.map(move |(name, value)| (format!("{}.{name}", role.name()), value))
    };
    ApplicationTask {
        id,
        group: job.shared.sink_group(job.config()),
        clients: Role::ALL.into_iter().flat_map(prefixed).collect_tree(),
        registry: job.shared.converter_settings("value", job.config()),
        state_dir: job.shared.defaults.state_dir.clone(),
    }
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

    fn stopping(&self) -> BoxFuture<'_, ()> {
        Box::pin(Attempt::stopping(self))
    }
}

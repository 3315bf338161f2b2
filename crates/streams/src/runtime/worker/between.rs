//! What a worker does between two runs beside its tasks.

use super::{Shared, Worker, stopped};
use crate::runtime::StreamsError;
use crate::runtime::port::ThreadReport;
use crate::runtime::query::Inbox;
use ottla_client::TopicPartition;
use ottla_host::Monotonic;
use std::time::Duration;

/// Time between two reports.
const REPORT_INTERVAL: Duration = Duration::from_secs(1);
/// A member that gives a task up joins again within this time, unless it was killed.
const HAND_OVER_TIME: Duration = Duration::from_secs(3);

impl Worker {
    pub(super) fn inbox(&self) -> &Inbox {
        &self.shared.queries.inboxes[self.number]
    }

    /// Answers questions about rows, once all tasks of this member run.
    pub(super) fn answer(&mut self) {
        if !self.is_answering && self.runs_all() {
            self.inbox().open();
            self.is_answering = true;
        } else if self.inbox().has_questions() && !self.runs_all() {
            // Tasks have come since then.
            self.stop_answering();
        }
        self.inbox().answer(&self.engine);
    }

    /// Whether all tasks of this member run.
    pub(super) fn runs_all(&self) -> bool {
        let runs =
            |place: &TopicPartition| self.tasks(&[place.clone()].into()).iter().all(|task| self.engine.runs(*task));
        let is_member = self.open_at.is_none() && self.consumer.committer().is_some();
        is_member && self.consumer.assignment().iter().all(runs)
    }

    /// Refuses questions until all tasks run again.
    pub(super) fn stop_answering(&mut self) {
        self.inbox().close();
        self.is_answering = false;
    }

    /// Closes windows by the clock where the inputs are read to their end.
    pub(super) fn close_idle(&self) -> Result<(), StreamsError> {
        let millis = |at: Monotonic| i64::try_from(at.0 / 1_000_000).unwrap_or(i64::MAX);
        let quiet = |topic: &str, partition: i32| {
            let place = TopicPartition::new(topic, partition);
            let ends = self.consumer.ends(&place)?;
            (self.consumer.lag(&place)? == 0).then(|| millis(ends.at))
        };
        self.engine.close_idle(millis(self.shared.host.clock.monotonic()), &quiet).map_err(stopped)
    }

    /// Shows what this worker does, once in a while.
    pub(super) fn report(&mut self, now: Monotonic) {
        self.shared.control.standing.note(self.number, self.is_answering);
        if now < self.report_at {
            return;
        }
        self.report_at = now + REPORT_INTERVAL;
        let lag = |topic: &str, partition: i32| self.consumer.lag(&TopicPartition::new(topic, partition));
        let report = ThreadReport {
            is_ready: self.open_at.is_none() && self.consumer.committer().is_some(),
            commits: self.commits,
            counts: self.engine.counts(),
            tasks: self.engine.report(&lag),
        };
        self.shared.reports.lock().insert(self.number, report);
    }

    /// Has the group look again at tasks that wait for their state on another instance, once in a while. The member that leads the
    /// group does it, because only its joining makes the group share out the tasks anew. A member that has just started does it
    /// for tasks that no member has. Its subscription has changed since it joined, which has the same effect.
    pub(super) fn probe(&mut self, now: Monotonic) {
        let Shared { moves, options, .. } = &*self.shared;
        let (interval, reason) = if moves.has_orphans(self.number) {
            (HAND_OVER_TIME, "some tasks have no member")
        } else if moves.has_to_probe(self.number) {
            (options.probing_interval, "tasks wait until their state is on another instance")
        } else {
            self.probe_at = None;
            return;
        };
        if now >= *self.probe_at.get_or_insert(now + interval) {
            self.probe_at = None;
            // The next decision says whether that is needed again.
            moves.lead(self.number, false);
            moves.note_orphans(self.number, false);
            self.consumer.rejoin(reason);
        }
    }
}

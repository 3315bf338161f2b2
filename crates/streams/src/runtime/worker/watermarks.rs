//! What a worker does for tasks with stamps: it probes, and reports what they wait for.

use super::Worker;
use crate::runtime::Running;
use crate::runtime::settings::Role;
use crate::runtime::time::TimeReport;

impl Worker {
    /// Gives the tasks what the last probe has found, and starts the next one.
    pub(super) fn follow_watermarks(&mut self) {
        let Some(rules) = &self.shared.common.time else { return };
        if let Some(survey) = self.time_probe.take(rules) {
            self.engine.learn_time(&survey);
        }
        self.time_probe.start(self.shared.clients.of(Role::Admin), rules, self.engine.is_idle());
        let mut report = self.engine.time_report();
        if let Some(reason) = self.time_probe.failure.as_ref().filter(|_| !self.engine.is_idle()) {
            report.waits_for = Some(format!("the offsets that carry its watermarks, which cannot be read: {reason}"));
        }
        self.shared.time_reports.lock().insert(self.number, report);
    }
}

impl Running {
    /// Returns what the tasks of this instance wait for, and how many rows came behind their watermarks. With
    /// `ottla.time.model=kafka`, the report is empty.
    pub fn time_report(&self) -> TimeReport {
        let reports = self.shared.time_reports.lock();
        TimeReport {
            waits_for: reports.values().find_map(|report| report.waits_for.clone()),
            behind_watermark: reports.values().map(|report| report.behind_watermark).sum(),
        }
    }
}

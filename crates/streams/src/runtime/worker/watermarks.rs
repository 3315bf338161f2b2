//! What a worker does for tasks with stamps: it probes, and reports what they wait for.

use super::Worker;
use crate::runtime::Running;
use crate::runtime::time::TimeReport;

impl Worker {
    pub(super) fn note_activity(&mut self) {
        self.time_probe.iter_mut().for_each(|probe| probe.note_activity(&self.shared.host));
    }

    /// Gives the tasks what the last probe has found, and says when the next one is due.
    pub(super) fn follow_watermarks(&mut self) {
        let Some((rules, probe)) = self.shared.common.time.as_ref().zip(self.time_probe.as_mut()) else { return };
        if let Some(survey) = probe.take(rules) {
            self.engine.learn_time(&survey);
        }
        probe.pace(&self.shared.host, rules, self.engine.is_idle());
        let mut report = self.engine.time_report();
        if let Some(reason) = probe.failure.as_ref().filter(|_| !self.engine.is_idle()) {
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

//! What the status of a running task says: what the task waits for, and which records it has not processed as usual.

use ottla_connector::plugin::RecordCounts;
use ottla_connector::{Wait, begin_notice, begin_wait};
use ottla_host::Monotonic;
use ottla_streams::TimeReport;
use std::time::Duration;

/// The status of a task is a record in a topic, so it changes only this often: for growing counts, and for another wait.
const COUNTS_INTERVAL: Duration = Duration::from_secs(30);
const WAIT_INTERVAL: Duration = Duration::from_secs(3);
const NULL_GROUPS: &str = "It leaves out all its latest rows, because their GROUP BY value is NULL. Check that the records \
                           have that field, or exclude such rows with IS NOT NULL.";

#[derive(Default)]
pub(super) struct TaskNote {
    waits_for: Option<String>,
    counts: String,
    /// When the note has last changed. Dropping the wait removes the note.
    shown: Option<(Monotonic, Option<Wait>)>,
    /// It lasts until a row has a group, so the health check reports it.
    null_groups: Option<Wait>,
}

impl TaskNote {
    pub(super) fn show_null_groups(&mut self, has_only_null_groups: bool) {
        self.null_groups =
            has_only_null_groups.then(|| self.null_groups.take().unwrap_or_else(|| begin_wait(NULL_GROUPS)));
    }

    pub(super) fn update(&mut self, counts: RecordCounts, time: &TimeReport, early_rows: Vec<String>, now: Monotonic) {
        let counts = counts_text(counts, time.behind_watermark, early_rows);
        let has_lasted = |interval| self.shown.as_ref().is_none_or(|(since, _)| now >= *since + interval);
        let interval = if self.counts.is_empty() { WAIT_INTERVAL } else { COUNTS_INTERVAL };
        if time.waits_for != self.waits_for && has_lasted(WAIT_INTERVAL)
            || counts != self.counts && has_lasted(interval)
        {
            let wait = time.waits_for.iter().map(|cause| format!("It waits for {cause}."));
            let text = Vec::from_iter(wait.chain((!counts.is_empty()).then(|| counts.clone()))).join(" ");
            (self.waits_for, self.counts) = (time.waits_for.clone(), counts);
            self.shown = Some((now, (!text.is_empty()).then(|| begin_notice(&text))));
        }
    }
}

fn counts_text(
    RecordCounts { skipped, dropped, .. }: RecordCounts,
    behind_watermark: u64,
    early_rows: Vec<String>,
) -> String {
    let left_out = (skipped + dropped > 0).then(|| {
        format!("Since its start, the task has left out records: {skipped} that failed, and {dropped} that were late or had no key.")
    });
    let behind = (behind_watermark > 0).then(|| {
        format!("Rows have come after their time had passed, and were processed out of order: {behind_watermark}.")
    });
    Vec::from_iter(left_out.into_iter().chain(behind).chain(early_rows)).join(" ")
}

//! An Iceberg table as a job.

use super::{Job, JobKind, JobState, Trouble};
use crate::words::counted;
use ottla_balance::tables::TableState;
use ottla_host::WallClock;
use std::sync::Arc;

pub(super) fn job(topic: &Arc<str>, table: &TableState, now: WallClock) -> Job {
    let since = table.delay_ms.map(|ms| WallClock(now.0.saturating_sub(ms)));
    let trouble = |state, what: &str, reason| {
        let sentence = format!("The table of {topic} {what}");
        Trouble { state, since, topics: vec![topic.clone()], sentence, reason }
    };
    let cause = table.problem.as_deref().unwrap_or("its writer names no cause").trim_end_matches('.');
    let stale = format!("Queries miss the newer records: {cause}.");
    let mut troubles = Vec::from_iter(match table.state {
        "stopped" => Some(trouble(JobState::Stopped, "has stopped", stale)),
        "waiting" => Some(trouble(JobState::Waiting, "waits", stale)),
        "unknown" => Some(trouble(JobState::Unknown, "has no known state", format!("It may have stopped: {cause}."))),
        _ if table.problem.is_some() => {
            Some(trouble(JobState::Waiting, "is held up", format!("A part of its work is not done: {cause}.")))
        }
        _ => None,
    });
    let is_paused = table.state == "off";
    if let Some(lost) = table.lost_offsets.filter(|lost| *lost > 0 && !is_paused) {
        let reason = format!("The topic had deleted {} before they were read.", counted(lost, "offset"));
        troubles.push(Trouble { since: None, ..trouble(JobState::Differs, "lacks records", reason) });
    }
    if !table.differences.is_empty() && !is_paused {
        let reason = format!("Queries can be wrong: {}.", table.differences.join(". Also, "));
        troubles.push(Trouble { since: None, ..trouble(JobState::Differs, "differs from its topic", reason) });
    }
    let command = format!("ottla tables --topic {topic}");
    Job { kind: JobKind::Table, name: topic.to_string(), is_paused, troubles, command }
}

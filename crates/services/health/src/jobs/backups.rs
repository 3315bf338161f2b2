//! A backup and an unfinished restore as jobs.

use super::{Job, JobKind, JobState, Trouble};
use crate::words::{named, quoted, span_ms};
use ottla_backup::status::{ConditionSupport, Report, SILENCE_MAX, Summary, TOPIC, UNCONDITIONAL, newest_summary};
use ottla_host::WallClock;
use ottla_metadata::mirror::{BACKUP, State};
use ottla_mirror::overview::MirrorView;

/// A backup is behind if it is older than this and two intervals.
const BEHIND_MS: i64 = 60_000;
/// How long an incident is a finding.
const INCIDENT_MS: i64 = 24 * 3_600_000;
/// The most causes that are named.
const CAUSES_MAX: usize = 5;

/// Returns the job of the writers of one location, of which there is at least one.
pub fn backup(reports: &[Report], now: WallClock) -> Job {
    let location = &reports[0].location;
    let summary = newest_summary(reports);
    let trouble = |state, what: &str, reason| Trouble::new(state, format!("The backup in {location} {what}"), reason);
    let since = summary.map(|summary| WallClock(summary.current_ms));
    let mut troubles = Vec::from_iter(delay(reports, now, &trouble).map(|delay| Trouble { since, ..delay }));
    if let Some(Summary { lacks, incidents, .. }) = summary {
        let recent =
            incidents.iter().rev().filter(|it| (now.0 - it.time_ms).abs() < INCIDENT_MS).map(|it| &it.sentence);
        let causes: Vec<&str> = lacks.iter().chain(recent).take(CAUSES_MAX).map(String::as_str).collect();
        troubles.extend(
            (!causes.is_empty()).then(|| trouble(JobState::Differs, "differs from the cluster", causes.join(" "))),
        );
    }
    if let Some(missing) = summary.map(|summary| &summary.missing_key_pairs).filter(|missing| !missing.is_empty()) {
        let reason = format!(
            "The writer's settings lack the {}. Keep each pair until the listing says that no point needs it.",
            named("key pair", missing)
        );
        troubles.push(trouble(JobState::Differs, "has points that cannot be restored", reason));
    }
    if reports.iter().filter(|it| is_alive(it, now)).count() > 1
        && reports.iter().any(|report| report.conditions == ConditionSupport::Ignored)
    {
        troubles.push(trouble(JobState::Differs, "is not safe from its own writers", UNCONDITIONAL.to_owned()));
    }
    if let Some(why) = reports.iter().filter(|it| is_alive(it, now)).find_map(|report| report.undeleted.as_ref()) {
        let reason = format!("It grows without limit: {why}. If that is intended, set ottla.backup.retention.ms=-1.");
        troubles.push(trouble(JobState::Waiting, "cannot delete expired objects", reason));
    }
    // Tiering needs no conditional puts. Only a restore from the tier needs them, and would read this backup.
    if reports.iter().any(|report| report.is_of_tier && report.conditions == ConditionSupport::Refused) {
        troubles.clear();
    }
    let command = format!("ottla backup --list --from {}", quoted(location));
    Job { kind: JobKind::Backup, name: location.clone(), is_paused: false, troubles, command }
}

fn is_alive(report: &Report, now: WallClock) -> bool {
    now.0.saturating_sub(report.time_ms) <= 2 * SILENCE_MAX.as_millis() as i64
}

fn delay(reports: &[Report], now: WallClock, trouble: &dyn Fn(JobState, &str, String) -> Trouble) -> Option<Trouble> {
    let current_ms = newest_summary(reports).map(|summary| summary.current_ms);
    let loss = current_ms.map_or("No writer here knows of a point".to_owned(), |ms| {
        format!("A restore would lack the last {}", span_ms(now.0 - ms))
    });
    let alive = || reports.iter().filter(|report| is_alive(report, now));
    let Some(leader) = alive().min_by_key(|report| report.since_ms) else {
        let reason = format!(
            "{loss}, because no writer reports. Start one. If the backup is off on purpose, delete the topic {TOPIC}."
        );
        return Some(trouble(JobState::Stopped, "has stopped", reason));
    };
    let failed = alive().filter(|report| Some(report.since_ms) > current_ms);
    if let Some((writer, problem)) = failed
        .filter_map(|report| Some((&report.writer, report.problem.as_ref()?)))
        .min_by_key(|(_, it)| it.is_retriable)
    {
        let reason = format!("{loss}. {writer}: {}.", problem.text.trim_end_matches('.'));
        return Some(if problem.is_retriable {
            trouble(JobState::Waiting, "waits", reason)
        } else {
            trouble(JobState::Stopped, "has stopped", reason)
        });
    }
    let reason = format!(
        "{loss}. {} has copied {} of the {} offsets of the next point.",
        leader.writer, leader.offsets_done, leader.offsets_due
    );
    let is_late =
        now.0 - current_ms.unwrap_or(leader.since_ms) > BEHIND_MS + current_ms.map_or(0, |_| 2 * leader.interval_ms);
    is_late.then(|| trouble(JobState::Waiting, "is behind", reason))
}

/// Returns None for another mirror, and if all topics of the restore are whole or deleted.
pub(super) fn restore(view: &MirrorView) -> Option<Job> {
    let open = view.topics.iter().filter(|topic| topic.settings.state != State::Stopped);
    let names: Vec<String> = open.map(|topic| topic.name.clone()).collect();
    names.first()?;
    let sentence = format!("The restore of {} is unfinished", named("topic", &names));
    let reason = "Clients wait for them. If no restore runs, repeat its command with the same --topic and --as, or delete the topics.";
    let topics = names.iter().map(|name| name.as_str().into()).collect();
    Some(Job {
        kind: JobKind::Restore,
        name: view.mirror.name.clone(),
        is_paused: false,
        troubles: vec![Trouble { topics, ..Trouble::new(JobState::Waiting, sentence, reason.to_owned()) }],
        command: format!("ottla restore --dry-run --from {}", quoted(view.mirror.get(BACKUP)?)),
    })
}

#[cfg(test)]
mod tests {
    use super::{ConditionSupport, JobState, backup};
    use ottla_backup::Incident;
    use ottla_backup::status::{Problem, Report, Summary};
    use ottla_host::WallClock;

    const NOW: i64 = 1_000_000_000;

    fn writer(age_ms: i64) -> Report {
        Report {
            time_ms: NOW,
            interval_ms: 10_000,
            summary: Some(Summary { current_ms: NOW - age_ms, ..Summary::default() }),
            ..Report::default()
        }
    }

    fn state(reports: &[Report]) -> JobState {
        backup(reports, WallClock(NOW)).state()
    }

    #[test]
    fn old_point_and_silent_writers_are_findings() {
        assert_eq!(state(&[writer(20_000)]), JobState::Running);
        assert_eq!(state(&[writer(90_000)]), JobState::Waiting);
        assert_eq!(state(&[Report { summary: None, ..writer(0) }]), JobState::Waiting);
        assert_eq!(state(&[Report { time_ms: NOW - 40_000, ..writer(40_000) }]), JobState::Stopped);
    }

    #[test]
    fn failure_counts_until_another_writer_has_a_later_point() {
        let failed = Report {
            since_ms: NOW - 5000,
            problem: Some(Problem { text: "denied".into(), is_retriable: false }),
            ..writer(9000)
        };
        assert_eq!(state(&[failed.clone(), writer(9000)]), JobState::Stopped);
        assert_eq!(state(&[failed, writer(1000)]), JobState::Running);
    }

    #[test]
    fn missing_key_pair_is_a_finding() {
        let summary = Summary { current_ms: NOW, missing_key_pairs: vec!["old".into()], ..Summary::default() };
        assert_eq!(state(&[Report { summary: Some(summary), ..writer(0) }]), JobState::Differs);
    }

    #[test]
    fn store_without_conditions_matters_to_several_writers_and_not_to_a_tier() {
        let ignored = Report { conditions: ConditionSupport::Ignored, ..writer(0) };
        assert_eq!(state(std::slice::from_ref(&ignored)), JobState::Running);
        assert_eq!(state(&[ignored, writer(0)]), JobState::Differs);
        let refused = Report { conditions: ConditionSupport::Refused, summary: None, ..writer(0) };
        assert_eq!(state(std::slice::from_ref(&refused)), JobState::Waiting);
        assert_eq!(state(&[Report { is_of_tier: true, ..refused }]), JobState::Running);
    }

    #[test]
    fn gap_is_a_finding_for_a_day() {
        let after = |age_ms: i64| {
            let incidents = vec![Incident { time_ms: NOW - age_ms, sentence: "gap".into() }];
            state(&[Report {
                summary: Some(Summary { current_ms: NOW, incidents, ..Summary::default() }),
                ..writer(0)
            }])
        };
        assert_eq!([1000, 90_000_000].map(after), [JobState::Differs, JobState::Running]);
    }
}

//! A mirror as a job.

use super::{Job, JobKind, JobState, Trouble};
use crate::words::{named, quoted, span_ms};
use ottla_client::TopicPartition;
use ottla_host::WallClock;
use ottla_metadata::mirror::State;
use ottla_mirror::overview::{Lag, MirrorView, PartitionView};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The lag from which a mirror is behind.
pub const BEHIND_MS: u64 = 60_000;
/// The most causes of one mirror that are named one by one.
const CAUSES_MAX: usize = 5;

type Partitions<'a> = Vec<(TopicPartition, &'a PartitionView)>;

pub(super) fn job(view: &MirrorView, now: WallClock) -> Job {
    let mut troubles = of_partitions(view, now);
    troubles.extend(of_sync(view, &troubles));
    if troubles.iter().all(|trouble| trouble.state == JobState::Differs) {
        troubles.extend(behind(view, now));
    }
    Job {
        kind: JobKind::Mirror,
        name: view.mirror.name.clone(),
        is_paused: !view.topics.iter().any(|topic| topic.settings.state.fetches()),
        troubles,
        command: format!("ottla cluster-mirrors --describe --mirror {}", quoted(&view.mirror.name)),
    }
}

fn lag_ms(partitions: &Partitions<'_>) -> i64 {
    i64::try_from(Lag::of(partitions.iter().map(|(_, partition)| *partition)).ms).unwrap_or(i64::MAX)
}

/// Adds the topics of some partitions to a trouble, and the time up to which they are copied.
fn placed(trouble: Trouble, partitions: &Partitions<'_>, now: WallClock) -> Trouble {
    let mut topics: Vec<Arc<str>> = partitions.iter().map(|(place, _)| Arc::from(&*place.topic)).collect();
    topics.dedup();
    let since = Some(lag_ms(partitions)).filter(|ms| *ms > 0).map(|ms| WallClock(now.0.saturating_sub(ms)));
    Trouble { topics, since, ..trouble }
}

fn of_partitions(view: &MirrorView, now: WallClock) -> Vec<Trouble> {
    let mut causes: BTreeMap<(JobState, String), Partitions<'_>> = BTreeMap::new();
    for (place, partition) in view.partitions() {
        let Some(cause) = partition.trouble() else { continue };
        let state = match partition.report() {
            Some(_) if partition.has_failed() => JobState::Stopped,
            Some(_) => JobState::Waiting,
            None => JobState::Unknown,
        };
        let mut key = (state, cause.to_string());
        if causes.len() >= CAUSES_MAX && !causes.contains_key(&key) {
            key.1 = "These have further causes, which ottla cluster-mirrors --describe names.".to_owned();
        }
        causes.entry(key).or_default().push((place, partition));
    }
    let troubles = causes.into_iter().map(|((state, reason), partitions)| {
        let places = named("partition", &partitions.iter().map(|(place, _)| place.to_string()).collect::<Vec<_>>());
        let what = if state == JobState::Stopped { "has failed" } else { "may fall behind" };
        let sentence = format!("The mirror {} {what} in {places}", view.mirror.name);
        placed(Trouble::new(state, sentence, reason), &partitions, now)
    });
    troubles.collect()
}

/// The failure of a round is left out if the partitions have a trouble, which has the same cause, or if all are stopped.
fn of_sync(view: &MirrorView, of_partitions: &[Trouble]) -> Vec<Trouble> {
    let trouble = |state, reason| {
        Trouble::new(state, format!("The mirror {} does not copy everything", view.mirror.name), reason)
    };
    let is_due = of_partitions.is_empty() && view.topics.iter().any(|topic| topic.settings.state != State::Stopped);
    let Some(report) = &view.sync else {
        let reason = "Its sync task has not reported, so new topics and the offsets of groups may be missing.";
        return Vec::from_iter(is_due.then(|| trouble(JobState::Unknown, reason.to_owned())));
    };
    let obstacles = report.obstacles.iter().map(|obstacle| &obstacle.trouble);
    let causes = report.failure.iter().filter(|_| is_due).chain(obstacles).take(CAUSES_MAX);
    causes.map(|cause| trouble(JobState::Differs, cause.to_string())).collect()
}

fn behind(view: &MirrorView, now: WallClock) -> Option<Trouble> {
    let late: Partitions<'_> =
        view.partitions().filter(|(_, it)| it.state.fetches() && Lag::of([*it]).ms >= BEHIND_MS).collect();
    let sentence = format!("The mirror {} is {} behind", view.mirror.name, span_ms(lag_ms(&late)));
    let reason = "A failover now would lose what the source has taken in that time. Check the network between the \
                  clusters, and mirror.replication.throttled.rate.";
    (!late.is_empty()).then(|| placed(Trouble::new(JobState::Waiting, sentence, reason.to_owned()), &late, now))
}

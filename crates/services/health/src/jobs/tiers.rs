//! The copies to tiered storage as one job, because all topics share the store.

use super::{Job, JobKind, JobState, Trouble};
use crate::facts::{Facts, PartitionFacts, TopicFacts};
use crate::words::{bytes, named, span_ms};
use ottla_balance::tiering::{REMEDY, seconds_until_full};
use ottla_wire::ids::BrokerId;
use std::collections::BTreeMap;

/// A disk that fills.
struct Filling {
    broker: i32,
    left_ms: i64,
}

pub(super) fn job(facts: &Facts) -> Option<Job> {
    let rules = || facts.topics.iter().filter_map(|topic| topic.settings?.tiering);
    rules().next().map(|_| Job {
        kind: JobKind::Tier,
        name: "copies".to_owned(),
        is_paused: rules().all(|rules| !rules.copies),
        troubles: reported(facts).chain(lagging(facts)).chain(unknown(facts)).collect(),
        command: "ottla tier".to_owned(),
    })
}

/// Returns one trouble of each kind that the brokers report.
fn reported(facts: &Facts) -> impl Iterator<Item = Trouble> {
    let mut by_kind = BTreeMap::new();
    for broker in &facts.brokers {
        for line in &broker.condition.tier {
            let (kind, detail) = line.split_once(' ').unwrap_or((line, ""));
            by_kind.entry(kind).or_insert_with(|| explained(broker.id, kind, detail));
        }
    }
    by_kind.into_values().flatten()
}

fn explained(broker: i32, kind: &str, detail: &str) -> Option<Trouble> {
    let trouble =
        |state, sentence: &str, reason: &str| Some(Trouble::new(state, sentence.to_owned(), reason.to_owned()));
    match kind {
        "stale" => trouble(
            JobState::Stopped,
            "Another copy of this cluster owns its tiered storage",
            "Tiered topics can be read, but take no records. If this copy is to go on instead, run `ottla take-over`.",
        ),
        "succeeded" => trouble(
            JobState::Stopped,
            "Another cluster was restored from this one's tiered storage",
            "Nothing is copied or deleted any more. Move the clients there, and stop this cluster.",
        ),
        "held" => trouble(JobState::Stopped, "A partition is behind its tiered storage", detail),
        "watching" => trouble(
            JobState::Waiting,
            "Tiered storage waits to see whether another copy of this cluster runs",
            "Copies and deletions go on within a minute. Clients are served.",
        ),
        "unguarded" => trouble(
            JobState::Differs,
            "Tiered storage is not protected from a stale copy of this cluster",
            &format!("Broker {broker} cannot write its token: {detail}."),
        ),
        "retention" => trouble(
            JobState::Differs,
            &format!("Broker {broker} has a shorter default retention than another broker"),
            &format!(
                "Remote records, such as those of the topic {detail}, are kept for the longer one. Give all brokers the same \
                 log.retention.*, and unregister those that are gone."
            ),
        ),
        _ => None,
    }
}

fn unknown(facts: &Facts) -> Option<Trouble> {
    let is_unknown = |it: &TopicFacts| it.is_tiered() && it.partitions.iter().any(|own| own.copies.backlog.is_none());
    let topics: Vec<_> = facts.topics.iter().filter(|it| is_unknown(it)).map(|topic| topic.name.clone()).collect();
    let names = named("topic", &topics.iter().map(ToString::to_string).collect::<Vec<_>>());
    let sentence = "It is unknown whether copies to tiered storage keep up".to_owned();
    let reason = format!("The offsets, sizes or remote segments of the {names} could not be read.");
    (!topics.is_empty()).then(|| Trouble { topics, ..Trouble::new(JobState::Unknown, sentence, reason) })
}

fn lagging(facts: &Facts) -> Option<Trouble> {
    let topics = facts.topics.iter().filter(|it| it.copies_overdue_at.is_some_and(|at| at <= facts.at));
    let topics: Vec<_> = topics.collect();
    let lagging: Vec<_> = topics.iter().flat_map(|topic| &topic.partitions).filter(|it| it.copies.lags).collect();
    let waiting = bytes(lagging.iter().filter_map(|partition| partition.copies.backlog).sum());
    let names: Vec<String> = topics.iter().map(|topic| topic.name.to_string()).collect();
    let filling = first_full(facts, &lagging);
    let forecast = match &filling {
        Some(Filling { broker, left_ms }) => {
            format!(", and a disk of broker {broker} will be full in {}", span_ms(*left_ms))
        }
        None => String::new(),
    };
    let unmeasured = if filling.is_none() { " No growth of their disks has been measured yet." } else { "" };
    (!topics.is_empty()).then(|| Trouble {
        state: JobState::Waiting,
        since: lagging.iter().filter_map(|partition| partition.copies.last_copy).min(),
        topics: topics.iter().map(|topic| topic.name.clone()).collect(),
        sentence: format!("Copies to tiered storage lag{forecast}"),
        reason: format!("At least {waiting} of the {} wait.{unmeasured} {REMEDY}", named("topic", &names)),
    })
}

/// Returns the disk that is full first, among the brokers with a replica of these partitions.
fn first_full(facts: &Facts, partitions: &[&PartitionFacts]) -> Option<Filling> {
    let brokers =
        facts.brokers.iter().filter(|it| partitions.iter().any(|own| own.replicas.contains(&BrokerId(it.id))));
    let disks = brokers.flat_map(|broker| {
        broker.disks.iter().filter_map(|disk| {
            let seconds = seconds_until_full(disk.free_bytes?, disk.fill_rate?)?;
            Some(Filling { broker: broker.id, left_ms: i64::try_from(seconds).ok()?.checked_mul(1000)? })
        })
    });
    disks.min_by_key(|disk| disk.left_ms)
}

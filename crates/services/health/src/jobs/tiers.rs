//! The copies to tiered storage as one job, because all topics share the store.

use super::{Job, JobKind, JobState, Trouble};
use crate::facts::{Facts, PartitionFacts, TopicFacts};
use crate::words::{bytes, named, span_ms};
use ottla_balance::tiering::{REMEDY, seconds_until_full};
use ottla_wire::ids::BrokerId;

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
        troubles: lagging(facts).into_iter().chain(unknown(facts)).collect(),
        command: "ottla tier".to_owned(),
    })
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

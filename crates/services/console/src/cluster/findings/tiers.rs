//! The rule about copies to tiered storage. One finding stands for all topics, because they share the store.

use super::brokers::URGENT_MS;
use super::{Finding, named};
use crate::cluster::facts::{Facts, PartitionFacts, Subject};
use crate::parts::number::{bytes, span_ms};
use crate::parts::picture::Tone;
use crate::parts::segment;
use ottla_balance::tiering::{REMEDY, seconds_until_full};
use ottla_wire::ids::BrokerId;

/// A burst of writes leaves a backlog for a shorter time: Kafka begins its copies every 30 s.
const LASTING_MS: i64 = 60_000;

/// A disk that fills.
struct Filling {
    broker: i32,
    left_ms: i64,
}

pub(super) fn copies_lag(facts: &Facts, findings: &mut Vec<Finding>) {
    let topics = facts.topics.iter().filter(|it| it.copies_lag_since.is_some_and(|at| facts.at.0 - at.0 >= LASTING_MS));
    let topics: Vec<_> = topics.collect();
    let Some(first) = topics.first() else { return };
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
    findings.push(Finding {
        tone: if filling.is_some_and(|disk| disk.left_ms < URGENT_MS) { Tone::Bad } else { Tone::Warn },
        subject: (topics.len() == 1).then(|| Subject::Topic(first.name.clone())),
        sentence: format!("Copies to tiered storage lag{forecast}"),
        evidence: format!("At least {waiting} of the {} wait.{unmeasured} {REMEDY}", named("topic", &names)),
        step: ("See the partitions", format!("/topics/{}/partitions", segment(&first.name))),
    });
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

//! Rules about topics. One finding stands for all topics with the same trouble, because one cause hits thousands.

use super::{Finding, named};
use crate::cluster::facts::{Facts, PartitionFacts, Subject, TopicFacts};
use crate::parts::number::{counted, exact, span_ms};
use crate::parts::picture::Tone;
use crate::parts::segment;

/// A transaction that is open for longer is reported. Producers time out after one minute by default.
const HELD_MS: i64 = 120_000;
/// Brokers allow no longer transaction by default, so that such a one hangs.
const HANGING_MS: i64 = 900_000;

/// The partitions with one kind of trouble.
struct Hit<'a> {
    first: &'a TopicFacts,
    topics: Vec<String>,
    partitions: usize,
}

fn hit(facts: &Facts, is_hit: fn(&TopicFacts, &PartitionFacts) -> bool) -> Option<Hit<'_>> {
    let mut found: Option<Hit<'_>> = None;
    // The topics of users come before the internal ones.
    let ordered =
        [false, true].map(|is_internal| facts.topics.iter().filter(move |topic| topic.is_internal == is_internal));
    for topic in ordered.into_iter().flatten() {
        let partitions = topic.partitions.iter().filter(|partition| is_hit(topic, partition)).count();
        if partitions > 0 {
            let found = found.get_or_insert(Hit { first: topic, topics: Vec::new(), partitions: 0 });
            found.topics.push(topic.name.to_string());
            found.partitions += partitions;
        }
    }
    found
}

impl Hit<'_> {
    fn finding(&self, tone: Tone, sentence: String, evidence: &str) -> Finding {
        let (subject, step) = match self.topics.len() {
            1 => (Some(Subject::Topic(self.first.name.clone())), ("See the partitions", partitions(self.first))),
            _ if tone == Tone::Bad => (None, ("See the topics", "/topics?sort=-state".to_owned())),
            _ => (None, ("See the topics", "/topics?sort=replicas".to_owned())),
        };
        Finding {
            tone,
            subject,
            sentence,
            evidence: format!("This affects the {}. {evidence}", named("topic", &self.topics)),
            step,
        }
    }

    fn have(&self) -> String {
        format!("{} {}", counted(self.partitions, "partition"), if self.partitions == 1 { "has" } else { "have" })
    }
}

fn partitions(topic: &TopicFacts) -> String {
    format!("/topics/{}/partitions", segment(&topic.name))
}

pub(super) fn without_leader(facts: &Facts, findings: &mut Vec<Finding>) {
    let evidence = "Clients can neither produce to such a partition nor consume from it. Start the brokers that hold its replicas.";
    let found = hit(facts, |_, partition| partition.leader.is_none());
    findings.extend(found.map(|hit| hit.finding(Tone::Bad, format!("{} no leader", hit.have()), evidence)));
}

pub(super) fn below_min_isr(facts: &Facts, findings: &mut Vec<Finding>) {
    let evidence =
        "Writes with acks=all fail while fewer than min.insync.replicas are in sync. Start the brokers that are down.";
    let found =
        hit(facts, |topic, partition| partition.leader.is_some() && partition.isr.len() < topic.min_isr(partition));
    findings
        .extend(found.map(|hit| hit.finding(Tone::Bad, format!("{} too few replicas in sync", hit.have()), evidence)));
}

pub(super) fn one_replica(facts: &Facts, findings: &mut Vec<Finding>) {
    let evidence = "If the disk of a single replica fails, its records are lost. Raise the replication factor.";
    let found = hit(facts, |_, partition| partition.replicas.len() == 1).filter(|_| facts.brokers.len() > 1);
    let Some(hit) = found else { return };
    let mut finding = hit.finding(Tone::Warn, format!("{} only one replica", hit.have()), evidence);
    if hit.topics.len() == 1 && hit.first.partitions.iter().all(|partition| partition.log.is_some()) {
        finding.step = ("Change the replication factor", format!("/topics/{}/replication", segment(&hit.first.name)));
    }
    findings.push(finding);
}

pub(super) fn held_by_transaction(facts: &Facts, findings: &mut Vec<Finding>) {
    for topic in &facts.topics {
        let held =
            topic.partitions.iter().enumerate().filter_map(|(number, it)| Some((it.log?.held_ms?, number, it.log?)));
        let Some((ms, number, log)) = held.max_by_key(|(ms, ..)| *ms).filter(|(ms, ..)| *ms >= HELD_MS) else {
            continue;
        };
        findings.push(Finding {
            tone: if ms > HANGING_MS { Tone::Bad } else { Tone::Warn },
            subject: Some(Subject::Topic(topic.name.clone())),
            sentence: format!("An open transaction blocks the consumers of {}", topic.name),
            evidence: format!(
                "Its first record in partition {number} is {} old. Consumers with read_committed wait at offset {}, and the end offset is {}.",
                span_ms(ms),
                exact(log.stable),
                exact(log.end)
            ),
            step: ("See the transactions", "/transactions".to_owned()),
        });
    }
}

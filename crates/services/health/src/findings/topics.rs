//! Rules about topics. One finding stands for all topics with the same trouble, because one cause hits thousands.

use super::{Affected, Finding, Kind, Object, Severity};
use crate::facts::{Facts, Subject};
use crate::words::{counted, exact, named, span_ms};

/// A transaction that is open for longer is reported. Producers time out after one minute by default.
const HELD_MS: i64 = 120_000;
/// Brokers allow no longer transaction by default, so that such a one hangs.
const HANGING_MS: i64 = 900_000;

/// Returns the finding about some partitions, or None if there are none.
fn about(hit: Vec<Affected>, kind: Kind, severity: Severity, sentence: &str, evidence: &str) -> Option<Finding> {
    let first = hit.first()?.topic.clone();
    let evidence = format!("This affects the {}. {evidence}", named("topic", &Affected::names(&hit)));
    let finding = Finding::new(kind, severity, sentence, &evidence, &format!("ottla explain {first}")).affecting(hit);
    Some(if finding.affected.len() == 1 { finding.about(Subject::Topic(first)) } else { finding })
}

fn have(hit: &[Affected], what: &str) -> String {
    let count = Affected::count(hit);
    format!("{} {} {what}", counted(count, "partition"), if count == 1 { "has" } else { "have" })
}

/// Only a controller takes a dead broker out of an ISR. Without one, the metadata shows healthy partitions that commit nothing.
pub(super) fn writes_stopped(facts: &Facts, findings: &mut Vec<Finding>) {
    if !facts.lacks_controller() {
        return;
    }
    let hit = Affected::among(facts, &|_, it| it.leader.is_some() && it.isr.iter().any(|id| !facts.responds(*id)));
    let sentence = format!("Writes have stopped in {}", counted(Affected::count(&hit), "partition"));
    let evidence = "A leader or an in-sync replica does not respond, and no controller can replace it. Writes with \
                    acks=all fail, and consumers get no new records. Start the nodes that are down.";
    findings.extend(about(hit, Kind::WritesStopped, Severity::Critical, &sentence, evidence));
}

pub(super) fn without_leader(facts: &Facts, findings: &mut Vec<Finding>) {
    let evidence = "Writes and reads have stopped in such a partition. Start the brokers that hold its replicas.";
    let hit = Affected::among(facts, &|_, partition| partition.leader.is_none());
    let sentence = have(&hit, "no leader");
    findings.extend(about(hit, Kind::NoLeader, Severity::Critical, &sentence, evidence));
}

pub(super) fn below_min_isr(facts: &Facts, findings: &mut Vec<Finding>) {
    let evidence = "Writes have stopped for acks=all, because fewer than min.insync.replicas are in sync. Start or \
                    repair the other brokers.";
    let hit = Affected::among(facts, &|topic, it| it.leader.is_some() && it.isr.len() < topic.min_isr(it));
    let sentence = have(&hit, "too few replicas in sync");
    findings.extend(about(hit, Kind::BelowMinIsr, Severity::Critical, &sentence, evidence));
}

pub(super) fn one_replica(facts: &Facts, findings: &mut Vec<Finding>) {
    let evidence = "If the disk of a single replica fails, its records are lost. Raise the replication factor.";
    let hit = Affected::among(facts, &|_, partition| partition.replicas.len() == 1 && facts.brokers.len() > 1);
    let sentence = have(&hit, "only one replica");
    findings.extend(about(hit, Kind::SingleReplica, Severity::Warning, &sentence, evidence));
}

pub(super) fn held_by_transaction(facts: &Facts, findings: &mut Vec<Finding>) {
    for topic in &facts.topics {
        let held =
            topic.partitions.iter().enumerate().filter_map(|(number, it)| Some((it.log?.held_ms?, number, it.log?)));
        let Some((ms, number, log)) = held.max_by_key(|(ms, ..)| *ms).filter(|(ms, ..)| *ms >= HELD_MS) else {
            continue;
        };
        let age = if log.is_orphaned {
            format!(
                "No coordinator shows it to this login, and its last record in partition {number} is {} old",
                span_ms(ms)
            )
        } else {
            format!("In partition {number}, it has been open for at least {}", span_ms(ms))
        };
        findings.push(Finding {
            severity: if ms > HANGING_MS { Severity::Critical } else { Severity::Warning },
            kind: Kind::TransactionBlocking,
            object: Object::Part(Subject::Topic(topic.name.clone())),
            affected: vec![Affected::whole(&topic.name)],
            sentence: format!("An open transaction blocks the consumers of {}", topic.name),
            evidence: format!(
                "{age}. Consumers with read_committed wait at offset {}, and the end offset is {}.",
                exact(log.stable),
                exact(log.end)
            ),
            command: format!("ottla transactions describe-producers --topic {} --partition {number}", topic.name),
        });
    }
}

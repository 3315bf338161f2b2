//! Rules about brokers, their disks, and the quorum.

use super::{Finding, some_of};
use crate::cluster::facts::{BrokerFacts, DiskFacts, EligibleLeaders, Facts, PartitionFacts, Subject};
use crate::parts::number::{bytes, counted, second, span_ms};
use crate::parts::picture::Tone;
use ottla_wire::ids::BrokerId;

const DAY_MS: i64 = 86_400_000;
/// A disk that fills up sooner is the worst kind of finding.
const URGENT_MS: i64 = 4 * 3_600_000;
/// A disk with a smaller part free is reported at any pace.
const FREE_SHARE_MIN: i64 = 50;

fn about(broker: &BrokerFacts, tone: Tone, sentence: String, evidence: String, step: &'static str) -> Finding {
    let step = (step, format!("/brokers/{}", broker.id));
    Finding { tone, subject: Some(Subject::Broker(broker.id)), sentence, evidence, step }
}

fn on(facts: &Facts, id: i32) -> impl Iterator<Item = &PartitionFacts> {
    facts.topics.iter().flat_map(|topic| &topic.partitions).filter(move |it| it.replicas.contains(&BrokerId(id)))
}

pub(super) fn unreachable(facts: &Facts, findings: &mut Vec<Finding>) {
    findings.extend(facts.fault.as_ref().map(|fault| Finding {
        tone: Tone::Bad,
        subject: None,
        sentence: "The cluster does not respond to the console".to_owned(),
        evidence: format!("Figures may be as old as {} UTC. {fault}", second(facts.at)),
        step: ("See the brokers", "/brokers".to_owned()),
    }));
}

pub(super) fn down(facts: &Facts, findings: &mut Vec<Finding>) {
    for broker in facts.brokers.iter().filter(|broker| broker.response_ms.is_none()) {
        let (id, replicas) = (broker.id, on(facts, broker.id).count());
        findings.push(if !broker.is_down {
            let evidence = format!("The cluster counts it as alive, but the console cannot reach {}.", broker.address);
            about(broker, Tone::Bad, format!("Broker {id} does not respond"), evidence, "See its partitions")
        } else if replicas == 0 {
            let evidence = "It has no replicas that you can see. Start it again, or drain and unregister it if it is gone for good.".to_owned();
            about(broker, Tone::Warn, format!("Broker {id} is down"), evidence, "See the broker")
        } else {
            let evidence = format!(
                "It has replicas of {}. Start it again, or move them to other brokers.",
                counted(replicas, "partition")
            );
            about(broker, Tone::Bad, format!("Broker {id} is down"), evidence, "See its partitions")
        });
    }
}

pub(super) fn out_of_sync(facts: &Facts, findings: &mut Vec<Finding>) {
    for broker in facts.brokers.iter().filter(|broker| broker.response_ms.is_some()) {
        let behind =
            on(facts, broker.id).filter(|it| it.leader.is_some() && !it.isr.contains(&BrokerId(broker.id))).count();
        if behind > 0 {
            let sentence = format!("Broker {} is out of sync in {}", broker.id, counted(behind, "partition"));
            let evidence = "That passes after a restart or a reassignment. If it stays, the broker copies too slowly.";
            findings.push(about(broker, Tone::Warn, sentence, evidence.to_owned(), "See its partitions"));
        }
    }
}

pub(super) fn disks(facts: &Facts, findings: &mut Vec<Finding>) {
    for broker in &facts.brokers {
        for (tone, what, evidence) in broker.disks.iter().filter_map(trouble) {
            findings.push(about(
                broker,
                tone,
                format!("A disk of broker {} {what}", broker.id),
                evidence,
                "See what is on it",
            ));
        }
    }
}

fn trouble(disk: &DiskFacts) -> Option<(Tone, String, String)> {
    if disk.has_failed {
        let evidence = format!("The replicas in {} are offline. Replace the disk and restart the broker.", disk.path);
        return Some((Tone::Bad, "has failed".to_owned(), evidence));
    }
    let (free, total) = (disk.free_bytes?, disk.total_bytes?);
    let space = format!("{} has {} of {} free", disk.path, bytes(free), bytes(total));
    let left_ms = disk.fill_rate.filter(|rate| *rate > 0.0).map(|rate| (rate, (free as f64 / rate * 1000.0) as i64));
    match left_ms {
        Some((rate, left_ms)) if left_ms < DAY_MS => Some((
            if left_ms < URGENT_MS { Tone::Bad } else { Tone::Warn },
            format!("is full in {}", span_ms(left_ms)),
            format!("{space}, and fills by {}.", bytes(rate as i64).per_second()),
        )),
        Some(_) | None => {
            (free < total / FREE_SHARE_MIN).then(|| (Tone::Warn, "is almost full".to_owned(), format!("{space}.")))
        }
    }
}

pub(super) fn silent_quorum(facts: &Facts, findings: &mut Vec<Finding>) {
    findings.extend(facts.quorum_fault.as_ref().map(|fault| Finding {
        tone: Tone::Bad,
        subject: None,
        sentence: "No leader of the controllers responds".to_owned(),
        evidence: format!("Without one, no partition gets a new leader, and what brokers report may be old. {fault}"),
        step: ("See the brokers", "/brokers".to_owned()),
    }));
}

/// A single broker has no other replica that could be elected.
pub(super) fn eligible_leaders(facts: &Facts, findings: &mut Vec<Finding>) {
    let first = match facts.eligible_leaders {
        EligibleLeaders::Off if facts.brokers.len() > 1 => "",
        EligibleLeaders::Barred if facts.brokers.len() > 1 => " It needs metadata.version 4.0-IV1 or later first.",
        EligibleLeaders::Off | EligibleLeaders::Barred | EligibleLeaders::On | EligibleLeaders::Unknown => return,
    };
    findings.push(Finding {
        tone: Tone::Warn,
        subject: None,
        sentence: "A power loss of one broker can destroy acknowledged records".to_owned(),
        evidence: format!(
            "Eligible leader replicas are off, so the last replica in sync leads again even if it has lost records. Turn them \
             on with ottla features upgrade --feature eligible.leader.replicas.version=1.{first}"
        ),
        step: ("See the brokers", "/brokers".to_owned()),
    });
}

pub(super) fn quorum(facts: &Facts, findings: &mut Vec<Finding>) {
    let Some(quorum) = &facts.quorum else { return };
    let silent: Vec<String> =
        quorum.voters.iter().filter(|(_, keeps_up)| !keeps_up).map(|(id, _)| id.to_string()).collect();
    let (voters, majority) = (quorum.voters.len(), quorum.voters.len() / 2 + 1);
    if !silent.is_empty() && voters - silent.len() <= majority {
        findings.push(Finding {
            tone: Tone::Bad,
            subject: None,
            sentence: "The quorum cannot lose another controller".to_owned(),
            evidence: format!(
                "It needs {majority} of {voters} voters, and has lost {}. Stop no other controller.",
                some_of(&silent)
            ),
            step: ("See the quorum", "/brokers".to_owned()),
        });
    }
}

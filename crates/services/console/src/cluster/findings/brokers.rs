//! Rules about brokers, their disks, and the quorum.

use super::{Finding, named};
use crate::cluster::facts::{BrokerFacts, DiskFacts, EligibleLeaders, Facts, PartitionFacts, Subject};
use crate::parts::number::{bytes, counted, span_ms};
use crate::parts::picture::Tone;
use ottla_wire::ids::BrokerId;
use std::cmp::Ordering;

const DAY_MS: i64 = 86_400_000;
/// A disk that fills up sooner is the worst kind of finding.
pub(super) const URGENT_MS: i64 = 4 * 3_600_000;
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
        evidence: format!("All figures and findings are from before this failure: {fault}"),
        step: ("See the brokers", "/brokers".to_owned()),
    }));
}

pub(super) fn down(facts: &Facts, findings: &mut Vec<Finding>) {
    for broker in facts.brokers.iter().filter(|broker| broker.response_ms.is_none()) {
        let (id, replicas) = (broker.id, on(facts, broker.id).count());
        findings.push(if !broker.is_down {
            let evidence = format!("It is not fenced, but the console gets no response from {}. Check its process and the network to it.", broker.address);
            about(broker, Tone::Bad, format!("Broker {id} does not respond"), evidence, "See its partitions")
        } else if replicas == 0 {
            let evidence = "It has no replicas that you can see. Start it again, or drain and unregister it if it is gone for good.".to_owned();
            about(broker, Tone::Warn, format!("Broker {id} is down"), evidence, "See the broker")
        } else {
            let evidence = format!(
                "It holds replicas of {}. Start it again. If it is gone for good, {}ottla drain {id} replaces the replicas of partitions that have a leader.",
                counted(replicas, "partition"),
                before_drain(facts, id)
            );
            about(broker, Tone::Bad, format!("Broker {id} is down"), evidence, "See its partitions")
        });
    }
}

/// Returns what must be done before a drain can replace all replicas of a broker, or nothing.
fn before_drain(facts: &Facts, id: i32) -> String {
    let running = || facts.brokers.iter().filter(|broker| !broker.is_down).map(|broker| BrokerId(broker.id));
    match on(facts, id).filter(|it| running().all(|other| it.replicas.contains(&other))).count() {
        0 => String::new(),
        stuck => format!(
            "first add a broker, because no running one can take its replica of {}. Then ",
            counted(stuck, "partition")
        ),
    }
}

pub(super) fn out_of_sync(facts: &Facts, findings: &mut Vec<Finding>) {
    for broker in facts.brokers.iter().filter(|broker| broker.response_ms.is_some()) {
        let behind =
            on(facts, broker.id).filter(|it| it.leader.is_some() && !it.isr.contains(&BrokerId(broker.id))).count();
        if behind > 0 {
            let sentence = format!("Broker {} is out of sync in {}", broker.id, counted(behind, "partition"));
            let evidence = "That is normal for a while after a restart or a reassignment. If it lasts, check the broker's disks and its network.";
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
                "See its topics",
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
            format!("will be full in {}", span_ms(left_ms)),
            format!("{space}, and fills at {}.", bytes(rate as i64).per_second()),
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
        sentence: "No active controller responds".to_owned(),
        evidence: format!("Without one, no partition gets a new leader, topics cannot change, and the leaders and in-sync replicas that brokers report may be outdated. Start the controllers that are down. {fault}"),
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
    if silent.is_empty() {
        return;
    }
    let in_sync = voters - silent.len();
    let (tone, sentence, remedy) = match in_sync.cmp(&majority) {
        Ordering::Less => (Tone::Bad, "The quorum has lost its majority", "Start the controllers that are down."),
        Ordering::Equal => (Tone::Bad, "The quorum cannot lose another controller", "Stop no other controller."),
        Ordering::Greater => (Tone::Warn, "The quorum is not complete", "Start the controllers that are down."),
    };
    let evidence = format!(
        "It needs {majority} of its {voters} voters, and has {} left. The leader gets no fetches from {}. {remedy}",
        counted(in_sync, "voter"),
        named("controller", &silent)
    );
    let step = ("See the quorum", "/brokers".to_owned());
    findings.push(Finding { tone, subject: None, sentence: sentence.to_owned(), evidence, step });
}

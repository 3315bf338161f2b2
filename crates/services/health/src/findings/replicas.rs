//! Rules about replicas that differ from the others of their partition.

use super::{Finding, Kind, Severity};
use crate::facts::{Facts, Subject};
use crate::words::quoted;
use std::collections::BTreeMap;

pub(super) fn deletion_holds(facts: &Facts, findings: &mut Vec<Finding>) {
    let holds = facts.brokers.iter().flat_map(|broker| &broker.condition.deletion_holds);
    for (broker, example) in holds.map(|hold| (hold.broker, &hold.example)).collect::<BTreeMap<_, _>>() {
        let sentence = format!("Broker {broker} holds back the removal of tombstones");
        let evidence = format!(
            "It has been out of sync for longer than delete.retention.ms, for example in {example}. The other replicas \
             keep deleted keys and transaction markers for it. Bring it back, or move its replicas."
        );
        let command = "ottla topics --describe --under-replicated-partitions";
        let finding = Finding::new(Kind::DeletionHeld, Severity::Warning, &sentence, &evidence, command);
        findings.push(finding.about(Subject::Broker(broker)));
    }
}

pub(super) fn damaged_segments(facts: &Facts, findings: &mut Vec<Finding>) {
    for broker in &facts.brokers {
        for damaged in &broker.condition.damaged {
            let sentence = format!("Broker {} has a damaged segment of {}", broker.id, damaged.partition);
            let evidence = format!(
                "{} Consumers and new replicas that read from this broker stop there. If this lasts, start a broker with an \
                 intact replica. Or save the directories of all replicas, stop this broker, and restore the file from a \
                 backup, or truncate it at that byte to give up these offsets.",
                damaged.details
            );
            let topic = damaged.partition.rsplit_once('-').map_or("", |(topic, _)| topic);
            let command = format!("ottla replica-verification --topics-include {}", quoted(topic));
            let finding = Finding::new(Kind::SegmentDamaged, Severity::Critical, &sentence, &evidence, &command);
            findings.push(finding.about(Subject::Broker(broker.id)));
        }
    }
}

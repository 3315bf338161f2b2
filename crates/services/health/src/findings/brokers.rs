//! Rules about brokers that are away or behind.

use super::{Affected, Finding, Kind, Severity};
use crate::facts::{Facts, Subject};
use crate::words::counted;
use ottla_wire::ids::BrokerId;

const ENDPOINTS: &str = "ottla cluster list-endpoints";
const UNDER_REPLICATED: &str = "ottla topics --describe --under-replicated-partitions";

/// Returns the partitions with a replica on a broker.
pub(super) fn held_by(facts: &Facts, id: i32) -> Vec<Affected> {
    Affected::among(facts, &|_, partition| partition.replicas.contains(&BrokerId(id)))
}

pub(super) fn unreachable(facts: &Facts) -> Option<Finding> {
    let fault = facts.fault.as_ref()?;
    if facts.is_fault_expiry {
        let sentence = "A certificate of a broker has expired";
        let evidence = format!("Clients refuse its listener, so nothing else could be read: {fault}");
        return Some(Finding::new(
            Kind::ClusterUnreachable,
            Severity::Critical,
            sentence,
            &evidence,
            "ottla secure --help",
        ));
    }
    let evidence = if facts.brokers.is_empty() {
        format!("Either no broker runs, or the address, the login or a setting is wrong: {fault}")
    } else {
        format!("All figures and findings are from before this failure: {fault}")
    };
    let sentence =
        if facts.brokers.is_empty() { "The cluster could not be read" } else { "The cluster does not respond" };
    Some(Finding::new(Kind::ClusterUnreachable, Severity::Unknown, sentence, &evidence, ENDPOINTS))
}

pub(super) fn down(facts: &Facts, findings: &mut Vec<Finding>) {
    for broker in facts.brokers.iter().filter(|broker| broker.response_ms.is_none()) {
        let id = broker.id;
        let held = held_by(facts, id);
        let sentence = format!("Broker {id} {}", if broker.is_down { "is down" } else { "does not respond" });
        let finding = if !broker.is_down {
            let address = &broker.address;
            let evidence = match &broker.refusal {
                Some(refusal) => format!("It is not fenced, but cannot be used: {refusal}"),
                None => format!(
                    "It is not fenced, but no response comes from {address}. Check its process and the network to it."
                ),
            };
            Finding::new(Kind::BrokerSilent, Severity::Critical, &sentence, &evidence, ENDPOINTS)
        } else if held.is_empty() {
            let evidence = "It has no replicas that you can see. Start it again, or drain and unregister it if it is \
                            gone for good.";
            Finding::new(Kind::BrokerDown, Severity::Warning, &sentence, evidence, ENDPOINTS)
        } else {
            let evidence = format!(
                "It holds replicas of {}. Start it again. If it is gone for good, {}ottla drain {id} replaces the \
                 replicas of partitions that have a leader.",
                counted(Affected::count(&held), "partition"),
                before_drain(facts, id)
            );
            Finding::new(Kind::BrokerDown, Severity::Critical, &sentence, &evidence, UNDER_REPLICATED)
        };
        findings.push(finding.about(Subject::Broker(id)).affecting(held));
    }
}

/// Returns what must be done before a drain can replace all replicas of a broker, or nothing.
fn before_drain(facts: &Facts, id: i32) -> String {
    let running = || facts.brokers.iter().filter(|broker| !broker.is_down).map(|broker| BrokerId(broker.id));
    let stuck = Affected::among(facts, &|_, it| running().chain([BrokerId(id)]).all(|id| it.replicas.contains(&id)));
    match Affected::count(&stuck) {
        0 => String::new(),
        stuck => format!(
            "first add a broker, because no running one can take its replica of {}. Then ",
            counted(stuck, "partition")
        ),
    }
}

pub(super) fn out_of_sync(facts: &Facts, findings: &mut Vec<Finding>) {
    for id in facts.brokers.iter().filter(|broker| broker.response_ms.is_some()).map(|broker| BrokerId(broker.id)) {
        let behind =
            Affected::among(facts, &|_, it| it.leader.is_some() && it.replicas.contains(&id) && !it.isr.contains(&id));
        let Some(first) = behind.first() else { continue };
        let sentence = format!("Broker {id} is out of sync in {}", counted(Affected::count(&behind), "partition"));
        let evidence = "That is normal for a while after a restart or a reassignment. If it lasts, check the broker's \
                        disks and its network.";
        let command = format!("ottla explain {}", first.topic);
        let finding = Finding::new(Kind::BrokerOutOfSync, Severity::Warning, &sentence, evidence, &command);
        findings.push(finding.about(Subject::Broker(id.0)).affecting(behind));
    }
}

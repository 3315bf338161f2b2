//! Rules about the controllers and the features that they have finalized.

use super::{Finding, Kind, Severity};
use crate::facts::{DiskFacts, EligibleLeaders, Facts};
use crate::words::{counted, named};
use std::cmp::Ordering;

const DESCRIBE: &str = "ottla metadata-quorum describe --replication";
const START: &str = "Start the controllers that are down.";

pub(super) fn silent(facts: &Facts, findings: &mut Vec<Finding>) {
    let Some(fault) = &facts.quorum_fault else { return };
    let full =
        facts.brokers.iter().filter(|it| it.condition.is_controller() && it.disks.iter().any(DiskFacts::is_full));
    let full: Vec<String> = full.map(|broker| broker.id.to_string()).collect();
    let remedy = if full.is_empty() {
        format!("{START} If most are lost for good, see ottla storage recover-quorum --help.")
    } else {
        format!("First free the full disk of {}, and start any controller that is down.", named("controller", &full))
    };
    let evidence = format!(
        "Without one, no partition gets a new leader, topics cannot change, and the leaders and in-sync replicas that \
         brokers report may be outdated. {remedy} {fault}"
    );
    let sentence = "No active controller responds";
    findings.push(Finding::new(Kind::NoActiveController, Severity::Critical, sentence, &evidence, DESCRIBE));
}

pub(super) fn incomplete(facts: &Facts, findings: &mut Vec<Finding>) {
    let Some(quorum) = facts.quorum.as_ref().filter(|quorum| quorum.running() < quorum.voters.len()) else { return };
    let silent: Vec<String> =
        quorum.voters.iter().filter(|(_, keeps_up)| !keeps_up).map(|(id, _)| id.to_string()).collect();
    let (severity, sentence, remedy) = match quorum.running().cmp(&quorum.majority()) {
        Ordering::Less => (Severity::Critical, "The quorum has lost its majority", START),
        Ordering::Equal => {
            (Severity::Critical, "The quorum cannot lose another controller", "Stop no other controller.")
        }
        Ordering::Greater => (Severity::Warning, "The quorum is not complete", START),
    };
    let evidence = format!(
        "It needs {} of its {} voters, and has {} left. The leader gets no fetches from {}. {remedy}",
        quorum.majority(),
        quorum.voters.len(),
        counted(quorum.running(), "voter"),
        named("controller", &silent)
    );
    findings.push(Finding::new(Kind::QuorumIncomplete, severity, sentence, &evidence, DESCRIBE));
}

/// An observer is a controller if it is no broker, or says that it is both.
pub(super) fn without_vote(facts: &Facts, findings: &mut Vec<Finding>) {
    let Some(quorum) = &facts.quorum else { return };
    for id in
        quorum.running_observers.iter().filter(|id| facts.broker(**id).is_none_or(|it| it.condition.is_controller()))
    {
        let sentence = format!("Controller {id} runs but has no vote");
        let evidence = format!(
            "The quorum has {} and needs {}. Add this one with ottla metadata-quorum add-controller, or stop it if it \
             was removed on purpose.",
            counted(quorum.voters.len(), "voter"),
            quorum.majority()
        );
        findings.push(Finding::new(Kind::ControllerWithoutVote, Severity::Warning, &sentence, &evidence, DESCRIBE));
    }
}

/// A single broker has no other replica that could be elected.
pub(super) fn eligible_leaders(facts: &Facts, findings: &mut Vec<Finding>) {
    let first = match facts.eligible_leaders {
        EligibleLeaders::Off if facts.brokers.len() > 1 => "",
        EligibleLeaders::Barred if facts.brokers.len() > 1 => " It needs metadata.version 4.0-IV1 or later first.",
        EligibleLeaders::Off | EligibleLeaders::Barred | EligibleLeaders::On | EligibleLeaders::Unknown => return,
    };
    let sentence = "A power loss of one broker can destroy acknowledged records";
    let evidence = format!(
        "Eligible leader replicas are off, so the last replica in sync leads again even if it has lost records. Turn them \
         on with ottla features upgrade --feature eligible.leader.replicas.version=1.{first}"
    );
    findings.push(Finding::new(
        Kind::EligibleLeadersOff,
        Severity::Warning,
        sentence,
        &evidence,
        "ottla features describe",
    ));
}

//! Rules about clocks. All nodes vote, because a broker by itself can only compare its clock with the controller's.

use super::{Finding, Kind, Severity};
use crate::facts::{BrokerFacts, Facts, Subject};
use crate::words::{counted, span_ms};
use std::cmp::Reverse;

/// The largest difference between two clocks that agree, as in the brokers.
const TOLERANCE_MS: u64 = 300_000;

/// The clock of a broker or of the active controller.
#[derive(Clone, Copy)]
struct NodeClock {
    id: i32,
    /// How far it is ahead of the survey's clock.
    ahead_ms: i64,
}

impl NodeClock {
    fn agrees_with(self, other: NodeClock) -> bool {
        self.ahead_ms.abs_diff(other.ahead_ms) <= TOLERANCE_MS
    }
}

pub(super) fn wrong(facts: &Facts, findings: &mut Vec<Finding>) {
    let clocks = node_clocks(facts);
    let votes = |clock: NodeClock| clocks.iter().filter(|other| other.agrees_with(clock)).count();
    // The survey's own clock only breaks a tie.
    let majority = clocks.iter().copied().max_by_key(|clock| (votes(*clock), Reverse(clock.ahead_ms.unsigned_abs())));
    let mut named = Vec::new();
    if let Some(majority) = majority {
        for clock in clocks.iter().filter(|clock| !clock.agrees_with(majority)) {
            findings.push(outvoted(facts, clock.id, clock.ahead_ms.saturating_sub(majority.ahead_ms), votes(majority)));
            named.push(clock.id);
        }
    }
    let is_controller_named = facts.quorum.as_ref().is_some_and(|quorum| named.contains(&quorum.leader));
    for broker in facts.brokers.iter().filter(|broker| !named.contains(&broker.id)) {
        let is_explained = is_controller_named && broker.condition.clock.is_some_and(|skew| !skew.has_jumped);
        findings.extend(doubted(broker).filter(|_| !is_explained));
    }
}

/// Returns one clock for each node that has reported its time.
fn node_clocks(facts: &Facts) -> Vec<NodeClock> {
    let of_brokers = facts.brokers.iter().filter_map(|it| Some(NodeClock { id: it.id, ahead_ms: it.clock_ahead_ms? }));
    let mut clocks: Vec<_> = of_brokers.collect();
    let controller =
        facts.quorum.as_ref().and_then(|it| Some(NodeClock { id: it.leader, ahead_ms: it.clock_ahead_ms? }));
    clocks.extend(controller.filter(|controller| clocks.iter().all(|clock| clock.id != controller.id)));
    clocks
}

fn outvoted(facts: &Facts, id: i32, ahead_ms: i64, votes: usize) -> Finding {
    let is_broker = facts.broker(id).is_some();
    let is_controller = facts.quorum.as_ref().is_some_and(|quorum| quorum.leader == id);
    let sentence = format!(
        "The clock of {} {id} is {} {} that of {}",
        if is_broker { "broker" } else { "controller" },
        span_ms(ahead_ms.saturating_abs()),
        if ahead_ms > 0 { "ahead of" } else { "behind" },
        counted(votes, "other node")
    );
    // The active controller has no other node's time as its reference.
    let (severity, consequence) = match (ahead_ms > 0, is_broker && is_controller) {
        (true, true) => {
            (Severity::Critical, "As the active controller, this broker can delete records that much too early.")
        }
        (true, false) => {
            (Severity::Warning, "Brokers delete by the earlier time, but this node's timestamps are wrong.")
        }
        (false, _) => (Severity::Warning, "Brokers may delete that much later, and this node's timestamps are wrong."),
    };
    let evidence = format!("{consequence} Set the clock of its machine by NTP.");
    let finding = Finding::new(Kind::ClockWrong, severity, &sentence, &evidence, "date -u");
    if is_broker { finding.about(Subject::Broker(id)) } else { finding }
}

/// Returns the finding about a broker that doubts its clock, although no other node is known to disagree.
fn doubted(broker: &BrokerFacts) -> Option<Finding> {
    let skew = broker.condition.clock?;
    let span = span_ms(skew.ahead_ms.saturating_abs());
    let what = match (skew.has_jumped, skew.ahead_ms > 0) {
        (true, true) => format!("has jumped {span} ahead"),
        (true, false) => format!("has jumped {span} back"),
        (false, true) => format!("is {span} ahead of the controller's"),
        (false, false) => format!("is {span} behind the controller's"),
    };
    let sentence = format!("The clock of broker {} {what}", broker.id);
    let evidence = "The broker deletes by the earlier time. If its clock is wrong, correct it now: unless the controller \
                    contradicts it, the broker accepts a jump of up to 3 days after 6 hours, and any time at a restart.";
    Some(
        Finding::new(Kind::ClockWrong, Severity::Warning, &sentence, evidence, "date -u")
            .about(Subject::Broker(broker.id)),
    )
}

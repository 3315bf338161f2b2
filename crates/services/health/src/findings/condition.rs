//! Rules about what brokers report of themselves.

use super::brokers::held_by;
use super::{Finding, Kind, Severity};
use crate::facts::{Facts, Subject};
use crate::words::{counted, quoted, span_ms};

/// A removal of committed records is reported for this long.
const RECENT_MS: i64 = 86_400_000;

pub(super) fn connections(facts: &Facts, findings: &mut Vec<Finding>) {
    for broker in &facts.brokers {
        let Some(limit) = broker.condition.reached_connections else { continue };
        let sentence = format!("Broker {} has reached its limit of {}", broker.id, counted(limit, "connection"));
        let evidence = "New clients cannot produce there, and are disconnected within seconds. On its machine, find the \
                        client that leaks connections, or raise the limits of open files and memory.";
        let finding = Finding::new(Kind::ConnectionsFull, Severity::Critical, &sentence, evidence, "ss -tn");
        findings.push(finding.about(Subject::Broker(broker.id)).affecting(held_by(facts, broker.id)));
    }
}

pub(super) fn removals(facts: &Facts, findings: &mut Vec<Finding>) {
    for broker in &facts.brokers {
        let Some(removal) = &broker.condition.removal else { continue };
        let age_ms = facts.at.0.saturating_sub(removal.at.0);
        if age_ms >= RECENT_MS {
            continue;
        }
        let sentence = format!("Broker {} removed committed records {} ago", broker.id, span_ms(age_ms));
        let remedy = if removal.copy.is_some() {
            "Its log directories keep copies named *.removed-committed.log for 7 days. Produce again what you need, and \
             move the files away."
        } else {
            "No copy could be written. The broker's log names the partitions and offsets."
        };
        let command = removal.copy.as_ref().map_or_else(
            || "grep 'committed records are removed' BROKER-LOG".to_owned(),
            |path| format!("ottla dump-log --print-data-log --files {}", quoted(path)),
        );
        let evidence = format!("A new leader lacked them, so consumers can no longer read them. {remedy}");
        let finding = Finding::new(Kind::RecordsRemoved, Severity::Critical, &sentence, &evidence, &command);
        findings.push(finding.about(Subject::Broker(broker.id)));
    }
}

pub(super) fn compactions(facts: &Facts, findings: &mut Vec<Finding>) {
    for broker in facts.brokers.iter().filter(|broker| broker.condition.uncleanable > 0) {
        let sentence =
            format!("Broker {} cannot compact {}", broker.id, counted(broker.condition.uncleanable, "partition"));
        let evidence =
            "Such a partition grows without a limit. Correct the cause that the broker's log names, and restart it.";
        let command = "grep 'cannot be compacted' BROKER-LOG";
        let finding = Finding::new(Kind::CompactionStopped, Severity::Warning, &sentence, evidence, command);
        findings.push(finding.about(Subject::Broker(broker.id)));
    }
}

//! Rules about what brokers report of themselves.

use super::brokers::held_by;
use super::{Finding, Kind, Severity};
use crate::facts::{Facts, Subject};
use crate::words::{counted, quoted, span_ms};
use ottla_metadata::condition::{IdKind, IdMemory};

/// A removal of committed records is reported for this long.
const RECENT_MS: i64 = 86_400_000;
/// A broker may take this long for a change of the metadata.
const METADATA_LAG_MS_MAX: i64 = 10_000;

pub(super) fn connections(facts: &Facts, findings: &mut Vec<Finding>) {
    for broker in &facts.brokers {
        let Some(limit) = broker.condition.connections.filter(|it| it.open >= it.limit).map(|it| it.limit) else {
            continue;
        };
        let sentence = format!("Broker {} has reached its limit of {}", broker.id, counted(limit, "connection"));
        let evidence = "New clients cannot produce there, and are disconnected within seconds. On its machine, find the \
                        client that leaks connections, or raise the limits of open files and memory.";
        let finding = Finding::new(Kind::ConnectionsFull, Severity::Critical, &sentence, evidence, "ss -tn");
        findings.push(finding.about(Subject::Broker(broker.id)).affecting(held_by(facts, broker.id)));
    }
}

pub(super) fn metadata_lags(facts: &Facts, findings: &mut Vec<Finding>) {
    for broker in &facts.brokers {
        let Some(lag_ms) = broker.condition.metadata_lag_ms.filter(|ms| *ms > METADATA_LAG_MS_MAX) else { continue };
        let sentence = format!("Broker {} is {} behind its metadata", broker.id, span_ms(lag_ms));
        let evidence = "Its new partitions take no records, and changes of leaders or settings may wait. It is still opening, \
                        creating or removing logs. If this lasts, check its disks.";
        let command = format!("ottla log-dirs --describe --broker-list {}", broker.id);
        let finding = Finding::new(Kind::BrokerBehindMetadata, Severity::Warning, &sentence, evidence, &command);
        findings.push(finding.about(Subject::Broker(broker.id)));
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

pub(super) fn ids(facts: &Facts, findings: &mut Vec<Finding>) {
    for broker in &facts.brokers {
        // A large cluster may need most of the share for metadata for years.
        let percent_max = |memory: &IdMemory| if memory.kind == IdKind::Metadata { 80 } else { 50 };
        let filling = broker.condition.ids.iter().filter(|it| used_percent(it) >= percent_max(it));
        findings
            .extend(filling.map(|memory| id_finding(&broker.id.to_string(), memory).about(Subject::Broker(broker.id))));
    }
}

fn id_finding(broker: &str, memory: &IdMemory) -> Finding {
    let (remedy, command) = match memory.kind {
        IdKind::Producers => (
            "Let idle ones expire sooner, but later than their delivery.timeout.ms; that takes up to 10 minutes",
            "ottla configs --alter --broker-defaults --add-config producer.id.expiration.ms=3600000",
        ),
        IdKind::TransactionalIds => ("Lower transactional.id.expiration.ms", "ottla transactions list"),
        IdKind::Groups => ("Delete unused groups", "ottla groups --list"),
        IdKind::Metadata => return metadata_finding(broker, memory),
    };
    let noun = memory.kind.name().replace('-', " ");
    let origin = memory.creator.as_ref().map_or_else(
        || "This broker has not seen who creates them.".to_owned(),
        |creator| format!("Most new ones come from {creator}."),
    );
    let advice = format!(
        "{origin} Make the application reuse its {noun}. {remedy}. With spare memory, raise ottla.ids.memory.bytes."
    );
    let percent = used_percent(memory);
    if memory.is_refusing {
        let sentence = format!("Broker {broker} refuses new {noun}, which use {percent} % of their memory");
        let evidence = format!("The refused clients wait and retry. {advice}");
        return Finding::new(Kind::IdsFull, Severity::Critical, &sentence, &evidence, command);
    }
    let sentence = format!("Broker {broker} uses {percent} % of its memory for {noun}");
    let evidence = format!("From 100 % on, it begins to refuse new ones. {advice}");
    Finding::new(Kind::IdsFilling, Severity::Warning, &sentence, &evidence, command)
}

fn metadata_finding(broker: &str, memory: &IdMemory) -> Finding {
    let percent = used_percent(memory);
    let sentence = format!("Broker {broker} uses {percent} % of its memory for topics and other metadata");
    let evidence = "Topics that exceed it are refused; a separate controller needs ottla.metadata.memory.bytes for that. \
                    Delete unused topics, ACLs and users. With spare memory, raise that setting.";
    let (kind, severity) =
        if memory.is_refusing { (Kind::IdsFull, Severity::Critical) } else { (Kind::IdsFilling, Severity::Warning) };
    Finding::new(kind, severity, &sentence, evidence, "ottla topics --list")
}

fn used_percent(memory: &IdMemory) -> usize {
    memory.used_bytes.saturating_mul(100) / memory.share_bytes.max(1)
}

pub(super) fn compactions(facts: &Facts, findings: &mut Vec<Finding>) {
    for broker in &facts.brokers {
        let Some(count @ 1..) = broker.condition.uncleanable else { continue };
        let sentence = format!("Broker {} cannot compact {}", broker.id, counted(count, "partition"));
        let evidence =
            "Such a partition grows without a limit. Correct the cause that the broker's log names, and restart it.";
        let command = "grep 'cannot be compacted' BROKER-LOG";
        let finding = Finding::new(Kind::CompactionStopped, Severity::Warning, &sentence, evidence, command);
        findings.push(finding.about(Subject::Broker(broker.id)));
    }
}

pub(super) fn renewals(facts: &Facts, findings: &mut Vec<Finding>) {
    for broker in &facts.brokers {
        let Some(reason) = &broker.condition.refused_renewal else { continue };
        let sentence = format!("Broker {} has refused its changed certificate files", broker.id);
        let evidence =
            format!("It uses the former ones until it restarts, so correct the files before that. {reason}.");
        let command = "grep 'changed certificates' BROKER-LOG";
        let finding = Finding::new(Kind::CertificateRefused, Severity::Critical, &sentence, &evidence, command);
        findings.push(finding.about(Subject::Broker(broker.id)));
    }
}

pub(super) fn servers(facts: &Facts, findings: &mut Vec<Finding>) {
    for broker in &facts.brokers {
        for (server, reason) in broker.condition.servers_down.iter().filter_map(|outage| outage.split_once(": ")) {
            let sentence = format!("The {server} of broker {} is down", broker.id);
            let evidence = format!("Cause: {reason}.");
            let command = "grep 'is down' BROKER-LOG";
            let finding = Finding::new(Kind::ServerDown, Severity::Critical, &sentence, &evidence, command);
            findings.push(finding.about(Subject::Broker(broker.id)));
        }
    }
}

pub(super) fn schema_checks(facts: &Facts, findings: &mut Vec<Finding>) {
    for broker in &facts.brokers {
        let Some(reason) = &broker.condition.schema_check else { continue };
        let sentence = format!("Broker {} cannot check schemas", broker.id);
        let evidence =
            format!("Topics with schema validation take only the schemas that it has seen before, because {reason}.");
        let command = "ottla topics --describe --topics-with-overrides";
        let finding = Finding::new(Kind::SchemaCheckStopped, Severity::Critical, &sentence, &evidence, command);
        findings.push(finding.about(Subject::Broker(broker.id)));
    }
}

pub(super) fn telemetry(facts: &Facts, findings: &mut Vec<Finding>) {
    for broker in &facts.brokers {
        let Some(reason) = &broker.condition.telemetry else { continue };
        let sentence = format!("Broker {} does not pass on the metrics of clients", broker.id);
        let evidence = format!("A subscription asks for them, but {reason}. Correct that, or delete the subscription.");
        let finding = Finding::new(
            Kind::TelemetryLost,
            Severity::Warning,
            &sentence,
            &evidence,
            "ottla client-metrics --describe",
        );
        findings.push(finding.about(Subject::Broker(broker.id)));
    }
}

pub(super) fn groups_files(facts: &Facts, findings: &mut Vec<Finding>) {
    for broker in &facts.brokers {
        let Some(reason) = &broker.condition.refused_groups else { continue };
        let sentence = format!("Broker {} has refused its changed file of groups", broker.id);
        let evidence = format!("The former members keep their rights, and the broker would not start again. {reason}.");
        let command = "grep ottla.groups.file BROKER-LOG";
        let finding = Finding::new(Kind::GroupsFileRefused, Severity::Critical, &sentence, &evidence, command);
        findings.push(finding.about(Subject::Broker(broker.id)));
    }
}

pub(super) fn audits(facts: &Facts, findings: &mut Vec<Finding>) {
    const DESCRIBE: &str = "ottla topics --describe --topic __ottla_audit";
    for broker in &facts.brokers {
        let mut add = |finding: Finding| findings.push(finding.about(Subject::Broker(broker.id)));
        if let Some(count) = broker.condition.audit_dropped {
            let sentence = format!("Broker {} has dropped {}", broker.id, counted(count, "audit event"));
            let evidence = "The audit topic lacks them. Save the broker's log, which has the changes and refusals.";
            add(Finding::new(
                Kind::AuditDropped,
                Severity::Critical,
                &sentence,
                evidence,
                "grep 'audit of' BROKER-LOG",
            ));
        }
        if let Some(reason) = &broker.condition.audit_stuck {
            let sentence = format!("Broker {} cannot write the audit topic", broker.id);
            let evidence =
                format!("Requests are served, and events wait in memory until that is full. Cause: {reason}");
            add(Finding::new(Kind::AuditStuck, Severity::Warning, &sentence, &evidence, DESCRIBE));
        }
        if let Some(evidence) = &broker.condition.audit_mismatch {
            let sentence = format!("The settings of broker {} do not fit the audit topic", broker.id);
            add(Finding::new(Kind::AuditMismatch, Severity::Warning, &sentence, evidence, DESCRIBE));
        }
    }
}

pub(super) fn memory(facts: &Facts, findings: &mut Vec<Finding>) {
    for broker in &facts.brokers {
        let Some(count @ 1..) = broker.condition.memory_waits else { continue };
        let sentence = format!("Broker {} lacks memory for {}", broker.id, counted(count, "request"));
        let evidence = "Large writes wait, and slow clients are disconnected. If it lasts, look for a slow disk or slow \
                        clients, or raise queued.max.request.bytes and the memory of the process.";
        let finding = Finding::new(Kind::MemoryFull, Severity::Warning, &sentence, evidence, "ottla why-slow");
        findings.push(finding.about(Subject::Broker(broker.id)).affecting(held_by(facts, broker.id)));
    }
}

pub(super) fn moves(facts: &Facts, findings: &mut Vec<Finding>) {
    for broker in &facts.brokers {
        let Some(failure) = &broker.condition.failed_move else { continue };
        let sentence = format!("Broker {} has failed to move a replica between its disks", broker.id);
        let evidence = format!(
            "While moving {failure}. The replica stays intact, and the move is retried. Make room, or reassign the \
             replica to its present directory."
        );
        let command = format!("ottla log-dirs --describe --broker-list {}", broker.id);
        let finding = Finding::new(Kind::DiskMoveFailed, Severity::Warning, &sentence, &evidence, &command);
        findings.push(finding.about(Subject::Broker(broker.id)));
    }
}

pub(super) fn strays(facts: &Facts, findings: &mut Vec<Finding>) {
    for broker in &facts.brokers {
        let Some(strays) = &broker.condition.strays else { continue };
        let sentence = format!("Broker {} has set {} aside", broker.id, counted(strays.count, "log"));
        let evidence = "The partitions were deleted or moved while it was down, are copied anew, or are unknown to the cluster. \
                        It deletes such a directory only once the cluster has all its records. If this lasts, save what you \
                        need from the directories that end in -stray, and remove them.";
        let command = format!("ls -l {}", quoted(&strays.example));
        let finding = Finding::new(Kind::StrayLogs, Severity::Warning, &sentence, evidence, &command);
        findings.push(finding.about(Subject::Broker(broker.id)));
    }
}

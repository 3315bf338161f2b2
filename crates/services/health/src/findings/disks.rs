//! The rule about log directories.

use super::brokers::held_by;
use super::{Affected, Finding, Kind, Severity};
use crate::facts::{DiskFacts, Facts, Subject};
use crate::words::{bytes, named, span_ms};
use ottla_wire::ids::BrokerId;

const DAY_MS: i64 = 86_400_000;
/// A disk that fills up sooner is critical.
const URGENT_MS: i64 = 4 * 3_600_000;
/// A disk with a smaller part free is reported at any pace.
const FREE_SHARE_MIN: i64 = 50;
const REMEDY: &str = "Delete a topic or lower its retention, or enlarge the disk.";

pub(super) fn troubled(facts: &Facts, findings: &mut Vec<Finding>) {
    for broker in &facts.brokers {
        findings.extend(broker.disks.iter().filter_map(|disk| trouble(facts, BrokerId(broker.id), disk)));
    }
}

fn about(id: BrokerId, kind: Kind, severity: Severity, what: &str, evidence: &str) -> Finding {
    let command = format!("ottla log-dirs --describe --broker-list {id}");
    Finding::new(kind, severity, &format!("A disk of broker {id} {what}"), evidence, &command)
        .about(Subject::Broker(id.0))
}

fn trouble(facts: &Facts, id: BrokerId, disk: &DiskFacts) -> Option<Finding> {
    if disk.has_failed {
        let evidence = format!("The replicas in {} are offline. Replace the disk and restart the broker.", disk.path);
        let offline =
            Affected::among(facts, &|_, it| it.replicas.contains(&id) && (it.log.is_none() || !it.isr.contains(&id)));
        return Some(about(id, Kind::DiskFailed, Severity::Critical, "has failed", &evidence).affecting(offline));
    }
    let free = disk.free_bytes?;
    let total = disk.total_bytes?;
    let space = format!("{} has {} of {} free", disk.path, bytes(free), bytes(total));
    if disk.is_full() {
        return Some(full(facts, id, &space));
    }
    let rate = disk.fill_rate.unwrap_or(0.0);
    let left_ms = if rate > 0.0 { (free as f64 / rate * 1000.0) as i64 } else { i64::MAX };
    let finding = if left_ms < DAY_MS {
        let severity = if left_ms < URGENT_MS { Severity::Critical } else { Severity::Warning };
        let evidence = format!("{space}, and fills at {}/s.", bytes(rate as i64));
        about(id, Kind::DiskFilling, severity, &format!("will be full in {}", span_ms(left_ms)), &evidence)
    } else if free < total / FREE_SHARE_MIN {
        about(id, Kind::DiskFilling, Severity::Warning, "is almost full", &format!("{space}. {REMEDY}"))
    } else {
        return None;
    };
    Some(finding.affecting(held_by(facts, id.0)))
}

fn full(facts: &Facts, id: BrokerId, space: &str) -> Finding {
    let led = Affected::among(facts, &|_, it| it.full.contains(&id) && it.leader == Some(id));
    let consequence = if led.is_empty() {
        "Its replicas cannot follow their leaders".to_owned()
    } else {
        format!("Writes have stopped in the partitions that it leads of the {}", named("topic", &Affected::names(&led)))
    };
    about(id, Kind::DiskFull, Severity::Critical, "is full", &format!("{space}. {consequence}. {REMEDY}"))
        .affecting(Affected::among(facts, &|_, it| it.full.contains(&id)))
}

//! The rule about log directories.

use super::brokers::held_by;
use super::{Affected, Finding, Kind, Severity};
use crate::facts::{DiskFacts, Facts, Subject, TopicFacts};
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
        findings.extend(broker.condition.hung_dirs.iter().map(|path| hung(facts, BrokerId(broker.id), path)));
        if let Some(cause) = &broker.condition.storage_quota {
            let sentence = format!("The storage quota holds the producers of broker {}", broker.id);
            let evidence = format!("{cause}. {REMEDY}");
            let finding =
                Finding::new(Kind::DiskFull, Severity::Critical, &sentence, &evidence, "ottla log-dirs --describe");
            findings.push(finding.about(Subject::Broker(broker.id)).affecting(held_by(facts, broker.id)));
        }
    }
}

fn about(id: BrokerId, kind: Kind, severity: Severity, what: &str, evidence: &str) -> Finding {
    let command = format!("ottla log-dirs --describe --broker-list {id}");
    Finding::new(kind, severity, &format!("A disk of broker {id} {what}"), evidence, &command)
        .about(Subject::Broker(id.0))
}

fn hung(facts: &Facts, id: BrokerId, path: &str) -> Finding {
    let evidence = format!(
        "{path} completes no writes. Replicas in sync on other brokers take over, and partitions without one take no records. \
         Check the device with dmesg on that machine. The replicas return when it responds."
    );
    about(id, Kind::DiskHung, Severity::Critical, "hangs", &evidence).affecting(held_by(facts, id.0))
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
        return Some(full(facts, id, disk, &space));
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

fn full(facts: &Facts, id: BrokerId, disk: &DiskFacts, space: &str) -> Finding {
    let journal_bytes = facts.broker(id.0).and_then(|broker| broker.condition.journal_bytes).unwrap_or(0);
    let journal =
        if journal_bytes > 0 { format!(", and its journal takes {}", bytes(journal_bytes)) } else { String::new() };
    let evidence = format!("{space}{journal}. {} {}", consequence(facts, id), remedy(facts, id, disk, journal_bytes));
    about(id, Kind::DiskFull, Severity::Critical, "is full", &evidence)
        .affecting(Affected::among(facts, &|_, it| it.full.contains(&id)))
}

/// Internal topics are left out, because coordinators go on writing into the reserve.
fn consequence(facts: &Facts, id: BrokerId) -> String {
    let topics = |hit: &[Affected]| named("topic", &Affected::names(hit));
    let led = Affected::among(facts, &|topic, it| !topic.is_internal && it.full.contains(&id) && it.leader == Some(id));
    let short = Affected::among(facts, &|topic, it| {
        let with_room = it.isr.iter().filter(|id| !it.full.contains(id)).count();
        !topic.is_internal && it.full.contains(&id) && it.leader != Some(id) && with_room < topic.min_isr(it)
    });
    let first = if led.is_empty() {
        "Its replicas cannot follow their leaders.".to_owned()
    } else {
        format!("Writes have stopped in the partitions that it leads of the {}.", topics(&led))
    };
    if short.is_empty() {
        return first;
    }
    format!("{first} Writes with acks=all stop in the {}, where too few replicas have room.", topics(&short))
}

fn remedy(facts: &Facts, id: BrokerId, disk: &DiskFacts, journal_bytes: i64) -> String {
    if facts.lacks_controller() {
        return "Topics cannot change without a controller, so remove other files or enlarge the disk.".to_owned();
    }
    if disk.total_bytes.is_some_and(|total| disk.used_bytes.saturating_add(journal_bytes) < total / 2) {
        let used = bytes(disk.used_bytes);
        return format!("Replicas take only {used}, so look for other files, a quota, or a lack of inodes (df -i).");
    }
    let size = |topic: &TopicFacts| {
        let held = topic.partitions.iter().filter(|it| it.full.contains(&id));
        held.filter_map(|it| it.bytes).fold(0, i64::saturating_add)
    };
    // The facts may have only some topics, as for `explain`. A small one must not be offered for deletion.
    let Some(largest) =
        facts.topics.iter().max_by_key(|topic| size(topic)).filter(|topic| size(topic) > disk.used_bytes / 4)
    else {
        return REMEDY.to_owned();
    };
    let advice = if largest.settings.is_some_and(|settings| !settings.deletes) {
        "Retention does not apply to it, because its cleanup.policy lacks delete. Enlarge the disk, or shrink other topics."
    } else {
        REMEDY
    };
    format!("The topic {} takes {}. {advice}", largest.name, bytes(size(largest)))
}

//! The rule about a container whose data is not on the volume that its user has mounted.

use super::{Finding, Kind, Severity};
use crate::facts::{Facts, Subject};

pub(super) fn unused(facts: &Facts, findings: &mut Vec<Finding>) {
    for broker in &facts.brokers {
        let Some(cause) = &broker.condition.unused_mount else { continue };
        let sentence = format!("The data of broker {} will end with its container", broker.id);
        let command = format!("ottla log-dirs --describe --broker-list {}", broker.id);
        let finding = Finding::new(Kind::MountUnused, Severity::Warning, &sentence, cause, &command);
        findings.push(finding.about(Subject::Broker(broker.id)));
    }
}

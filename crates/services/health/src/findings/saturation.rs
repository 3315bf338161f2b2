//! The rule about brokers whose load uses up a resource, with the quota that would help.

use super::brokers::held_by;
use super::{Finding, Kind, Severity};
use crate::facts::{Facts, Subject};
use crate::words::{bytes, quoted};
use ottla_metadata::condition::{LoadSource, SaturatedResource, Saturation};

/// A quota for one client helps only if that client causes at least this part of the load.
const SHARE_PERCENT_MIN: u8 = 30;
/// Kafka's name for the user of a connection without a login.
const ANONYMOUS: &str = "ANONYMOUS";

pub(super) fn saturated(facts: &Facts, findings: &mut Vec<Finding>) {
    for broker in &facts.brokers {
        for saturation in &broker.condition.saturations {
            let sentence = match saturation.resource {
                SaturatedResource::Processors => format!("Requests saturate the processors of broker {}", broker.id),
                SaturatedResource::DiskReads => format!("Reads of old records saturate a disk of broker {}", broker.id),
                SaturatedResource::DiskWrites => format!("Writes saturate a disk of broker {}", broker.id),
            };
            let (evidence, command) = remedy(saturation);
            let finding = Finding::new(Kind::BrokerSaturated, Severity::Warning, &sentence, &evidence, &command);
            findings.push(finding.about(Subject::Broker(broker.id)).affecting(held_by(facts, broker.id)));
        }
    }
}

/// Returns the evidence and the command.
fn remedy(saturation: &Saturation) -> (String, String) {
    let Saturation { resource, share_percent, rate, source } = saturation;
    let byte_rate = format!("{}/s", bytes(rate.cast_signed()));
    let (quota, used) = match (source, resource) {
        (LoadSource::Handshakes { .. }, _) => ("connection_creation_rate", format!("{rate} TLS handshakes a second")),
        (_, SaturatedResource::Processors) => ("request_percentage", format!("{rate} % of a thread")),
        (_, SaturatedResource::DiskReads) => ("consumer_byte_rate", byte_rate),
        (_, SaturatedResource::DiskWrites) => ("producer_byte_rate", byte_rate),
    };
    let part = format!("the largest part of the load, {share_percent} %, with {used}");
    let limit = |who: String, entity_type: String, noun: &str, name: &str| {
        let (entity, limited) = match *share_percent >= SHARE_PERCENT_MIN && !name.is_empty() {
            true => (format!("--entity-name={}", quoted(name)), "this"),
            false => ("--entity-default".to_owned(), "each"),
        };
        (
            format!("{who} causes {part}. If others suffer, add brokers, or limit {limited} {noun} to half of that."),
            format!("ottla configs --alter {entity_type} {entity} --add-config {quota}={}", (rate / 2).max(1)),
        )
    };
    match source {
        LoadSource::Client { user, id } if user == ANONYMOUS => {
            limit(format!("The client {}", quoted(id)), "--entity-type clients".to_owned(), "client", id)
        }
        LoadSource::Client { user, id } => {
            let entity_type = format!("--entity-type users --entity-name={} --entity-type clients", quoted(user));
            limit(format!("The client {} of the user {}", quoted(id), quoted(user)), entity_type, "client of the user", id)
        }
        LoadSource::Handshakes { address } => {
            limit(format!("The address {address}"), "--entity-type ips".to_owned(), "address", address)
        }
        LoadSource::Replication => (
            format!("Followers cause {part}. If replicas are moving, execute their plan again with --additional and --throttle."),
            "ottla reassign-partitions --list".to_owned(),
        ),
        LoadSource::Unknown => (
            "No producer or consumer of this broker causes the load. Replication, share groups, lookups by time and other \
             programs also use its disks."
                .to_owned(),
            "ottla why-slow".to_owned(),
        ),
    }
}

//! Rules about slow brokers and their certificates.

use super::brokers::held_by;
use super::{Finding, Kind, Object, Severity};
use crate::facts::{Facts, Subject};
use crate::words::span_ms;
use ottla_balance::timings::{Measured, Response, causes};
use ottla_wire::ids::BrokerId;

/// A cause is a finding if it adds this much to an average request. Single slow requests need nobody.
const SLOW_MS: f64 = 100.0;
/// For this long after the return of a broker, the timings still have the requests that have waited for it.
const RETURN_MS: i64 = 45_000;
const DAY_MS: i64 = 86_400_000;
const CERTIFICATE_DAYS: i64 = 14;
/// A certificate that ends sooner is the worst kind of finding.
const URGENT_DAYS: i64 = 3;

pub(super) fn slow(facts: &Facts, findings: &mut Vec<Finding>) {
    if facts.brokers.iter().filter_map(|broker| broker.back_at).any(|back| facts.at.0 - back.0 < RETURN_MS) {
        return;
    }
    let mut brokers = Vec::new();
    for broker in &facts.brokers {
        let Some(latest) = broker.response_ms else { continue };
        // A broker is slow to respond only if two rounds agree.
        let response = Response::After(latest.min(broker.earlier_response_ms.unwrap_or(0.0)));
        brokers.push(Measured { broker: BrokerId(broker.id), response, window: broker.timings.clone() });
    }
    for cause in causes(&brokers, SLOW_MS).into_iter().filter(|cause| cause.average_ms >= SLOW_MS) {
        findings.push(Finding {
            severity: Severity::Warning,
            kind: Kind::BrokerSlow,
            object: Object::Part(Subject::Broker(cause.broker.0)),
            affected: held_by(facts, cause.broker.0),
            sentence: cause.sentence,
            evidence: format!("{} {}", cause.evidence, cause.remedy),
            command: "ottla why-slow".to_owned(),
        });
    }
}

pub(super) fn certificates(facts: &Facts, findings: &mut Vec<Finding>) {
    for broker in &facts.brokers {
        for (listener, end) in &broker.certificates {
            let left_ms = end.0.saturating_sub(facts.at.0);
            if left_ms >= CERTIFICATE_DAYS * DAY_MS {
                continue;
            }
            let when = if left_ms > 0 { format!("expires in {}", span_ms(left_ms)) } else { "has expired".to_owned() };
            findings.push(Finding {
                severity: if left_ms < URGENT_DAYS * DAY_MS { Severity::Critical } else { Severity::Warning },
                kind: Kind::CertificateExpiring,
                object: Object::Part(Subject::Broker(broker.id)),
                affected: Vec::new(),
                sentence: format!("A certificate of broker {} {when}", broker.id),
                evidence: format!(
                    "Clients refuse the listener {listener} while its certificate is expired. Renew it with ottla secure \
                     --renew or at your own certificate authority. The broker loads the new file without a restart."
                ),
                command: "ottla secure --help".to_owned(),
            });
        }
    }
}

//! Findings about Connect and the schema registry.

use super::Finding;
use crate::cluster::facts::{Facts, FailedConnector};
use crate::parts::number::counted;
use crate::parts::picture::Tone;
use crate::parts::segment;

pub(super) fn failed(facts: &Facts, findings: &mut Vec<Finding>) {
    for FailedConnector { name, tasks, failed_tasks } in &facts.connect.failed {
        let what = match *failed_tasks {
            0 => "The connector itself has stopped".to_owned(),
            failed => format!("It has lost {failed} of {}", counted(*tasks, "task")),
        };
        findings.push(Finding {
            tone: Tone::Bad,
            subject: None,
            sentence: format!("The connector {name} has failed"),
            evidence: format!("{what}. Connect restarts nothing by itself."),
            step: ("Read its trace", format!("/connectors/{}", segment(name))),
        });
    }
}

pub(super) fn unreachable(facts: &Facts, findings: &mut Vec<Finding>) {
    findings.extend(facts.connect.fault.as_ref().map(|fault| Finding {
        tone: Tone::Warn,
        subject: None,
        sentence: "The state of the connectors is unknown".to_owned(),
        evidence: fault.clone(),
        step: ("See the connectors", "/connectors".to_owned()),
    }));
}

pub(super) fn without_login(facts: &Facts, findings: &mut Vec<Finding>) {
    findings.extend(facts.without_login.iter().map(|kind| {
        Finding {
            tone: Tone::Warn,
            subject: None,
            sentence: format!("{} has no login", kind.title),
            evidence:
                "Whoever reaches its port passes over the ACLs of this cluster. Set ottla.login.enable=true in its \
                   settings; inside a broker, schema.registry.ottla.login.enable=true."
                    .to_owned(),
            step: ("See what it holds", kind.page.to_owned()),
        }
    }));
}

//! Findings about Connect and the schema registry.

use super::{Finding, named};
use crate::cluster::facts::{Facts, FailedConnector};
use crate::parts::number::counted;
use crate::parts::picture::Tone;
use crate::parts::segment;

pub(super) fn failed(facts: &Facts, findings: &mut Vec<Finding>) {
    for FailedConnector { name, tasks, failed_tasks } in &facts.connect.failed {
        let what = match *failed_tasks {
            0 => "The connector instance is in the state FAILED".to_owned(),
            1 if *tasks == 1 => "Its task is in the state FAILED".to_owned(),
            1 => format!("One of its {} is in the state FAILED", counted(*tasks, "task")),
            failed => format!("{failed} of its {} are in the state FAILED", counted(*tasks, "task")),
        };
        findings.push(Finding {
            tone: Tone::Bad,
            subject: None,
            sentence: format!("The connector {name} has failed"),
            evidence: format!("{what}. Correct the cause that the trace names, and restart it. By default, Ottla's workers also retry by themselves, and Apache Kafka's do not."),
            step: ("Read its trace", format!("/connectors/{}", segment(name))),
        });
    }
}

pub(super) fn stopped(facts: &Facts, findings: &mut Vec<Finding>) {
    let names = &facts.connect.stopped;
    findings.extend((!names.is_empty()).then(|| Finding {
        tone: Tone::Bad,
        subject: None,
        sentence: format!("The {} stopped with the built-in worker", named("connector", names)),
        evidence: "That worker has given its port to another process, which does not take its connectors. Restart ottla to \
                   run them again; its worker takes a free port if the usual one is taken."
            .to_owned(),
        step: ("See the connectors", "/connectors".to_owned()),
    }));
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

pub(super) fn silent_registry(facts: &Facts, findings: &mut Vec<Finding>) {
    findings.extend(facts.is_registry_silent.then(|| {
        Finding {
            tone: Tone::Warn,
            subject: None,
            sentence: "The schema registry does not respond to the console".to_owned(),
            evidence:
                "Records with a schema cannot be decoded unless that schema is cached. Start the registry, or correct \
                   ottla.console.schema.registry.url."
                    .to_owned(),
            step: ("See the schemas", "/schemas".to_owned()),
        }
    }));
}

pub(super) fn without_login(facts: &Facts, findings: &mut Vec<Finding>) {
    findings.extend(facts.without_login.iter().map(|kind| {
        Finding {
            tone: Tone::Warn,
            subject: None,
            sentence: format!("{} has no login", kind.title),
            evidence:
                "Anyone who reaches its port bypasses the ACLs of this cluster. Set ottla.login.enable=true in its \
                   settings; inside a broker, schema.registry.ottla.login.enable=true."
                    .to_owned(),
            step: ("See what it holds", kind.page.to_owned()),
        }
    }));
}

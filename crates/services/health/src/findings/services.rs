//! Rules about jobs, and about the servers beside the brokers.

use super::{Affected, Finding, Kind, Object, Severity};
use crate::facts::{Facts, Server, StateTopics, Subject, TopicOwner};
use crate::jobs::{self, JobState};

const ASK_CONNECT: &str = "ottla connectors list --connect WORKER-URL";
const ASK_REGISTRY: &str = "ottla schemas list --registry REGISTRY-URL";

pub(super) fn troubled_jobs(facts: &Facts, findings: &mut Vec<Finding>) {
    for job in jobs::all(facts) {
        for trouble in job.troubles {
            let severity = match trouble.state {
                JobState::Stopped => Severity::Critical,
                JobState::Waiting | JobState::Differs => Severity::Warning,
                JobState::Unknown => Severity::Unknown,
                JobState::Running | JobState::Paused => continue,
            };
            findings.push(Finding {
                kind: Kind::Job(job.kind, trouble.state),
                severity,
                object: Object::Job(job.name.clone()),
                affected: trouble.topics.iter().map(Affected::whole).collect(),
                sentence: trouble.sentence,
                evidence: trouble.reason,
                command: job.command.clone(),
            });
        }
    }
}

pub(super) fn silent(facts: &Facts, findings: &mut Vec<Finding>) {
    if let Some(fault) = &facts.connect.fault {
        let sentence = "The state of the connectors is unknown";
        findings.push(Finding::new(Kind::ConnectUnknown, Severity::Unknown, sentence, fault, ASK_CONNECT));
    }
    if facts.is_registry_silent {
        let sentence = "The schema registry does not respond to the console";
        let evidence = "Records with a schema cannot be decoded unless that schema is cached. Start the registry, or \
                        correct ottla.console.schema.registry.url.";
        findings.push(Finding::new(Kind::RegistrySilent, Severity::Warning, sentence, evidence, ASK_REGISTRY));
    }
}

/// A topic that was deleted comes back on demand, with the default policy.
pub(super) fn expiring_state(facts: &Facts, findings: &mut Vec<Finding>) {
    let has_state =
        |name| matches!(StateTopics::default().owner(name), Some(TopicOwner::Registry | TopicOwner::Connect));
    for topic in facts.topics.iter().filter(|it| has_state(&it.name) && it.settings.is_some_and(|it| it.deletes)) {
        let sentence = format!("Retention deletes the state in {}", topic.name);
        let evidence = "Its server does not start with this cleanup.policy. If the topic was deleted, save what the running \
                        server still has before you restart it, or restore the topic from a backup.";
        let command = format!("ottla configs --alter --topic {} --add-config cleanup.policy=compact", topic.name);
        let finding = Finding::new(Kind::StateTopicExpires, Severity::Critical, &sentence, evidence, &command);
        findings.push(finding.about(Subject::Topic(topic.name.clone())));
    }
}

pub(super) fn without_login(facts: &Facts, findings: &mut Vec<Finding>) {
    let evidence = "Anyone who reaches its port bypasses the ACLs of this cluster. Set ottla.login.enable=true in its \
                    settings; inside a broker, schema.registry.ottla.login.enable=true.";
    let open = |kind, sentence, command| Finding::new(kind, Severity::Warning, sentence, evidence, command);
    findings.extend(facts.without_login.iter().map(|server| match server {
        Server::Connect => open(Kind::ConnectWithoutLogin, "Connect has no login", ASK_CONNECT),
        Server::Registry => open(Kind::RegistryWithoutLogin, "The schema registry has no login", ASK_REGISTRY),
    }));
}

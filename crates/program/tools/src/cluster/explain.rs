//! `ottla explain`: why a topic or a partition is as it is, and what to do.

use crate::connection::Bootstrap;
use crate::failure::Failure;
use crate::output::{self, json};
use crate::survey::{Surveyor, finding_as_json, paragraph};
use ottla_balance::{Remote, Verdict};
use ottla_client::{Admin, TopicPartition};
use ottla_health::facts::Facts;
use ottla_health::findings::{Finding, find_for};
use ottla_health::survey::StatusTopics;
use serde_json::{Value, json};

/// Say why a topic or a partition is under-replicated, offline or moving, and what to do.
#[derive(clap::Args, Debug)]
pub struct Arguments {
    /// A topic, such as orders, or one of its partitions, such as orders-3.
    #[arg(value_name = "TOPIC[-PARTITION]")]
    name: String,
    #[command(flatten)]
    bootstrap: Bootstrap,
}

/// Prints the state of the replicas, and then the findings that affect the topic or the partition.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let admin = arguments.bootstrap.admin()?;
    let survey =
        || Ok::<_, Failure>(Surveyor::connect(arguments.bootstrap.settings()?)?.all(StatusTopics::Named(Vec::new()))?);
    let facts = survey()?;
    let mut findings = findings(&facts, &arguments.name);
    // Without a controller, the metadata calls dead replicas in sync, and reassignments cannot be listed.
    let details = if facts.lacks_controller() {
        Ok(Vec::new())
    } else {
        details(admin, &arguments.name, &verdict(&facts, &findings))
    };
    // The details may have waited until a silent broker was fenced.
    if !facts.lacks_controller() && facts.brokers.iter().any(|broker| !broker.is_down && broker.response_ms.is_none()) {
        findings = self::findings(&survey()?, &arguments.name);
    }
    let paragraphs: Vec<String> = details.iter().flatten().cloned().chain(findings.iter().map(paragraph)).collect();
    if !paragraphs.is_empty() {
        let findings = findings.iter().map(|finding| finding_as_json(finding, &arguments.bootstrap));
        json::whole(|| json!({ "details": details.as_ref().ok(), "findings": findings.collect::<Value>() }));
        output::line(paragraphs.join("\n\n"));
    }
    details.map(drop)
}

/// A name may fit both a partition and a topic.
fn findings(facts: &Facts, name: &str) -> Vec<Finding> {
    let place = name.rsplit_once('-').and_then(|(topic, number)| Some((topic, number.parse().ok()?)));
    let place = place.filter(|(topic, number)| facts.partition(topic, *number).is_some());
    let mut found = place.map(|(topic, number)| find_for(facts, topic, Some(number))).unwrap_or_default();
    if place.is_none() || facts.topic(name).is_some() {
        found.extend(find_for(facts, name, None));
    }
    found
}

fn verdict(facts: &Facts, findings: &[Finding]) -> Verdict {
    let mut full = Vec::new();
    for topic in &facts.topics {
        for (number, partition) in (0..).zip(&topic.partitions) {
            full.extend(partition.full.iter().map(|id| (TopicPartition::new(&*topic.name, number), *id)));
        }
    }
    Verdict { has_findings: !findings.is_empty(), full }
}

fn details(admin: Admin, name: &str, verdict: &Verdict) -> Result<Vec<String>, Failure> {
    // The command changes nothing, so a signal may end it at any time.
    let is_stopped_within = &|time| {
        std::thread::sleep(time);
        false
    };
    let cluster = Remote { admin, is_stopped_within };
    ottla_balance::explain_name(&cluster, name, verdict).map_err(Failure::of)
}

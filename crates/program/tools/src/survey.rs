//! How tools read the facts of a cluster, and print its findings.

use crate::connection::{Bootstrap, Properties, admin_client, limit_waits, named_brokers};
use crate::failure::{Failure, While};
use crate::output;
use ottla_client::{Client, RequestError, Wait};
use ottla_health::facts::{Facts, Subject};
use ottla_health::findings::{Finding, Object, needs_rates};
use ottla_health::survey::{self, REQUEST_TIMEOUT_MS, Rounds, StatusTopics};
use ottla_host::real::Runtime;
use serde_json::{Value, json};
use std::time::Duration;

/// Time between two rounds for the pace of groups. Consumers commit every 5 s by default.
const WATCHING: Duration = Duration::from_secs(12);
const EXTRA_FETCHING: Duration = Duration::from_secs(9);

/// A client that gives up on a silent broker within seconds.
pub struct Surveyor {
    client: Client,
    runtime: Runtime,
}

impl Surveyor {
    /// Connects to the brokers that the settings name.
    pub fn connect(mut settings: Properties) -> Result<Surveyor, Failure> {
        limit_waits(&mut settings, &REQUEST_TIMEOUT_MS.to_string());
        // Under this id, brokers also show the ends of topics that are being switched or restored.
        settings.entry("client.id".to_owned()).or_insert_with(|| "ottla-health".to_owned());
        Surveyor::with(admin_client(named_brokers(&settings).unwrap_or_default(), &settings)?)
    }

    /// Uses a client that is connected.
    pub fn with(client: Client) -> Result<Surveyor, Failure> {
        Ok(Surveyor { client, runtime: Runtime::start(1).during(|| "start a thread".to_owned())? })
    }

    /// Reads the brokers, their replicas and the quorum.
    pub fn replicas(&self) -> Result<Facts, RequestError> {
        survey::read_replicas(&self.runtime.host(), &self.client).wait()
    }

    /// Reads all facts. It reads them twice if the verdict on a group depends on its pace.
    pub(crate) fn all(&self, status_topics: StatusTopics) -> Result<Facts, RequestError> {
        let host = self.runtime.host();
        let mut rounds = Rounds::default();
        rounds.status_topics = status_topics;
        rounds.extra_fetching = EXTRA_FETCHING;
        let first = rounds.read(&host, &self.client, &Facts::default()).wait()?;
        if !needs_rates(&first) || first.lacks_controller() {
            return Ok(first);
        }
        output::note(format_args!("Watching for {} s whether the groups that lag catch up.", WATCHING.as_secs()));
        std::thread::sleep(WATCHING);
        rounds.read(&host, &self.client, &first).wait()
    }
}

/// Returns the next command of a finding, for the cluster that the user has named.
pub(crate) fn next_command(finding: &Finding, bootstrap: &Bootstrap) -> String {
    let connects = |line: &&str| !line.ends_with("--help") && !line.starts_with("dump-log");
    let Some(line) = finding.command.strip_prefix("ottla ").filter(connects) else {
        return finding.command.clone();
    };
    let (tool, rest) = line.split_at(line.find(' ').unwrap_or(line.len()));
    format!("ottla {tool}{}{rest}", bootstrap.as_typed())
}

/// Returns the two lines that state a finding.
pub(crate) fn paragraph(finding: &Finding) -> String {
    let Finding { kind, severity, sentence, evidence, .. } = finding;
    format!("{} {}: {}.\n  {}", severity.name(), kind.name(), printable(sentence), printable(evidence))
}

/// Replaces control characters. Clients choose the names of groups, which must not steer the operator's terminal.
pub(crate) fn printable(text: &str) -> String {
    text.replace(char::is_control, "\u{fffd}")
}

/// Returns a finding for `--json`.
pub(crate) fn finding_as_json(finding: &Finding, bootstrap: &Bootstrap) -> Value {
    let object = match &finding.object {
        Object::Cluster => json!({ "kind": "cluster", "name": null }),
        Object::Part(Subject::Broker(id)) => json!({ "kind": "broker", "name": id.to_string() }),
        Object::Part(Subject::Topic(name)) => json!({ "kind": "topic", "name": &**name }),
        Object::Part(Subject::Group(name)) => json!({ "kind": "group", "name": &**name }),
        Object::Job(name) => json!({ "kind": "job", "name": name }),
    };
    json!({
        "name": finding.kind.name(),
        "severity": finding.severity.name(),
        "object": object,
        "topics": finding.affected.iter().map(|affected| &*affected.topic).collect::<Value>(),
        "summary": finding.sentence,
        "consequence": finding.evidence,
        "command": next_command(finding, bootstrap),
    })
}

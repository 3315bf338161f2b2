//! `ottla health`: the findings and the jobs of a cluster, for people and for scripts.

use crate::connection::Bootstrap;
use crate::failure::Failure;
use crate::output::{self, json};
use crate::survey::{Surveyor, finding_as_json, next_command, paragraph, printable};
use ottla_health::facts::Facts;
use ottla_health::findings::{self, Finding, Kind, Severity};
use ottla_health::jobs::{self, Job, JobKind, JobState};
use ottla_health::survey::StatusTopics;
use ottla_health::words::{counted, span_ms};
use serde_json::{Value, json};

/// The exit code if nothing was found, but not everything could be read.
const UNKNOWN: u8 = 2;

/// Say what needs the operator: ends with 0 if nothing does, 1 if something does, and 2 if that is unknown.
#[derive(clap::Args, Debug)]
pub struct Arguments {
    #[command(flatten)]
    bootstrap: Bootstrap,
    /// Leave out the findings with these names, or only those of one object, such as single-replica,group-behind:billing.
    #[arg(long, value_name = "NAME[:OBJECT]", value_delimiter = ',', value_parser = accepted)]
    ignore: Vec<AcceptedFinding>,
    /// The status.storage.topic of Connect's workers, if health does not find it; may be repeated.
    #[arg(long, value_name = "TOPIC")]
    connect_status_topic: Vec<String>,
}

/// A finding that the operator accepts, for one object or for all.
#[derive(Clone, Debug)]
struct AcceptedFinding {
    kind: Kind,
    object: Option<String>,
}

fn accepted(text: &str) -> Result<AcceptedFinding, &'static str> {
    let (name, object) = text.split_once(':').map_or((text, None), |(name, object)| (name, Some(object.to_owned())));
    match Kind::named(name) {
        Some(Kind::ClusterUnreachable) => Err("nothing is known of a cluster that does not respond"),
        Some(_) if object.as_deref() == Some("") => {
            Err("the name of a group, topic or job, or a broker's id, must follow the colon")
        }
        Some(kind) => Ok(AcceptedFinding { kind, object }),
        None => Err("no finding has this name"),
    }
}

impl AcceptedFinding {
    /// A query is also known by its title.
    fn covers(&self, facts: &Facts, finding: &Finding) -> bool {
        let name = finding.object.name();
        let names = [&*name, facts.query_title(&name), facts.group_title(&name)];
        self.kind == finding.kind && self.object.as_deref().is_none_or(|object| names.contains(&object))
    }
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let facts = read(arguments).unwrap_or_else(|why| match &why.cause {
        Some(error) => Facts::default().failed_by(error),
        None => Facts { fault: Some(why.to_string()), ..Facts::default() },
    });
    let mut findings = findings::find(&facts);
    let mut notices = findings::notices(&facts, &findings);
    let is_ignored = |finding: &mut Finding| arguments.ignore.iter().any(|it| it.covers(&facts, finding));
    let ignored = findings.extract_if(.., is_ignored).chain(notices.extract_if(.., is_ignored)).count();
    let worst = findings.iter().map(|finding| finding.severity).min();
    let jobs = jobs::all(&facts);
    json::whole(|| {
        json!({
            "status": worst.map_or("ok", Severity::name),
            "cluster_id": facts.fault.is_none().then_some(&facts.cluster_id),
            "findings": findings.iter().map(|it| finding_as_json(it, &arguments.bootstrap)).collect::<Value>(),
            "notices": notices.iter().map(|it| finding_as_json(it, &arguments.bootstrap)).collect::<Value>(),
            "ignored": ignored,
            "jobs": jobs.iter().map(job_as_json).collect::<Value>(),
        })
    });
    let ignored = if ignored > 0 { format!(" Ignored: {}.", counted(ignored, "finding")) } else { String::new() };
    output::line(headline(&facts, &findings, notices.len()) + &ignored);
    for finding in findings.iter().chain(&notices) {
        let command = printable(&next_command(finding, &arguments.bootstrap));
        output::line(format_args!("\n{}\n  Next: {command}", paragraph(finding)));
    }
    print_jobs(&facts, &jobs);
    match worst {
        None | Some(Severity::Notice) => Ok(()),
        Some(Severity::Critical | Severity::Warning) => Err(Failure::silent()),
        Some(Severity::Unknown) => Err(Failure::silent().with_code(UNKNOWN)),
    }
}

fn read(arguments: &Arguments) -> Result<Facts, Failure> {
    let named = &arguments.connect_status_topic;
    let status_topics = if named.is_empty() { StatusTopics::Usual } else { StatusTopics::Named(named.clone()) };
    Surveyor::connect(arguments.bootstrap.settings()?)?.all(status_topics).map_err(Failure::of_request)
}

fn headline(facts: &Facts, findings: &[Finding], notices: usize) -> String {
    match findings.iter().filter(|finding| finding.severity != Severity::Unknown).count() {
        0 if findings.is_empty() && notices > 0 => format!("{} may need you.", counted(notices, "thing")),
        0 if findings.is_empty() => format!(
            "Nothing needs you in {}, {} and {}.",
            counted(facts.user_topics().count(), "topic"),
            counted(facts.groups.len(), "group"),
            counted(facts.brokers.len(), "broker")
        ),
        0 => "It is unknown whether something needs you.".to_owned(),
        1 => "1 thing needs you.".to_owned(),
        things => format!("{things} things need you."),
    }
}

fn print_jobs(facts: &Facts, jobs: &[Job]) {
    let row = |job: &Job| {
        let since = job.worst().and_then(|trouble| trouble.since);
        let since = since.map_or("-".to_owned(), |at| span_ms(facts.at.0.saturating_sub(at.0)) + " ago");
        let name = if job.kind == JobKind::Connector { facts.query_title(&job.name) } else { &job.name };
        [job.kind.name().to_owned(), printable(name), state_in_words(facts, job).to_owned(), since]
    };
    if !jobs.is_empty() {
        output::line("");
        output::table(&["JOB", "NAME", "STATE", "SINCE"], &jobs.iter().map(row).collect::<Vec<_>>());
    }
}

/// A connector has no copy that could differ, so its row says what it does.
fn state_in_words(facts: &Facts, job: &Job) -> &'static str {
    let connector = facts.connect.connectors.iter().find(|it| job.kind == JobKind::Connector && it.name == job.name);
    match connector.filter(|_| job.state() == JobState::Differs) {
        Some(connector) if connector.flow.omission.is_some() => "leaves out rows",
        Some(_) => "skips records",
        None => job.state().name(),
    }
}

fn job_as_json(job: &Job) -> Value {
    json!({
        "kind": job.kind.name(),
        "name": job.name,
        "state": job.state().name(),
        "since_ms": job.worst().and_then(|trouble| trouble.since).map(|at| at.0),
        "reason": job.worst().map(|trouble| &trouble.reason),
    })
}

//! Connectors as jobs.

use super::{Job, JobKind, JobState, Trouble};
use crate::facts::{ConnectorFacts, Facts, FlowFacts};
use crate::words::{counted, exact, quoted};

const FAILED: &str = "FAILED";
const UNASSIGNED: &str = "UNASSIGNED";

pub(super) fn jobs(facts: &Facts) -> impl Iterator<Item = Job> {
    let listed = facts.connect.connectors.iter().map(|connector| {
        let is_paused = ["PAUSED", "STOPPED"].contains(&connector.state.as_str());
        let hindrance = || without_worker(facts, connector).or_else(|| blocked(facts, connector));
        let trouble = failure(facts, connector).or_else(|| hindrance().filter(|_| !is_paused));
        let mut job = Job { is_paused, ..job(&connector.name, trouble) };
        if job.troubles.is_empty() && !is_paused {
            job.troubles.extend(omitting(facts, connector).into_iter().chain(skipping(facts, connector)));
        }
        if let Some(url) = &connector.worker_url {
            job.command = format!("ottla connectors status {} --connect {}", quoted(&connector.name), quoted(url));
        }
        job
    });
    listed.chain(facts.connect.stopped.iter().map(|name| job(name, Some(left_behind(facts, name)))))
}

/// Returns the start of a sentence about a connector.
fn subject(facts: &Facts, connector: &str) -> String {
    facts.query(connector).map_or_else(|| format!("The connector {connector}"), |it| format!("The query {}", it.title))
}

fn job(name: &str, trouble: Option<Trouble>) -> Job {
    Job {
        kind: JobKind::Connector,
        name: name.to_owned(),
        is_paused: false,
        troubles: Vec::from_iter(trouble),
        command: "ottla connectors list --connect WORKER-URL".to_owned(),
    }
}

fn failure(facts: &Facts, connector: &ConnectorFacts) -> Option<Trouble> {
    let tasks = counted(connector.tasks.len(), "task");
    let what = match connector.tasks.iter().filter(|state| *state == FAILED).count() {
        0 if connector.state != FAILED => return None,
        0 => "The connector instance is".to_owned(),
        1 if connector.tasks.len() == 1 => "Its task is".to_owned(),
        1 => format!("One of its {tasks} is"),
        failed => format!("{failed} of its {tasks} are"),
    };
    let reason = format!(
        "{what} in the state FAILED. Correct the cause that the trace names, and restart it. By default, Ottla's workers \
         also retry by themselves, and Apache Kafka's do not."
    );
    Some(Trouble::new(JobState::Stopped, format!("{} has failed", subject(facts, &connector.name)), reason))
}

fn without_worker(facts: &Facts, connector: &ConnectorFacts) -> Option<Trouble> {
    let sentence = format!("{} has no worker", subject(facts, &connector.name));
    if facts.connect.lacks_workers {
        let reason = "It moves no records, because no worker of Connect runs. Start one.";
        return Some(Trouble::new(JobState::Stopped, sentence, reason.to_owned()));
    }
    let reason =
        "It or one of its tasks is UNASSIGNED. That is normal during a rebalance. If it lasts, check the workers.";
    let is_unassigned = connector.tasks.iter().chain([&connector.state]).any(|state| state == UNASSIGNED);
    (is_unassigned && connector.flow.blocker.is_none())
        .then(|| Trouble::new(JobState::Waiting, sentence, reason.to_owned()))
}

fn blocked(facts: &Facts, connector: &ConnectorFacts) -> Option<Trouble> {
    let reason = connector.flow.blocker.clone()?;
    Some(Trouble::new(JobState::Waiting, format!("{} is held up", subject(facts, &connector.name)), reason))
}

fn omitting(facts: &Facts, connector: &ConnectorFacts) -> Option<Trouble> {
    let reason = connector.flow.omission.clone()?;
    Some(Trouble::new(JobState::Differs, format!("{} leaves out rows", subject(facts, &connector.name)), reason))
}

fn skipping(facts: &Facts, connector: &ConnectorFacts) -> Option<Trouble> {
    let FlowFacts { read, skipped: skipped @ 1.., skip_reason, .. } = &connector.flow else { return None };
    let share = format!("{} of {}", exact(*skipped), counted(*read, "recent record"));
    let cause = skip_reason
        .as_ref()
        .map_or("With errors.log.enable=true, the worker's log has the reasons.".to_owned(), |why| {
            format!("The last reason: {why}")
        });
    let reason = format!("They do not reach its target. {cause}");
    Some(Trouble::new(JobState::Differs, format!("{} has skipped {share}", subject(facts, &connector.name)), reason))
}

fn left_behind(facts: &Facts, name: &str) -> Trouble {
    let reason = "That worker has given its port to another process, which does not take its connectors. Restart ottla to \
                  run them again; its worker takes a free port if the usual one is taken.";
    let sentence = format!("{} stopped with the built-in worker", subject(facts, name));
    Trouble::new(JobState::Stopped, sentence, reason.to_owned())
}

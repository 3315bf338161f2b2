//! Connectors as jobs.

use super::{Job, JobKind, JobState, Trouble};
use crate::facts::{ConnectorFacts, Facts};
use crate::words::counted;

const FAILED: &str = "FAILED";
const UNASSIGNED: &str = "UNASSIGNED";

pub(super) fn jobs(facts: &Facts) -> impl Iterator<Item = Job> {
    let listed = facts.connect.connectors.iter().map(|connector| {
        let is_paused = ["PAUSED", "STOPPED"].contains(&connector.state.as_str());
        let trouble = failure(facts, connector).or_else(|| without_worker(facts, connector).filter(|_| !is_paused));
        Job { is_paused, ..job(&connector.name, trouble) }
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
    is_unassigned.then(|| Trouble::new(JobState::Waiting, sentence, reason.to_owned()))
}

fn left_behind(facts: &Facts, name: &str) -> Trouble {
    let reason = "That worker has given its port to another process, which does not take its connectors. Restart ottla to \
                  run them again; its worker takes a free port if the usual one is taken.";
    let sentence = format!("{} stopped with the built-in worker", subject(facts, name));
    Trouble::new(JobState::Stopped, sentence, reason.to_owned())
}

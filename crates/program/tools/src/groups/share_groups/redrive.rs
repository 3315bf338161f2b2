//! `--redrive`: sends the records of a group's dead letters back, each once.

use super::Arguments;
use crate::clients::Stop;
use crate::failure::Failure;
use crate::output;
use crate::output::counted;
use crate::output::progress::{Amount, Progress};
use ottla_client::admin::{DeadLetters, LeftOut, RangeError, RedriveError, RedriveProgress, SentBack};
use ottla_client::{Client, Wait};
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

/// What the first Ctrl-C leaves behind.
const STOPPED: &str = "Stopped. Nothing goes on in the cluster. Run the command again for the remaining dead letters.";
/// What a second Ctrl-C leaves behind.
const ABANDONED: &str = "Stopped at once. A transaction may be open, and holds back readers with read_committed until it \
    times out. Run the command again: it aborts that transaction and goes on.";

/// Sends the dead letters back that exist when it starts, and says what it has done. Ctrl-C ends it between two transactions.
pub(super) fn run(client: &Client, groups: &[String], arguments: &Arguments) -> Result<(), Failure> {
    let stop = Stop::listen_with_last_words(if arguments.options.execute { ABANDONED } else { "" })?;
    for group in groups {
        let sent = send(client, group, arguments, &stop, arguments.options.timeout()?).map_err(failure)?;
        if sent.is_empty() && !stop.is_asked() {
            output::line(format_args!("The group {group} has no dead letters to send back."));
        }
        print(sent, arguments);
        if stop.is_asked() {
            return Err(Failure::new(STOPPED));
        }
    }
    Ok(())
}

fn send(
    client: &Client,
    group: &str,
    arguments: &Arguments,
    stop: &Stop,
    timeout: Duration,
) -> Result<Vec<SentBack>, RedriveError> {
    let progress = Arc::new(Progress::new(|Amount { done, total }| format!("{done} of {total} dead letters")));
    let shown = Arc::clone(&progress);
    let stop = stop.clone();
    let watch = move |RedriveProgress { done, total, .. }| {
        shown.show(Amount { done, total });
        if stop.is_asked() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    };
    let letters = DeadLetters::of(group).timeout(timeout).watch(watch);
    let letters = arguments.to.iter().fold(letters, DeadLetters::to);
    let mut list = |LeftOut { letter, place, offset, why }| {
        progress.line(format_args!("Not sent: offset {offset} of {place} (letter {letter}): {why}."));
    };
    match arguments.options.execute {
        true => letters.redrive(&client.admin(), &mut list).wait(),
        false => letters.rehearse(&client.admin(), &mut list).wait(),
    }
}

fn print(sent: Vec<SentBack>, arguments: &Arguments) {
    let verb = if arguments.options.execute { "went" } else { "would go" };
    let sees = if arguments.options.execute { "will see" } else { "would see" };
    for SentBack { topic, records, other_readers } in sent {
        let back = if arguments.to.is_some() { "to" } else { "back to" };
        let warning = |other| format!(" The group {other} also reads {topic} and {sees} them again.");
        let others: String = other_readers.iter().map(warning).collect();
        output::line(format_args!("{} {verb} {back} {topic}.{others}", counted(records, "dead letter")));
    }
}

/// Adds the option that helps.
fn failure(error: RedriveError) -> Failure {
    match error {
        RedriveError::Request(error) => error.into(),
        RedriveError::Read(error) => error.into(),
        RedriveError::UnknownTarget(to) => Failure::new(format!("The topic {to} of --to does not exist.")),
        RedriveError::UnknownOrigin(_) => Failure::new(format!("{error}; --to TOPIC sends their copies elsewhere.")),
        RedriveError::NoTopic(_) | RedriveError::UnknownTopic(_) | RedriveError::Write(_) => {
            Failure::new(error.to_string())
        }
    }
}

impl From<RangeError> for Failure {
    fn from(error: RangeError) -> Failure {
        match error {
            RangeError::Silent(..) => Failure::new(format!("{error}; --timeout allows more")),
            RangeError::Start(_) | RangeError::Consume(_) => Failure::new(error.to_string()),
        }
    }
}

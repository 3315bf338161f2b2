//! `--redrive`: sends the records of a group's dead letters back, each once.

use super::Arguments;
use crate::failure::Failure;
use crate::output;
use crate::output::counted;
use ottla_client::admin::{DeadLetters, LeftOut, RangeError, RedriveError, SentBack};
use ottla_client::{Client, Wait};
use std::time::Duration;

/// Sends the dead letters back that exist when it starts, and says what it has done.
pub(super) fn run(client: &Client, group: &str, arguments: &Arguments) -> Result<(), Failure> {
    let letters = DeadLetters::of(group).timeout(Duration::from_millis(arguments.options.timeout));
    let letters = arguments.to.iter().fold(letters, DeadLetters::to);
    let mut list = |LeftOut { letter, place, offset, why }| {
        output::line(format_args!("Not sent: offset {offset} of {place} (letter {letter}): {why}."));
    };
    let (sent, verb, sees) = match arguments.options.execute {
        true => (letters.redrive(&client.admin(), &mut list).wait(), "went", "will see"),
        false => (letters.rehearse(&client.admin(), &mut list).wait(), "would go", "would see"),
    };
    let sent = sent.map_err(failure)?;
    if sent.is_empty() {
        output::line(format_args!("The group {group} has no dead letters to send back."));
    }
    for SentBack { topic, records, other_readers } in sent {
        let back = if arguments.to.is_some() { "to" } else { "back to" };
        let warning = |other| format!(" The group {other} also reads {topic} and {sees} them again.");
        let others: String = other_readers.iter().map(warning).collect();
        output::line(format_args!("{} {verb} {back} {topic}.{others}", counted(records, "dead letter")));
    }
    Ok(())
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

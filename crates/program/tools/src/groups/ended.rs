//! How an action of the group tools ends, and how they refuse options.

use super::options::Options;
use crate::connection::Trouble;
use crate::failure::Failure;
use crate::output;
use ottla_client::RequestError;
use std::sync::atomic::{AtomicBool, Ordering};

/// Whether this run has printed a refusal. The tools go on after one, with the next group or partition.
static HAS_REFUSAL: AtomicBool = AtomicBool::new(false);

/// How an action ends that does not end well.
pub(super) enum Ended {
    /// The arguments make no sense: to standard error, exit code 1.
    Usage(String),
    /// It was refused or broke: to standard output, as Kafka's tool does.
    Failed(String),
}

impl From<Trouble> for Ended {
    /// Kafka's tool prints the exception that wraps the refusal.
    fn from(trouble: Trouble) -> Ended {
        Ended::Failed(trouble.to_string())
    }
}

impl From<RequestError> for Ended {
    fn from(error: RequestError) -> Ended {
        Trouble::from(error).into()
    }
}

impl From<Failure> for Ended {
    fn from(failure: Failure) -> Ended {
        Ended::Failed(failure.to_string())
    }
}

impl Ended {
    /// A refusal that Kafka's tools wrap once more.
    pub(super) fn wrapped(trouble: impl Into<Trouble>) -> Ended {
        match trouble.into() {
            Trouble::Broken(failure) => failure.into(),
            refused => Ended::Failed(format!("java.util.concurrent.ExecutionException: {refused}")),
        }
    }

    /// A refusal that Kafka's tools print without the name of its exception.
    pub(super) fn plain(error: RequestError) -> Ended {
        Ended::Failed(Trouble::from(error).text())
    }

    /// Ends a tool for groups of a `kind`. What has failed on the way is printed to standard output, and is no failure here.
    /// Scripts for Kafka rely on both.
    pub(super) fn finish(result: Result<(), Ended>, kind: &str) -> Result<(), Failure> {
        match result {
            Ok(()) => Ok(()),
            Err(Ended::Usage(text)) => Err(Failure::new(text)),
            Err(Ended::Failed(text)) => {
                print_error(&format!("Executing {kind} group command failed due to {text}"));
                Ok(())
            }
        }
    }
}

/// Refuses the arguments.
pub(super) fn usage<T>(text: impl Into<String>) -> Result<T, Ended> {
    Err(Ended::Usage(text.into()))
}

/// Refuses the arguments with the text of the first rule that they break.
pub(super) fn refuse(faults: &[(bool, &str)]) -> Result<(), Ended> {
    faults.iter().find(|(is_wrong, _)| *is_wrong).map_or(Ok(()), |(_, text)| usage(*text))
}

/// Refuses the arguments if two of these options are given.
pub(super) fn exclude<const N: usize>(options: [(&str, bool); N]) -> Result<(), Ended> {
    let mut given = options.into_iter().filter(|(_, given)| *given);
    let Some(((option, _), (other, _))) = given.next().zip(given.next()) else { return Ok(()) };
    usage(format!("Option \"[{option}]\" can't be used with option \"[{other}]\""))
}

/// Returns how many of the options are given.
pub(super) fn count(options: &[bool]) -> usize {
    options.iter().filter(|is_given| **is_given).count()
}

/// Prints a failure to standard output, as Kafka's tools for groups do.
pub(super) fn print_error(text: &str) {
    note_refusal();
    output::problem(format_args!("\nError: {text}"));
}

/// Notes a refusal that the caller prints itself.
pub(super) fn note_refusal() {
    HAS_REFUSAL.store(true, Ordering::Relaxed);
}

/// Fails if a rewind or a deletion was refused, even in part. Under the name of Kafka's script, the exit code stays 0.
pub(super) fn check_change(options: &Options) -> Result<(), Failure> {
    let is_change = !options.list && !options.describe;
    if is_change && HAS_REFUSAL.load(Ordering::Relaxed) { Err(Failure::ignored_by_kafka()) } else { Ok(()) }
}

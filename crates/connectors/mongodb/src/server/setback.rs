//! Why a command has failed, and how a task waits for the next try.

use mongodb::error::{Error, ErrorKind, WriteFailure};
use ottla_connector::{Done, Fault, Wait, begin_wait, host};
use ottla_host::{Backoff, Monotonic};
use std::time::Duration;

pub(super) const COMMAND_NOT_FOUND: i32 = 59;
pub(crate) const UNAUTHORIZED: i32 = 13;
/// The codes of networks, elections, shutdowns, lost cursors, conflicts of transactions, moving shards and overload.
const PASSING: [i32; 34] = [
    6, 7, 24, 43, 46, 50, 63, 64, 89, 91, 112, 133, 134, 150, 175, 189, 202, 225, 234, 237, 246, 251, 262, 365, 388,
    462, 9001, 10107, 11600, 11601, 11602, 13388, 13435, 13436,
];
/// Azure's servers send this code when a client exceeds its rate.
const THROTTLED: i32 = 16500;
const PASSING_LABELS: [&str; 4] =
    ["TransientTransactionError", "RetryableWriteError", "ResumableChangeStreamError", "RetryableError"];
const BACKOFF: Backoff = Backoff::up_to(Duration::from_millis(10), Duration::from_secs(1));
/// Setbacks that last for less than this, such as most conflicts, are not shown.
const QUIET: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(crate) enum Setback {
    /// The cause may pass.
    Later(String),
    /// A person must act.
    Stuck(String),
}

/// Counts the setbacks in a row, and shows the last one in the task's status.
#[derive(Default)]
pub(crate) struct Patience {
    since: Option<Monotonic>,
    failures: u32,
    shown: Option<(String, Wait)>,
}

/// Returns the server's code.
pub(crate) fn code_of(error: &Error) -> Option<i32> {
    match &*error.kind {
        ErrorKind::Command(error) => Some(error.code),
        ErrorKind::Write(WriteFailure::WriteConcernError(error)) => Some(error.code),
        _ => None,
    }
}

impl Setback {
    pub(crate) fn is_passing(code: i32) -> bool {
        PASSING.contains(&code) || code == THROTTLED
    }

    pub(crate) fn of_code(hosts: &str, code: i32, message: &str) -> Setback {
        // The server quotes the command, and with it the records.
        let message = message.split(" to execute command ").next().unwrap_or(message);
        let why = format!("MongoDB at {hosts} returns error {code}: {}", message.trim_end_matches('.'));
        match code {
            UNAUTHORIZED => Setback::Stuck(format!("{why}. Check the user in connection.uri and its roles")),
            _ if Setback::is_passing(code) => Setback::Later(why),
            _ => Setback::Stuck(why),
        }
    }

    pub(super) fn of_error(hosts: &str, error: &Error) -> Setback {
        let setback = match &*error.kind {
            ErrorKind::Command(error) => Setback::of_code(hosts, error.code, &error.message),
            ErrorKind::Write(WriteFailure::WriteConcernError(error)) => {
                Setback::of_code(hosts, error.code, &error.message)
            }
            ErrorKind::Authentication { message, .. } => {
                return Setback::Stuck(format!(
                    "MongoDB at {hosts} refuses the login: {}. Check user, password and authSource in connection.uri",
                    message.trim_end_matches('.')
                ));
            }
            ErrorKind::ServerSelection { message, .. } => Setback::Later(format!(
                "no suitable server of connection.uri is available: {}",
                servers(hosts, message)
            )),
            kind @ (ErrorKind::Io(_) | ErrorKind::ConnectionPoolCleared { .. } | ErrorKind::DnsResolve { .. }) => {
                Setback::Later(format!("the connection to MongoDB at {hosts} is broken: {kind}"))
            }
            kind => Setback::Stuck(format!("MongoDB at {hosts} cannot be used: {kind}")),
        };
        match setback {
            Setback::Stuck(why) if PASSING_LABELS.iter().any(|label| error.contains_label(label)) => {
                Setback::Later(why)
            }
            other => other,
        }
    }
}

/// Returns the address and the error or role of each server in the driver's description of a deployment.
fn servers(hosts: &str, description: &str) -> String {
    let state = |server: &str| {
        let address = server.split(',').next()?;
        let error = server.split_once("Error: Kind: ").and_then(|(_, error)| error.split(", labels").next());
        Some(match (error, server.split_once("Type: ")?.1.split([',', ' ']).next()?) {
            (Some(error), _) => format!("{address}: {}", error.trim_start_matches("I/O error: ")),
            (None, "Unknown") => format!("{address} has not responded"),
            (None, role) => format!("{address} is {role}"),
        })
    };
    let states: Vec<String> = description.split("{ Address: ").skip(1).filter_map(state).collect();
    if states.is_empty() {
        format!("{hosts} has no member of the replica set that the URI names")
    } else {
        states.join("; ")
    }
}

impl From<Setback> for Fault {
    fn from(setback: Setback) -> Fault {
        match setback {
            Setback::Later(why) => Fault::Retry(why),
            Setback::Stuck(why) => Fault::Stuck(why),
        }
    }
}

impl Patience {
    /// Pauses before the next try, or returns the fault if a person must act.
    pub(crate) async fn bear(&mut self, setback: Setback) -> Done {
        let Setback::Later(why) = setback else { return Err(setback.into()) };
        let host = host();
        let now = host.clock.monotonic();
        if now - *self.since.get_or_insert(now) >= QUIET {
            self.show_retry(&why);
        }
        self.failures = self.failures.saturating_add(1);
        let pause = BACKOFF.after(self.failures);
        // Writers that conflict must not return at the same time.
        let jitter = Duration::from_micros(host.chance.below("mongodb pause", pause.as_micros() as u64 / 2));
        host.sleep(pause - jitter).await;
        Ok(())
    }

    pub(crate) fn is_shown(&self) -> bool {
        self.shown.is_some()
    }

    pub(super) fn show_retry(&mut self, why: &str) {
        self.show(format!("{why}. The task tries again"));
    }

    pub(crate) fn show(&mut self, reason: String) {
        if self.shown.as_ref().is_none_or(|(shown, _)| *shown != reason) {
            let wait = begin_wait(&reason);
            self.shown = Some((reason, wait));
        }
    }

    /// Notes a success.
    pub(crate) fn end(&mut self) {
        if self.shown.is_some() {
            tracing::info!("MongoDB responds again, and the task goes on");
        }
        *self = Patience::default();
    }
}

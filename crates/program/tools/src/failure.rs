//! How a command ends when it cannot do what it was asked.

use ottla_client::RequestError;
use std::fmt;

/// A failed command: the text for the user and the exit code. Kafka's tools exit with 1 whatever went wrong.
#[derive(Debug)]
pub struct Failure {
    text: String,
    code: u8,
    /// Whether Kafka's tool exits with 0 after this failure.
    pub(crate) is_ignored_by_kafka: bool,
    /// The request that has failed, for a tool that judges it.
    pub(crate) cause: Option<Box<RequestError>>,
}

impl Failure {
    /// A failure with its text: what happened, to which thing, and what to do.
    pub fn new(text: impl Into<String>) -> Failure {
        Failure { text: text.into(), code: 1, is_ignored_by_kafka: false, cause: None }
    }

    /// A failure with the text of an error.
    pub fn of(error: impl fmt::Display) -> Failure {
        Failure::new(error.to_string())
    }

    /// A failure that keeps the error of a request.
    pub(crate) fn of_request(error: RequestError) -> Failure {
        let failure = Failure::of(&error);
        Failure { cause: Some(Box::new(error)), ..failure }
    }

    /// A failure that has been told already.
    pub fn silent() -> Failure {
        Failure::new("")
    }

    /// A failure that has been printed already, and after which Kafka's tool exits with 0.
    pub(crate) fn ignored_by_kafka() -> Failure {
        Failure { is_ignored_by_kafka: true, ..Failure::silent() }
    }

    /// Returns the same failure with another exit code.
    pub(crate) fn with_code(self, code: u8) -> Failure {
        Failure { code, ..self }
    }

    /// Whether there is something left to tell.
    pub fn is_silent(&self) -> bool {
        self.text.is_empty()
    }

    /// The exit code of the process.
    pub fn code(&self) -> u8 {
        self.code
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

/// Puts a verb before an error: `could not read server.properties: …`.
pub trait While<T> {
    /// Turns the error into a failure that says what was being done.
    fn during(self, what: impl FnOnce() -> String) -> Result<T, Failure>;
}

impl<T, E: fmt::Display> While<T> for Result<T, E> {
    fn during(self, what: impl FnOnce() -> String) -> Result<T, Failure> {
        self.map_err(|error| Failure::new(format!("could not {}: {error}", what())))
    }
}

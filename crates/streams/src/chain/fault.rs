//! What can go wrong with a record, and what is done about it.

use super::{Header, Headers};
use ottla_client::DataError;
use std::fmt;

/// An error of a closure. Any error converts with `?`.
pub struct Failure(Box<dyn std::error::Error + Send + Sync>);

impl Failure {
    /// Returns a failure with a text.
    pub fn new(text: impl Into<String>) -> Failure {
        Failure(text.into().into())
    }
}

impl<E: std::error::Error + Send + Sync + 'static> From<E> for Failure {
    fn from(error: E) -> Failure {
        Failure(Box::new(error))
    }
}

impl fmt::Debug for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.0, f)
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, f)
    }
}

/// Why a record could not be processed.
#[derive(Debug)]
pub enum Cause {
    /// A key or value does not have the format of its type.
    Data(DataError),
    /// A closure returned an error.
    Closure(Failure),
    /// A buffer that may not emit early is full.
    Full {
        /// Store of the buffer.
        store: String,
    },
    /// The record could not be handed to the producer.
    Send(String),
    /// A closure has panicked with this text.
    Panic(String),
}

impl Cause {
    /// Returns whether a format could not reach its service, also inside a closure.
    pub fn is_outage(&self) -> bool {
        let error = match self {
            Cause::Data(error) => Some(error),
            Cause::Closure(failure) => failure.0.downcast_ref::<DataError>(),
            Cause::Full { .. } | Cause::Send(_) | Cause::Panic(_) => None,
        };
        error.is_some_and(|error| error.fault.is_unavailable())
    }
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Cause::Data(error) => error.fmt(f),
            Cause::Closure(failure) => failure.fmt(f),
            Cause::Full { store } => write!(f, "the buffer {store} is full and may not emit early: give it more room"),
            Cause::Send(reason) => write!(f, "the result cannot be sent: {reason}"),
            Cause::Panic(text) => write!(f, "a closure has panicked: {text}"),
        }
    }
}

/// A record that could not be processed: where it came from, which operator failed, and why.
#[derive(Debug)]
pub struct ProcessError {
    /// Name of the operator, as `describe()` prints it. It is not known of a closure that has panicked.
    pub operator: String,
    /// Topic of the input record. Empty if there is none, as in a schedule.
    pub topic: String,
    /// Partition of the input record.
    pub partition: i32,
    /// Offset of the input record.
    pub offset: i64,
    /// What went wrong.
    pub cause: Cause,
}

impl fmt::Display for ProcessError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ProcessError { operator, topic, partition, offset, cause } = self;
        match operator.as_str() {
            "" => f.write_str("an operator failed")?,
            _ => write!(f, "operator {operator} failed")?,
        }
        if !topic.is_empty() {
            write!(f, " on the record at {topic}-{partition}, offset {offset}")?;
        }
        write!(f, ": {cause}")
    }
}

impl std::error::Error for ProcessError {}

/// What happens to a record that could not be processed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Decision {
    /// The application stops, and nothing of the record is committed.
    Fail,
    /// The operator drops the record and counts it as dropped.
    Skip,
    /// Like `Skip`, and the input record goes to the topic of dead letters. Without such a topic, the application stops.
    DeadLetter,
    /// The task begins again at the last commit, after a pause that grows up to 5 s. Nothing that the record has changed so far
    /// remains. A test gets the error instead.
    Retry,
}

impl ProcessError {
    /// Returns the headers of the input record as a dead letter: its own, and those of KIP-1034.
    #[doc(hidden)]
    pub fn headers(&self, of: &Headers) -> Headers {
        let exception = match &self.cause {
            Cause::Data(_) => "DataError",
            Cause::Closure(_) => "Failure",
            Cause::Full { .. } => "Full",
            Cause::Send(_) => "SendError",
            Cause::Panic(_) => "Panic",
        };
        let added = [
            ("exception", exception.to_owned()),
            ("message", self.cause.to_string()),
            ("stacktrace", self.to_string()),
            ("topic", self.topic.clone()),
            ("partition", self.partition.to_string()),
            ("offset", self.offset.to_string()),
        ];
        let header = |(name, text): (&str, String)| Header {
            name: format!("__streams.errors.{name}"),
            value: Some(text.into_bytes().into()),
        };
        of.iter().cloned().chain(added.map(header)).collect()
    }
}

/// An error on its way up through the operators.
#[derive(Debug)]
pub(crate) enum Fault {
    /// Nobody has decided yet.
    Open(Cause),
    /// The application has to stop.
    Stop(Box<ProcessError>),
    /// The task has to begin again at the last commit.
    Again(Box<ProcessError>),
}

impl From<DataError> for Fault {
    fn from(error: DataError) -> Fault {
        Fault::Open(Cause::Data(error))
    }
}

impl From<Failure> for Fault {
    fn from(failure: Failure) -> Fault {
        Fault::Open(Cause::Closure(failure))
    }
}

impl Fault {
    /// Returns the error that stops the application. One that no operator was asked about is that of a commit.
    pub(crate) fn into_error(self) -> Box<ProcessError> {
        match self {
            Fault::Stop(error) | Fault::Again(error) => error,
            Fault::Open(cause) => {
                let (operator, topic) = ("commit".to_owned(), String::new());
                Box::new(ProcessError { operator, topic, partition: 0, offset: -1, cause })
            }
        }
    }

    /// Whether it was decided already what happens.
    pub(crate) fn is_decided(&self) -> bool {
        match self {
            Fault::Open(_) => false,
            Fault::Stop(_) | Fault::Again(_) => true,
        }
    }
}

//! The traits that a connector implements, and the types in their signatures.

use std::collections::BTreeMap;
use std::fmt;

/// The release of Apache Kafka whose plugins the built-in ones replace.
pub const KAFKA_VERSION: &str = "4.4.0";

/// Settings by name.
pub type Properties = BTreeMap<String, String>;

/// The result of a connector's call.
pub type Done<T = ()> = Result<T, Fault>;

/// Why a task cannot go on. `?` turns any error into [`Fault::Retry`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Fault {
    /// The cause may pass. The task restarts after a wait that grows with each fault.
    Retry(String),
    /// A person must act. The task shows FAILED at once and restarts after the longest wait.
    Stuck(String),
}

impl Fault {
    /// Returns [`Fault::Stuck`] with the text of `reason`.
    pub fn stuck(reason: impl fmt::Display) -> Fault {
        Fault::Stuck(reason.to_string())
    }

    /// Returns the same kind of fault with a changed text.
    #[must_use]
    pub fn map(self, change: impl FnOnce(&str) -> String) -> Fault {
        match self {
            Fault::Retry(text) => Fault::Retry(change(&text)),
            Fault::Stuck(text) => Fault::Stuck(change(&text)),
        }
    }
}

impl<E: std::error::Error> From<E> for Fault {
    fn from(error: E) -> Fault {
        let mut text = error.to_string();
        for cause in std::iter::successors(error.source(), |cause| cause.source()).map(ToString::to_string) {
            if !text.contains(&cause) {
                text = format!("{text}: {cause}");
            }
        }
        Fault::Retry(text)
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Fault::Retry(text) | Fault::Stuck(text)) = self;
        f.write_str(text)
    }
}

/// The names and the version of a connector.
#[derive(Clone, Copy, Debug)]
pub struct About {
    /// A value of `connector.class` that selects it.
    pub name: &'static str,
    /// The Java classes that it replaces. They select it too, and the list of plugins shows the first.
    pub java: &'static [&'static str],
    /// Its version.
    pub version: &'static str,
}

impl About {
    /// Returns the name that the REST interface shows.
    #[doc(hidden)]
    pub fn class(&self) -> &'static str {
        self.java.first().unwrap_or(&self.name)
    }
}

//! The levels of the program's log, which may change while it runs (KIP-412).

/// How much a logger says, by Kafka's names.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum LogLevel {
    /// Everything.
    Trace,
    /// What a developer wants to know.
    Debug,
    /// What an operator wants to know.
    Info,
    /// What an operator should look at.
    Warn,
    /// What an operator must look at.
    Error,
    /// What ends the process.
    Fatal,
}

impl LogLevel {
    /// Every level, sorted by name.
    pub const ALL: [LogLevel; 6] =
        [LogLevel::Debug, LogLevel::Error, LogLevel::Fatal, LogLevel::Info, LogLevel::Trace, LogLevel::Warn];

    /// Kafka's name.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            LogLevel::Trace => "TRACE",
            LogLevel::Debug => "DEBUG",
            LogLevel::Info => "INFO",
            LogLevel::Warn => "WARN",
            LogLevel::Error => "ERROR",
            LogLevel::Fatal => "FATAL",
        }
    }

    /// The level of this name, which is written in capitals.
    #[must_use]
    pub fn parse(name: &str) -> Option<LogLevel> {
        LogLevel::ALL.into_iter().find(|level| level.name() == name)
    }
}

/// Name of the logger that all others inherit from.
pub const ROOT: &str = "root";

/// The loggers of the program.
pub trait Loggers: Send + Sync {
    /// Every logger with its level, sorted by name.
    fn levels(&self) -> Vec<(String, LogLevel)>;

    /// Gives a logger a level; None takes it away, so that the level of the start holds again.
    fn set(&self, name: &str, level: Option<LogLevel>);
}

/// A program whose log has no levels, such as a simulated one.
pub struct NoLoggers;

impl Loggers for NoLoggers {
    fn levels(&self) -> Vec<(String, LogLevel)> {
        Vec::new()
    }

    fn set(&self, _: &str, _: Option<LogLevel>) {}
}

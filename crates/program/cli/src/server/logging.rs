//! The log of a server, and the flag that chooses its format.

use ottla_logging::{Format, ProcessLog};
use std::sync::Arc;

pub(super) use ottla_logging::LEVELS;

/// The loggers whose levels can be changed, besides the root: one for each part of the program that logs.
const PARTS: [&str; 8] = [
    "kafka.authorizer.logger",
    "ottla_broker",
    "ottla_coordinator",
    "ottla_host",
    "ottla_log",
    "ottla_metadata",
    "ottla_raft",
    "ottla_replica",
];

/// How log lines look.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, clap::ValueEnum)]
pub(crate) enum LogFormat {
    /// One readable line each.
    #[default]
    Human,
    /// One JSON object each.
    Json,
}

impl From<LogFormat> for Format {
    fn from(flag: LogFormat) -> Format {
        match flag {
            LogFormat::Human => Format::Human,
            LogFormat::Json => Format::Json,
        }
    }
}

/// Starts logging for the rest of the process, at `level` unless the environment says otherwise. Returns its levels.
pub(crate) fn start(format: LogFormat, level: &str) -> Arc<ProcessLog> {
    ottla_logging::start(format.into(), level, &PARTS)
}

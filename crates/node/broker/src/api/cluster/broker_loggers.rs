//! This broker's log levels as logger settings (KIP-412). Changes are not stored, and are lost at restart.

use super::config_changes::Refused;
use crate::api::context::RequestContext;
use ottla_host::loggers::{LogLevel, ROOT};
use ottla_metadata::controller::{ConfigOperation, Refusal};
use ottla_wire::ErrorCode;

fn invalid(text: impl Into<String>) -> Refusal {
    Refusal::new(ErrorCode::INVALID_REQUEST, text)
}

/// Returns every logger with its level.
pub(super) fn describe(cx: &RequestContext, name: &str) -> Result<Vec<(String, LogLevel)>, Refused> {
    let own = cx.config.node_id.0;
    let wrong = |text: String| Err((ErrorCode::INVALID_REQUEST, Some(text)));
    match name.parse::<i32>() {
        _ if name.is_empty() => wrong("Broker id must not be empty".to_owned()),
        Ok(id) if id == own => Ok(cx.host.loggers.levels()),
        Ok(_) => wrong(format!("Unexpected broker id, expected {own} but received {name}")),
        Err(_) => wrong(format!("Broker id must be an integer, but it is: {name}")),
    }
}

/// A change as the request has it: logger, number of the operation, level.
pub(super) type Change<'a> = (&'a str, i8, Option<&'a str>);

/// Changes levels, all or none.
pub(super) fn alter(
    cx: &RequestContext,
    name: &str,
    changes: &[Change<'_>],
    validate_only: bool,
) -> Result<(), Refusal> {
    let own = cx.config.node_id.0;
    match name.parse::<i32>() {
        Ok(id) if id == own => {}
        Ok(id) => return Err(invalid(format!("Unexpected node id. Expected {own}, but received {id}"))),
        Err(_) => return Err(invalid(format!("Node id must be an integer, but it is: {name}"))),
    }
    let known = cx.host.loggers.levels();
    let checked = changes.iter().map(|(logger, operation, level)| {
        let exists = known.iter().any(|(known, _)| known == logger);
        Ok((*logger, checked(logger, exists, (*operation, *level))?))
    });
    let checked = checked.collect::<Result<Vec<_>, Refusal>>()?;
    if !validate_only {
        checked.into_iter().for_each(|(logger, level)| cx.host.loggers.set(logger, level));
    }
    Ok(())
}

fn checked(logger: &str, exists: bool, (number, level): (i8, Option<&str>)) -> Result<Option<LogLevel>, Refusal> {
    let word = match ConfigOperation::of_number(number) {
        Some(ConfigOperation::Set | ConfigOperation::Delete) if !exists => {
            return Err(Refusal::new(ErrorCode::INVALID_CONFIG, format!("Logger {logger} does not exist!")));
        }
        Some(ConfigOperation::Set) => {
            let level = level.unwrap_or_default();
            return LogLevel::parse(level).map(Some).ok_or_else(|| {
                let valid = LogLevel::ALL.map(LogLevel::name).join(", ");
                let text = format!(
                    "Cannot set the log level of {logger} to {level} as it is not a supported log level. Valid log levels \
                     are {valid}"
                );
                Refusal::new(ErrorCode::INVALID_CONFIG, text)
            });
        }
        Some(ConfigOperation::Delete) if logger == ROOT => {
            return Err(invalid("Removing the log level of the root logger is not allowed"));
        }
        Some(ConfigOperation::Delete) => return Ok(None),
        Some(ConfigOperation::Append) => "APPEND operation".to_owned(),
        Some(ConfigOperation::Subtract) => "SUBTRACT operation".to_owned(),
        None => format!("Unknown operation type {number}"),
    };
    Err(invalid(format!("{word} is not allowed for the BROKER_LOGGER resource")))
}

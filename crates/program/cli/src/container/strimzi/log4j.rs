//! Follows the levels in `log4j2.properties`. The operator changes that file without a restart.

use crate::container::levels::{LEVELS, level, part};
use crate::container::variables::Settings;
use crate::failure::{Failure, While};
use crate::properties;
use ottla_logging::ProcessLog;
use std::cmp::Reverse;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

const LOOK_EVERY: Duration = Duration::from_secs(2);

/// Applies the file now, and whenever it changes. The thread ends with the process.
pub(super) fn follow(file: PathBuf, log: Arc<ProcessLog>) -> Result<(), Failure> {
    let mut seen = None;
    let mut look = move || {
        let read = properties::read(&file).map_err(|failure| failure.to_string());
        if seen.as_ref() != Some(&read) {
            match seen.insert(read) {
                Ok(settings) => log.replace_levels(&directives(settings)),
                Err(reason) => tracing::warn!("the log levels stay as they are: {reason}"),
            }
        }
    };
    look();
    let watch = move || {
        loop {
            std::thread::sleep(LOOK_EVERY);
            look();
        }
    };
    std::thread::Builder::new()
        .name("log-levels".to_owned())
        .spawn(watch)
        .map(drop)
        .during(|| "start a thread".to_owned())
}

/// Returns the levels in the syntax of `OTTLA_LOG`.
fn directives(file: &Settings) -> String {
    let mut parts = Vec::new();
    for (key, name) in file.iter().filter(|(key, _)| key.starts_with("logger.")) {
        let level = key.strip_suffix(".name").and_then(|logger| level_of(file, logger));
        parts.extend(part(name.trim()).zip(level));
    }
    // Several loggers of Kafka may stand for one part. The most verbose comes last, so that it counts.
    parts.sort_by_key(|(_, level)| Reverse(LEVELS.iter().position(|known| known == level)));
    let root = level_of(file, "rootLogger").unwrap_or("info").to_owned();
    parts.iter().fold(root, |all, (part, level)| format!("{all},{part}={level}"))
}

/// Reads `LOGGER.level = INFO` or the short form `LOGGER = INFO, appender`. The level may be a `${property}`.
fn level_of(file: &Settings, logger: &str) -> Option<&'static str> {
    let text = file.get(&format!("{logger}.level")).or_else(|| file.get(logger))?.split(',').next()?.trim();
    let property = text.strip_prefix("${").and_then(|rest| file.get(&format!("property.{}", rest.strip_suffix('}')?)));
    let known = level(property.map_or(text, String::as_str));
    if known.is_none() {
        tracing::warn!("log4j2.properties: the level {text:?} of {logger} is ignored. Levels are {LEVELS:?}");
    }
    known
}

#[cfg(test)]
mod tests {
    #[test]
    fn most_verbose_logger_of_a_part_counts() {
        let file = "rootLogger = WARN, console\nproperty.loud = DEBUG
            logger.a.name = kafka\nlogger.a.level = ${loud}
            logger.b.name = org.apache.kafka\nlogger.b.level = INFO
            logger.c.name = kafka.log\nlogger.c.level = LOUD
            logger.d.name = org.eclipse.jetty\nlogger.d.level = TRACE";
        assert_eq!(super::directives(&ottla_host::properties::parse(file).unwrap()), "warn,ottla=info,ottla=debug");
    }
}

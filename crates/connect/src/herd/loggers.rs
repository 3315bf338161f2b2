//! The levels of a worker's log, and when each was changed (KIP-495, KIP-976).

use crate::plugin::java::Java;
use ottla_host::loggers::{LogLevel, ROOT};
use ottla_host::{CollectTree, Host};
use parking_lot::Mutex;
use serde::Serialize;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Scripts name Java's packages. Each of these stands for a part of this program.
const JAVA_PACKAGES: [(&str, &str); 2] =
    [("org.apache.kafka.connect", "ottla_connect"), ("org.apache.kafka.clients", "ottla_client")];

pub(crate) struct LogLevels {
    host: Host,
    java: Arc<Java>,
    /// A leaf of the lock order.
    loggers: Mutex<BTreeMap<String, Logger>>,
}

#[derive(Clone, Default, Serialize)]
pub(crate) struct Logger {
    level: String,
    last_modified: Option<i64>,
}

impl LogLevels {
    pub(super) fn new(host: &Host, java: &Arc<Java>) -> LogLevels {
        let logger =
            |(name, level): (String, LogLevel)| (name, Logger { level: level.name().to_owned(), last_modified: None });
        LogLevels {
            host: host.clone(),
            java: java.clone(),
            loggers: Mutex::new(host.loggers.levels().into_iter().map(logger).collect_tree()),
        }
    }

    pub(crate) fn all(&self) -> BTreeMap<String, Logger> {
        self.loggers.lock().clone()
    }

    pub(crate) fn knows_level(&self, level: &str) -> bool {
        parse(level).is_some()
    }

    /// Sets the level of all loggers whose names begin with `namespace`, and returns those that had another.
    pub(crate) fn set(&self, namespace: &str, level: &str) -> Vec<String> {
        let Some(parsed) = parse(level) else { return Vec::new() };
        self.java.set_level(namespace, level);
        let changed = Logger { level: level.to_owned(), last_modified: Some(self.host.clock.wall().0) };
        let part = JAVA_PACKAGES.iter().find(|(package, _)| *package == namespace).map(|(_, part)| *part);
        let mut loggers = self.loggers.lock();
        loggers.entry(namespace.to_owned()).or_default();
        let mut names = Vec::new();
        for (name, logger) in loggers.iter_mut() {
            if logger.level != level && (namespace == ROOT || name.starts_with(namespace) || part == Some(name)) {
                self.host.loggers.set(name, Some(parsed));
                *logger = changed.clone();
                names.push(name.clone());
            }
        }
        names
    }
}

fn parse(level: &str) -> Option<LogLevel> {
    match level {
        "ALL" => Some(LogLevel::Trace),
        "OFF" => Some(LogLevel::Fatal),
        level => LogLevel::parse(level),
    }
}

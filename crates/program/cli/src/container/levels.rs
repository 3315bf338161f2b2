//! Log levels from the variables that Kafka's images have for Log4j.

use super::variables::{Variables, items};

/// Kafka's packages, without `org.apache.`, and the parts of this program that do their work.
const PACKAGES: [(&str, &str); 14] = [
    ("kafka", "ottla"),
    ("kafka.server", "ottla_broker"),
    ("kafka.network", "ottla_broker::net"),
    ("kafka.controller", "ottla_metadata"),
    ("kafka.metadata", "ottla_metadata"),
    ("kafka.coordinator", "ottla_coordinator"),
    ("kafka.coordinator.group", "ottla_coordinator"),
    ("kafka.log", "ottla_log"),
    ("kafka.storage", "ottla_log"),
    ("kafka.raft", "ottla_raft"),
    ("kafka.cluster", "ottla_replica"),
    ("kafka.authorizer.logger", "kafka.authorizer.logger"),
    ("audit", "audit"),
    ("state.change.logger", "ottla_replica"),
];

/// The levels of this program, the most verbose first.
pub(super) const LEVELS: [&str; 6] = ["trace", "debug", "info", "warn", "error", "off"];

/// Returns the levels in the syntax of `OTTLA_LOG`, and warnings. As in Kafka, a wrong level does not stop the start.
pub(super) fn directives(variables: &Variables, prefix: &str) -> (String, Vec<String>) {
    let (mut directives, mut warnings) = ("info".to_owned(), Vec::new());
    let mut checked = |variable: &str, text: &str| {
        let known = level(text);
        if known.is_none() {
            warnings
                .push(format!("{variable}: {text:?} is ignored. Levels are TRACE, DEBUG, INFO, WARN, ERROR and OFF"));
        }
        known
    };
    let [root, loggers] = &["ROOT_LOGLEVEL", "LOGGERS"].map(|name| format!("{prefix}LOG4J_{name}"));
    if let Some(level) = variables.get(root).and_then(|text| checked(root, text)) {
        level.clone_into(&mut directives);
    }
    for item in items(variables.get(loggers).unwrap_or_default()) {
        let (name, text) = item.split_once('=').unwrap_or(("", item));
        if let (Some(level), Some(part)) = (checked(loggers, text), part(name.trim())) {
            directives.push_str(&format!(",{part}={level}"));
        }
    }
    (directives, warnings)
}

pub(super) fn level(text: &str) -> Option<&'static str> {
    match text.trim().to_lowercase().as_str() {
        "all" => Some("trace"),
        "fatal" => Some("error"),
        text => LEVELS.into_iter().find(|level| *level == text),
    }
}

/// Returns None for a logger of a single Java class or of a library.
pub(super) fn part(logger: &str) -> Option<&str> {
    if logger.starts_with("ottla") && logger.chars().all(|letter| letter.is_ascii_lowercase() || letter == '_') {
        return Some(logger);
    }
    let package = logger.strip_prefix("org.apache.").unwrap_or(logger);
    PACKAGES.iter().find(|(known, _)| *known == package).map(|(_, part)| *part)
}

#[cfg(test)]
mod tests {
    use super::{Variables, directives};

    fn of(root: &str, loggers: &str) -> (String, Vec<String>) {
        let all = [("KAFKA_LOG4J_ROOT_LOGLEVEL", root), ("KAFKA_LOG4J_LOGGERS", loggers)];
        directives(&Variables::new(all.map(|(name, value)| (name.to_owned(), value.to_owned())).into()), "KAFKA_")
    }

    #[test]
    fn kafkas_packages_set_the_levels_of_parts() {
        assert_eq!(of("", ""), ("info".to_owned(), Vec::new()));
        let loggers = "kafka.controller=DEBUG, org.apache.kafka.raft=fatal,kafka.log.LogCleaner=INFO,ottla_log=ALL";
        let expected = "warn,ottla_metadata=debug,ottla_raft=error,ottla_log=trace";
        assert_eq!(of("WARN", loggers), (expected.to_owned(), Vec::new()));
    }

    #[test]
    fn wrong_level_is_ignored_with_a_warning() {
        let (levels, warnings) = of("LOUD", "kafka,kafka.log=");
        assert_eq!((levels.as_str(), warnings.len()), ("info", 3));
    }
}

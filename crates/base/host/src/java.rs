//! Java's system properties, which Kafka's start scripts take from `-Dname=value` options in environment variables.

use crate::properties::providers::PROVIDERS;
use std::collections::BTreeMap;

/// The variables in the order of Java's command line, where the last value of a property wins.
const VARIABLES: [&str; 9] = [
    "JAVA_TOOL_OPTIONS",
    "JDK_JAVA_OPTIONS",
    "KAFKA_HEAP_OPTS",
    "KAFKA_JVM_PERFORMANCE_OPTS",
    "KAFKA_JMX_OPTS",
    "KAFKA_OPTS",
    "SCHEMA_REGISTRY_OPTS",
    "EXTRA_ARGS",
    "_JAVA_OPTIONS",
];
/// The property that names the JAAS file.
pub const JAAS_FILE: &str = "java.security.auth.login.config";
const ALLOWED_MODULES: &str = "org.apache.kafka.allowed.login.modules";
const DISALLOWED_MODULES: &str = "org.apache.kafka.disallowed.login.modules";
const ALLOWED_PROVIDERS: &str = "org.apache.kafka.automatic.config.providers";

/// System properties by name. Values may be passwords.
#[derive(Clone, Default)]
pub struct SystemProperties(BTreeMap<String, String>);

/// Why a system property cannot be followed. No text contains a password.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum JavaError {
    /// The JAAS file is missing or malformed.
    #[error("the JAAS file {path} (-D{JAAS_FILE}) cannot be used: {reason}")]
    JaasFile {
        /// Path of the file.
        path: String,
        /// What is wrong, and on which line.
        reason: String,
    },
    /// A property forbids a class that the settings name.
    #[error("{class} is not allowed. Update System property '{property}' to allow {class}")]
    Forbidden {
        /// Name of the class.
        class: String,
        /// Name of the property.
        property: &'static str,
    },
}

impl SystemProperties {
    /// Reads the properties that Kafka would have in the environment of this process.
    #[must_use]
    pub fn of_environment() -> SystemProperties {
        let mut all = BTreeMap::new();
        all.extend(std::env::var("HOME").map(|home| ("user.home".to_owned(), home)));
        for options in VARIABLES.iter().filter_map(std::env::var_os) {
            all.extend(SystemProperties::parse(&options.to_string_lossy()).0);
        }
        SystemProperties(all)
    }

    /// Reads the `-D` options among Java's options. Quotation marks keep spaces in a value.
    #[must_use]
    pub fn parse(options: &str) -> SystemProperties {
        let mut quote = None;
        let words = options.split(|char: char| {
            match quote {
                None if matches!(char, '"' | '\'') && options.matches(char).count().is_multiple_of(2) => {
                    quote = Some(char)
                }
                Some(open) if open == char => quote = None,
                None | Some(_) => {}
            }
            quote.is_none() && char.is_whitespace()
        });
        let pairs = words.filter_map(|word| unquoted(word).strip_prefix("-D")?.split_once('='));
        SystemProperties(pairs.map(|(name, value)| (name.to_owned(), unquoted(value).to_owned())).collect())
    }

    /// Returns the value of a property.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }

    /// Checks a login module against the allowed modules or, if there is no such list, the disallowed ones.
    ///
    /// # Errors
    /// The module is forbidden.
    pub fn check_login_module(&self, class: &str) -> Result<(), JavaError> {
        let property = match (self.lists(ALLOWED_MODULES, class), self.lists(DISALLOWED_MODULES, class)) {
            (Some(false), _) => ALLOWED_MODULES,
            (None, Some(true)) => DISALLOWED_MODULES,
            (Some(true), _) | (None, Some(false) | None) => return Ok(()),
        };
        Err(JavaError::Forbidden { class: class.to_owned(), property })
    }

    /// Checks the config providers of `settings` against `org.apache.kafka.automatic.config.providers`.
    ///
    /// # Errors
    /// A provider is forbidden.
    pub fn check_providers<'a>(&self, settings: impl Fn(&str) -> Option<&'a str>) -> Result<(), JavaError> {
        let names = settings(PROVIDERS).unwrap_or_default().split(',').map(str::trim);
        let mut classes = names.filter_map(|name| settings(&format!("{PROVIDERS}.{name}.class"))).map(str::trim);
        match classes.find(|class| self.lists(ALLOWED_PROVIDERS, class) == Some(false)) {
            Some(class) => Err(JavaError::Forbidden { class: class.to_owned(), property: ALLOWED_PROVIDERS }),
            None => Ok(()),
        }
    }

    /// Returns whether the list in a property contains `item`; None if the property is not set.
    fn lists(&self, property: &str, item: &str) -> Option<bool> {
        Some(self.get(property)?.split(',').any(|listed| listed.trim() == item))
    }
}

fn unquoted(text: &str) -> &str {
    ['"', '\''].iter().find_map(|mark| text.strip_prefix(*mark)?.strip_suffix(*mark)).unwrap_or(text)
}

#[cfg(test)]
mod tests;

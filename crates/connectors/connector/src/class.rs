//! Converters, transforms and predicates are chosen by the name of a Java class, and read their settings under a prefix.

use crate::{Properties, Setting, Settings};
use ottla_host::CollectTree;
use ottla_host::setting::{self, Value};
use std::fmt::Display;

/// A row in a table of plugins.
pub struct Class<T> {
    /// The full name of the Java class.
    pub name: &'static str,
    /// Its settings.
    pub rows: &'static [Setting],
    /// Makes an instance from settings without their prefix. It must not reach outside, because validation calls it.
    pub make: fn(&Properties) -> Result<T, Invalid>,
}

/// A setting that cannot be used.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{message}")]
pub struct Invalid {
    /// The setting at which a form shows the message; empty if it is not known.
    #[doc(hidden)]
    pub setting: String,
    #[doc(hidden)]
    pub message: String,
}

/// Checked settings together with the config, for a connector that also reads settings by their prefix.
pub struct Configured<S> {
    pub rows: S,
    pub given: Properties,
}

impl<S: Settings> Settings for Configured<S> {
    const ROWS: &'static [Setting] = S::ROWS;

    fn read(given: &Properties) -> Result<Self, setting::Fault> {
        Ok(Configured { rows: S::read(given)?, given: given.clone() })
    }
}

impl Invalid {
    /// Returns an error with its own text.
    pub fn new(setting: &str, message: impl Into<String>) -> Invalid {
        Invalid { setting: setting.to_owned(), message: message.into() }
    }

    /// Returns an error in Kafka's words for a wrong value.
    pub fn value(setting: &str, value: impl Display, why: impl Display) -> Invalid {
        Invalid::new(setting, format!("Invalid value {value} for configuration {setting}: {why}"))
    }

    /// Puts a prefix before the name of the setting, also in the message.
    #[doc(hidden)]
    pub fn under(self, prefix: &str) -> Invalid {
        let (short, setting) = (&self.setting, format!("{prefix}{}", self.setting));
        let message = self.message.replace(&format!("configuration {short}:"), &format!("configuration {setting}:"));
        let message = message.replace(&format!("configuration \"{short}\""), &format!("configuration \"{setting}\""));
        Invalid { setting, message }
    }
}

impl From<setting::Fault> for Invalid {
    fn from(fault: setting::Fault) -> Invalid {
        Invalid::new("", fault.0)
    }
}

impl<T> Class<T> {
    /// Makes an instance from `settings`, which stood under `prefix`.
    #[doc(hidden)]
    pub fn configure(&self, prefix: &str, settings: &Properties) -> Result<T, Invalid> {
        self.rows.iter().try_for_each(|row| read(row, prefix, settings).map(drop))?;
        (self.make)(settings).map_err(|invalid| invalid.under(prefix))
    }
}

/// Reads one of `settings`, which stood under `prefix`.
pub fn read(row: &Setting, prefix: &str, settings: &Properties) -> Result<Option<Value>, Invalid> {
    row.read(settings).map_err(|fault| Invalid::new(row.name, fault.0).under(prefix))
}

/// Returns the settings that begin with `prefix`, without it.
pub fn below(config: &Properties, prefix: &str) -> Properties {
    config
        .iter()
        .filter_map(|(name, value)| Some((name.strip_prefix(prefix)?.to_owned(), value.clone())))
        .collect_tree()
}

/// Returns whether `name` is the class, its simple name, or that without the kind of plugin at its end.
pub fn is_named(class: &str, name: &str) -> bool {
    let simple = class.rsplit('.').next().unwrap_or(class);
    let rest = simple.strip_prefix(name.trim());
    class == name.trim() || matches!(rest, Some("" | "Connector" | "Converter" | "HeaderConverter"))
}

/// Returns the class that `setting` names. The error lists the known ones.
pub fn find<'a, T>(
    classes: impl Iterator<Item = &'a Class<T>> + Clone,
    setting: &str,
    config: &Properties,
) -> Result<&'a Class<T>, Invalid> {
    let missing =
        || Invalid::new(setting, format!("Missing required configuration \"{setting}\" which has no default value."));
    let name = config.get(setting).ok_or_else(missing)?;
    classes.clone().find(|class| is_named(class.name, name)).ok_or_else(|| {
        let known: Vec<&str> = classes.map(|class| class.name).collect();
        Invalid::value(
            setting,
            name,
            format!("Class {name} could not be found. Available classes are: {}", known.join(", ")),
        )
    })
}

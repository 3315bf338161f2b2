//! Given settings, checked against the table of those who use them.

use super::{admin, aliases, client, consumer, producer};
use ottla_host::properties::providers::{self, PROVIDERS, ProviderError, Resolved};
use ottla_host::setting::{Effect, Fault, Kind, Setting, Value};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::time::Duration;

/// The login handler of Google's Managed Service for Apache Kafka, and the logins that the service has beside it.
const GOOGLE_HANDLER: &str = "com.google.cloud.hosted.kafka.auth.GcpLoginCallbackHandler";
const INSTEAD_OF_GOOGLE: &str = "use sasl.mechanism=PLAIN with a service account's address and its key in Base64, or mutual \
    TLS, or Google's local token server in sasl.oauthbearer.token.endpoint.url";

/// Settings as they were given, by Kafka's names. A later value replaces an earlier one.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct Given {
    values: BTreeMap<String, String>,
    /// Names of those whose value a config provider gave. No error shows it.
    provided: BTreeSet<String>,
}

impl Given {
    /// Sets a value. librdkafka's names are understood too.
    pub fn set(&mut self, name: &str, value: impl Display) {
        let (name, value) = aliases::translate(name, value.to_string());
        self.provided.remove(&name);
        self.values.insert(name, value);
    }

    /// Whether any kind of client knows a setting, by Kafka's or librdkafka's name.
    #[must_use]
    pub fn is_known(name: &str) -> bool {
        let (name, _) = aliases::translate(name, String::new());
        let mut rows = client::ROWS.iter().chain(producer::ROWS).chain(consumer::ROWS).chain(admin::ROWS);
        // With PLAINTEXT, the settings of TLS and SASL have no effect in Kafka either.
        ["ssl.", "sasl.", PROVIDERS].iter().any(|prefix| name.starts_with(prefix)) || rows.any(|row| row.name == name)
    }

    /// The settings by name.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.values.iter().map(|(name, value)| (name.as_str(), value.as_str()))
    }

    /// Returns the text of a value as it was given.
    pub(crate) fn text(&self, name: &str) -> Option<&str> {
        self.values.get(name).map(String::as_str)
    }

    /// Returns these settings, replaced by those of `later` where both have one.
    #[must_use]
    pub fn with(&self, later: &Given) -> Given {
        let mut both = self.clone();
        later.iter().for_each(|(name, value)| both.set(name, value));
        both.provided.extend(later.provided.iter().cloned());
        both
    }

    /// Replaces references such as `${file:/path:key}` by what `config.providers` have.
    ///
    /// # Errors
    /// A provider cannot be used or lacks a value.
    pub fn resolved(&self) -> Result<Given, ProviderError> {
        let Resolved { mut values, provided, .. } = providers::resolve(&self.values, ottla_java::pattern::matches)?;
        // A secret that looks like a reference must not be replaced again.
        values.retain(|name, _| !name.starts_with(PROVIDERS));
        Ok(Given { values, provided })
    }
}

impl std::fmt::Debug for Given {
    /// Shows names only, because values may be passwords.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_set().entries(self.values.keys()).finish()
    }
}

/// Why settings cannot be used. Each text names the setting and the remedy.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum SettingError {
    /// The value has the wrong type or lies outside of the bounds.
    #[error("{0}")]
    Value(#[from] Fault),
    /// This client does not have what the value asks for.
    #[error("{name}={value} has no effect here, and nothing may rely on it: {remedy}")]
    Refused {
        /// Name of the setting.
        name: &'static str,
        /// Value as given.
        value: String,
        /// What to do instead.
        remedy: &'static str,
    },
    /// Two settings contradict each other.
    #[error("{0}")]
    Conflict(String),
}

/// Checked settings. One that was not given has its default.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Settings(BTreeMap<&'static str, Value>);

impl Settings {
    /// Checks what was given against the common rows and `rows`. Settings of other clients are left out, and unknown
    /// names are logged.
    ///
    /// # Errors
    /// A value that cannot be, or one that is refused.
    pub fn check(rows: &[Setting], given: &Given) -> Result<Settings, SettingError> {
        let mut checked = BTreeMap::new();
        for (name, text) in &given.values {
            let Some(row) = client::ROWS.iter().chain(rows).find(|row| row.name == name) else {
                warn_of_unknown(name);
                continue;
            };
            match row.effect {
                Effect::Honoured if text.trim() == GOOGLE_HANDLER => {
                    return Err(SettingError::Refused {
                        name: row.name,
                        value: text.clone(),
                        remedy: INSTEAD_OF_GOOGLE,
                    });
                }
                Effect::Honoured if given.provided.contains(name) => {
                    checked.insert(row.name, row.check_hidden(text)?);
                }
                Effect::Honoured => drop(checked.insert(row.name, row.check(text)?)),
                Effect::None(_) => {}
                Effect::Refused(_) if row.default.text().unwrap_or_default().eq_ignore_ascii_case(text.trim()) => {}
                Effect::Refused(remedy) => {
                    let is_secret = row.kind == Kind::Password || given.provided.contains(name);
                    let value = if is_secret { "[hidden]".to_owned() } else { text.clone() };
                    return Err(SettingError::Refused { name: row.name, value, remedy });
                }
            }
        }
        Ok(Settings(checked))
    }

    /// Whether the setting was given.
    #[must_use]
    pub fn is_given(&self, setting: &Setting) -> bool {
        self.0.contains_key(setting.name)
    }

    fn value(&self, setting: &Setting) -> Option<Value> {
        let default = || setting.default.text().map(|text| setting.check(text).expect("a default is a valid value"));
        self.0.get(setting.name).cloned().or_else(default)
    }

    /// Returns the value of a numeric setting.
    #[must_use]
    pub fn number(&self, setting: &Setting) -> i64 {
        match self.value(setting) {
            Some(Value::Number(number)) => number,
            other => unreachable!("{} is a number, not {other:?}", setting.name),
        }
    }

    /// Returns the value of a setting in milliseconds. A negative one counts as 0.
    #[must_use]
    pub fn ms(&self, setting: &Setting) -> Duration {
        Duration::from_millis(u64::try_from(self.number(setting)).unwrap_or(0))
    }

    /// Returns the value of a setting in bytes. A negative one counts as 0.
    #[must_use]
    pub fn bytes(&self, setting: &Setting) -> usize {
        usize::try_from(self.number(setting)).unwrap_or(0)
    }

    /// Returns the text of a setting, empty if it has none.
    #[must_use]
    pub fn text(&self, setting: &Setting) -> String {
        self.value(setting).map(|value| value.to_string()).unwrap_or_default()
    }

    /// Returns the value of a boolean setting.
    #[must_use]
    pub fn flag(&self, setting: &Setting) -> bool {
        self.value(setting) == Some(Value::Boolean(true))
    }

    /// Returns the items of a list.
    #[must_use]
    pub fn list(&self, setting: &Setting) -> Vec<String> {
        match self.value(setting) {
            Some(Value::List(items)) => items,
            Some(_) | None => Vec::new(),
        }
    }
}

fn warn_of_unknown(name: &str) {
    if !Given::is_known(name) {
        tracing::warn!(name, "this client does not know the setting, so that it has no effect");
    }
}

//! The secrets in a connector's config, which Connect returns as they were written.

use std::collections::BTreeMap;

/// Stands for a secret, as in Kafka's logs.
pub(crate) const HIDDEN: &str = "[hidden]";
/// Parts of the names of secrets. Plugins often declare a secret as a plain string.
const IN_NAMES: [&str; 15] = [
    "password",
    "passwd",
    "passphrase",
    "secret",
    "token",
    "credential",
    "jaas",
    "userinfo",
    "authorization",
    "apikey",
    "accesskey",
    "privatekey",
    "keystorekey",
    "keyfile",
    "connectionstring",
];
/// What precedes a secret inside a value, such as a JDBC URL.
const IN_VALUES: [&str; 10] = [
    "password=",
    "password =",
    "password\":",
    "pwd=",
    "secret=",
    "token=",
    "key=",
    "api-key:",
    "bearer ",
    "authorization:",
];
/// A shorter secret is not looked for in other texts, where the gaps would spell it.
const SEARCHED_BYTES_MIN: usize = 4;
/// Secrets of one kind that are looked for in one value, or in one word of a foreign text.
const IN_WORD_MAX: usize = 8;

/// The settings of a connector.
pub(crate) type Config = BTreeMap<String, String>;

/// Knows which settings of one config are secret.
#[derive(Clone, Default)]
pub(crate) struct Secrets {
    names: Vec<String>,
    /// Longest first, so that no rest of a longer one stays.
    values: Vec<String>,
}

impl Secrets {
    /// `declared` are the settings that the plugin gives the type PASSWORD.
    pub(crate) fn of(config: &Config, declared: &[String]) -> Secrets {
        let mut secrets = Secrets::default();
        for (name, value) in config.iter().filter(|(_, value)| !is_reference(value)) {
            let inside = inside(value);
            if declared.contains(name) || is_secret_name(name) || !inside.is_empty() {
                secrets.names.push(name.clone());
                secrets.values.extend(inside.into_iter().chain([value.as_str()]).map(str::to_owned));
            }
        }
        secrets.values.retain(|value| value.len() >= SEARCHED_BYTES_MIN);
        secrets.values.sort_by_key(|value| std::cmp::Reverse(value.len()));
        secrets
    }

    /// Adds the settings that a validation declares as passwords, such as those of converters.
    pub(crate) fn and<'a>(self, config: &Config, declared: impl Iterator<Item = &'a String>) -> Secrets {
        Secrets::of(config, &declared.cloned().chain(self.names).collect::<Vec<_>>())
    }

    pub(crate) fn has(&self, name: &str) -> bool {
        self.names.iter().any(|secret| secret == name)
    }

    /// Returns the config with a placeholder for each secret.
    pub(crate) fn hide_in_config(&self, config: &Config) -> Config {
        let shown = |name: &str, value: &str| if self.has(name) { HIDDEN.to_owned() } else { value.to_owned() };
        config.iter().map(|(name, value)| (name.clone(), shown(name, value))).collect()
    }

    /// Returns a trace or an error without the secrets that it repeats, and without those of an earlier config in its URLs.
    pub(crate) fn hide_in_text(&self, text: &str) -> String {
        let text = self.values.iter().fold(text.to_owned(), |text, secret| text.replace(secret, HIDDEN));
        let hide = |word: &str| {
            let secrets = inside(word.trim_end()).into_iter().filter(|secret| !secret.is_empty()).take(IN_WORD_MAX);
            secrets.fold(word.to_owned(), |word, secret| word.replacen(secret, HIDDEN, IN_WORD_MAX))
        };
        text.split_inclusive(char::is_whitespace).map(hide).collect()
    }
}

pub(crate) fn is_secret_name(name: &str) -> bool {
    let letters = name.to_ascii_lowercase().replace(['.', '_', '-'], "");
    let last = name.rsplit(['.', '_', '-']).next().unwrap_or_default().to_ascii_lowercase();
    IN_NAMES.iter().any(|part| letters.contains(part)) || matches!(last.as_str(), "pass" | "pwd")
}

/// Whether a value only names the place of a secret: `${env:PASSWORD}`.
fn is_reference(value: &str) -> bool {
    let inner = value.strip_prefix("${").and_then(|rest| rest.strip_suffix('}'));
    inner.is_some_and(|inner| inner.contains(':') && !inner.contains('}'))
}

/// Returns the passwords inside a value: `scheme://user:password@host`, or `password=…`.
fn inside(value: &str) -> Vec<&str> {
    let lower = value.to_ascii_lowercase();
    let mut found = Vec::new();
    for (at, mark) in IN_VALUES.iter().flat_map(|mark| lower.match_indices(mark).take(IN_WORD_MAX)) {
        let rest = value[at + mark.len()..].trim_start_matches(['"', '\'', ' ']);
        found.extend(rest.split(['&', ';', '"', '\'', ' ']).next());
    }
    let login = value.split_once("://").and_then(|(_, rest)| rest.rsplit_once('@'));
    found.extend(login.and_then(|(login, _)| Some(login.split_once(':')?.1)));
    let oracle = value.strip_prefix("jdbc:oracle:").and_then(|rest| rest.rsplit_once('@'));
    found.extend(oracle.and_then(|(login, _)| Some(login.split_once('/')?.1)));
    found.retain(|secret| !is_reference(secret));
    found
}

#[cfg(test)]
mod tests {
    use super::{Config, Secrets};

    #[test]
    fn secrets_are_known_by_type_name_or_form_and_leave_traces() {
        let secret = [
            ("pin", "hunter1"),
            ("database.password", "hunter2"),
            ("aws.secretAccessKey", "hunter3"),
            ("connection.url", "jdbc:postgresql://db/shop?user=me&Password=hunter4&ssl=true"),
            ("connection.uri", "mongodb://me:hunter5@db"),
            ("producer.override.sasl.jaas.config", "Module required username=\"me\" password=\"hunter6\";"),
            ("oracle", "jdbc:oracle:thin:me/hunter7@db:1521/shop"),
            ("ado", "Server=db;Password = hunter8"),
            ("body", r#"{"password":"hunter9"}"#),
            ("headers", "X-Api-Key: hunter0"),
            ("db.pwd", "hunterA"),
            ("database.pass", "hunterB"),
        ];
        let open = [("key.converter", "Json"), ("ssl.key.password", "${env:PASSWORD}"), ("url", "http://db:80/a")];
        let config: Config =
            secret.iter().chain(&open).map(|(name, value)| ((*name).into(), (*value).into())).collect();
        let secrets = Secrets::of(&config, &["pin".to_owned()]);
        let shown = secrets.hide_in_config(&config);
        assert!(secret.iter().all(|(name, _)| shown[*name] == "[hidden]"), "{shown:?}");
        assert!(open.iter().all(|(name, value)| shown[*name] == *value), "{shown:?}");
        let trace = secrets.hide_in_text("hunter1 hunter2 hunter3 hunter4 hunter5 hunter6 for me");
        assert_eq!(trace, format!("{}for me", "[hidden] ".repeat(6)));
        assert_eq!(
            secrets.hide_in_text("at db://me:older@db?token=oldest\n"),
            "at db://me:[hidden]@db?token=[hidden]\n"
        );
    }
}

//! The one rule for what is secret in a connector's config, which Connect stores and returns as it was written.

use std::collections::BTreeMap;

/// Stands for a secret, as in Kafka's logs.
pub const HIDDEN: &str = "[hidden]";
/// Parts of the names of secrets. Plugins often declare a secret as a plain string.
const IN_NAMES: [&str; 17] = [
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
    "sslkey",
    "accountkey",
    "connectionstring",
];
/// A name that ends with the word `key` names a secret, unless one of these words makes it the key of a record.
const BEFORE_RECORD_KEY: [&str; 11] =
    ["event", "record", "message", "kafka", "partition", "primary", "routing", "include", "format", "schema", "as"];
/// What precedes a secret inside a value, such as a JDBC URL.
const IN_VALUES: [&str; 13] = [
    "password=",
    "password =",
    "password\":",
    "secret\":",
    "token\":",
    "sig=",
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
/// A private key of 16,384 bits has 194 lines.
const KEY_LINES_MAX: usize = 256;

/// The settings of a connector.
pub type Config = BTreeMap<String, String>;

/// Knows which settings of one config are secret.
#[derive(Clone, Default)]
pub struct Secrets {
    names: Vec<String>,
    /// Longest first, so that no rest of a longer one stays.
    values: Vec<String>,
}

impl Secrets {
    /// `declared` are the settings that the plugin gives the type PASSWORD.
    pub fn of(config: &Config, declared: &[String]) -> Secrets {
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
    pub fn and<'a>(self, config: &Config, declared: impl Iterator<Item = &'a String>) -> Secrets {
        Secrets::of(config, &declared.cloned().chain(self.names).collect::<Vec<_>>())
    }

    /// Returns whether the setting is secret.
    pub fn has(&self, name: &str) -> bool {
        self.names.iter().any(|secret| secret == name)
    }

    /// Returns the config with a placeholder for each secret.
    pub fn hide_in_config(&self, config: &Config) -> Config {
        let shown = |name: &str, value: &str| if self.has(name) { HIDDEN.to_owned() } else { value.to_owned() };
        config.iter().map(|(name, value)| (name.clone(), shown(name, value))).collect()
    }

    /// Returns a trace or an error without the secrets that it repeats, and without those of an earlier config in its URLs.
    pub fn hide_in_text(&self, text: &str) -> String {
        let text = self.values.iter().fold(text.to_owned(), |text, secret| text.replace(secret, HIDDEN));
        let hide = |word: &str| {
            let secrets = inside(word.trim_end()).into_iter().filter(|secret| !secret.is_empty()).take(IN_WORD_MAX);
            secrets.fold(word.to_owned(), |word, secret| word.replacen(secret, HIDDEN, IN_WORD_MAX))
        };
        text.split_inclusive(char::is_whitespace).map(hide).collect()
    }
}

/// Returns whether the name alone makes a setting secret.
pub fn is_secret_name(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let words: Vec<&str> = name.split(['.', '_', '-']).collect();
    let letters = words.concat();
    let is_last_secret = match words[..] {
        [.., before, "key"] => !BEFORE_RECORD_KEY.contains(&before),
        [.., "pass" | "pwd"] => true,
        _ => false,
    };
    is_last_secret || IN_NAMES.iter().any(|part| letters.contains(part))
}

/// Returns whether a value is a URL that holds a secret.
pub fn is_url_with_secret(value: &str) -> bool {
    let is_url = value.contains("://") || value.trim_start().to_ascii_lowercase().starts_with("jdbc:");
    is_url && inside(value.trim()).iter().any(|secret| !secret.is_empty())
}

/// Whether a value only names the place of a secret: `${env:PASSWORD}`.
fn is_reference(value: &str) -> bool {
    let inner = value.strip_prefix("${").and_then(|rest| rest.strip_suffix('}'));
    inner.is_some_and(|inner| inner.contains(':') && !inner.contains('}'))
}

/// Returns the secrets inside a value: `scheme://user:password@host`, `password=…`, or the lines of a private key.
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
    if let Some((_, key)) = value.split_once("PRIVATE KEY-----") {
        // A key inside of JSON has `\n` as two characters.
        let lines = key.split("-----").take(1).flat_map(|key| key.split("\\n")).flat_map(str::split_whitespace);
        found.extend(lines.take(KEY_LINES_MAX));
    }
    found.retain(|secret| !is_reference(secret));
    found
}

#[cfg(test)]
mod tests {
    use super::{Config, Secrets, is_url_with_secret};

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
            ("azblob.account.key", "hunterC"),
            ("identity", "-----BEGIN RSA PRIVATE KEY-----\nhunterD\nhunterE\n-----END RSA PRIVATE KEY-----"),
            ("account", r#"{"private_key": "-----BEGIN PRIVATE KEY-----\nhunterF\n-----END PRIVATE KEY-----\n"}"#),
            ("blob.url", "https://shop.example/a?sv=1&sig=hunterG"),
        ];
        let open = [
            ("key.converter", "Json"),
            ("ssl.key.password", "${env:PASSWORD}"),
            ("url", "http://db:80/a"),
            ("table.field.event.key", "id"),
            ("output.format.key", "json"),
            ("change.stream.document.key.as.key", "true"),
        ];
        let config: Config =
            secret.iter().chain(&open).map(|(name, value)| ((*name).into(), (*value).into())).collect();
        let secrets = Secrets::of(&config, &["pin".to_owned()]);
        let shown = secrets.hide_in_config(&config);
        assert!(secret.iter().all(|(name, _)| shown[*name] == "[hidden]"), "{shown:?}");
        assert!(open.iter().all(|(name, value)| shown[*name] == *value), "{shown:?}");
        let trace = secrets.hide_in_text("hunter1 hunter2 hunter3 hunter4 hunter5 hunter6 for me");
        assert_eq!(trace, format!("{}for me", "[hidden] ".repeat(6)));
        assert_eq!(secrets.hide_in_text("bad line hunterE, hunterF"), "bad line [hidden], [hidden]");
        assert_eq!(
            secrets.hide_in_text("at db://me:older@db?token=oldest\n"),
            "at db://me:[hidden]@db?token=[hidden]\n"
        );
    }

    #[test]
    fn password_is_found_in_a_login_and_in_a_parameter() {
        for url in [
            "jdbc:postgresql://db/shop?user=a&password=b",
            "jdbc:postgresql:shop?sslPassword=b",
            "jdbc:sqlserver://db;PWD=b",
            "jdbc:oracle:thin:a/b@db",
            "postgres://a:b@db/shop",
        ] {
            assert!(is_url_with_secret(url), "{url}");
        }
        for other in ["jdbc:mysql://a@db:1/shop", "jdbc:mysql://db?password=${env:P}", "select 1 where password=2"] {
            assert!(!is_url_with_secret(other), "{other}");
        }
    }
}

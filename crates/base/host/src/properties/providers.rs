//! Config providers: `${name:path:key}` in a value stands for text from a file, a directory or the environment (KIP-297, KIP-421).

mod source;

pub use source::Matches;

use source::Source;
use std::collections::{BTreeMap, BTreeSet};

/// Names the providers; settings that begin with it describe them.
pub const PROVIDERS: &str = "config.providers";

/// Why a value cannot be taken from a provider. No text shows a value that a provider gave.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ProviderError {
    /// A provider without a class.
    #[error("config.providers names {0}, but config.providers.{0}.class is missing")]
    NoClass(
        /// Name of the provider.
        String,
    ),
    /// A class that is not built in.
    #[error(
        "config.providers.{name}.class={class} cannot be loaded: take FileConfigProvider, DirectoryConfigProvider or \
         EnvVarConfigProvider of org.apache.kafka.common.config.provider"
    )]
    Class {
        /// Name of the provider.
        name: String,
        /// Name of the class.
        class: String,
    },
    /// A parameter that the provider cannot follow.
    #[error("config.providers.{name}.param.{parameter}: {reason}")]
    Parameter {
        /// Name of the provider.
        name: String,
        /// Name of the parameter.
        parameter: &'static str,
        /// What is wrong, and with which part.
        reason: String,
    },
    /// The provider has no such text.
    #[error("{setting} cannot be read: {reference}: {reason}")]
    Value {
        /// Setting that refers to the text.
        setting: String,
        /// The reference as it is written.
        reference: String,
        /// What is wrong.
        reason: String,
    },
}

/// Settings whose references are replaced.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct Resolved {
    /// Every setting.
    pub values: BTreeMap<String, String>,
    /// Names of the settings with text from a provider. Their values may be secrets.
    pub provided: BTreeSet<String>,
    /// The texts that providers gave.
    secrets: BTreeSet<String>,
}

/// Texts up to this length are mostly numbers, ports and flags.
const SHORT_BYTES_MAX: usize = 5;

impl Resolved {
    /// Returns a message without the texts that providers gave, also where they are quoted with escapes.
    /// A short text such as `1` is hidden only as a whole word, because it is a part of many other words by chance.
    #[must_use]
    pub fn hide(&self, message: &str) -> String {
        self.hide_from_length(message, 1)
    }

    /// Like [`Resolved::hide`], for a message about something else than these settings. Short texts stay there.
    #[must_use]
    pub fn hide_long(&self, message: &str) -> String {
        self.hide_from_length(message, SHORT_BYTES_MAX + 1)
    }

    fn hide_from_length(&self, message: &str, bytes_min: usize) -> String {
        let mut is_secret = vec![false; message.len()];
        // Settings are trimmed and lists are split, so that a message may show a single item or line.
        let parts = self.secrets.iter().flat_map(|secret| secret.split([',', '\n'])).map(str::trim);
        for part in parts.filter(|part| part.len() >= bytes_min) {
            let quoted = format!("{part:?}");
            for (at, found) in message.match_indices(part).chain(message.match_indices(&quoted[1..quoted.len() - 1])) {
                let end = at + found.len();
                let is_in_word =
                    message[..at].ends_with(char::is_alphanumeric) || message[end..].starts_with(char::is_alphanumeric);
                if part.len() > SHORT_BYTES_MAX || !is_in_word {
                    is_secret[at..end].fill(true);
                }
            }
        }
        let mut shown = String::new();
        for (at, letter) in message.char_indices() {
            if !is_secret[at] {
                shown.push(letter);
            } else if at == 0 || !is_secret[at - 1] {
                shown.push_str("[hidden]");
            }
        }
        shown
    }
}

/// The providers that `config.providers` names. A Connect worker names them, and its connectors refer to them.
pub struct Providers(BTreeMap<String, Source>);

/// The texts of providers whose classes are not built in, by their references as they are written.
pub type ForeignTexts = BTreeMap<String, String>;

/// A reference in a value.
struct Reference<'a> {
    /// The reference as it is written.
    text: &'a str,
    provider: &'a str,
    path: &'a str,
    key: &'a str,
}

/// Replaces every reference to a provider that `config.providers` names. Other text in `${…}` stays as it is.
///
/// # Errors
/// A provider cannot be used, or has nothing under a key. Kafka leaves the reference in the value then, which would make a
/// password of it.
pub fn resolve(given: &BTreeMap<String, String>, matches: Matches) -> Result<Resolved, ProviderError> {
    Providers::new(given, matches)?.resolve(given)
}

impl Providers {
    /// Reads `config.providers` and the settings below it.
    ///
    /// # Errors
    /// A provider cannot be used.
    pub fn new(given: &BTreeMap<String, String>, matches: Matches) -> Result<Providers, ProviderError> {
        let providers = Providers::with_foreign(given, matches)?;
        let foreign = providers.foreign().next().map(|(name, class)| (name.to_owned(), class.to_owned()));
        foreign.map_or(Ok(providers), |(name, class)| Err(ProviderError::Class { name, class }))
    }

    /// Like [`Providers::new`], but accepts classes that are not built in. The caller fetches their texts.
    ///
    /// # Errors
    /// A built-in provider cannot be used.
    pub fn with_foreign(given: &BTreeMap<String, String>, matches: Matches) -> Result<Providers, ProviderError> {
        sources(given, matches).map(Providers)
    }

    /// Returns the name and the class of each provider that is not built in.
    pub fn foreign(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().filter_map(|(name, source)| Some((name.as_str(), source.foreign_class()?)))
    }

    /// Returns the references to providers that are not built in, each with the first setting that has it.
    #[must_use]
    pub fn foreign_references<'a>(&self, given: &'a BTreeMap<String, String>) -> BTreeMap<&'a str, &'a str> {
        let mut references = BTreeMap::new();
        for (setting, text) in given.iter().filter(|(setting, _)| !setting.starts_with(PROVIDERS)) {
            for (_, reference, _) in std::iter::successors(next(text), |(_, _, after)| next(after)) {
                if self.0.get(reference.provider).and_then(Source::foreign_class).is_some() {
                    references.entry(reference.text).or_insert(setting.as_str());
                }
            }
        }
        references
    }

    /// Replaces the references to these providers. Providers that `given` names itself are not used.
    ///
    /// # Errors
    /// A provider has nothing under a key.
    pub fn resolve(&self, given: &BTreeMap<String, String>) -> Result<Resolved, ProviderError> {
        self.resolve_with(given, &ForeignTexts::new())
    }

    /// Like [`Providers::resolve`], with the texts that were fetched for [`Providers::foreign_references`].
    ///
    /// # Errors
    /// A provider has nothing under a key.
    pub fn resolve_with(
        &self,
        given: &BTreeMap<String, String>,
        foreign: &ForeignTexts,
    ) -> Result<Resolved, ProviderError> {
        let mut resolved = Resolved { values: given.clone(), ..Resolved::default() };
        for (setting, text) in given.iter().filter(|(setting, _)| !setting.starts_with(PROVIDERS)) {
            if let Some(value) = expand(&self.0, foreign, setting, text, &mut resolved.secrets)? {
                resolved.values.insert(setting.clone(), value);
                resolved.provided.insert(setting.clone());
            }
        }
        Ok(resolved)
    }
}

/// The providers by name.
fn sources(given: &BTreeMap<String, String>, matches: Matches) -> Result<BTreeMap<String, Source>, ProviderError> {
    let names = given.get(PROVIDERS).map_or("", String::as_str).split(',').map(str::trim);
    let mut sources = BTreeMap::new();
    for name in names.filter(|name| !name.is_empty()) {
        let class = given.get(&format!("{PROVIDERS}.{name}.class"));
        let class = class.ok_or_else(|| ProviderError::NoClass(name.to_owned()))?.trim();
        let parameter = |parameter: &str| given.get(&format!("{PROVIDERS}.{name}.param.{parameter}"));
        sources.insert(name.to_owned(), Source::new(name, class, parameter, matches)?);
    }
    Ok(sources)
}

/// Returns the value with its references replaced, or None if it has none.
fn expand(
    sources: &BTreeMap<String, Source>,
    foreign: &ForeignTexts,
    setting: &str,
    text: &str,
    secrets: &mut BTreeSet<String>,
) -> Result<Option<String>, ProviderError> {
    let mut value = String::new();
    let mut rest = text;
    while let Some((before, reference, after)) = next(rest) {
        let Some(source) = sources.get(reference.provider) else {
            value.push_str(&rest[..rest.len() - after.len()]);
            rest = after;
            continue;
        };
        let fetched = foreign.get(reference.text).cloned();
        let read = fetched.map_or_else(|| source.read(reference.path, reference.key), Ok).map_err(|reason| {
            ProviderError::Value { setting: setting.to_owned(), reference: reference.text.to_owned(), reason }
        })?;
        value.push_str(before);
        value.push_str(&read);
        secrets.insert(read);
        rest = after;
    }
    value.push_str(rest);
    Ok((value != text).then_some(value))
}

/// Finds the next `${provider:key}` or `${provider:path:key}`, and returns it with the text on both sides.
fn next(text: &str) -> Option<(&str, Reference<'_>, &str)> {
    let mut from = 0;
    loop {
        let start = from + text[from..].find("${")?;
        let end = start + text[start..].find('}')? + 1;
        let inner = &text[start + 2..end - 1];
        if let Some((provider, rest)) = inner.split_once(':') {
            let (path, key) = rest.split_once(':').unwrap_or(("", rest));
            let reference = Reference { text: &text[start..end], provider, path, key };
            return Some((&text[..start], reference, &text[end..]));
        }
        from = end;
    }
}

#[cfg(test)]
mod tests;

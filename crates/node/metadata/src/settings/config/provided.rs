//! Values that config providers gave: they are checked like others, and their text is never shown.

use std::collections::BTreeSet;

use ottla_host::setting::{Fault, Setting};
use ottla_wire::sasl::jaas::LoginModule;

use super::{ConfigFault, check_given, known};
use crate::settings::describe::{Configs, is_text};

const HIDDEN: &str = "[hidden]";

/// Checks a value by itself.
pub(super) fn check(setting: &'static Setting, name: &str, text: &str) -> Result<(), ConfigFault> {
    setting.check_hidden(text)?;
    // Errors of JAAS strings show words, and an unquoted password is one.
    if setting.name == "sasl.jaas.config" && !text.trim().is_empty() && LoginModule::parse(text).is_err() {
        let text = "is no JAAS string once the config providers have given their parts: check quotes and the last ;";
        return Err(ConfigFault::Invalid(Fault(format!("{name} {text}"))));
    }
    check_given(setting, name, text).map_err(|fault| match fault {
        ConfigFault::Refused { name, remedy, .. } => ConfigFault::Refused { name, value: HIDDEN.to_owned(), remedy },
        ConfigFault::Missing(_) | ConfigFault::Invalid(_) => fault,
    })
}

/// Takes the texts of providers, and the items of their lists, out of a message.
pub(super) fn conceal(message: &str, texts: &Configs, provided: &BTreeSet<String>) -> String {
    let secret = provided.iter().filter(|name| known(name).is_none_or(|setting| is_text(setting.kind)));
    let values = secret.filter_map(|name| texts.get(name));
    let mut parts: Vec<&str> =
        values.flat_map(|value| value.split(',').chain([value.as_str()])).map(str::trim).collect();
    parts.retain(|part| !part.is_empty());
    parts.sort_by_key(|part| std::cmp::Reverse(part.len()));
    parts.iter().fold(message.to_owned(), |message, part| message.replace(part, HIDDEN))
}

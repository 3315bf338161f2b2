//! `/config`: the compatibility level and the other options of a subject or a context.

use crate::record::subject::GLOBAL_SCOPE;
use crate::record::{Config, Key, Level, Record};
use crate::rest::RestError;
use crate::rest::call::{Call, Decided, Outcome, typed};
use serde_json::{Map, Value, json};

/// The name of the level in PUT and its response.
const LEVEL_IN_PUT: &str = "compatibility";
/// Its name in all other places.
const LEVEL: &str = "compatibilityLevel";

pub(in crate::rest) fn get(call: &Call<'_>) -> Decided {
    let scope = call.scope();
    let config = if call.flag("defaultToGlobal") { Some(call.store.config(&scope)) } else { own(call, &scope) };
    Ok(respond(call, config.ok_or(RestError::NoConfig(scope))?))
}

/// Changes the fields that the request names; `null` removes one.
pub(in crate::rest) fn put(call: &Call<'_>) -> Decided {
    let (scope, changes) = (call.valid_scope()?, changes(call)?);
    let old = own(call, &scope).unwrap_or_default();
    let merged = Config { unknown: Map::new(), ..typed(fields(&old).chain(changes).collect())? };
    for rules in merged.default_rule_set.iter().chain(&merged.override_rule_set) {
        rules.validate().map_err(RestError::InvalidRuleSet)?;
    }
    call.check_writable(&scope)?;
    let rename = |(name, value): (String, Value)| (if name == LEVEL { LEVEL_IN_PUT.to_owned() } else { name }, value);
    let response = Outcome::json(&fields(&merged).map(rename).collect::<Value>());
    Ok(response.after(vec![Record::config(&scope, &Config { unknown: old.unknown, ..merged })]))
}

pub(in crate::rest) fn delete(call: &Call<'_>) -> Decided {
    let scope = call.scope();
    let config = own(call, &scope).ok_or_else(|| RestError::NoSubject(scope.clone()))?;
    call.check_writable(&scope)?;
    Ok(respond(call, config).after(call.store.tombstones(&Key::Config(scope))))
}

/// Returns the fields of the request with the names and spellings of a record.
fn changes(call: &Call<'_>) -> Result<Map<String, Value>, RestError> {
    let mut changes = call.body()?;
    changes.remove(LEVEL);
    if let Some(given) = changes.remove(LEVEL_IN_PUT) {
        let level = (!given.is_null()).then(|| given.as_str().and_then(Level::named).ok_or(RestError::InvalidLevel));
        changes.insert(LEVEL.to_owned(), json!(level.transpose()?));
    }
    for name in ["normalize", "validateFields", "validateNewSchemas", "validateRules"] {
        if let Some(quoted) = changes.get(name).and_then(|given| given.as_str()?.parse::<bool>().ok()) {
            changes.insert(name.to_owned(), quoted.into());
        }
    }
    if let Some(Value::String(policy)) = changes.get_mut("compatibilityPolicy") {
        policy.make_ascii_uppercase();
        if policy != "STRICT" && policy != "LENIENT" {
            return Err(RestError::Unsupported("A compatibilityPolicy other than STRICT and LENIENT"));
        }
    }
    if changes.get("validateFields") == Some(&Value::Bool(true)) {
        return Err(RestError::Unsupported("validateFields"));
    }
    Ok(changes)
}

fn fields(config: &Config) -> impl Iterator<Item = (String, Value)> + use<> {
    json!(config).as_object().cloned().into_iter().flatten()
}

/// Returns the config of this very scope. The two top scopes always have one.
fn own(call: &Call<'_>, scope: &str) -> Option<Config> {
    call.store.configs.get(scope).cloned().or_else(|| ["", GLOBAL_SCOPE].contains(&scope).then(Config::default))
}

fn respond(call: &Call<'_>, config: Config) -> Outcome {
    let compatibility_level = config.compatibility_level.or(Some(call.site.options.level));
    Outcome::json(&Config { compatibility_level, unknown: Map::new(), ..config })
}

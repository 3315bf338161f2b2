//! The config of a connector: shown, validated, or applied from a file.

use super::{path, read_input};
use crate::failure::{Failure, While};
use crate::output::{self, json};
use crate::survey::printable;
use crate::terminal::rest::{RestServer, cell, segment};
use ottla_health::jobs::{misspelling, placeholder};
use ottla_host::CollectTree;
use ottla_host::secrets::{Config, Secrets};
use ottla_net::http::{Method, StatusCode};
use serde_json::{Map, Value, json};
use std::io::IsTerminal;
use std::path::PathBuf;

const CLASS: &str = "connector.class";
/// Settings with these beginnings are passed on to clients and to the creation of topics, so no plugin declares them.
const PASSED_ON: [&str; 4] = ["consumer.override.", "producer.override.", "admin.override.", "topic.creation."];

#[derive(clap::Args, Debug)]
pub(super) struct ConfigFile {
    /// Properties, or JSON with the settings or with "name" and "config"; - for standard input.
    file: PathBuf,
    /// The name of the connector, if the file has none.
    #[arg(long)]
    name: Option<String>,
}

impl ConfigFile {
    fn read(&self) -> Result<(String, Map<String, Value>), Failure> {
        let (text, source) = read_input(&self.file)?;
        definition(&text, self.name.as_deref()).during(|| format!("use {source}"))
    }
}

/// A pipe or a file gets the secrets too, so that `apply` can take the output.
pub(super) fn show(server: &RestServer<'_>, name: &str) -> Result<(), Failure> {
    let found = server.call(Method::GET, &format!("{}/config", path(name)?), None)?;
    let mut config = texts(found.as_object().ok_or_else(|| server.unexpected())?);
    if std::io::stdout().is_terminal() {
        let hidden = Secrets::of(&config, &[]).hide_in_config(&config);
        if std::mem::replace(&mut config, hidden) != config {
            output::note("Secrets are hidden in a terminal. A pipe or a file gets them.");
        }
    }
    output::line(format_args!("{:#}", json!(config)));
    json::whole(|| json!(config));
    Ok(())
}

pub(super) fn apply(server: &RestServer<'_>, file: &ConfigFile) -> Result<(), Failure> {
    let (name, config) = file.read()?;
    // The worker refuses a bad config itself, so this validation only supplies the names of the settings.
    let rows = validation(server, &name, &config).unwrap_or_default();
    let reply = server.send(Method::PUT, &format!("{}/config", path(&name)?), Some(&config.clone().into()))?;
    let done = if reply.status == StatusCode::CREATED { "Created" } else { "Updated" };
    for warning in undeclared(&config, &rows).into_iter().filter_map(|name| misspelling(name, declared(&rows))) {
        output::note(format_args!("Warning: {}", printable(&warning)));
    }
    server.accepted(reply)?;
    output::line(format_args!("{done} the connector {name}."));
    Ok(())
}

pub(super) fn validate(server: &RestServer<'_>, file: &ConfigFile) -> Result<(), Failure> {
    let (name, config) = file.read()?;
    let rows = validation(server, &name, &config)?;
    let passwords = rows.iter().filter(|row| row["definition"]["type"] == "PASSWORD");
    let secrets = Secrets::of(&texts(&config), &Vec::from_iter(passwords.map(|row| cell(&row["value"]["name"]))));
    let mut errors = Vec::new();
    for value in rows.iter().map(|row| &row["value"]) {
        let messages = value["errors"].as_array().into_iter().flatten().filter_map(Value::as_str);
        errors.extend(messages.map(|message| (cell(&value["name"]), secrets.hide_in_text(message))));
    }
    let warning = |name| {
        misspelling(name, declared(&rows))
            .unwrap_or_else(|| format!("The plugin does not declare the setting {name}, so it may have no effect."))
    };
    let warnings = Vec::from_iter(undeclared(&config, &rows).into_iter().map(warning));
    json::whole(|| {
        let listed: Value =
            errors.iter().map(|(setting, text)| json!({ "setting": setting, "message": text })).collect();
        json!({ "connector": name, "valid": errors.is_empty(), "errors": listed, "warnings": warnings })
    });
    output::line(format_args!("The config of {name} is {}valid.", if errors.is_empty() { "" } else { "not " }));
    errors.iter().for_each(|(setting, text)| output::line(format_args!("  {setting}: {}", printable(text))));
    warnings.iter().for_each(|warning| output::note(format_args!("Warning: {}", printable(warning))));
    if errors.is_empty() { Ok(()) } else { Err(Failure::silent()) }
}

/// Returns the worker's row for each setting, with its definition and its errors.
fn validation(server: &RestServer<'_>, name: &str, config: &Map<String, Value>) -> Result<Vec<Value>, Failure> {
    let class = config.get(CLASS).and_then(Value::as_str);
    let class = class.ok_or_else(|| Failure::new(format!("the config has no {CLASS}; add the class of its plugin")))?;
    let mut named = Value::from(config.clone());
    named["name"] = name.into();
    let target = format!("/connector-plugins/{}/config/validate", segment(class.trim())?);
    let validated = server.call(Method::PUT, &target, Some(&named))?;
    validated["configs"].as_array().cloned().ok_or_else(|| server.unexpected())
}

fn declared(rows: &[Value]) -> impl Iterator<Item = &str> {
    rows.iter().filter_map(|row| row["definition"]["name"].as_str())
}

/// Returns the settings that no row mentions. Those below a declared one, as of a converter, belong to another plugin.
fn undeclared<'c>(config: &'c Map<String, Value>, rows: &[Value]) -> Vec<&'c str> {
    let is_known = |name: &&str| {
        rows.iter().any(|row| row["value"]["name"] == *name)
            || PASSED_ON.iter().any(|prefix| name.starts_with(prefix))
            || declared(rows).any(|known| known.ends_with(".converter") && name.starts_with(&format!("{known}.")))
    };
    config.keys().map(String::as_str).filter(|name| !is_known(name)).collect()
}

fn texts(config: &Map<String, Value>) -> Config {
    let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    config.iter().filter(|(_, value)| !value.is_null()).map(|(name, value)| (name.clone(), text(value))).collect_tree()
}

/// Returns the name and the settings of a connector. Nothing in the file is left out.
fn definition(text: &str, given: Option<&str>) -> Result<(String, Map<String, Value>), String> {
    let mut config: Map<String, Value> = match text.trim_start().starts_with('{') {
        true => serde_json::from_str(text).map_err(|why| format!("it is not JSON: {why}"))?,
        false => {
            let properties = ottla_host::properties::parse(text).map_err(|why| why.to_string())?;
            properties.into_iter().map(|(name, value)| (name, value.into())).collect()
        }
    };
    let mut names: Vec<Value> = given.map(Value::from).into_iter().chain(config.get("name").cloned()).collect();
    if let Some(inner) = config.get("config").and_then(Value::as_object).cloned() {
        // The last two are what Connect adds when it describes a connector.
        if let Some(other) = config.keys().find(|it| !matches!(it.as_str(), "name" | "config" | "tasks" | "type")) {
            return Err(format!("{other} stands outside of config; move or remove it"));
        }
        names.extend(inner.get("name").cloned());
        config = inner;
    }
    if let Some(error) = config.iter().find_map(|(name, value)| placeholder(name, value.as_str()?)) {
        return Err(format!("{error}, or send the output of ottla connectors config to a file"));
    }
    names.dedup();
    match &names[..] {
        [Value::String(name)] => Ok((name.clone(), config)),
        [first, second, ..] => Err(format!("the connector has the two names {first} and {second}")),
        _ => Err("the connector has no name; add the setting name, or --name".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::definition;

    #[test]
    fn file_has_one_name_and_nothing_is_left_out() {
        for text in ["name=a\ntopics=t", r#"{"name":"a","topics":"t"}"#, r#"{"name":"a","config":{"topics":"t"}}"#] {
            let (name, config) = definition(text, None).unwrap();
            assert_eq!((name.as_str(), config["topics"].as_str()), ("a", Some("t")));
            assert!(definition(text, Some("b")).unwrap_err().contains("two names"));
        }
        assert!(definition("topics=t", None).unwrap_err().contains("--name"));
        assert!(definition(r#"{"name":"a","config":{},"initial_state":"PAUSED"}"#, None).is_err());
    }

    #[test]
    fn config_that_was_copied_from_a_terminal_is_refused() {
        for text in ["name=a\npin=[hidden]", r#"{"name":"a","config":{"pin":"[hidden]"}}"#] {
            assert!(definition(text, None).unwrap_err().starts_with("pin is [hidden]"));
        }
    }
}

//! The consumer's settings: from a properties file, from --command-property, from options of their own.

use super::Arguments;
use crate::failure::Failure;
use crate::output;
use crate::properties;
use std::collections::{BTreeMap, BTreeSet};

/// All settings by name. Texts of refusals are those of Kafka's tool where it has them.
pub(super) fn settings(arguments: &Arguments) -> Result<BTreeMap<String, String>, Failure> {
    deprecated(&arguments.consumer_property, &arguments.command_property, "consumer-property", "command-property")?;
    let files = (arguments.consumer_config.as_slice(), arguments.command_config.as_slice());
    deprecated(files.0, files.1, "consumer.config", "command-config")?;
    let file = arguments.consumer_config.as_ref().or(arguments.command_config.as_ref());
    let mut settings = crate::connection::properties(file.map(String::as_str))?;
    let mut groups: BTreeSet<String> = settings.get("group.id").cloned().into_iter().collect();
    let mut extra = BTreeMap::new();
    for text in arguments.consumer_property.iter().chain(&arguments.command_property) {
        let (key, value) = properties::pair(text).map_err(|error| Failure::new(error.to_string()))?;
        extra.insert(key, value);
    }
    groups.extend(extra.get("group.id").cloned());
    groups.extend(arguments.group.clone());
    if groups.len() > 1 {
        let groups: Vec<String> = groups.iter().map(|group| format!("'{group}'")).collect();
        return Err(Failure::new(format!(
            "The group ids provided in different places (directly using '--group', via '--consumer-property', or via \
             '--consumer.config') do not match. Detected group ids: {}",
            groups.join(", ")
        )));
    }
    settings.extend(extra);
    if let Some(group) = groups.pop_first() {
        if arguments.partition.is_some() {
            return Err(Failure::new("Options group and partition cannot be specified together."));
        }
        settings.insert("group.id".to_owned(), group);
    }
    if let Some(isolation) = &arguments.isolation_level {
        settings.insert("isolation.level".to_owned(), isolation.clone());
    }
    let reset = settings.get("auto.offset.reset");
    if let Some(reset) = reset.filter(|reset| arguments.from_beginning && *reset != "earliest") {
        return Err(Failure::new(format!(
            "Can't simultaneously specify --from-beginning and 'auto.offset.reset={reset}', please remove one option"
        )));
    }
    if arguments.from_beginning {
        settings.insert("auto.offset.reset".to_owned(), "earliest".to_owned());
    }
    settings.entry("client.id".to_owned()).or_insert_with(|| "console-consumer".to_owned());
    Ok(settings)
}

/// Refuses an option under both its names, and tells of the name that is going.
pub(crate) fn deprecated<T>(old: &[T], new: &[T], old_name: &str, new_name: &str) -> Result<(), Failure> {
    if old.is_empty() {
        return Ok(());
    }
    if !new.is_empty() {
        let text = format!("Options --{old_name} and --{new_name} cannot be specified together.");
        return Err(Failure::new(text));
    }
    output::line(format_args!(
        "Option --{old_name} is deprecated and will be removed in a future version. Use --{new_name} instead."
    ));
    Ok(())
}

//! Validates a connector's config, and shows each error at its setting.

mod form;
mod java;
mod urls;

use super::java::Plugin;
use super::job::{Job, Shared};
use crate::catalogue::ConfigInfos;
use crate::config::rows::{CLASS, Errors, Limits, NAME, SinkSettings, SourceSettings};
use crate::config::topics::Creation;
use crate::transform::links;
use crate::{Connector, Done, Fault, OldName, Properties, Settings};
use form::Form;
use ottla_connector::class::{self, Invalid};
use ottla_connector::plugin::PluginType;
use ottla_host::properties::providers::{ProviderError, Resolved};
use ottla_host::setting::nearest;
use std::sync::Arc;
use std::time::Duration;

/// A connector that takes longer to open counts as valid.
const OPEN_TIMEOUT: Duration = Duration::from_secs(5);
/// The time of a validation grows with the square of the settings and aliases.
const ENTRIES_MAX: usize = 5000;

pub(super) async fn validate(shared: &Arc<Shared>, written: &Properties) -> Done<ConfigInfos> {
    let class = written.get(CLASS.name).ok_or_else(|| {
        // Java repeats all settings here, passwords too.
        let name = written.get("name").map(|name| format!("name={name}")).unwrap_or_default();
        Fault::Stuck(format!("Connector config {{{name}}} contains no connector type"))
    })?;
    let aliases = ["transforms", "predicates", "topic.creation.groups"].map(|list| written.get(list));
    if written.len() + aliases.iter().flatten().map(|list| list.split(',').count()).sum::<usize>() > ENTRIES_MAX {
        return Err(Fault::Stuck(format!("Connector config has more than {ENTRIES_MAX} settings and aliases")));
    }
    shared.prepare(written).await?;
    let mut infos = match shared.plugin(written).map_err(Fault::Stuck)? {
        Plugin::BuiltIn(connector) => Box::pin(of_built_in(shared, connector, written)).await,
        Plugin::Java(class) => Box::pin(of_java(shared, class.kind, written)).await?,
    };
    infos.name.clone_from(class);
    urls::hide(&mut infos, written);
    Ok(infos)
}

async fn of_java(shared: &Shared, kind: PluginType, written: &Properties) -> Done<ConfigInfos> {
    let resolved = shared.providers.resolve(written).map_err(|error| unresolved(&error));
    let config = resolved.as_ref().map_or(written, |resolved| &resolved.values);
    let hidden = |text: &str| resolved.as_ref().map_or_else(|_| text.to_owned(), |resolved| resolved.hide(text));
    let checked = java::connector(shared, kind, config, resolved.as_ref().ok()).await;
    let mut infos = checked.map_err(|fault| fault.map(hidden))?;
    let conflict = group_conflict(shared, config).filter(|_| kind == PluginType::Sink);
    let limits = Limits::ROWS.iter().filter_map(|row| class::read(row, "", config).err());
    for invalid in conflict.into_iter().chain(limits).chain(resolved.as_ref().err().cloned()) {
        infos.add_error(&invalid.setting, invalid.message);
    }
    if let Ok(resolved) = &resolved {
        hide(&mut infos, resolved, written);
    }
    Ok(infos)
}

async fn of_built_in(shared: &Arc<Shared>, connector: &Connector, written: &Properties) -> ConfigInfos {
    let renamed = OldName::resolve(connector.old_names, written);
    let shown = renamed.as_ref().unwrap_or(written);
    let resolved = shared.providers.resolve(shown);
    let config = resolved.as_ref().map_or(shown, |resolved| &resolved.values);
    let secrets = Vec::from_iter(resolved.iter().cloned().map(Arc::new));
    let steps = shared.java_steps(config);
    let mut form = Form::fill(shared, connector, config, &steps);
    for step in steps.iter().filter(|step| config.contains_key(&step.chooser)) {
        if let Ok(class) = shared.java_class(step) {
            java::step(shared, &mut form, step, class, &secrets).await;
        }
    }
    form.refuse_all(resolved.as_ref().err().map(unresolved));
    form.refuse_all(renamed.as_ref().err().cloned());
    form.refuse_all(check_name(config));
    form.refuse_all(links(config).err());
    form.refuse_all(shared.policy.violations(config));
    form.refuse_all(if connector.kind == PluginType::Source {
        check_source(shared, config)
    } else {
        check_sink(shared, config)
    });
    form.refuse_all(misspellings(config, &form.known));
    if form.infos.error_count == 0 {
        form.refuse_all(open(shared, written, &form.known).await.err());
    }
    let mut infos = form.infos;
    java::suggest_original(shared, connector, config, &mut infos).await;
    if let Ok(resolved) = &resolved {
        hide(&mut infos, resolved, shown);
    }
    infos
}

fn unresolved(error: &ProviderError) -> Invalid {
    let setting = if let ProviderError::Value { setting, .. } = error { setting } else { CLASS.name };
    Invalid::new(setting, error.to_string())
}

fn check_name(config: &Properties) -> Option<Invalid> {
    let name = config.get(NAME.name)?.trim();
    let controls: Vec<u32> = name.chars().filter(|letter| letter.is_control()).map(u32::from).collect();
    if name.is_empty() {
        return Some(Invalid::value(NAME.name, name, "String may not be empty"));
    }
    let codes = controls.iter().map(u32::to_string).collect::<Vec<_>>().join(", ");
    let why = format!("String may not contain control sequences but had the following ASCII chars: {codes}");
    (!controls.is_empty()).then(|| Invalid::value(NAME.name, name, why))
}

fn check_source(shared: &Shared, config: &Properties) -> Vec<Invalid> {
    let Ok(settings) = SourceSettings::read(config) else { return Vec::new() };
    let boundary = settings.boundary.eq_ignore_ascii_case("connector").then(|| {
        let text = "The connector does not support connector-defined transaction boundaries with the given \
            configuration. Please reconfigure it to use a different transaction boundary definition.";
        Invalid::new("transaction.boundary", text)
    });
    let creation = Creation::read(config, &settings.groups).err().filter(|_| shared.defaults.creates_topics);
    boundary.into_iter().chain(creation).collect()
}

fn check_sink(shared: &Shared, config: &Properties) -> Vec<Invalid> {
    let violations = SinkSettings::read(config).map(|settings| settings.violations()).unwrap_or_default();
    violations.into_iter().chain(group_conflict(shared, config)).collect()
}

fn group_conflict(shared: &Shared, config: &Properties) -> Option<Invalid> {
    const GROUP: &str = "consumer.override.group.id";
    let conflict = format!("conflicts with Connect worker group {}", shared.group);
    let name = config.get(NAME.name).map_or("", String::as_str);
    (shared.sink_group(config) == shared.group).then(|| match config.get(GROUP) {
        Some(group) => Invalid::new(GROUP, format!("Consumer group {group} {conflict}")),
        None => Invalid::new(NAME.name, format!("Consumer group for sink connector named {name} {conflict}")),
    })
}

/// Refuses an unknown name that is close to a setting which was not given. Other unknown names pass, as in Kafka.
fn misspellings(config: &Properties, known: &[String]) -> Vec<Invalid> {
    // Under an alias, only the rest is compared, because `transforms.a.regex` is no misspelling of `transforms.b.regex`.
    let scope = |name: &str| {
        let has_alias = name.starts_with("transforms.") || name.starts_with("predicates.");
        name.match_indices('.').nth(1).filter(|_| has_alias).map_or(0, |(at, _)| at + 1)
    };
    let misspelling = |name: &String| {
        let (prefix, rest) = name.split_at(scope(name));
        let unset = known.iter().filter(|known| !config.contains_key(*known));
        let meant = nearest(rest, unset.filter_map(|known| known.strip_prefix(prefix)))?;
        Some(Invalid::new(
            name,
            format!("Unknown configuration \"{name}\". Did you mean \"{prefix}{meant}\"? Correct or remove it."),
        ))
    };
    config.keys().filter(|name| !known.contains(name)).filter_map(misspelling).collect()
}

async fn open(shared: &Arc<Shared>, written: &Properties, known: &[String]) -> Result<(), Invalid> {
    let place = |fault: Fault| Invalid::new(named_setting(&fault.to_string(), known), fault.to_string());
    let job = Job::new(shared, written).map_err(place)?;
    job.settings::<Errors>().map_err(place)?;
    let open = job.context.run(async { Ok(job.check_guarantee(&job.built_in()?.code.open(job.config()).await?)) });
    shared.host.within(OPEN_TIMEOUT, open).await.map_or(Ok(()), |opened| opened.map_err(place)?)
}

/// Returns the first setting that a fault names, or else the class. A name without a dot may be an ordinary word, so it
/// counts only at the start of the fault or in Kafka's phrase for a wrong value.
fn named_setting<'a>(fault: &str, known: &'a [String]) -> &'a str {
    let words = fault.split(|letter: char| !letter.is_alphanumeric() && !matches!(letter, '.' | '_' | '-'));
    let is_subject = |word: &str| {
        fault.split([' ', ':']).next() == Some(word) || fault.contains(&format!("for configuration {word}:"))
    };
    let mut names = words.map(|word| word.trim_end_matches('.')).filter(|word| word.contains('.') || is_subject(word));
    names.find_map(|name| known.iter().find(|known| *known == name)).map_or(CLASS.name, String::as_str)
}

/// Puts the references back in place of the values of providers.
fn hide(infos: &mut ConfigInfos, resolved: &Resolved, written: &Properties) {
    for shown in infos.configs.iter_mut().map(|config| &mut config.value) {
        let name = &shown.name;
        if resolved.provided.contains(name) {
            shown.value = written.get(name).cloned();
            let why = "the value resolved from the config provider reference failed validation";
            shown.errors.fill(format!("Invalid value for configuration '{name}': {why}"));
        } else {
            shown.errors.iter_mut().for_each(|error| *error = resolved.hide(error));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fault_is_shown_at_the_first_setting_that_it_names() {
        let known = ["name", "database.user", "database.password", "headers"].map(String::from);
        assert_eq!(named_setting("db.example refuses the name: check database.password.", &known), "database.password");
        assert_eq!(named_setting("the name database.users is unknown", &known), CLASS.name);
        assert_eq!(named_setting("headers cannot be used, because its item 1 is not Name:value", &known), "headers");
    }
}

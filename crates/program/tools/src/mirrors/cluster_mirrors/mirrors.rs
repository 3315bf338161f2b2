//! Creates, alters and deletes mirrors.

use crate::connection::Properties;
use crate::failure::Failure;
use crate::mirrors::target::{Target, replacing, selection, setting};
use crate::mirrors::{file, stopping, words};
use crate::output;
use ottla_host::CollectTree;
use ottla_metadata::mirror::{BOOTSTRAP_SERVERS, SOURCE_CLUSTER_ID, State, is_valid_name};

/// Reads the file of `--mirror-config`.
pub(super) fn settings(path: &str) -> Result<Properties, Failure> {
    let given = file::read(path)?;
    let servers = given.get(BOOTSTRAP_SERVERS).filter(|servers| !servers.trim().is_empty());
    let servers = servers.ok_or_else(|| Failure::new(format!("{path} needs the source's {BOOTSTRAP_SERVERS}")))?;
    ottla_client::check_bootstrap(servers).map_err(|error| Failure::new(format!("{path}: {error}")))?;
    Ok(file::for_brokers(given))
}

/// Creates a mirror, and keeps it only if the brokers reach its source.
pub(super) fn create(target: &mut Target, name: &str, settings: Properties) -> Result<(), Failure> {
    if !is_valid_name(name) {
        return Err(Failure::new("the name of a mirror has 1 to 100 ASCII letters, digits, _ and -"));
    }
    if target.mirrors()?.iter().any(|mirror| mirror.name == name) {
        return Err(Failure::new(format!("mirror {name} exists already; --alter changes its settings")));
    }
    if let Some(trouble) = target.round(name, setting(settings))?.failure {
        remove(target, name).map_err(|failure| Failure::new(format!("{trouble} {failure}")))?;
        return Err(Failure::new(format!("mirror {name} is not created. {trouble}")));
    }
    let mirror = target.mirror(name)?;
    output::line(format_args!(
        "Created mirror {name} of cluster {}.",
        mirror.get(SOURCE_CLUSTER_ID).unwrap_or("without an id")
    ));
    Ok(())
}

pub(super) fn alter(target: &mut Target, name: &str, settings: Properties) -> Result<(), Failure> {
    let changes = replacing(&target.mirror(name)?, settings);
    if let Some(trouble) = target.round(name, changes)?.failure {
        return Err(Failure::new(format!(
            "the settings are stored, but mirror {name} does not work with them. {trouble}"
        )));
    }
    output::line(format_args!("Altered mirror {name}."));
    Ok(())
}

pub(super) fn delete(target: &mut Target, name: &str) -> Result<(), Failure> {
    let view = target.view(name, &selection(None)?)?;
    let left: Vec<_> = view.topics.iter().filter(|topic| topic.settings.state != State::Stopped).collect();
    if !left.is_empty() {
        return Err(Failure::new(format!("mirror {name} still has {}: use --stop first", words::topics(left))));
    }
    match stopping::release_registry(target, name) {
        Ok(Some(sentence)) => output::line(format_args!("{sentence} {}", stopping::SCHEMAS_MAY_BE_MISSING)),
        Ok(None) => {}
        Err(_) => output::note("WARN The schema registry stays in the mode IMPORT. Set READWRITE with PUT /mode."),
    }
    remove(target, name)?;
    output::line(format_args!("Deleted mirror {name}."));
    Ok(())
}

fn remove(target: &Target, name: &str) -> Result<(), Failure> {
    let keys = target.mirror(name)?.settings.into_keys().chain([SOURCE_CLUSTER_ID.to_owned()]);
    target.change(name, &keys.map(|key| (key, None)).collect_tree())
}

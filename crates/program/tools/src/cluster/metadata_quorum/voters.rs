//! Adding and removing voters of the quorum (KIP-853).

use crate::connection::{self, Connection, Properties, Trouble};
use crate::failure::{Failure, While};
use crate::machine;
use crate::output;
use crate::properties;
use ottla_client::Wait;
use ottla_client::admin::{Endpoint, Registration, Voter};
use ottla_wire::Uuid;
use ottla_wire::error::ErrorCode;
use ottla_wire::ids::BrokerId;
use std::path::Path;

#[derive(clap::Args, Debug)]
pub(super) struct Removal {
    /// The id of the controller.
    #[arg(long, short = 'i', allow_negative_numbers = true)]
    controller_id: i32,
    /// The id of its metadata directory.
    #[arg(long, short = 'd', allow_hyphen_values = true)]
    controller_directory_id: String,
    /// Print what would be done and don't do it.
    #[arg(long)]
    dry_run: bool,
    /// Unregister the controller as well once it has no vote.
    #[arg(long)]
    unregister: bool,
}

/// A controller as its own properties file describes it.
struct Controller {
    id: i32,
    directory: Uuid,
    listeners: Vec<Endpoint>,
}

/// Adds the controller whose properties file --command-config names.
pub(super) fn add(connection: &Connection, dry_run: bool) -> Result<(), Failure> {
    let Some(file) = connection.command_config.as_deref() else {
        return Err(Failure::new(
            "You must supply the configuration file of the controller you are adding when using add-controller.",
        ));
    };
    let properties = connection::properties(Some(file))?;
    let controller = Controller::read(&properties)?;
    let endpoint = |Endpoint { listener, host, port }: &Endpoint| match host.contains(':') {
        true => format!("{listener}://[{host}]:{port}"),
        false => format!("{listener}://{host}:{port}"),
    };
    let endpoints: Vec<String> = controller.listeners.iter().map(endpoint).collect();
    let Controller { id, directory, listeners } = controller;
    if !dry_run {
        let voter = Voter::of(BrokerId(id), directory).at(listeners);
        connection.open_with(&properties)?.create(voter).wait()?;
    }
    let done = if dry_run { "DRY RUN of adding" } else { "Added" };
    output::line(format_args!(
        "{done} controller {id} with directory id {directory} and endpoints: {}",
        endpoints.join(", ")
    ));
    Ok(())
}

impl Controller {
    fn read(properties: &Properties) -> Result<Controller, Failure> {
        let valid = "Is this a valid controller configuration file?";
        let id = properties
            .get("node.id")
            .ok_or_else(|| Failure::new(format!("node.id not found in configuration file. {valid}")))?;
        let id: i32 = id.trim().parse().during(|| format!("read node.id={id}"))?;
        if id < 0 {
            return Err(Failure::new(format!("node.id was negative in configuration file. {valid}")));
        }
        if !properties.get("process.roles").is_some_and(|roles| roles.contains("controller")) {
            let text = format!("process.roles did not contain 'controller' in configuration file. {valid}");
            return Err(Failure::new(text));
        }
        let first = |dirs: &String| dirs.split(',').next().unwrap_or_default().trim().to_owned();
        let dir = properties.get("metadata.log.dir").cloned().or_else(|| properties.get("log.dirs").map(first));
        let dir =
            dir.ok_or_else(|| Failure::new(format!("Neither metadata.log.dir nor log.dirs were found. {valid}")))?;
        Ok(Controller { id, directory: directory_id(&dir)?, listeners: listeners(properties)? })
    }
}

/// The id that a formatted directory has.
fn directory_id(dir: &str) -> Result<Uuid, Failure> {
    let meta = properties::read(&Path::new(dir).join("meta.properties"))
        .map_err(|error| Failure::new(format!("Unable to read meta.properties from {dir}: {error}")))?;
    let id = meta.get("directory.id").and_then(|id| Uuid::parse(id));
    id.ok_or_else(|| Failure::new(format!("No directory id found in {dir}")))
}

/// Where others reach the controller: what it advertises, or else what it listens on.
fn listeners(properties: &Properties) -> Result<Vec<Endpoint>, Failure> {
    let names = properties.get("controller.listener.names").ok_or_else(|| {
        Failure::new("controller.listener.names was not found. Is this a valid controller configuration file?")
    })?;
    let all = ["advertised.listeners", "listeners"].into_iter().filter_map(|key| properties.get(key));
    let all: Vec<Endpoint> = all.flat_map(|list| list.split(',')).filter_map(listener).collect();
    let mut found: Vec<Endpoint> = Vec::new();
    for name in names.split(',').map(|name| name.trim().to_uppercase()) {
        let listener = all.iter().find(|endpoint| endpoint.listener == name);
        let missing = || Failure::new(format!("Cannot find information about controller listener name: {name}"));
        let mut listener = listener.ok_or_else(missing)?.clone();
        if ["", "0.0.0.0", "::"].contains(&listener.host.as_str()) {
            listener.host = machine::name().unwrap_or_else(|nameless| {
                output::note(format_args!("WARN {nameless}"));
                "localhost".to_owned()
            });
        }
        found.push(listener);
    }
    Ok(found)
}

/// Reads `NAME://host:port`.
fn listener(text: &str) -> Option<Endpoint> {
    let (name, address) = text.trim().split_once("://")?;
    let (host, port) = address.rsplit_once(':')?;
    let host = host.trim_start_matches('[').trim_end_matches(']');
    Some(Endpoint { listener: name.to_uppercase(), host: host.to_owned(), port: port.parse().ok()? })
}

/// Takes the vote from a controller, and unregisters it if that is wanted.
pub(super) fn remove(connection: &Connection, removal: &Removal) -> Result<(), Failure> {
    let id = removal.controller_id;
    if id < 0 {
        return Err(Failure::new(format!("Invalid negative --controller-id: {id}")));
    }
    let directory = Uuid::parse(&removal.controller_directory_id).ok_or_else(|| {
        let text = &removal.controller_directory_id;
        Failure::new(format!("Failed to parse --controller-directory-id: {text:?} is no id of a directory"))
    })?;
    let unregister = "To unregister the controller from the cluster, run `kafka-cluster.sh unregister-controller --id";
    if !removal.dry_run {
        remove_voter(connection, id, directory).map_err(|trouble| match trouble.code() {
            Some(ErrorCode::VOTER_NOT_FOUND) if removal.unregister => {
                Failure::new(format!("Failed to remove KRaft voter {id}: {}. {unregister} {id}`.", trouble.text()))
            }
            Some(_) | None => trouble.into(),
        })?;
    }
    let done = if removal.dry_run { "DRY RUN of removing " } else { "Removed " };
    output::line(format_args!("{done}KRaft controller {id} with directory id {directory}"));
    if removal.unregister {
        if !removal.dry_run {
            unregister_controller(connection, id).map_err(|trouble| {
                Failure::new(format!("Failed to unregister controller {id}: {}. {unregister} {id}`.", trouble.text()))
            })?;
        }
        let done = if removal.dry_run { "DRY RUN of unregistering " } else { "Unregistered " };
        output::line(format_args!("{done}KRaft controller {id}"));
    }
    Ok(())
}

fn remove_voter(connection: &Connection, id: i32, directory: Uuid) -> Result<(), Trouble> {
    Ok(connection.open()?.delete(Voter::of(BrokerId(id), directory)).wait()?)
}

fn unregister_controller(connection: &Connection, id: i32) -> Result<(), Trouble> {
    Ok(connection.open()?.delete(Registration::of_controller(BrokerId(id))).wait()?)
}

#[cfg(test)]
mod tests {
    use super::{Properties, listeners};

    #[test]
    fn a_controller_is_reached_where_it_advertises_itself() {
        let pairs = [
            ("controller.listener.names", "CONTROLLER"),
            ("listeners", "PLAINTEXT://:9092,CONTROLLER://:9093"),
            ("advertised.listeners", "PLAINTEXT://a:9092,CONTROLLER://[::1]:9193"),
        ];
        let mut properties: Properties = pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).into();
        let found = |properties: &Properties| {
            let listener = listeners(properties).unwrap().remove(0);
            (listener.host, listener.port)
        };
        assert_eq!(found(&properties), ("::1".to_owned(), 9193));
        properties.remove("advertised.listeners");
        assert_eq!(found(&properties), (crate::machine::name().unwrap_or_else(|_| "localhost".to_owned()), 9093));
    }
}

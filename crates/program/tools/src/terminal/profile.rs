//! `ottla profile`: keeps the address and the login of a cluster under a name.

use super::endpoints::{CONNECT_URL, ConnectOption, Endpoints, connect_nodes};
use crate::clients::registry::{Registry, URL};
use crate::common::profiles::{Name, Profiles};
use crate::connection::named_brokers;
use crate::failure::{Failure, While};
use crate::output::{self, json};
use serde_json::json;

/// Keep the brokers, the login, the registry and Connect of a cluster under a name, for `ottla --profile NAME`.
#[derive(clap::Args, Debug)]
pub struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(clap::Subcommand, Debug)]
enum Command {
    /// Store a profile, with a copy of the settings of --command-config that only this user can read.
    Add {
        /// The name of the profile.
        name: Name,
        #[command(flatten)]
        endpoints: Endpoints,
        #[command(flatten)]
        connect: ConnectOption,
        /// Replace a profile of this name.
        #[arg(long)]
        replace: bool,
    },
    /// List the profiles, without their secrets.
    List,
    /// Choose the profile for commands that name no cluster.
    Use {
        /// The name of the profile.
        #[arg(required_unless_present = "none")]
        name: Option<Name>,
        /// Use no profile by default.
        #[arg(long, conflicts_with = "name")]
        none: bool,
    },
    /// Delete a profile.
    Remove {
        /// The name of the profile.
        name: Name,
    },
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let profiles = Profiles::of_user()?;
    match &arguments.command {
        Command::Add { name, replace: false, .. } if profiles.file(name).exists() => {
            return Err(Failure::new(format!("the profile {name} exists; add --replace to replace it")));
        }
        Command::Add { name, endpoints, connect, .. } => add(&profiles, name, endpoints, connect)?,
        Command::List => list(&profiles)?,
        Command::Use { name, .. } => {
            profiles.set_default(name.as_ref())?;
            let chosen = name.as_ref().map_or("no profile".to_owned(), |name| format!("the profile {name}"));
            output::line(format_args!("Commands that name no cluster use {chosen}."));
        }
        Command::Remove { name } => {
            profiles.remove(name)?;
            output::line(format_args!("Removed the profile {name}."));
        }
    }
    Ok(())
}

fn add(profiles: &Profiles, name: &Name, endpoints: &Endpoints, connect: &ConnectOption) -> Result<(), Failure> {
    let mut settings = endpoints.as_profile(connect)?;
    let brokers = named_brokers(&settings).unwrap_or_default().to_owned();
    crate::connection::check_addresses("--bootstrap-server", &brokers)?;
    if settings.contains_key(URL) {
        Registry::new(&settings)?;
    }
    if settings.contains_key(CONNECT_URL) {
        connect_nodes(&settings)?;
    }
    // The profile is used from any folder.
    for (setting, path) in
        settings.iter_mut().filter(|(name, _)| name.ends_with(".location") || name.ends_with(".file"))
    {
        if std::path::Path::new(path).exists() {
            *path = std::path::absolute(&path).during(|| format!("find the file of {setting}"))?.display().to_string();
        }
    }
    profiles.write(name, &settings)?;
    output::line(format_args!("Stored the profile {name} for {brokers} in {}.", profiles.file(name).display()));
    Ok(())
}

fn list(profiles: &Profiles) -> Result<(), Failure> {
    let default = profiles.default()?;
    let mut rows = Vec::new();
    for name in profiles.names()? {
        let settings = profiles.read(&name)?;
        let brokers = named_brokers(&settings).unwrap_or_default();
        let [registry, connect] = [URL, CONNECT_URL]
            .map(|it| Some(settings.get(it)?.split(',').map(without_login).collect::<Vec<_>>().join(",")));
        let is_default = default.as_ref() == Some(&name);
        json::item(|| {
            json!({
                "profile": name.to_string(),
                "bootstrap_servers": brokers,
                "registry": registry,
                "connect": connect,
                "default": is_default,
            })
        });
        let mark = if is_default { "yes" } else { "" };
        rows.push([name.to_string(), brokers.to_owned(), registry.unwrap_or_default(), mark.to_owned()]);
    }
    output::table(&["PROFILE", "BROKERS", "REGISTRY", "DEFAULT"], &rows);
    Ok(())
}

fn without_login(url: &str) -> String {
    let Some((front, address)) = url.rsplit_once('@') else { return url.to_owned() };
    front.split_once("://").map_or(address.to_owned(), |(scheme, _)| format!("{scheme}://{address}"))
}

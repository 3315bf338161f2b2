//! `ottla cluster-mirrors`, with the flags of KIP-1279's `kafka-cluster-mirrors.sh`.

mod describe;
mod mirrors;
mod recover;
mod topics;

use super::target::{Target, selection};
use crate::connection::Bootstrap;
use crate::failure::Failure;
use clap::ArgGroup;
use ottla_metadata::mirror::State;

/// Keep read-only copies of the topics of another cluster, with the same offsets, and make them writable.
#[derive(clap::Args, Debug)]
#[command(group(ArgGroup::new("action").required(true)))]
#[command(group(ArgGroup::new("reading").args(["list", "describe"])))]
#[command(group(ArgGroup::new("configuring").args(["create", "alter"])))]
pub struct Arguments {
    /// Create a mirror with the settings of --mirror-config.
    #[arg(long, group = "action", requires_all = ["mirror", "mirror_config"], conflicts_with = "topics")]
    create: bool,
    /// Replace the settings of a mirror by those of --mirror-config.
    #[arg(long, group = "action", requires_all = ["mirror", "mirror_config"], conflicts_with = "topics")]
    alter: bool,
    /// Begin to copy topics, also those that appear later.
    #[arg(long, group = "action", requires_all = ["mirror", "topics"])]
    start: bool,
    /// Make topics writable. It needs no source, and aborts open transactions.
    #[arg(long, group = "action", requires_all = ["mirror", "topics"])]
    stop: bool,
    /// Pause the copy of topics. They stay read-only.
    #[arg(long, group = "action", requires_all = ["mirror", "topics"])]
    pause: bool,
    /// Go on to copy paused topics.
    #[arg(long, group = "action", requires_all = ["mirror", "topics"])]
    resume: bool,
    /// Let failed partitions go on. It removes the records that the source does not have.
    #[arg(long, group = "action", requires_all = ["mirror", "topics"])]
    recover: bool,
    /// Delete a mirror whose topics are stopped. The topics stay.
    #[arg(long, group = "action", requires = "mirror", conflicts_with = "topics")]
    delete: bool,
    /// List the mirrors with their lag.
    #[arg(long, group = "action")]
    list: bool,
    /// Print the state and the lag of each partition, and all troubles.
    #[arg(long, group = "action")]
    describe: bool,
    /// Name of the mirror.
    #[arg(long)]
    mirror: Option<String>,
    /// A properties file with the source's bootstrap.servers, its client settings, and the mirror's own.
    #[arg(long, value_name = "FILE", requires = "configuring")]
    mirror_config: Option<String>,
    /// Regular expressions of topics, separated by commas.
    #[arg(long)]
    topics: Option<String>,
    /// With --start, regular expressions of topics that are not copied.
    #[arg(long, conflicts_with_all = ["create", "alter", "stop", "pause", "resume", "recover", "delete", "reading"])]
    exclude: Option<String>,
    #[command(flatten)]
    bootstrap: Bootstrap,
}

/// Runs the action.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let selected = &selection(arguments.topics.as_deref())?;
    let settings = arguments.mirror_config.as_deref().map(mirrors::settings).transpose()?;
    let target = &mut Target::connect(&arguments.bootstrap)?;
    let name = arguments.mirror.as_deref().unwrap_or_default();
    match (arguments, settings) {
        (Arguments { create: true, .. }, Some(settings)) => mirrors::create(target, name, settings),
        (Arguments { alter: true, .. }, Some(settings)) => mirrors::alter(target, name, settings),
        (Arguments { delete: true, .. }, _) => mirrors::delete(target, name),
        (Arguments { start: true, exclude, .. }, _) => topics::start(target, name, selected, exclude.as_deref()),
        (Arguments { stop: true, .. }, _) => topics::stop(target, name, selected),
        (Arguments { pause: true, .. }, _) => topics::change_state(target, name, selected, State::Paused),
        (Arguments { resume: true, .. }, _) => topics::change_state(target, name, selected, State::Mirroring),
        (Arguments { recover: true, .. }, _) => recover::run(target, name, selected),
        (Arguments { mirror, list, .. }, _) => {
            let mirrors = if mirror.is_some() { vec![target.mirror(name)?] } else { target.mirrors()? };
            let views = target.views(mirrors, selected)?;
            if *list {
                describe::print_list(&views);
            } else {
                describe::print_partitions(&views, selected);
            }
            Ok(())
        }
    }
}

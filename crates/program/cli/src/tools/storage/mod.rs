//! `ottla storage`: format log directories, show them, make ids, as `kafka-storage` does.

mod credentials;
mod format;
mod info;
mod platform;
mod recover;
mod restore;
mod seed;
mod voters;

pub(crate) use format::{Founding, format_if_empty, format_node};
pub(crate) use platform::platform_backups;

use crate::configuration;
use crate::failure::{Failure, While};
use crate::output;
use ottla_host::real::Runtime;
use ottla_metadata::random_uuid;
use ottla_metadata::settings::BrokerConfig;
use ottla_tools::{print_dependencies, print_mapping};
use std::path::PathBuf;

/// Format and inspect storage directories.
#[derive(clap::Args, Debug)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(clap::Subcommand, Debug)]
enum Command {
    /// Show the log directories of a configuration.
    Info {
        /// The properties file.
        #[arg(long, short)]
        config: PathBuf,
    },
    /// Format the log directories of a configuration.
    Format(format::Arguments),
    /// Make this stopped controller the only voter, after the majority of the controllers is lost for good.
    RecoverQuorum(recover::Arguments),
    /// Print the feature levels that a release begins with.
    VersionMapping {
        /// The release, such as 4.1; the newest if there is none.
        #[arg(long, short)]
        release_version: Option<String>,
    },
    /// Print what a feature level needs.
    FeatureDependencies {
        /// The feature, `name=level`; may be repeated.
        #[arg(long, short, required = true)]
        feature: Vec<String>,
    },
    /// Print an id for a cluster.
    RandomUuid,
}

/// Runs one of the commands.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let runtime = Runtime::start(1).during(|| "start a thread".to_owned())?;
    let host = runtime.host();
    match &arguments.command {
        Command::RandomUuid => {
            output::line(random_uuid(&*host.chance));
            Ok(())
        }
        Command::Info { config } => info::print(&host, &configuration::load(config, &[])?),
        Command::Format(arguments) => format::run(&runtime, arguments),
        Command::RecoverQuorum(arguments) => recover::run(&runtime, arguments),
        Command::VersionMapping { release_version } => print_mapping(release_version.as_deref()),
        Command::FeatureDependencies { feature } => print_dependencies(feature),
    }
}

/// All directories that a node has data in, sorted.
fn directories(config: &BrokerConfig) -> Vec<PathBuf> {
    let mut all: Vec<PathBuf> = config.log_dirs.iter().chain([&config.metadata_log_dir]).map(PathBuf::from).collect();
    all.sort();
    all.dedup();
    all
}

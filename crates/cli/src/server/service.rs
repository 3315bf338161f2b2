//! The command line that the schema registry and the REST proxy share.

use super::daemon;
use super::logging::LogFormat;
use crate::configuration;
use crate::failure::Failure;
use ottla_host::properties::providers::Resolved;
use std::path::PathBuf;

/// Start a server from Confluent's properties file.
#[derive(clap::Args, Debug)]
pub(crate) struct ServiceArguments {
    /// The properties file.
    file: PathBuf,
    /// A setting that replaces the file's, `key=value`; may be repeated.
    #[arg(long = "override")]
    overrides: Vec<String>,
    /// How log lines look.
    #[arg(long, value_enum, default_value_t)]
    pub(super) log_format: LogFormat,
    /// Run in the background, with the output in LOG_DIR, in a file named after this command. The start script takes it as
    /// -daemon.
    #[arg(long)]
    pub(super) daemon: bool,
}

impl ServiceArguments {
    /// Returns the settings of the file and the overrides.
    pub(super) fn settings(&self) -> Result<Resolved, Failure> {
        configuration::resolved(&configuration::settings(&self.file, &self.overrides)?)
    }

    /// Runs the subcommand `name` with these arguments in the background. `server` is its name in messages.
    pub(super) fn detach(&self, name: &str, server: &str) -> Result<(), Failure> {
        let mut command = daemon::command(name, self.log_format)?;
        command.arg(&self.file).args(self.overrides.iter().flat_map(|setting| ["--override", setting]));
        daemon::detach(&mut command, server, &format!("{name}.out"))
    }
}

//! `ottla metadata-quorum`: shows the controllers' quorum and changes its voters, as `kafka-metadata-quorum` does.

mod describe;
mod voters;

use crate::connection::Connection;
use crate::failure::Failure;

/// Describe the quorum of controllers, and add and remove its voters.
#[derive(clap::Args, Debug)]
pub struct Arguments {
    #[command(flatten)]
    connection: Connection,
    #[command(subcommand)]
    command: Command,
}

#[derive(clap::Subcommand, Debug)]
enum Command {
    /// Describe the quorum.
    Describe(describe::Arguments),
    /// Make a controller a voter; --command-config names its properties file.
    AddController {
        /// Print what would be done and don't do it.
        #[arg(long)]
        dry_run: bool,
    },
    /// Take the vote from a controller.
    RemoveController(voters::Removal),
}

/// Runs one of the commands.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    match &arguments.command {
        Command::Describe(describe) => describe::run(&arguments.connection, describe),
        Command::AddController { dry_run } => voters::add(&arguments.connection, *dry_run),
        Command::RemoveController(removal) => voters::remove(&arguments.connection, removal),
    }
}

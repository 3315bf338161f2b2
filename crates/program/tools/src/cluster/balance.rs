//! `ottla balance`: evens out replicas, disk use, leaders and traffic between brokers.

use super::moves::Pace;
use crate::failure::Failure;
use crate::output;

/// Plan moves that even out replicas, disk use, leaders and traffic between brokers, and make them with --execute.
#[derive(clap::Args, Debug)]
pub struct Arguments {
    /// Make the moves. Ctrl-C cancels those under way; run it again to go on.
    #[arg(long)]
    execute: bool,
    /// Cancel the moves of a balance or drain that was killed, and lift its throttles.
    #[arg(long, conflicts_with = "execute")]
    cancel: bool,
    #[command(flatten)]
    pace: Pace,
}

/// Prints the plan, and carries it out if that is asked for.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    arguments.pace.run(&|job, _| {
        if arguments.cancel {
            return job.cancel();
        } else if arguments.execute {
            return job.balance();
        }
        if job.plan_balance()? {
            output::line("Nothing was changed. Add --execute to make the moves.");
        }
        Ok(())
    })
}

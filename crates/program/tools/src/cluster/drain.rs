//! `ottla drain`: moves everything off brokers, so that they can be switched off.

use super::moves::Pace;
use crate::connection::quorum;
use crate::failure::Failure;
use crate::output;
use ottla_balance::Racks;
use ottla_client::Admin;
use ottla_wire::ids::BrokerId;

/// Move all leaders and replicas off a broker, running or dead, and keep new ones away. Ctrl-C cancels the moves under way; run
/// it again to go on.
#[derive(clap::Args, Debug)]
pub struct Arguments {
    /// Ids of the brokers.
    #[arg(required = true)]
    brokers: Vec<i32>,
    /// Print the plan and change nothing.
    #[arg(long)]
    dry_run: bool,
    /// Cancel the moves under way and lift the cordon.
    #[arg(long, conflicts_with = "dry_run")]
    undo: bool,
    /// Put two replicas of a partition in one rack if no other rack has a broker left.
    #[arg(long)]
    allow_same_rack: bool,
    #[command(flatten)]
    pace: Pace,
}

/// Prints the plan and carries it out.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let brokers: Vec<BrokerId> = arguments.brokers.iter().copied().map(BrokerId).collect();
    let racks = if arguments.allow_same_rack { Racks::MayShare } else { Racks::KeepApart };
    arguments.pace.run(&|job, admin| {
        if arguments.dry_run {
            job.plan_drain(&brokers, racks)?;
        } else if arguments.undo {
            job.undo_drain(&brokers)?;
            for id in &brokers {
                output::line(format_args!("Broker {id} takes replicas again. `ottla balance` plans its share."));
            }
        } else {
            job.drain(&brokers, racks)?;
            brokers.iter().for_each(|id| print_end(admin, *id));
        }
        Ok(())
    })
}

/// A node that is also a voter must lose its vote first, or the quorum is left with one that never responds.
fn print_end(admin: &Admin, id: BrokerId) {
    let voters = match quorum(admin) {
        Ok(quorum) => quorum.map(|quorum| quorum.voters).unwrap_or_default(),
        Err(error) => {
            return output::line(format_args!(
                "Broker {id} holds nothing, but it is unknown whether it is also a controller: {error}. Look at \
                 `ottla metadata-quorum describe --status` before you switch it off."
            ));
        }
    };
    let Some(voter) = voters.iter().find(|voter| voter.id == id) else {
        return output::line(format_args!("Broker {id} holds nothing and may be switched off."));
    };
    let directory = voter.directory.map_or("DIRECTORY-ID".to_owned(), |directory| directory.to_string());
    output::line(format_args!(
        "Broker {id} holds nothing. It is also a controller, and may be switched off after `ottla metadata-quorum \
         remove-controller --controller-id {id} --controller-directory-id {directory}`."
    ));
}

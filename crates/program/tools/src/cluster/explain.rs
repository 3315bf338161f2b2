//! `ottla explain`: why a topic or a partition is as it is, and what to do.

use crate::connection::Bootstrap;
use crate::failure::Failure;
use crate::output;
use ottla_balance::Remote;

/// Say why a topic or a partition is under-replicated, offline or moving, and what to do.
#[derive(clap::Args, Debug)]
pub struct Arguments {
    /// A topic, such as orders, or one of its partitions, such as orders-3.
    #[arg(value_name = "TOPIC[-PARTITION]")]
    name: String,
    #[command(flatten)]
    bootstrap: Bootstrap,
}

/// Prints a sentence, what each replica holds if there is no leader, and a piece of advice.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    // The command changes nothing, so a signal may end it at any time.
    let is_stopped_within = &|time| {
        std::thread::sleep(time);
        false
    };
    let cluster = Remote { admin: arguments.bootstrap.admin()?, is_stopped_within };
    let paragraphs = ottla_balance::explain_name(&cluster, &arguments.name).map_err(Failure::of)?;
    output::line(paragraphs.join("\n\n"));
    Ok(())
}

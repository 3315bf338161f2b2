//! `ottla transactions`: analyzes transactions and recovers from those that hang, as `kafka-transactions` does.

mod abort;
mod arguments;
mod describe;
mod hanging;
mod list;

pub(crate) use arguments::Arguments;

use crate::connection::Trouble;
use crate::failure::Failure;
use arguments::Command;
use ottla_client::Wait;
use ottla_client::admin::Transaction;

/// Runs the command.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let admin = arguments.bootstrap.admin()?;
    match &arguments.command {
        Command::List(list) => list::run(&admin, list),
        Command::Describe(describe) => describe::transaction(&admin, describe),
        Command::DescribeProducers(describe) => describe::producers(&admin, describe),
        Command::Abort(abort) => abort::run(&admin, abort),
        Command::FindHanging(find) => hanging::run(&admin, find),
        Command::ForceTerminateTransaction(terminate) => {
            let id = &terminate.transactional_id;
            let done = admin.delete(Transaction::of(id)).wait();
            done.map_err(|error| failed(&format!("Failed to force terminate transactionalId `{id}`"), &error.into()))
        }
    }
}

/// What Kafka's tool prints when a request fails.
fn failed(what: &str, trouble: &Trouble) -> Failure {
    let text = trouble.text();
    Failure::new(format!("{what}: {}. Enable debug logging for additional detail.", text.trim_end_matches('.')))
}

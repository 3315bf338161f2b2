//! `ottla broker-api-versions`: which versions of each API the brokers serve, as `kafka-broker-api-versions` prints them.

use super::served_apis::print;
use crate::connection::Bootstrap;
use crate::failure::Failure;
use ottla_client::Wait;
use ottla_client::admin::Brokers;

/// Print which versions of each API the brokers serve.
#[derive(clap::Args, Debug)]
pub struct Arguments {
    #[command(flatten)]
    bootstrap: Bootstrap,
}

/// Prints the versions of each broker.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let admin = arguments.bootstrap.admin()?;
    admin.list(Brokers::all()).wait()?.iter().for_each(|node| print(&admin, node));
    Ok(())
}

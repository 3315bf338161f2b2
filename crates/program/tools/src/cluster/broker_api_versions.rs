//! `ottla broker-api-versions`: which versions of each API the brokers serve, as `kafka-broker-api-versions` prints them.

use super::served_apis::print;
use crate::connection::{Bootstrap, limit_waits};
use crate::failure::Failure;
use ottla_client::Wait;
use ottla_client::admin::Brokers;

/// The timeout of Kafka's tool, on which health checks rely.
const TIMEOUT_MS: &str = "5000";

/// Print which versions of each API the brokers serve.
#[derive(clap::Args, Debug)]
pub struct Arguments {
    #[command(flatten)]
    bootstrap: Bootstrap,
}

/// Prints the versions of each broker.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let mut properties = arguments.bootstrap.properties()?;
    limit_waits(&mut properties, TIMEOUT_MS);
    let admin = arguments.bootstrap.admin_with(&properties)?;
    admin.list(Brokers::all()).wait()?.iter().for_each(|node| print(&admin, node));
    Ok(())
}
